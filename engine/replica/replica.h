// A replica: a StateMachine that follows one group, in the process of a node.
//
//   auto map = engine->replicate<Map>(GroupId(0)).value();
//   Result<Reply> reply = map->propose("set a 1").get();
//   Result<std::size_t> size = map->read([](const Map& m) { return m.size(); }).get();
//
// Threads: call every function on any thread. Futures become ready on the thread that runs the
// machine. So a machine, a read or a continuation must not wait for a future of its own replica.
// An exception of a continuation stops the replica. Time-outs are late while the machine blocks.
//
// Lifetime: a replica keeps its node running. If the Engine is destroyed first, the node stops with
// its last replica, and calls Config::on_notice until then. Engine::request_stop() stops both.
// A child process (fork) can only destroy a replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "engine/client/future.h"
#include "engine/engine.h"
#include "engine/replica/state_machine.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice {

struct ReplicaOptions {
  /// Bytes of log after which all replicas take a snapshot; at least 4 KiB.
  std::uint64_t snapshot_every = std::uint64_t{256} << 20;
  /// Bytes of commands and reads without an outcome; at least 4 KiB. Each counts 128 bytes more
  /// than its size. One command alone may be larger.
  std::uint64_t inflight_max = std::uint64_t{32} << 20;
  /// Bytes of log that stay before the newest snapshot, so that a node that was away for a moment
  /// needs no snapshot. kKeepAll: only operators and retention trim the log.
  std::uint64_t keep_bytes = std::uint64_t{64} << 20;
  static constexpr std::uint64_t kKeepAll = ~std::uint64_t{0};
  /// This node delays trims that its replica has not reached, until its log has so many bytes or
  /// its disk is full. Then the replica is restored from a snapshot.
  std::uint64_t lag_bytes_max = std::uint64_t{4} << 30;
  std::uint32_t timeout_ms = 10'000;  // of commands and reads; at least 1
  /// Of the machine's behaviour. It becomes active through the log when all replicas have it
  /// (StateMachine::on_active_version()). A replica stops if a higher one is active.
  std::uint32_t version = 0;
  /// Replaces a stored state of another log (StateMachine::load_log_id()), instead of stopping.
  bool clear_foreign_state = false;
  /// Returns true for the commands that may use the reserve of a full disk: small ones that lead
  /// out, such as deletions. While the disk is full, propose() then refuses the others at once.
  /// Give all replicas the same function. It runs on any thread, and must neither block nor throw.
  bool (*may_use_reserve)(std::string_view command) = nullptr;
  /// Replaces a state that this node cannot build correctly. `replace_index` must lie after this
  /// node's newest snapshot and after the position that open() returns. The replica asks for a
  /// snapshot, and waits without a limit for that of `replace_from`. kNoNode: a normal start.
  NodeId replace_from{};
  Index replace_index{};
  /// Lets the log between two snapshots grow with the state: to four times the size of the newest
  /// snapshot, but at most to this. `snapshot_every` stays the minimum. 0: it does not grow.
  std::uint64_t snapshot_every_max = 0;
};

struct Reply {
  Index index{};     // of the command
  std::string data;  // from Replies::set()
};

struct ReplicaStatus {
  enum class Phase : std::uint8_t {
    kStarting,   // it waits for open(), or for a leader
    kRestoring,  // it waits for a snapshot, or reads one
    kRunning,
    kStopped,  // for good: `problem` says why
  };
  Phase phase = Phase::kStarting;
  NodeId leader{};  // kNoNode: not known
  Index applied_index{};
  Index commit_index{};
  Index first_index{};     // of the log on this node
  Index snapshot_index{};  // of the newest snapshot on this node; 0: none
  std::string problem;
  std::uint32_t active_version = 0;  // at commit_index
  Index differs_index{};  // of a snapshot where another replica has another digest; 0: none
  bool is_full = false;   // only the commands of ReplicaOptions::may_use_reserve find space
};

/// A replica of any machine. Replica<Machine> adds reads that know its type.
class AnyReplica {
 public:
  /// Starts the replica of a group on this node, and returns at once.
  ///
  /// Errors    One line of text: an option is wrong, the group does not exist or has a replica in
  ///           this node, or the node has stopped.
  [[nodiscard]] static std::expected<std::unique_ptr<AnyReplica>, std::string> start(
      Engine& engine, GroupId group, const ReplicaOptions& options,
      std::unique_ptr<StateMachine> machine);

  /// Waits for the machine's current call, ends all futures, and destroys the machine. On one of
  /// the replica's own threads, it only begins to do so.
  virtual ~AnyReplica() = default;

  /// Appends a command through the leader, whichever node that is. The future has the reply of this
  /// node's machine. Commands of one replica are applied in the order of the calls, at most once.
  ///
  /// Errors    is_refused(): the command is never applied.
  ///             kOverloaded, kTooLarge  at once: `inflight_max`, Config::batch_bytes_max
  ///             kUnreachable, kNoSpace  until the time-out, there was no leader or no disk space
  ///             kForbidden              until the time-out, the log had another owner, as a copy
  ///             kNoSpace                at once: `may_use_reserve`
  ///             kShuttingDown           the replica has stopped
  ///           is_unknown(): it may be applied, but not after a later command of this replica.
  ///             kTimeout                the time of this command, or of one before it, is over
  ///             kConnectionLost         the replica stopped meanwhile
  ///             kSequenceTooOld         it was applied, but this replica got it in a snapshot
  /// Lifetime  `command` is copied.
  virtual Future<Result<Reply>> propose(std::span<const std::byte> command) = 0;
  Future<Result<Reply>> propose(std::string_view command) {
    return propose(std::as_bytes(std::span(command)));
  }

