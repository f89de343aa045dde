// The rules for a compacted log (engine/compaction/DESIGN.md). Its bases are snapshots, so the
// rules of state_rules.h hold too.
#pragma once

#include <cstdint>
#include <vector>

#include "segments/base_trailer.h"
#include "wire/control.h"

namespace sluice::group {

struct Group;

struct Base {
  Index index{};  // 0: there is none
  std::uint64_t checksum = 0;
  std::uint64_t size_bytes = 0;  // without the trailer
  segments::BaseTrailer trailer{};
  bool operator==(const Base&) const = default;
};

/// All but `base` follow from the committed log.
struct CompactionFacts {
  struct Switch {
    Index index;  // of its mark; 0: the start of the log names it
    Index from;   // as in CompactionMark
  };
  std::vector<Switch> switches;  // by index
  Index mark;                    // the newest one that asks for a base; 0: none was seen
  std::uint64_t mark_ns = 0;
  Index changed_at;  // the newest kTrim batch
  Base base;         // the newest one of this node that counts
};

/// Returns the first index that bases cover, for the log after `index`. 0: it is not compacted.
/// Only committed marks count.
[[nodiscard]] Index compacted_from(const Group& group, Index index);
[[nodiscard]] Index compacted_from(const Group& group);
[[nodiscard]] inline bool is_compacted(const Group& group) {
  return compacted_from(group) != Index{};
}
/// Also true if the first mark is not committed yet.
[[nodiscard]] bool may_be_compacted(const Group& group);
/// True if a base at this index belongs to a compaction that has ended.
[[nodiscard]] bool is_void_base(const Group& group, Index index);
/// Returns this node's base if the log continues it; else nullptr.
[[nodiscard]] const Base* base_of(const Group& group);
/// True if entries are trimmed that only a base has, and this node has none.
[[nodiscard]] bool lacks_base(const Group& group);
/// Returns the first entry that this node's next pass needs. Precondition: is_compacted().
[[nodiscard]] Index first_uncompacted(const Group& group);

void note_compaction(Group& group, Index index, const CompactionMark& committed);
/// The log begins anew, and its start names `from`.
void reset_compaction(Group& group, Index from);

}  // namespace sluice::group
