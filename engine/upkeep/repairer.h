// Replaces the batches that readers found damaged (storage/obstacles.h). It asks this node and then
// each member for some of them, one question at a time, and appends what it gets as moved batches.
//
// A batch counts only if the index still names its checksum at the damaged place. So a late answer
// cannot undo what a new leader has put there, and it does not matter who has sent it.
//
// Of a gap (segments/batch_search.h) only the last checksum is known. So its batches are fetched
// from the end: each one names the checksum of the one before.
//
// The list is not stored. The damaged bytes stay until they are replaced, so after a restart the
// next reader or the scrubber finds them again.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "engine/upkeep/batch_source.h"
#include "engine/upkeep/context.h"
#include "wire/figures.h"

namespace sluice::upkeep {

class Repairer {
 public:
  Repairer(Context& context, BatchSource& own_source)
      : context_(context), own_source_(own_source) {}

  /// A gap that the start has made. It is a hole for Raft already while its segment is searched.
  void expect(GroupId group, const segments::GroupIndex::Entry& gap);
  void tick();
  /// False: nonsense.
  [[nodiscard]] bool on_answer(NodeId from, const Message& answer);

  /// True if another node should lead the group. This one may be unable to commit an entry, or to
  /// give it to a follower.
  [[nodiscard]] bool holds_back(GroupId group) const { return held_back_.contains(group); }
  void read(Figures& figures) const;

 private:
  using Place = storage::Obstacles::Place;
  using Damaged = storage::Obstacles::Damaged;
  enum class Taken : std::uint8_t { kRepaired, kShrunk, kLater, kObsolete };
  struct Range {
    Index first, last;
    std::uint64_t batches = 0;
    void add(const segments::GroupIndex::Entry& entry);
  };

  void review();
  [[nodiscard]] std::map<GroupId, Index> expected_holes();
  /// The other nodes with a copy of a group, as the bits of their links.
  struct Sources {
    std::uint64_t others = 0, voters = 0;
    std::ptrdiff_t voter_count = 0;  // with this node
  };
  [[nodiscard]] Sources sources_of(GroupId id) const;
  [[nodiscard]] bool may_have_copy(NodeId node, GroupId id) const;
  [[nodiscard]] std::uint64_t absent_peers();
  void tell_raft(std::map<GroupId, Index> holes);
  [[nodiscard]] bool is_in_log(const Damaged& damaged) const;
  void tell(const std::map<GroupId, Range>& ranges, Notice::Level level, std::string_view event,
            const char* what) const;
  [[nodiscard]] bool choose();
  void ask();
  [[nodiscard]] Taken take(Damaged& damaged, BatchView batch);
  [[nodiscard]] Taken take_end_of_gap(Damaged& damaged, BatchView batch);

  Context& context_;
  BatchSource& own_source_;
  std::uint64_t next_review_ns_ = 0, reviewed_ns_ = 0;
  std::size_t reviewed_count_ = 0;
  std::vector<Damaged> expected_;  // gaps that are not among the obstacles yet
  std::set<GroupId> held_back_;
  std::map<GroupId, Index> holes_;  // as Raft knows them
  ChunkSeq repaired_seq_;           // the chunk with the last repair
  std::map<NodeId, std::uint64_t>
      seen_ns_;  // when a peer was last connected, while there is damage
  std::map<GroupId, Range> damaged_, repaired_;  // at the last review; since then
  std::uint64_t lost_count_ = 0, repaired_count_ = 0;

  std::vector<Place> asked_;
  Place next_;                // of those that were not asked for in this round
  std::size_t source_ = 0;    // 0: this node; else the link before this position
  std::uint32_t tries_ = 0;   // at this source, without a repair
  std::uint64_t number_ = 0;  // of the last question
  NodeId awaited_;            // its answer; kNoNode: there is none under way
  std::uint64_t next_ask_ns_ = 0;
  std::uint32_t timeouts_ = 0;  // since nothing was damaged: each doubles the time for an answer
  std::uint64_t pause_ns_ = 0;  // after a round without a repair
};

}  // namespace sluice::upkeep
