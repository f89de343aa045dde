#include "engine/group/deleted_groups.h"

#include <bit>
#include <utility>

namespace sluice::group {

void DeletedGroups::restore(const std::map<GroupId, segments::DeletedPage>& pages) {
  for (const auto& [first, page] : pages) {
    for (const std::uint8_t byte : page.bits)
      count_ += static_cast<std::uint32_t>(std::popcount(byte));
    pages_[first] = {page, /*write_due=*/false, count_};
  }
}

void DeletedGroups::add(GroupId group) {
  Page& page = pages_[Page::first_of(group)];
  if (page.has(group)) return;
  page.add(group);
  page.write_due = true;
  page.news = ++count_;
}

bool DeletedGroups::has(GroupId group) const {
  const auto page = pages_.find(Page::first_of(group));
  return page != pages_.end() && page->second.has(group);
}

void DeletedGroups::note_end(GroupId group, Index end) {
  constexpr std::size_t kEndsMax = 16'384;
  if (!ends_.try_emplace(group, end).second) return;
  ends_order_.push_back(group);
  if (ends_order_.size() <= kEndsMax) return;
  ends_.erase(ends_order_.front());
  ends_order_.pop_front();
}

std::optional<Index> DeletedGroups::end_of(GroupId group) const {
  const auto found = ends_.find(group);
  return found != ends_.end() ? std::optional(found->second) : std::nullopt;
}

bool DeletedGroups::write_due() {
  for (auto& [first, page] : pages_) {
    if (page.write_due && !write(first, page)) return false;
  }
  return true;
}

bool DeletedGroups::move_records(const std::function<bool(const segments::Location&)>& moves) {
  for (auto& [first, page] : pages_) {
    if (page.at.seq != ChunkSeq{} && moves(page.at) && !write(first, page)) return false;
  }
  return true;
}

bool DeletedGroups::write(GroupId first, Page& page) {
  if (commit_.make_room(Page::kBytes) != storage::GroupCommit::Room::kYes) return false;
  const segments::Location old = std::exchange(page.at, commit_.append_deleted(first, page));
  if (old.seq != ChunkSeq{}) commit_.log().release(old, segments::RecordKind::kDeleted);
  page.write_due = false;
  return true;
}

}  // namespace sluice::group
