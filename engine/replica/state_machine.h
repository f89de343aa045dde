// The class that you write to make a group a replicated object. replica.h runs it.
//
// Threads: one thread of the replica calls all functions of a StateMachine, and runs all reads. So
// the class needs no lock. Only Snapshot::write() runs beside them, on a second thread. Any of them
// may block: the node and its other groups go on.
//
// Exceptions: an exception of a StateMachine stops this replica (ReplicaStatus::problem). Every
// replica gets the same entries, so answer a bad command with a reply, and do not throw.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "engine/replica/log_entry.h"

#pragma GCC visibility push(default)
namespace sluice {

/// A snapshot cannot be written or read now. Let it pass: the replica tries again.
class SnapshotError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Takes the bytes of a snapshot. Its functions throw SnapshotError.
class SnapshotWriter {
 public:
  virtual ~SnapshotWriter() = default;
  virtual void write(std::span<const std::byte> bytes) = 0;
  /// Writes a record for SnapshotReader::get(): its size in 8 bytes, and its bytes.
  void put(std::string_view record);
  /// Optional: adds an item to the digest of this snapshot, which the replicas compare. Equal
  /// states must add the same items in the same order. The items are hashed, and not stored.
  virtual void add_to_digest(std::string_view /*item*/) {}
};

/// Gives the bytes of a snapshot, verified by checksums. Its functions throw SnapshotError.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  /// Fills `buffer` and returns its size. Returns less only at the end of the snapshot.
  [[nodiscard]] virtual std::size_t read(std::span<std::byte> buffer) = 0;
  [[nodiscard]] virtual std::uint64_t remaining_bytes() const = 0;
  /// Returns the position of the state in this snapshot.
  [[nodiscard]] virtual LogPosition position() const = 0;
  /// Returns the next record of SnapshotWriter::put(), or nothing at the end. Throws
  /// std::length_error if the next bytes are no record.
  [[nodiscard]] std::optional<std::string> get();
};

/// A state as it was at StateMachine::freeze(). It is destroyed before its machine, and before a
/// restore() or clear().
class Snapshot {
 public:
  virtual ~Snapshot() = default;
  /// Runs at most once, beside further calls of apply(). After an exception, the replica takes
  /// another snapshot later.
  virtual void write(SnapshotWriter& writer) = 0;

  /// Returns a snapshot whose write() calls `function`.
  template <class Function>
  [[nodiscard]] static std::unique_ptr<Snapshot> of(Function function) {
    struct Of final : Snapshot {
      explicit Of(Function&& given) : call(std::move(given)) {}
      void write(SnapshotWriter& writer) override { call(writer); }
      Function call;
    };
    return std::make_unique<Of>(std::move(function));
  }
};

/// Takes the replies of one apply(). The callers of propose() get them after apply() has returned.
class Replies {
 public:
  virtual ~Replies() = default;
  /// Sets the reply to an entry of this batch, and copies it if somebody in this process waits for
  /// it. Without a call, the reply is empty.
  virtual void set(const LogEntry& entry, std::string_view reply) = 0;
  /// Returns the position of the state after this batch.
  [[nodiscard]] virtual LogPosition position() const = 0;
};

class StateMachine {
 public:
  using Entry = LogEntry;
  using Position = LogPosition;
  using Replies = sluice::Replies;
  using Snapshot = sluice::Snapshot;
  using SnapshotReader = sluice::SnapshotReader;
  using SnapshotWriter = sluice::SnapshotWriter;
  enum class Role : std::uint8_t { kFollower, kLeader };

  virtual ~StateMachine() = default;

  /// Applies committed entries, at least one, in the order of the log. The result must depend only
  /// on the state and the entries, and not on how they are divided into batches. The entries are
  /// valid during the call.
  virtual void apply(std::span<const Entry> batch, Replies& replies) = 0;

  /// Returns a view of the state that later entries do not change: a copy, or a snapshot of your
  /// store. Entries wait meanwhile.
  [[nodiscard]] virtual std::unique_ptr<Snapshot> freeze() = 0;

  /// Replaces the whole state by that of a snapshot. If the reader throws, restore() or clear()
  /// follows before the state is used.
  virtual void restore(SnapshotReader& reader) = 0;

  /// Runs first. A state on disk returns the position that it holds: store Replies::position() and
  /// SnapshotReader::position() atomically with the changes. The store need not be synced. If the
  /// log does not have this position, the state is restored or cleared. {}: the state is empty.
  [[nodiscard]] virtual Position open() { return {}; }

  /// Makes the state empty, if it cannot be continued and the whole log is there. The default
  /// stops the replica. A state in memory does not need it.
  virtual void clear() {
    throw std::logic_error("the log lacks the position of open(), and there is no clear()");
  }

  /// Reports the role of this node. kLeader comes after all entries of earlier terms, and kFollower
  /// before any entry of a later term. Another node can lead before this one hears of it.
  virtual void on_role(Role, Term) {}

  /// A state on disk stores this text of at most 255 bytes, which names the cluster and the group.
  /// The call comes before the first apply(), and again after restore() and clear().
  virtual void save_log_id(std::string_view /*id*/) {}
  /// Runs after open(), and returns that text; empty: there is none. A state of another log is then
  /// refused, and not replaced (ReplicaOptions::clear_foreign_state).
  [[nodiscard]] virtual std::string load_log_id() { return {}; }

  /// Names the version that the following calls must behave as (ReplicaOptions::version). It is 0
  /// before the first call, and can fall before restore() or clear(). Keep it in memory, and do not
  /// change the state here.
  virtual void on_active_version(std::uint32_t /*version*/) {}

  /// The last call if the replica fails, or if its group is deleted. All requests have ended.
  /// There is no call if the program stops the replica or its node. An exception is ignored.
  virtual void on_replica_stopped(std::string_view /*problem*/) {}
};

}  // namespace sluice
#pragma GCC visibility pop
