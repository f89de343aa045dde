// The one client of the control plane: each request of client::Client as a task.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "engine/admin/errors.h"
#include "engine/client/client.h"
#include "engine/io/task.h"

namespace sluice::admin {

using io::Task;
using io::when_all;
using io::when_each;

/// The outcome of a read, with the memory that its entries and batches point to.
struct Read : client::ReadOutcome {
  std::unique_ptr<std::byte[]> memory;
};

/// One thread uses it. A task goes on inside Io::run_once(), so it must not call run() or turn().
///
/// Tasks and the cluster may end in any order. A task that is destroyed gets no answer, though its
/// request may still take effect. A task that waits when the cluster is destroyed never goes on,
/// and can only be destroyed.
class Cluster final : private client::Events {
 public:
  struct Options {
    client::Options client;
    /// The time for a request, and for an operation that waits until the nodes have made a change.
    std::uint32_t timeout_ms = 5000;
    /// It must outlive the cluster. Null: the cluster has an Io of its own.
    io::Io* io = nullptr;
    /// A data path can share the connections: it sends through client() with tags below kOwnTags
    /// or with the largest tag, and gets their outcomes here until the cluster's destructor begins.
    client::Events* data_path = nullptr;
  };
  static constexpr std::uint64_t kOwnTags = std::uint64_t{1} << 63;

  /// Errors: kIo; kInvalidRequest as of Client::make().
  [[nodiscard]] static Outcome<std::unique_ptr<Cluster>> open(Options options);
  /// Runs the Io until the connections are closed. Not inside a handler of that Io.
  ~Cluster() override;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Requests. `timeout_ms` replaces that of the options; 0 means that of the cluster.

  Task<client::MembersOutcome> members(client::MembersOptions options,
                                       std::uint32_t timeout_ms = 0);
  Task<client::MembersOutcome> members() { return members({}); }
  Task<client::AccessOutcome> access(client::AccessOptions options);
  Task<client::AccessOutcome> access() { return access({}); }
  Task<client::NodeStatus> status(NodeId node, std::uint32_t timeout_ms,
                                  const client::GroupSelection& groups);
  Task<client::NodeStatus> status(NodeId node, std::uint32_t timeout_ms = 0) {
    return status(node, timeout_ms, {});
  }
  Task<client::NodeStatus> status_at(std::size_t address, std::uint32_t timeout_ms,
                                     const client::GroupSelection& groups);
  Task<client::NodeStatus> status_at(std::size_t address, std::uint32_t timeout_ms = 0) {
    return status_at(address, timeout_ms, {});
  }
  /// Like placement(), without the copies.
  Task<client::NodeStatus> reports(NodeId node, std::uint32_t timeout_ms = 0);
  Task<client::NodeStatus> figures(NodeId node, std::uint32_t timeout_ms = 0);
  Task<client::NodeStatus> placement(NodeId node, std::uint32_t timeout_ms = 0);
  Task<client::LogEndOutcome> log_end(client::LogEndOptions options, std::uint32_t timeout_ms = 0);
  Task<client::LogEndOutcome> log_end(GroupId group);
  Task<Read> read(client::ReadOptions options, std::uint32_t timeout_ms = 0);
  Task<client::SnapshotPiece> read_snapshot(client::SnapshotOptions options,
                                            std::uint32_t timeout_ms = 0);
  Task<client::FollowOutcome> follow(client::FollowRequest request, std::uint32_t timeout_ms = 0);
  Task<client::AppendOutcome> append(client::AppendOptions options,
                                     std::span<const std::byte> data);
  Task<client::AppendOutcome> append_copies(GroupId group, std::span<const std::byte> batches);
  Task<client::AppendOutcome> begin_epoch(client::EpochOptions options,
                                          std::uint32_t timeout_ms = 0);
  Task<client::TrimOutcome> trim(GroupId group, Index first);
  Task<client::TrimOutcome> trim_fenced(client::FencedTrimOptions options);
  /// Its time-out begins after `wait_ms`.
  Task<client::LogEndOutcome> change_tenure(client::TenureOptions options,
                                            std::uint32_t timeout_ms = 0);
  Task<client::TrimOutcome> set_retention(GroupId group, Retention retention,
                                          bool is_local = false);
  Task<client::TrimOutcome> delete_group(GroupId group);
  Task<client::TransferOutcome> transfer(client::TransferOptions options);

  /// Sends one request through client() with this tag, as Cursor and Producer do.
  using Send = std::function<void(std::uint64_t tag)>;
  /// These call `send` before they return. Precondition: !closing().
  Task<Read> read_by(const Send& send);
  Task<client::AppendOutcome> append_by(const Send& send);

  /// Returns Client::entry_bytes_max(), after a node has named its limit.
  Task<Outcome<std::size_t>> entry_bytes_max();

  /// Returns false, and at once, if the cluster is closed.
  Task<bool> sleep(std::uint64_t duration_ms);

  /// Sends the requests, waits until something happens, and lets the tasks go on.
  void turn();
  /// Turns until the task is done, and returns its result.
  template <class T>
  T run(Task<T> task) {
    while (!task.done()) turn();
    return task.result();
  }
  /// Turns until the task is done. Returns false soon after `is_stopping` has returned true.
  template <class T>
  [[nodiscard]] bool run_unless(const Task<T>& task, const std::function<bool()>& is_stopping) {
    for (Task<bool> tick; !task.done(); turn()) {
      if (is_stopping()) return false;
      if (tick.done()) tick = sleep(kStopCheckMs);
    }
    return true;
  }

