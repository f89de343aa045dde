// Decides for a replica when the group needs a mark, when the replica takes a snapshot, and how far
// the log can be trimmed. Every replica asks; the leader takes the first wish of a kind.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/state/group_snapshots.h"
#include "engine/state/port.h"
#include "engine/state/to_leader.h"

namespace sluice::state {

class SnapshotPlan {
 public:
  SnapshotPlan(Context& context, ToLeader& to_leader, GroupSnapshots& snapshots,
               const ReplicaPort& port)
      : context_(context),
        to_leader_(to_leader),
        snapshots_(snapshots),
        group_(snapshots.group),
        port_(port) {}

  /// Answers Replica::snapshot() in `facts`. `asked` counts its calls.
  void answer(std::uint64_t asked, bool follows, Facts& facts);
  /// Only while the replica follows the log.
  void send_wishes(const Facts& facts);
  /// Asks for a mark at `index` or later, unless the log has one.
  void wish_for_mark(Index index);
  /// Returns the index at which the replica must take a snapshot; 0: none.
  [[nodiscard]] Index due();
  /// The snapshot that was due is written, or has failed.
  void on_written(const Reports::Written& written, Facts& facts);

 private:
  /// Returns the newest mark, or the start of the log if that is newer.
  [[nodiscard]] Index last_point() const;
  [[nodiscard]] Index own_index() const;
  [[nodiscard]] bool is_full() const;
  [[nodiscard]] Index trim_target();
  /// Returns the version that can become active now; 0: none.
  [[nodiscard]] std::uint32_t version_due() const;
  [[nodiscard]] bool delays_first_mark() const;
  [[nodiscard]] bool wants_comparison();

  Context& context_;
  ToLeader& to_leader_;
  GroupSnapshots& snapshots_;
  group::Group& group_;
  const ReplicaPort& port_;

  Growth growth_;  // behind last_point()
  Index due_;
  std::uint64_t write_after_ns_ = 0, wish_after_ns_ = 0, early_after_ns_ = 0;
  std::uint32_t failures_ = 0;
  std::uint64_t asked_ = 0;        // these calls wait for a snapshot above asked_at_
  std::optional<Index> asked_at_;  // nothing: the replica has not followed the log since
  std::uint64_t asked_ns_ = 0;
  struct Began {
    Index commit_index;
    std::uint64_t ns = 0;
  };
  std::optional<Began> began_;  // when the replica could send its first wish
  Index compared_after_;        // last_point() at the newest wish for a comparison
  std::uint32_t comparisons_ = 0;
  std::uint64_t compare_after_ns_ = 0;
  // trim_target() walks the log only if one of the first two has changed.
  Index floor_;
  std::uint64_t keep_bytes_ = 0;
  Index target_;
};

}  // namespace sluice::state
