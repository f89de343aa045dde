// Holds: a reader, such as a backup, keeps entries on this node that trims have deleted.
//
// A trim of a held log takes effect at once for all other readers, and for each decision of the
// node (Group::first_index()). Only the removal of the batches waits. Holds are in the memory of
// one node, and nothing stored or replicated knows them: after a restart the node finds the trims
// in its log, and applies them again. In a cluster with an archive, each node also holds what that
// lacks.
//
// Invariants:
// 1. Hidden::first never falls, and is the beginning of an entry of the index, or of the next one
// 2. a hold begins at or after the first index that readers see then, and only moves forward
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "segments/group_index.h"
#include "wire/ids.h"

namespace sluice::group {

inline constexpr std::size_t kHoldsMax = 16;  // of one group
inline constexpr std::uint64_t kHoldLeaseNsMax = 300'000'000'000;
/// Renewals do not extend this, so deleted entries do not stay for ever.
inline constexpr std::uint64_t kHoldAgeNsMax = 24 * 3600 * std::uint64_t{1'000'000'000};

/// The archive reads with this token. Its hold needs no request, and never ends.
inline constexpr std::uint64_t kArchiveHold = ~std::uint64_t{0};

/// The part of an index that is deleted, and kept only for holds.
struct Hidden {
  Index first;  // of the log for all other readers
  std::uint64_t size_bytes = 0;
};

struct HoldRequest {
  std::uint64_t token = 0;     // 0: the read has nothing to do with a hold
  Index from;                  // the reader needs no earlier entry; kWholeLog ends the hold
  std::uint64_t lease_ns = 0;  // above 0: it begins the hold, or renews it
};

/// The holds of one group.
class Holds {
 public:
  /// `first`: of the log, as readers see it.
  void take(const HoldRequest& request, Index first, std::uint64_t now_ns);
  void end_overdue(std::uint64_t now_ns);
  void end_all() { holds_.clear(); }
  /// The compaction of the log has ended, and its base goes.
  void on_base_dropped();
  /// True if that happened during this hold, whose reader then lacks a part of what it holds.
  [[nodiscard]] bool has_lost_base(std::uint64_t token) const;
  [[nodiscard]] bool empty() const { return holds_.empty(); }
  /// Returns the first entry that this hold keeps; 0: there is no such hold.
  [[nodiscard]] Index from_of(std::uint64_t token) const;

  /// The log begins at `first` for all other readers. Returns where its batches may begin, as far
  /// as these holds are concerned.
  [[nodiscard]] Index hide_below(const segments::GroupIndex& log, Index first);
  void on_removed(const segments::GroupIndex::Entry& entry);
  [[nodiscard]] const Hidden& hidden() const { return hidden_; }
  /// True if the log begins inside of this run for some reader, so that it must not be folded.
  [[nodiscard]] bool split(const segments::GroupIndex::Entry& run) const;

 private:
  struct Hold {
    std::uint64_t token = 0;
    Index from;
    std::uint64_t began_ns = 0, until_ns = 0;
    bool has_lost_base = false;
  };

  std::vector<Hold> holds_;
  Hidden hidden_;
};

/// Returns the beginning of the batch or folded run that has `index`, or else `index`.
[[nodiscard]] Index entry_start(const segments::GroupIndex& log, Index index);

}  // namespace sluice::group
