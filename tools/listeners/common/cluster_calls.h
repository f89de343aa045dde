// A client of the cluster whose functions wait for their outcomes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/io/io.h"

namespace sluice::listeners {

/// Returns "`what` failed (CODE)", with advice if there is any.
[[nodiscard]] std::string explain_failure(const std::string& what, Errc code);

/// One thread uses it. A function that returns a code leaves it to the caller. The others, and all
/// that are stopped, throw the listener's own exception.
class ClusterCalls : private client::Events {
 public:
  /// `code` is empty if the client cannot be made.
  using MakeError = std::exception_ptr (*)(std::optional<Errc> code, const std::string& text);
  template <class Error>
  static std::exception_ptr error_of(std::optional<Errc>, const std::string& text) {
    return std::make_exception_ptr(Error(text));
  }

  struct Options {
    std::uint32_t timeout_ms = 0;  // replaces that of each request
    MakeError make_error = nullptr;
    /// A wait ends soon after it returns true. It may be empty.
    std::function<bool()> is_stopping{};
    std::string_view why_stopped = "the node stops";
  };

  ClusterCalls(client::Options cluster, Options options);
  ~ClusterCalls() override;
  ClusterCalls(const ClusterCalls&) = delete;
  ClusterCalls& operator=(const ClusterCalls&) = delete;

  [[nodiscard]] client::MembersOutcome members();
  [[nodiscard]] client::AccessOutcome access();
  /// Returns the figures, listeners and features of a node. It does not throw: a node that is
  /// silent for a second is not reachable.
  [[nodiscard]] client::NodeStatus figures(NodeId node);
  /// Returns where a node knows the placed groups to be. Like figures(), it does not throw.
  [[nodiscard]] client::NodeStatus placement(NodeId node);

  [[nodiscard]] client::AccessOutcome change_access(client::AccessOptions options);
  [[nodiscard]] client::MembersOutcome change_members(client::MembersOptions options);
  /// Sends many changes at a time. The outcomes have their order. If the answers stall, the
  /// remaining changes get kTimeout.
  [[nodiscard]] std::vector<client::MembersOutcome> change_each(
      const std::vector<client::MembersOptions>& changes);
  [[nodiscard]] client::LogEndOutcome log_end(client::LogEndOptions options);
  /// Asks many questions at a time. The outcomes have their order.
  [[nodiscard]] std::vector<client::LogEndOutcome> log_ends(
      const std::vector<client::LogEndOptions>& questions);
  [[nodiscard]] Errc set_retention(GroupId group, Retention retention);
  [[nodiscard]] client::TransferOutcome transfer(client::TransferOptions options);
  [[nodiscard]] Errc begin_epoch(client::EpochOptions options);
  [[nodiscard]] client::AppendOutcome append(client::AppendOptions options, std::string_view data);
  /// Passes the entries to `take`, which must not call this class. The outcome has none.
  [[nodiscard]] client::ReadOutcome read(client::ReadOptions options,
                                         const std::function<void(const client::Entry&)>& take);
  [[nodiscard]] client::SnapshotPiece read_snapshot(client::SnapshotOptions options);

  /// Throws unless `code` is kOk. `why` is the reason that the node gave, if any.
  void check(const std::string& what, Errc code, std::string_view why = {}) const;
  [[noreturn]] void raise(std::optional<Errc> code, const std::string& text) const;

  /// Valid after the first answer.
  [[nodiscard]] std::string name() const { return std::string(client_->cluster_name()); }
  [[nodiscard]] std::uint64_t random() { return io_->random(); }
  /// Waits some milliseconds.
  void pause();

 protected:
  // For many requests at once: send them with different tags, await(), and take their outcomes.
  struct Outcomes {
    std::map<std::uint64_t, Errc> codes;  // of reads, trims, retentions, deletions and ends
    std::map<std::uint64_t, client::LogEndOutcome> ends;
  };
  [[nodiscard]] client::Client& requests() const { return *client_; }
  [[nodiscard]] std::uint32_t timeout_ms() const { return options_.timeout_ms; }
  [[nodiscard]] std::uint64_t now_ns() const { return io_->now_ns(); }
  void await(std::size_t pending_max = 0);
  /// Waits for all requests, and returns their outcomes.
  [[nodiscard]] Outcomes take_outcomes();

 private:
  void turn();

  void on_append(std::uint64_t, const client::AppendOutcome& got) override { appended_ = got; }
  void on_members(std::uint64_t tag, const client::MembersOutcome& got) override {
    members_[tag] = got;
  }
  void on_access(std::uint64_t, const client::AccessOutcome& got) override { access_ = got; }
  void on_snapshot(std::uint64_t, const client::SnapshotPiece& got) override { piece_ = got; }
  void on_status(std::uint64_t, const client::NodeStatus& got) override { status_ = got; }
  void on_transfer(std::uint64_t, const client::TransferOutcome& got) override { moved_ = got; }
  void on_trim(std::uint64_t tag, const client::TrimOutcome& got) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& got) override;
  void on_read(std::uint64_t tag, const client::ReadOutcome& got) override;

  const Options options_;
  std::unique_ptr<io::Io> io_;
  io::Completion tick_{nullptr, [](void*, std::int32_t) {}};
  std::unique_ptr<client::Client> client_;

  // The outcomes of the current call.
  Outcomes outcomes_;
  client::AppendOutcome appended_;
  std::map<std::uint64_t, client::MembersOutcome> members_;
  client::AccessOutcome access_;
  client::NodeStatus status_;
  client::TransferOutcome moved_;
  client::SnapshotPiece piece_;
  client::ReadOutcome read_;
  std::function<void(const client::Entry&)> take_;
};

}  // namespace sluice::listeners
