// Among thousands of groups none is in a cache, and a loop over them would wait for memory most of
// the time. So the loop asks for the groups that come next.
#pragma once

#include <cstddef>

#include "engine/group/group.h"
#include "wire/prefetch.h"

namespace sluice::group {

/// Fewer groups stay in the caches: with 1,000 it gained nothing.
inline constexpr std::size_t kColdGroupsMin = 2048;

/// Whether a loop uses the groups' indexes too.
enum class WithIndex : bool { kNo, kYes };

/// Before the work on item `i` of `count`. `group_at(i)` returns the group of an item, or nullptr.
template <WithIndex kIndex = WithIndex::kNo, class GroupAt>
void fetch_ahead(std::size_t i, std::size_t count, GroupAt&& group_at) {
  constexpr std::size_t kFar = 4, kNear = 2;
  if (i + kNear >= count) return;
  // Its pointers have arrived by now.
  if (const Group* const near = group_at(i + kNear)) {
    near->raft.prefetch_parts();
    if (kIndex == WithIndex::kYes) near->index.prefetch_end();
  }
  if (const Group* const far = i + kFar < count ? group_at(i + kFar) : nullptr) {
    prefetch_range(far, &far->raft);
    far->raft.prefetch();
    if (kIndex == WithIndex::kYes) prefetch_object(far->index);
  }
}

}  // namespace sluice::group
