// The commands, reads and snapshots that callers wait for. Any thread adds them. The thread of the
// machine takes them over and ends each of them once.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replica/replica.h"
#include "engine/state/port.h"

namespace sluice::replica {

class Requests {
 public:
  Requests(state::ReplicaPort& port, std::uint64_t inflight_max, std::uint32_t batch_bytes_max)
      : port_(port), inflight_max_(inflight_max), batch_bytes_max_(batch_bytes_max) {}

  // Any thread: see AnyReplica.
  Future<Result<Reply>> propose(std::span<const std::byte> command);
  void propose_many(std::span<const std::string_view> commands, AnyReplica::Receiver receiver);
  void visit(bool linearizable, AnyReplica::Visitor visitor);
  Future<Result<Index>> snapshot();

  // The thread of the machine.

  /// Takes over the new requests, and the shard's news of them. Call it under the port's lock.
  void take(std::uint64_t now_ns);
  void set_reply(const LogEntry& entry, std::string_view reply);
  /// Answers the commands among these entries.
  void on_applied(std::span<const LogEntry> entries);
  /// Runs the reads that are due, and ends what has failed. `machine`: nullptr if it is unusable.
  void settle(const StateMachine* machine, Index applied, std::uint64_t now_ns);
  /// True if settle() must run again without news.
  [[nodiscard]] bool has_deadlines() const {
    return !reads_.empty() || !stale_reads_.empty() || !committed_.empty();
  }
  /// Ends all requests, and refuses further ones.
  void close();

 private:
  using SharedReceiver = std::shared_ptr<const AnyReplica::Receiver>;
  /// It has a promise or a receiver until it has its outcome.
  struct Command {
    std::optional<Promise<Result<Reply>>> promise{};
    SharedReceiver receiver{};
    std::size_t position = 0;  // for the receiver
    std::size_t size_bytes = 0;
    std::string reply{};

    [[nodiscard]] bool is_open() const { return promise || receiver; }
  };
  struct Read {
    AnyReplica::Visitor visitor;
    std::uint64_t number = 0;  // among the linearizable ones; 0: it is stale
    std::uint64_t deadline_ns = 0;
    std::optional<Index> index{};  // that the state must have reached
  };
  struct Committed {
    state::Verdict verdict;
    std::uint64_t deadline_ns = 0;
  };

  /// Counts a new request, or returns why it is refused. Call it under the port's lock.
  [[nodiscard]] Errc admit(std::size_t size_bytes);
  /// Queues a command, or returns why it is refused. Call it under the port's lock.
  [[nodiscard]] Errc add(std::span<const std::byte> bytes, Command&& command);
  [[nodiscard]] Command* find(std::uint64_t sequence);
  [[nodiscard]] Command* find(const LogEntry& entry);
  void finish(Command& command, Result<Reply> outcome);
  void report_outcomes();
  void fail_commands(std::uint64_t first, std::uint64_t end, Errc code);
  void finish_first(std::deque<Read>& reads, Result<const StateMachine*> outcome);
  void finish_first_snapshot(Result<Index> outcome);

  state::ReplicaPort& port_;
  const std::uint64_t inflight_max_;
  const std::uint32_t batch_bytes_max_;
  std::atomic<std::uint64_t> inflight_bytes_{0};

  // Under the port's lock.
  std::vector<Command> new_commands_;
  std::vector<Read> new_reads_;
  std::vector<Promise<Result<Index>>> new_snapshots_;
  bool closed_ = false;

  state::Facts facts_;
  std::deque<Command> commands_;
  std::uint64_t first_sequence_ = 0;  // of commands_.front()
  SharedReceiver receiver_;
  std::vector<AnyReplica::Outcome> outcomes_;  // that receiver_ has yet to get
  std::vector<state::Verdict> failed_;
  std::deque<Committed> committed_;
  std::deque<Read> reads_, stale_reads_;
  std::deque<Promise<Result<Index>>> snapshots_;
  std::uint64_t snapshots_finished_ = 0;
};

}  // namespace sluice::replica
