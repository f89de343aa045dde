#include "engine/group/deleted_groups.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

namespace sluice::group {

void DeletedGroups::restore(const std::map<GroupId, segments::DeletedPage>& pages) {
  for (const auto& [first, stored] : pages) {
    Page& page = pages_[first] = {stored};
    for (const std::uint8_t byte : page.bits)
      page.count += static_cast<std::uint32_t>(std::popcount(byte));
    count_ += page.is_range() ? own_count(first, page) : page.count;
    page.news = count_;
    if (page.count == own_count(first, page)) whole_.insert(first);
    if (page.is_range()) {
      on_added(own_from(first), own_count(first, page));
      continue;
    }
    for (GroupId id = own_from(first); id < page.end(first); id = GroupId(id.value() + shards_)) {
      if (page.has(id)) on_added(id, 1);
    }
  }
}

void DeletedGroups::add(GroupId group) {
  if (has(group)) return;
  const GroupId first = Page::first_of(group);
  Page& page = pages_[first];
  page.add(group);
  page.write_due = true;
  page.news = ++count_;
  if (announced_.erase(group) == 0) on_added(group, 1);
  if (++page.count == own_count(first, page)) whole_.insert(first);
  new_.push_back(group);
}

void DeletedGroups::announce(GroupId group) {
  if (!has(group) && announced_.insert(group).second) on_added(group, 1);
}

bool DeletedGroups::has(GroupId group) const { return segments::is_among(pages_, group); }

bool DeletedGroups::has_durably(GroupId group) const {
  if (!has(group)) return false;
  const Page& page = segments::find_page(pages_, group)->second;
  return !page.write_due && page.at.seq <= commit_.log().durable_seq();
}

GroupId DeletedGroups::own_from(GroupId from) const {
  return GroupId(from.value() + (shard_.value() + shards_ - from.value() % shards_) % shards_);
}

/// The numbers of this shard within it.
std::uint32_t DeletedGroups::own_count(GroupId first, const Page& page) const {
  return (own_from(page.end(first)).value() - own_from(first).value()) / shards_;
}

/// Skips all ranges, and the deleted numbers of the pages for which skips(page) is true.
template <class Skips>
GroupId DeletedGroups::next_unless(GroupId from, Skips&& skips) const {
  for (GroupId next = own_from(from);;) {
    const auto at = segments::find_page(pages_, next);
    if (at == pages_.end()) return next;
    const Page& page = at->second;
    const GroupId end = own_from(page.end(at->first));
    if (page.is_range()) next = end;
    for (; next < end; next = GroupId(next.value() + shards_)) {
      if (!skips(page) || !page.has(next)) return next;
    }
  }
}

GroupId DeletedGroups::next_kept(GroupId from) const {
  return next_unless(from, [](const Page&) { return true; });
}

GroupId DeletedGroups::next_without_record(GroupId from) const {
  return next_unless(from, [](const Page& page) { return !page.write_due; });
}

GroupId DeletedGroups::next_outside_ranges(GroupId from) const {
  return next_unless(from, [](const Page&) { return false; });
}

void DeletedGroups::make_ranges() {
  constexpr int kPagesAtOnce = 64;
  for (int left = kPagesAtOnce; left > 0 && !whole_.empty(); --left) {
    // Its groups leave when its bits are written, and no sooner.
    if (pages_.at(*whole_.begin()).write_due ||
        commit_.make_room(Page::kBytes) != storage::GroupCommit::Room::kYes)
      return;
    make_range(whole_.extract(whole_.begin()).value());
  }
}

/// It takes in the ranges on both sides. Precondition: there is room for its record.
void DeletedGroups::make_range(GroupId first) {
  auto from = pages_.find(first);
  auto to = std::next(from);
  const auto are_adjacent = [](const auto& a, const auto& b) {
    return a->second.end(a->first) == b->first;
  };
  if (to != pages_.end() && to->second.is_range() && are_adjacent(from, to)) ++to;
  if (from != pages_.begin() && std::prev(from)->second.is_range() &&
      are_adjacent(std::prev(from), from))
    --from;
  Page range;
  range.range = {.shards = static_cast<std::uint16_t>(shards_),
                 .shard = static_cast<std::uint16_t>(shard_.value())};
  for (auto at = from; at != to; ++at) {
    range.range.pages += std::max(at->second.range.pages, 1u);
    range.news = std::max(range.news, at->second.news);
  }
  range.at = commit_.append_deleted(from->first, range);
  for (auto at = from; at != to; ++at) release(at->second);
  from->second = range;
  pages_.erase(std::next(from), to);
}

void DeletedGroups::release(const Page& page) {
  if (page.at.seq != ChunkSeq{}) commit_.log().release(page.at, segments::RecordKind::kDeleted);
}

void DeletedGroups::note_end(const storage::DeletedEnd& end) {
  if (!ends_.try_emplace(end.group, end.last).second) return;
  ++ends_noted_;
  ends_order_.push_back(end.group);
  if (ends_order_.size() <= storage::kDeletedEndsMax) return;
  ends_.erase(ends_order_.front());
  ends_order_.pop_front();
}

std::optional<Index> DeletedGroups::end_of(GroupId group) const {
  const auto found = ends_.find(group);
  return found != ends_.end() && has(group) ? std::optional(found->second) : std::nullopt;
}

std::vector<storage::DeletedEnd> DeletedGroups::ends() const {
  std::vector<storage::DeletedEnd> all;
  all.reserve(ends_order_.size());
  for (const GroupId group : ends_order_) all.push_back({group, ends_.at(group)});
  return all;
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
  const segments::Location at = commit_.append_deleted(first, page);
  release(page);
  page.at = at;
  page.write_due = false;
  return true;
}

}  // namespace sluice::group
