// What a handler gets with a request: the caller, and the way to answer.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/protocol/codec.h"
#include "wire/ids.h"

namespace sluice::kafka {

/// A request that waits for its answer. The listener derives from it, and so can a test.
class Exchange {
 public:
  /// If there was no answer, the listener closes the connection.
  virtual ~Exchange() = default;
  /// Sends the body of the answer. `owner` keeps its records alive. Only the first call counts.
  virtual void finish(Encoded body, std::shared_ptr<const void> owner) = 0;
  /// Returns true if the connection has ended.
  [[nodiscard]] virtual bool abandoned() const { return false; }
  /// See Call.
  virtual void expect_retry(GroupId) {}
  [[nodiscard]] virtual bool passes_retry(GroupId) const { return false; }

  std::int16_t version = 0;
  std::uint64_t waited_ns = 0;    // for records, before the request began
  std::int64_t connected_ns = 0;  // by the steady clock
  std::string client_id{};
  std::string host{};                      // of the client, without the port
  std::shared_ptr<const Caller> caller{};  // null for the requests of a login
};

/// A handle of an Exchange. Copy it, keep it, and answer once, from any thread. It may outlive the
/// connection and the listener.
///
/// A connection begins its next request after the answer. Only Produce requests overlap.
class Call {
 public:
  Call() = default;
  explicit Call(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}

  [[nodiscard]] std::int16_t version() const { return exchange_->version; }
  [[nodiscard]] std::uint64_t waited_ns() const { return exchange_->waited_ns; }
  [[nodiscard]] std::int64_t connected_ns() const { return exchange_->connected_ns; }
  [[nodiscard]] const std::string& client_id() const { return exchange_->client_id; }
  [[nodiscard]] const std::string& host() const { return exchange_->host; }
  /// Returns a number that almost certainly no other connection of this node has.
  [[nodiscard]] std::uint64_t connection() const {
    return std::hash<std::string>()(host() + ' ' + client_id()) ^
           static_cast<std::uint64_t>(connected_ns());
  }
  [[nodiscard]] const Caller& caller() const { return *exchange_->caller; }
  /// Returns another object after each change of the user's rights.
  [[nodiscard]] const std::shared_ptr<const Caller>& shared_caller() const {
    return exchange_->caller;
  }
  [[nodiscard]] bool abandoned() const { return exchange_->abandoned(); }

  /// Says that the client will send this request's batch for the group again, and that no later one
  /// may pass it. A retry looks like any batch, so the connection begins no further request, and
  /// ends after its answers. The client then resends the rest as well.
  ///
  /// Call these two on the handler's thread, before the answer.
  void expect_retry(GroupId group) const { exchange_->expect_retry(group); }
  /// Returns true if an earlier request of the connection expects a retry for the group.
  [[nodiscard]] bool passes_retry(GroupId group) const { return exchange_->passes_retry(group); }

  /// Encodes `response` in the request's version, on this thread. Fields that the version does not
  /// have are left out.
  template <class Response>
  void answer(const Response& response, std::shared_ptr<const void> owner = nullptr) const {
    Encoded body;
    encode(response, version(), body);
    exchange_->finish(std::move(body), std::move(owner));
  }
  /// Sends nothing, and goes on with the next request: for a Produce request with acks=0.
  void answer_nothing() const { exchange_->finish({}, nullptr); }

 private:
  std::shared_ptr<Exchange> exchange_;
};

}  // namespace sluice::kafka
