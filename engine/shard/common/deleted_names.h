// The deleted groups that still have a name in the catalogue. Only the shard of a group knows of
// its deletion, but shard 0 gives the names. Any thread may call the functions.
#pragma once

#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "wire/ids.h"

namespace sluice::shard {

class DeletedNames {
 public:
  void set(ShardId shard, std::vector<GroupId> groups) {
    const std::lock_guard lock(mutex_);
    by_shard_[shard] = std::move(groups);
  }
  [[nodiscard]] std::vector<GroupId> all() const {
    std::vector<GroupId> groups;
    const std::lock_guard lock(mutex_);
    for (const auto& [shard, some] : by_shard_)
      groups.insert(groups.end(), some.begin(), some.end());
    return groups;
  }

 private:
  mutable std::mutex mutex_;
  std::map<ShardId, std::vector<GroupId>> by_shard_;
};

}  // namespace sluice::shard
