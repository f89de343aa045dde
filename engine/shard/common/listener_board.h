// What the shards of a node and its listeners (engine/listener) tell each other. Any thread may
// call the functions.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/claims.h"
#include "engine/shard/common/listener_reports.h"
#include "wire/ids.h"

namespace sluice::shard {

class ListenerBoard {
 public:
  /// Replaces the claim of one listener.
  void claim(const void* listener, std::vector<GroupId> groups, bool spread = true) {
    const std::lock_guard lock(mutex_);
    claims_[listener] = {std::move(groups), spread};
    std::erase_if(claims_, [](const auto& claim) { return claim.second.groups.empty(); });
    std::vector<GroupId> all, staying;
    for (const auto& [owner, one] : claims_) {
      all.insert(all.end(), one.groups.begin(), one.groups.end());
      if (!one.spread) staying.insert(staying.end(), one.groups.begin(), one.groups.end());
    }
    std::sort(staying.begin(), staying.end());
    group::GroupBounds bounds = group::bounds_of(std::move(all));
    if (bounds == claimed_ && staying == unspread_) return;
    claimed_ = std::move(bounds);
    unspread_ = std::move(staying);
    ++claim_revision_;
  }
  /// Rises with each change of claimed() or unspread().
  [[nodiscard]] std::uint64_t claim_revision() const { return claim_revision_; }
  /// Returns the groups of all listeners.
  [[nodiscard]] group::GroupBounds claimed() const {
    const std::lock_guard lock(mutex_);
    return claimed_;
  }
  /// Returns the groups of each listener that has claimed some, and has reported its name.
  [[nodiscard]] std::multimap<std::string, std::vector<GroupId>> claims_by_name() const {
    std::multimap<std::string, std::vector<GroupId>> named;
    const std::lock_guard lock(mutex_);
    for (const auto& [listener, one] : claims_) {
      if (std::string name = reports_.name_of(listener); !name.empty())
        named.emplace(std::move(name), one.groups);
    }
    return named;
  }
  /// Returns those whose leaders are not spread, in ascending order.
  [[nodiscard]] std::vector<GroupId> unspread() const {
    const std::lock_guard lock(mutex_);
    return unspread_;
  }

  /// As ListenerHost::Fsync.
  struct Fsync {
    bool is_always = true, stays_always = true, state_is_always = true, awaits_listener = false;
  };
  /// The cluster, as one shard sees it.
  struct Cluster {
    std::shared_ptr<const catalogue::Catalogue> members{};
    std::vector<NodeId> connected{};  // ascending, with this node
    std::uint32_t batch_bytes_max = 0;
    group::Claims claims{};
    Fsync fsync{};
  };
  void tell(ShardId shard, Cluster cluster) {
    const std::lock_guard lock(mutex_);
    clusters_[shard] = std::make_shared<const Cluster>(std::move(cluster));
    std::uint32_t least = ~std::uint32_t{0};
    for (const auto& [id, each] : clusters_) least = std::min(least, each->batch_bytes_max);
    batch_bytes_max_ = least;
  }
  /// Returns the view of shard 0. Precondition: that shard has started.
  [[nodiscard]] std::shared_ptr<const Cluster> cluster() const {
    const std::lock_guard lock(mutex_);
    return clusters_.at(ShardId(0));
  }
  /// Returns the smallest limit of all shards.
  [[nodiscard]] std::uint32_t batch_bytes_max() const { return batch_bytes_max_; }

  [[nodiscard]] ListenerReports& reports() { return reports_; }

 private:
  struct Claim {
    std::vector<GroupId> groups;
    bool spread = true;
  };

  ListenerReports reports_;
  mutable std::mutex mutex_;
  std::map<const void*, Claim> claims_;
  std::vector<GroupId> unspread_;
  group::GroupBounds claimed_;
  std::atomic<std::uint64_t> claim_revision_ = 0;
  std::map<ShardId, std::shared_ptr<const Cluster>> clusters_;
  std::atomic<std::uint32_t> batch_bytes_max_ = 0;
};

}  // namespace sluice::shard
