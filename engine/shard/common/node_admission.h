// What a node knows of its own admission and of its peers' (../ADMISSION.md). All shards share it,
// and shard 0 stores it. It does no IO. Any thread may call any function.
//
// Invariants:
// 1. An incarnation is announced only after it is durable. So no crash looks like a rollback.
// 2. A node that is rolled back announces none. So its witnesses keep their evidence.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <utility>

#include "engine/storage/admission_file.h"

namespace sluice::shard {

class NodeAdmission {
 public:
  using Incarnation = storage::Incarnation;
  using Record = storage::AdmissionRecord;

  /// Before the shards start.
  void open(Record record, DirectoryId directory, std::uint32_t shards);
  [[nodiscard]] Record record() const;

  /// Of the cluster. 0: not known yet.
  [[nodiscard]] std::uint64_t identity() const { return identity_; }
  /// Only the first identity counts.
  void learn_identity(std::uint64_t identity);
  [[nodiscard]] std::uint64_t founded_ms() const;
  void learn_founded(std::uint64_t founded_ms);

  // As a witness.
  void witness(NodeId peer, const Incarnation& announced);
  [[nodiscard]] Incarnation witnessed(NodeId peer) const;
  void keep_witnessed(std::span<const NodeId> peers);

  // The own history.
  /// Makes the next incarnation, unless the node is rolled back. `new_nonce`: it begins a run.
  void advance(std::uint64_t wall_ms, std::optional<std::uint64_t> new_nonce);
  /// The newest incarnation that this process has stored. Its count is 0 if there is none.
  [[nodiscard]] Incarnation announced() const;
  /// A peer has witnessed this incarnation. True if that is the first sign of a rollback.
  bool judge(const Incarnation& witnessed);
  /// The log lacks entries that this node has acknowledged. True as for judge().
  bool note_missing_entries();

  [[nodiscard]] bool is_rolled_back() const;
  /// Rises with each rollback. A shard that sees a new value has to catch up.
  [[nodiscard]] std::uint32_t rollbacks() const { return rollbacks_; }
  /// Each shard calls it once after a rollback.
  void note_caught_up(std::uint64_t wall_ms);
  /// Ends the history of a record, so that no witness of it counts any more.
  static void forget_history(Record& record, std::uint64_t count_min);

  /// Some shard has written to its log since the last advance().
  std::atomic<bool> has_written{false};

  // For the shard that stores the record.
  enum class Due : std::uint8_t { kNo, kLater, kNow };
  [[nodiscard]] Due due() const { return due_; }
  void request_write();
  [[nodiscard]] Record begin_write();
  void end_write(bool is_durable);

 private:
  [[nodiscard]] std::uint64_t last_count() const {
    return record_.runs.empty() ? 0 : record_.runs.back().last_count;
  }
  bool roll_back(bool took_part);

  mutable std::mutex mutex_;
  Record record_;
  std::uint64_t directory_ = 0;
  std::uint32_t shards_ = 0, shards_behind_ = 0;
  std::uint64_t witnessed_count_max_ = 0;  // of the history that a rollback has taken
  Incarnation newest_, in_write_, announced_;
  std::atomic<std::uint64_t> identity_{0};
  std::atomic<std::uint32_t> rollbacks_{0};
  std::atomic<Due> due_{Due::kNo};
};

}  // namespace sluice::shard
