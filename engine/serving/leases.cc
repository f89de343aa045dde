#include "engine/serving/leases.h"

#include <algorithm>
#include <vector>

#include "engine/group/tenure.h"

namespace sluice::serving {

void Leases::hear(const LeaseHolder& holder) {
  const std::scoped_lock lock(mutex_);
  heard_ms_of(holder) = clock_ms_;
}

std::uint32_t Leases::left_ms(const LeaseHolder& holder, std::uint32_t lease_ms) {
  const std::scoped_lock lock(mutex_);
  const std::uint64_t heard_ms = heard_ms_of(holder);
  const std::uint64_t silence_ms = clock_ms_ - heard_ms;
  return silence_ms < lease_ms ? lease_ms - static_cast<std::uint32_t>(silence_ms) : 0;
}

std::uint32_t Leases::left_ms(const group::Group& group) {
  const TenureRecord* const tenure = group::newest_tenure(group);
  return tenure != nullptr ? left_ms(tenure->holder, tenure->lease_ms) : 0;
}

Tenure Leases::tenure_of(const group::Group& group) {
  const TenureRecord* const tenure = group::committed_tenure(group);
  if (tenure == nullptr) return {};
  return {.owner = tenure->owner,
          .token = tenure->token,
          .lease_ms = tenure->lease_ms,
          .lease_left_ms = left_ms(tenure->holder, tenure->lease_ms)};
}

std::uint64_t& Leases::heard_ms_of(const LeaseHolder& holder) {
  if (heard_ms_.size() >= kHoldersMax && !heard_ms_.contains(holder)) forget_half();
  return heard_ms_.try_emplace(holder, clock_ms_.load()).first->second;
}

void Leases::forget_half() {
  std::vector<std::uint64_t> times;
  times.reserve(heard_ms_.size());
  for (const auto& [holder, heard_ms] : heard_ms_) times.push_back(heard_ms);
  const auto middle = times.begin() + std::ssize(times) / 2;
  std::ranges::nth_element(times, middle);
  std::erase_if(heard_ms_, [&](const auto& each) { return each.second <= *middle; });
}

}  // namespace sluice::serving