  /// Calls `visitor` once: with the machine, on its thread, or with an error. If `linearizable`,
  /// the state has every entry that was acknowledged anywhere before this call. An exception of
  /// `visitor` stops the replica.
  ///
  /// Errors    kTimeout; kOverloaded and kShuttingDown, also inside this call.
  using Visitor = std::move_only_function<void(Result<const StateMachine*>)>;
  virtual void visit(bool linearizable, Visitor visitor) = 0;

  /// Makes all replicas take a snapshot now. The future has its index when this node and a majority
  /// hold it. The time-out does not count while this node writes.
  ///
  /// Errors    kIo: this node could not write it.
  ///           kTimeout, kOverloaded, kShuttingDown.
  virtual Future<Result<Index>> snapshot() = 0;

  [[nodiscard]] virtual ReplicaStatus status() const = 0;

  struct Outcome {
    std::size_t position = 0;  // of the command, among those of its propose_many()
    Result<Reply> reply;
  };
  using Receiver = std::function<void(std::vector<Outcome>)>;
  /// Like propose() for each command, but the node sees all of them at once, so that they can share
  /// a write. It is not atomic. The commands are copied.
  /// `receiver` gets each command's outcome once, usually all in one call on the machine's thread.
  /// It can also run within this call, even at the same time, so it must be thread-safe. It must
  /// not throw: that stops the replica, or leaves this call with the other commands proposed.
  virtual void propose_many(std::span<const std::string_view> commands, Receiver receiver) {
    const auto shared = std::make_shared<Receiver>(std::move(receiver));
    for (std::size_t i = 0; i < commands.size(); ++i) {
      propose(commands[i]).then([shared, i](Result<Reply> reply) {
        (*shared)({Outcome{i, std::move(reply)}});
      });
    }
  }
};

template <class Machine>
class Replica final : public AnyReplica {
 public:
  /// `replica` must run a Machine.
  explicit Replica(std::unique_ptr<AnyReplica> replica) : replica_(std::move(replica)) {}

  /// Returns a Future<Result<T>> with a copy of what `function(const Machine&)` returns. The read
  /// is linearizable: it takes a round trip between the nodes, and no write.
  ///
  /// Errors    As for visit(). kInvalidRequest: `function` threw.
  template <class Function>
  [[nodiscard]] auto read(Function function) {
    return read_at(/*linearizable=*/true, std::move(function));
  }
  /// The same without a round trip. The state has all commands that this replica has answered.
  template <class Function>
  [[nodiscard]] auto read_stale(Function function) {
    return read_at(/*linearizable=*/false, std::move(function));
  }

  using AnyReplica::propose;
  Future<Result<Reply>> propose(std::span<const std::byte> command) override {
    return replica_->propose(command);
  }
  void propose_many(std::span<const std::string_view> commands, Receiver receiver) override {
    replica_->propose_many(commands, std::move(receiver));
  }
  void visit(bool linearizable, Visitor visitor) override {
    replica_->visit(linearizable, std::move(visitor));
  }
  Future<Result<Index>> snapshot() override { return replica_->snapshot(); }
  [[nodiscard]] ReplicaStatus status() const override { return replica_->status(); }

 private:
  template <class Value, class Function>
  static Result<Value> call(Function& function, Result<const StateMachine*> machine) try {
    if (!machine) return fail(machine.error());
    if constexpr (std::is_void_v<Value>) {
      function(static_cast<const Machine&>(**machine));
      return {};
    } else {
      return function(static_cast<const Machine&>(**machine));
    }
  } catch (...) {
    return fail(Errc::kInvalidRequest);
  }

  template <class Function>
  auto read_at(bool linearizable, Function function) {
    using Value = std::decay_t<std::invoke_result_t<Function&, const Machine&>>;
    Promise<Result<Value>> promise;
    auto future = promise.future();
    visit(linearizable, [to = std::move(promise), reader = std::move(function)](
                            Result<const StateMachine*> machine) mutable {
      to.set(call<Value>(reader, machine));
    });
    return future;
  }

  std::unique_ptr<AnyReplica> replica_;
};

template <class Machine, class... Arguments>
auto Engine::replicate(GroupId group, const ReplicaOptions& options, Arguments&&... arguments) {
  using Started = std::expected<std::unique_ptr<Replica<Machine>>, std::string>;
  auto replica = AnyReplica::start(
      *this, group, options, std::make_unique<Machine>(std::forward<Arguments>(arguments)...));
  if (!replica) return Started(std::unexpect, std::move(replica.error()));
  return Started(std::make_unique<Replica<Machine>>(std::move(*replica)));
}

template <class Machine>
auto Engine::replicate(GroupId group) {
  return replicate<Machine>(group, ReplicaOptions{});
}

}  // namespace sluice
#pragma GCC visibility pop
