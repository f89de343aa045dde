// The damaged entries of one node. It still knows their indexes and terms, but not their bytes.
#pragma once

#include <cstdint>
#include <string>

#include "engine/raft/raft.h"
#include "tests/model/hash.h"

namespace sluice::raft::model {

/// Stands for the disk's damage and for upkeep::Repairer.
///
/// 1. A known entry is damaged, and is in the log.
/// 2. hole() is what Raft was told last, unless the log has dropped that entry for a leader's. The
///    checks compare Raft with it, so it is never read from Raft.
class Damage {
 public:
  /// The bytes of the durable entry at `index` go bad, or did so before a restart. The node finds
  /// that out and tells Raft.
  void find(Raft& raft, Index index);
  /// An intact copy of the entry at `index` is durable.
  void repair(Raft& raft, Index index);
  /// Tells Raft the first known entry that is not committed, as Repairer::review() does. The node
  /// expects no repair of the entries up to `given_up`, so they are no holes.
  void review(Raft& raft, Index given_up = {});

  /// The log has dropped its entries from `from` on. The disk keeps them until on_overwritten().
  void on_truncated(Index from);
  void on_overwritten(Index from);
  /// The hole stays until the next review.
  void on_trimmed(Index last);
  /// The list of damaged entries is not stored.
  void on_restart();

  [[nodiscard]] bool is_on_disk(Index index) const { return (on_disk_ & bit(index)) != 0; }
  [[nodiscard]] bool is_known(Index index) const { return (known_ & bit(index)) != 0; }
  /// Index 0 means that there is no hole.
  [[nodiscard]] Index hole() const { return hole_; }
  /// True if the node must not count its copy of this entry.
  [[nodiscard]] bool holds_back(Index index) const { return hole_ != Index{} && index >= hole_; }

  void add_to(Hash& hash) const { hash.add(on_disk_).add(known_).add(hole_); }
  [[nodiscard]] std::string text() const;

 private:
  [[nodiscard]] static std::uint64_t bit(Index index);

  std::uint64_t on_disk_ = 0;  // bit i: the entry at index i
  std::uint64_t known_ = 0;
  Index hole_;
};

}  // namespace sluice::raft::model
