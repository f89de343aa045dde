#include "tools/listeners/kafka/groups/assignor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <numeric>
#include <set>
#include <unordered_map>
#include <utility>

namespace sluice::kafka {
namespace {

/// The partitions of all topics with the same subscribers. Usually a group has one pool.
struct PartitionPool {
  using Item = std::pair<std::size_t, GroupId>;  // the number of a partition, and its log
  std::vector<std::size_t> members;
  std::vector<std::vector<Item>> shares;  // in the order of `members`
  std::vector<Item> unowned{};
};

std::vector<PartitionPool> make_pools(const std::vector<AssignorMember>& members) {
  std::unordered_map<std::uint32_t, std::size_t> owners;  // by log
  std::map<GroupId, std::pair<const Topic*, std::vector<std::size_t>>> topics;
  for (std::size_t member = 0; member < members.size(); ++member) {
    for (const GroupId log : members[member].owned) owners[log.value()] = member;
    for (const Topic* const topic : members[member].topics) {
      auto& entry = topics[topic->partitions.front().group];
      entry.first = topic;
      entry.second.push_back(member);
    }
  }
  std::vector<PartitionPool> pools;
  std::map<std::vector<std::size_t>, std::size_t> positions;  // in `pools`
  for (auto& [first_log, entry] : topics) {
    const auto& [topic, subscribers] = entry;
    const auto [position, is_new] = positions.try_emplace(subscribers, pools.size());
    if (is_new) pools.push_back({subscribers, decltype(PartitionPool::shares)(subscribers.size())});
    PartitionPool& pool = pools[position->second];
    for (std::size_t number = 0; number < topic->partitions.size(); ++number) {
      const GroupId log = topic->partitions[number].group;
      const auto owner = owners.find(log.value());
      const std::size_t member = owner != owners.end() ? owner->second : members.size();
      const auto place = std::ranges::lower_bound(subscribers, member);
      const bool stays = place != subscribers.end() && *place == member;
      (stays ? pool.shares[static_cast<std::size_t>(place - subscribers.begin())] : pool.unowned)
          .emplace_back(number, log);
    }
  }
  return pools;
}

/// Gives the unowned partitions to the members with the fewest. Then it moves partitions to them
/// from those with the most. Returns true if anything has changed.
bool even_out(PartitionPool& pool, std::vector<std::size_t>& counts) {
  std::set<std::pair<std::size_t, std::size_t>> takers, givers;  // count, position in the pool
  const auto enter = [&](std::size_t at) {
    takers.emplace(counts[pool.members[at]], at);
    if (!pool.shares[at].empty()) givers.emplace(counts[pool.members[at]], at);
  };
  const auto recount = [&](std::size_t at, bool has_more) {
    std::size_t& count = counts[pool.members[at]];
    takers.erase({count, at});
    givers.erase({count, at});
    has_more ? ++count : --count;
    enter(at);
  };
  const auto give = [&](PartitionPool::Item item) {
    const std::size_t at = takers.begin()->second;
    pool.shares[at].push_back(item);
    recount(at, /*has_more=*/true);
  };
  for (std::size_t at = 0; at < pool.members.size(); ++at) enter(at);
  bool has_changed = !pool.unowned.empty();
  for (const PartitionPool::Item& item : std::exchange(pool.unowned, {})) give(item);
  for (; givers.rbegin()->first > takers.begin()->first + 1; has_changed = true) {
    const std::size_t at = givers.rbegin()->second;
    const PartitionPool::Item item = pool.shares[at].back();
    pool.shares[at].pop_back();
    recount(at, /*has_more=*/false);
    give(item);
  }
  return has_changed;
}

}  // namespace

std::vector<std::vector<GroupId>> assign_uniformly(const std::vector<AssignorMember>& members) {
  std::vector<PartitionPool> pools = make_pools(members);
  std::vector<std::size_t> counts(members.size());
  std::size_t steps_of_pass = 1;
  for (PartitionPool& pool : pools) {
    steps_of_pass += pool.members.size();
    for (std::size_t at = 0; at < pool.members.size(); ++at) {
      // A member gives up its highest numbers first, so it keeps a part of each topic.
      std::ranges::sort(pool.shares[at]);
      counts[pool.members[at]] += pool.shares[at].size();
    }
  }
  // The pools with few subscribers have the least choice.
  std::ranges::stable_sort(pools, {}, [](const auto& pool) { return pool.members.size(); });
  // A long chain of overlapping subscriptions needs very many passes. It stays a little uneven.
  constexpr std::size_t kStepsMax = 1'000'000;
  bool has_changed = true;
  for (std::size_t steps = 0; has_changed && steps < kStepsMax; steps += steps_of_pass) {
    has_changed = false;
    for (PartitionPool& pool : pools) has_changed |= even_out(pool, counts);
  }

  std::vector<std::vector<GroupId>> result(members.size());
  for (const PartitionPool& pool : pools) {
    for (std::size_t at = 0; at < pool.members.size(); ++at) {
      for (const auto& [number, log] : pool.shares[at]) result[pool.members[at]].push_back(log);
    }
  }
  for (std::vector<GroupId>& logs : result) std::ranges::sort(logs);
  return result;
}

std::vector<std::vector<GroupId>> assign_ranges(const std::vector<AssignorMember>& members) {
  std::vector<std::size_t> order(members.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](std::size_t member) {
    return std::pair(!members[member].instance_id, members[member].instance_id);
  });
  std::unordered_map<const Topic*, std::vector<std::size_t>> subscribers;
  for (const std::size_t member : order) {
    for (const Topic* const topic : members[member].topics) subscribers[topic].push_back(member);
  }
  std::vector<std::vector<GroupId>> shares(members.size());
  for (const auto& [topic, all] : subscribers) {
    const std::size_t least = topic->partitions.size() / all.size();
    const std::size_t rest = topic->partitions.size() % all.size();
    auto partition = topic->partitions.begin();
    for (std::size_t at = 0; at < all.size(); ++at) {
      for (std::size_t left = at < rest ? least + 1 : least; left > 0; --left)
        shares[all[at]].push_back(partition++->group);
    }
  }
  for (std::vector<GroupId>& logs : shares) std::ranges::sort(logs);
  return shares;
}

}  // namespace sluice::kafka
