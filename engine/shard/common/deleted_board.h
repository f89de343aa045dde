// The deleted groups of all shards of a node. Only the shard of a group knows of its deletion, but
// shard 0 frees the names. Any thread may call the functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "wire/ids.h"

namespace sluice::shard {

class DeletedBoard {
 public:
  /// `count` consecutive numbers of one of the node's `shards`. Each number comes once.
  void add(GroupId first, std::uint32_t count, std::uint32_t shards) {
    const std::lock_guard lock(mutex_);
    runs_.resize(shards);
    Runs& runs = runs_[first.value() % shards];
    const std::uint32_t begin = first.value() / shards;
    for (std::uint32_t i = 0; collects_ && i < count; ++i)
      news_.emplace_back(first.value() + i * shards);
    std::uint32_t end = begin + count;
    if (const auto behind = runs.extract(end)) end = behind.mapped();
    const auto next = runs.upper_bound(begin);
    const bool joins = next != runs.begin() && std::prev(next)->second == begin;
    (joins ? std::prev(next)->second : runs[begin]) = end;
  }
  /// The first number from `group` on that is not deleted.
  [[nodiscard]] GroupId next_kept(GroupId group) const {
    const std::lock_guard lock(mutex_);
    if (runs_.empty()) return group;
    const auto shards = static_cast<std::uint32_t>(runs_.size());
    std::uint32_t lowest = ~std::uint32_t{0};
    for (std::uint32_t number = group.value(); number < lowest && number - group.value() < shards;
         ++number) {
      const Runs& runs = runs_[number % shards];
      const auto next = runs.upper_bound(number / shards);
      const std::uint32_t end = next == runs.begin() ? 0 : std::prev(next)->second;
      lowest = std::min(lowest, std::max(number, end * shards + number % shards));
    }
    return GroupId(lowest);
  }
  [[nodiscard]] bool has(GroupId group) const { return next_kept(group) != group; }

  /// Returns the groups that were added since the last call, if that had `collects`.
  std::vector<GroupId> take_news(bool collects) {
    const std::lock_guard lock(mutex_);
    collects_ = collects;
    return std::exchange(news_, {});
  }

 private:
  /// The ends of runs of deleted groups, by their first. Both count the numbers of one shard.
  using Runs = std::map<std::uint32_t, std::uint32_t>;

  mutable std::mutex mutex_;
  std::vector<Runs> runs_;  // by shard
  std::vector<GroupId> news_;
  bool collects_ = false;
};

}  // namespace sluice::shard
