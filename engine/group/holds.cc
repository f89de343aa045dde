#include "engine/group/holds.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "engine/group/groups.h"

namespace sluice::group {

Index entry_start(const segments::GroupIndex& log, Index index) {
  const auto* const entry = log.find(index);
  return entry != nullptr ? std::max(entry->first_index, log.first_index()) : index;
}

void Holds::take(const HoldRequest& request, Index first, std::uint64_t now_ns) {
  auto hold = std::ranges::find(holds_, request.token, &Hold::token);
  if (request.from == kWholeLog) {
    if (hold != holds_.end()) holds_.erase(hold);
    return;
  }
  if (hold == holds_.end()) {
    if (request.lease_ns == 0 || holds_.size() >= kHoldsMax) return;
    hold = holds_.insert(hold, {.token = request.token, .from = first, .began_ns = now_ns});
  }
  hold->from = std::max(hold->from, request.from);
  if (request.lease_ns == 0) return;
  hold->until_ns = std::min(now_ns + std::min(request.lease_ns, kHoldLeaseNsMax),
                            hold->began_ns + kHoldAgeNsMax);
}

void Holds::end_overdue(std::uint64_t now_ns) {
  std::erase_if(holds_, [now_ns](const Hold& hold) { return hold.until_ns <= now_ns; });
}

void Holds::on_base_dropped() {
  for (Hold& hold : holds_) hold.has_lost_base = true;
}

bool Holds::has_lost_base(std::uint64_t token) const {
  const auto hold = std::ranges::find(holds_, token, &Hold::token);
  return hold != holds_.end() && hold->has_lost_base;
}

Index Holds::from_of(std::uint64_t token) const {
  const auto hold = std::ranges::find(holds_, token, &Hold::token);
  return hold != holds_.end() ? hold->from : Index{};
}

Index Holds::hide_below(const segments::GroupIndex& log, Index first) {
  if (hidden_.first <= log.first_index()) hidden_ = {log.first_index()};
  for (std::size_t i = log.position_of(hidden_.first).value_or(log.batch_count());
       i < log.batch_count() && log.batch(i).last_index() < first; ++i) {
    hidden_.size_bytes += log.batch(i).location.size_bytes;
  }
  hidden_.first = std::max(hidden_.first, first);
  Index kept = hidden_.first;
  for (const Hold& hold : holds_) kept = std::min(kept, entry_start(log, hold.from));
  return kept;
}

void Holds::on_removed(const segments::GroupIndex::Entry& entry) {
  hidden_.size_bytes -= std::min<std::uint64_t>(hidden_.size_bytes, entry.location.size_bytes);
}

bool Holds::split(const segments::GroupIndex::Entry& run) const {
  const auto splits = [&](Index first) {
    return first <= hidden_.first && first > run.first_index && first <= run.last_index();
  };
  return splits(hidden_.first) || std::ranges::any_of(holds_, splits, &Hold::from);
}

// --- Groups --------------------------------------------------------------------------------------

void Groups::hold(Group& group, const HoldRequest& request) {
  if (request.token == kArchiveHold || (group.holds == nullptr && request.lease_ns == 0)) return;
  holds_of(group).take(request, group.first_index(), io_.now_ns());
}

Holds& Groups::holds_of(Group& group) {
  if (group.holds == nullptr) {
    group.holds = std::make_unique<Holds>();
    held_.insert(group.id);
  }
  return *group.holds;
}

void Groups::review_holds(std::uint64_t bytes_max) {
  std::vector<std::pair<std::uint64_t, GroupId>> sizes;
  std::uint64_t bytes = 0;
  review_deletions();
  const auto remove_unheld = [this](Group& group) {
    if (group.first_index() > group.index.first_index()) trim(group, Index{});
  };
  // The peers have trimmed such a batch, so it would stop each follower that catches up from here.
  for (const auto& [place, damaged] : commit_.obstacles().damage()) {
    Group* const group = find(damaged.group);
    if (group != nullptr && group->holds != nullptr &&
        damaged.entry.first_index < group->first_index())
      group->holds->end_all();
  }
  std::erase_if(held_, [&](GroupId id) {
    Group* const group = find(id);
    if (group == nullptr || group->holds == nullptr) return true;
    if (group->deleted) return false;  // its log goes whole, or must not change any more
    group->holds->end_overdue(io_.now_ns());
    remove_unheld(*group);
    if (group->first_index() > group->index.first_index()) {
      bytes += sizes.emplace_back(group->holds->hidden().size_bytes, id).first;
      return false;
    }
    if (group->holds->empty()) group->holds.reset();
    return group->holds == nullptr;
  });
  if (bytes <= bytes_max) return;
  std::ranges::sort(sizes, std::greater<>());
  for (auto next = sizes.begin(); bytes > bytes_max; bytes -= next++->first) {
    Group& group = *find(next->second);
    group.holds->end_all();
    remove_unheld(group);
  }
}

}  // namespace sluice::group
