#include "tools/listeners/kafka/net/placement.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {

std::size_t Placement::enter(Role role) {
  const std::size_t own = std::to_underlying(role);
  const std::lock_guard lock(mutex_);
  const auto least = std::ranges::min_element(shards_, {}, [own](const Shard& shard) {
    return std::pair(shard.at_home[own], shard.at_home[1 - own]);
  });
  ++least->at_home[own];
  ++counts_[own];
  return static_cast<std::size_t>(least - shards_.begin());
}

void Placement::leave(std::size_t shard, Role role) {
  const std::lock_guard lock(mutex_);
  --shards_[shard].at_home[std::to_underlying(role)];
  --counts_[std::to_underlying(role)];
}

bool Placement::begin_visit(std::size_t shard, Role role) {
  const std::size_t own = std::to_underlying(role);
  const std::size_t visitors_max = kVisitorsMin + counts_[own] / shards_.size();
  std::atomic<std::size_t>& visitors = shards_[shard].visitors[own];
  for (std::size_t count = visitors; count < visitors_max;)
    if (visitors.compare_exchange_weak(count, count + 1)) return true;
  return false;
}

Place::~Place() {
  go_to(home_);
  placement_.leave(home_, role_);
}

void Place::go_to(std::size_t shard) {
  if (shard_ != home_) placement_.end_visit(shard_, role_);
  shard_ = shard != home_ && placement_.begin_visit(shard, role_) ? shard : home_;
  busy_count_ = 0;
}

}  // namespace sluice::kafka