  /// Each request and sleep ends: the pending ones in the next turns, and later ones at once, with
  /// kShuttingDown. Turn until closed().
  void close();
  [[nodiscard]] bool closing() const { return closing_; }
  [[nodiscard]] bool closed() const { return client_->closed() && !timer_.pending(); }

  /// Puts the code of a request about `subject` into words, with the reason that a node gave.
  /// `changes`: the request has an effect, so its outcome can be unknown.
  [[nodiscard]] std::unexpected<Error> failure(const std::string& subject, Errc code,
                                               bool changes = false) const;
  [[nodiscard]] std::unexpected<Error> failure(GroupId group, Errc code,
                                               bool changes = false) const;
  [[nodiscard]] std::unexpected<Error> failure(const client::MembersOutcome& outcome,
                                               bool changes = false) const;
  /// The same if the code does not tell whether the outcome is unknown, as that of an append.
  [[nodiscard]] std::unexpected<Error> failed_change(GroupId group, Errc code, bool unknown) const;
  /// The same for an append, so that kTooLarge names the sizes.
  [[nodiscard]] std::unexpected<Error> failed_append(GroupId group, Errc code, bool unknown,
                                                     std::size_t entry_bytes) const;
  /// Failures name the group like this from now on: "group 3 (orders-wal)".
  void note_name(GroupId group, std::string name);
  [[nodiscard]] std::string name_of(GroupId group) const;

  [[nodiscard]] client::Client& client() const { return *client_; }
  [[nodiscard]] io::Io& io() const { return *io_; }
  [[nodiscard]] std::uint32_t timeout_ms() const { return timeout_ms_; }
  /// Unlike Io::now_ns(), this clock also advances between turns.
  [[nodiscard]] std::uint64_t now_ms() const { return io_->boot_ns() / 1'000'000; }
  /// Io::now_ns(): another clock than now_ms(), which costs a data path nothing.
  [[nodiscard]] std::uint64_t turn_ms() const { return io_->now_ns() / 1'000'000; }
  /// The number of addresses in client::Options::nodes.
  [[nodiscard]] std::size_t address_count() const { return address_count_; }
  /// Names the addresses that did not resolve when the cluster was opened. Empty: all did.
  [[nodiscard]] const std::string& unresolved() const { return unresolved_; }

 private:
  static constexpr std::uint64_t kStopCheckMs = 20;
  class Waiter;
  template <class Answer>
  class WaiterFor;

  Cluster() = default;
  template <class Answer, class Sender>
  Task<Answer> ask(Sender send);
  template <class Answer, class Request>
  Task<Answer> ask(void (client::Client::*send)(std::uint64_t, const Request&), Request request,
                   std::uint32_t timeout_ms);
  template <class Answer, class Value>
  void answer(std::uint64_t tag, Value&& value);
  template <class Answer>
  void deliver(std::uint64_t tag, const Answer& outcome,
               void (client::Events::*handler)(std::uint64_t, const Answer&));
  [[nodiscard]] std::uint32_t or_default(std::uint32_t timeout_ms) const {
    return timeout_ms == 0 ? timeout_ms_ : timeout_ms;
  }
  [[nodiscard]] std::unexpected<Error> word(const std::string& subject, Errc code,
                                            bool unknown) const;
  void set_timer();
  void on_timer(std::int32_t result);

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override;
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) override;
  void on_members(std::uint64_t tag, const client::MembersOutcome& outcome) override;
  void on_access(std::uint64_t tag, const client::AccessOutcome& outcome) override;
  void on_follow(std::uint64_t tag, const client::FollowOutcome& outcome) override;
  void on_snapshot(std::uint64_t tag, const client::SnapshotPiece& piece) override;

  std::unique_ptr<io::Io> own_io_;
  io::Io* io_ = nullptr;
  client::Events* data_path_ = nullptr;
  std::uint32_t timeout_ms_ = 0;
  std::size_t address_count_ = 0;
  std::string unresolved_;
  std::map<GroupId, std::string> names_;
  bool closing_ = false;
  bool turning_ = false;

  std::uint64_t next_tag_ = kOwnTags;
  std::unordered_map<std::uint64_t, Waiter*> waiters_;    // by tag
  std::multimap<std::uint64_t, std::uint64_t> sleepers_;  // their tags, by deadline
  std::uint64_t timer_ns_ = 0;                            // the deadline of a pending timer_
  io::Completion timer_{io::Completion::bind<&Cluster::on_timer>(this)};
  std::unique_ptr<client::Client> client_;
};

/// Paces the tries of an operation, until its time is over.
///
///     Retry retry(cluster);
///     do { ... } while (co_await retry.again());
class Retry {
 public:
  static constexpr std::uint64_t kPauseMs = 40;

  explicit Retry(Cluster& cluster) : Retry(cluster, cluster.timeout_ms()) {}
  Retry(Cluster& cluster, std::uint64_t patience_ms, std::uint64_t pause_ms = kPauseMs)
      : cluster_(cluster), patience_ms_(patience_ms), pause_ms_(pause_ms) {
    renew();
  }

  /// The operation has made progress, so its time begins again.
  void renew() { deadline_ms_ = cluster_.now_ms() + patience_ms_; }
  [[nodiscard]] bool is_over() const {
    return cluster_.closing() || cluster_.now_ms() >= deadline_ms_;
  }
  /// Pauses. Returns false instead if the time is over, or the cluster is closed.
  Task<bool> again();

 private:
  Cluster& cluster_;
  std::uint64_t patience_ms_;
  std::uint64_t pause_ms_;
  std::uint64_t deadline_ms_ = 0;
};

}  // namespace sluice::admin
