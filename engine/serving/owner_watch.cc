#include "engine/serving/owner_watch.h"

namespace sluice::serving {

bool OwnerWatch::watch(GroupId log, const TenureRecord* tenure, std::uint64_t now_ns) {
  if (tenure == nullptr) {
    forget(log);
    return false;
  }
  const auto [holder, is_new] = holders_.try_emplace({tenure->holder, tenure->lease_ms});
  if (is_new) look_at(*holder, now_ns);
  if (const auto known = logs_.find(log); known == logs_.end() || known->second != holder) {
    forget(log);
    logs_.emplace(log, holder);
    ++holder->second.logs;
  }
  // A session that acquires a log after a pause is alive again.
  if (holder->second.has_lapsed) look_at(*holder, now_ns);
  return holder->second.has_lapsed;
}

void OwnerWatch::forget(GroupId log) {
  const auto known = logs_.find(log);
  if (known == logs_.end()) return;
  if (--known->second->second.logs == 0) holders_.erase(known->second);
  logs_.erase(known);
}

void OwnerWatch::look_at(Holders::value_type& holder, std::uint64_t now_ns) {
  constexpr std::uint32_t kLapsedPauseMs = 100;
  auto& [key, lease] = holder;
  const std::uint32_t left_ms = leases_.left_ms(key.first, key.second);
  lease.look_ns = now_ns + std::uint64_t{left_ms != 0 ? left_ms : kLapsedPauseMs} * 1'000'000;
  lease.has_changed |= std::exchange(lease.has_lapsed, left_ms == 0) != (left_ms == 0);
}

std::vector<GroupId> OwnerWatch::take_changes(std::uint64_t now_ns) {
  bool has_changes = false;
  for (auto& holder : holders_) {
    if (now_ns >= holder.second.look_ns) look_at(holder, now_ns);
    has_changes |= holder.second.has_changed;
  }
  std::vector<GroupId> changed;
  if (!has_changes) return changed;
  for (const auto& [log, holder] : logs_) {
    if (holder->second.has_changed) changed.push_back(log);
  }
  for (auto& [key, lease] : holders_) lease.has_changed = false;
  return changed;
}

}  // namespace sluice::serving
