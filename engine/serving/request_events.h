// What the requests of clients need from the shard that serves them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "engine/local/group_view.h"
#include "engine/names/request.h"
#include "engine/serving/client_ref.h"
#include "engine/serving/client_session.h"
#include "wire/messages_generated.h"

namespace sluice::group {
struct Group;
}

namespace sluice::serving {

struct LogEnd;

class RequestEvents {
 public:
  virtual ~RequestEvents() = default;
  /// nullptr if its connection is closed, or about to.
  [[nodiscard]] virtual ClientSession* find(const ClientRef& ref) = 0;
  /// The outcome of entries that a client in this process handed over.
  virtual void on_local_result(const ClientRef& client, const wire::AppendResult& result) = 0;
  /// The answer to a question of a client in this process.
  virtual void on_local_log_end(const ClientRef& client, std::uint64_t request_id,
                                const LogEnd& end) = 0;
  /// The log on disk contradicts what this node wrote: it must stop.
  virtual void on_log_damaged(const std::string& what) = 0;
  /// An operator takes the leadership of this group from this node.
  virtual void on_given_away(const group::Group& group) = 0;
  /// The group has committed the wish of a client.
  virtual void on_wish_committed(const group::Group&) {}
  /// A read from disk ended: connections that wait for one may go on.
  virtual void on_window_read() = 0;
  /// A client asks for a piece of a snapshot.
  virtual net::Connection::Taken on_fetch(ClientSession&, const FrameView&) {
    return net::Connection::Taken::kClose;
  }
  /// A client in this process reads a base, and gets its answer.
  virtual void on_base_read(const ClientRef&, std::uint64_t /*request_id*/, const LocalRead&) {}
  virtual void on_base_answer(const ClientRef&, std::uint64_t /*request_id*/, LocalReadOutcome&&) {}
  /// An operator wants the features of this program. Returns why not; empty: the upgrade has begun.
  virtual std::string on_upgrade_asked() { return {}; }
  /// Passes a request to the keeper of the names, which answers it at most once.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the shard keeps both
  virtual void on_name_request(names::Request, std::function<void(names::Answer)>) {}

  struct StepAnswer {
    Errc code = Errc::kOk;
    std::string message{};
  };
  /// Takes a RecoveryStep. It only checks kRemoveLost, which is a change of the catalogue.
  virtual StepAnswer on_recovery_step(const wire::ClientMembers&) {
    return {Errc::kInvalidRequest};
  }
};

}  // namespace sluice::serving
