#include "tools/listeners/kafka/control/new_epoch.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <limits>
#include <set>
#include <string>

#include "tools/listeners/kafka/state/offset_numbers.h"
#include "wire/feature_set.h"

namespace sluice::kafka {
namespace {

std::int32_t epoch_after(const View& view) {
  constexpr std::int32_t kLast = std::numeric_limits<std::int32_t>::max();
  return std::clamp(view.leader_epoch(), kFirstLeaderEpoch, kLast - 1) + 1;
}

/// A new cluster activates its features a moment after its start, unless a node lacks them.
bool gets_leader_epochs(Cluster& cluster) {
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  for (; std::chrono::steady_clock::now() < give_up; cluster.pause()) {
    for (const NodeId node : cluster.voters()) {
      const client::NodeStatus status = cluster.figures(node);
      if (has_all(status.active_features, kKafkaFormat3)) return true;
      if (status.reachable && !has_all(status.features, kKafkaFormat3)) return false;
    }
  }
  return false;
}

void submit_epoch(Store& store, const std::string& restored_cluster, const LogEnds& ends,
                  const std::function<std::int32_t()>& next_epoch) {
  constexpr std::size_t kEndsMax = 150;  // so many fit into the smallest batch
  auto next = ends.begin();
  do {
    command::BeginEpoch begin{restored_cluster, next_epoch()};
    for (; next != ends.end() && begin.ends.size() < kEndsMax; ++next)
      begin.ends.push_back({next->first, next->second});
    (void)store.submit(begin);
  } while (next != ends.end());
}

}  // namespace

/// A backup from before the upgrade has no epochs, but clients may have seen them since.
void begin_restored_epoch(Store& store, Cluster& cluster, const State& state, const LogEnds& ends) {
  if (state.cluster().empty()) return;  // it is new
  if (state.view().leader_epoch() == kNoLeaderEpoch && !gets_leader_epochs(cluster)) return;
  submit_epoch(store, cluster.name(), ends, [&] { return epoch_after(state.view()); });
}

/// Each command needs an epoch of its own: a consumer checks its position only once in an epoch.
void begin_recovered_epoch(Store& store, const LogEnds& ends) {
  View view;
  const auto look = [&] { store.read([&](const State& state) { view = state.view(); }); };
  look();
  if (view.leader_epoch() != kNoLeaderEpoch)
    submit_epoch(store, "", ends, [&] { return look(), epoch_after(view); });
}

void begin_recovered_epoch(Store& store, Cluster& cluster) {
  const std::uint32_t numbers = cluster.members().groups;
  const std::string name = cluster.name();
  View view;  // stays empty if the state is restored, and waits for a listener
  store.read([&](const State& state) {
    if (state.cluster() == name) view = state.view();
  });
  if (view.leader_epoch() == kNoLeaderEpoch) return;
  std::set<GroupId> logs;
  std::map<GroupId, TopicFormat> formats;
  for (const auto& [topic_name, topic] : view.topics) {
    for (const Partition& partition : topic->partitions) {
      if (partition.group.value() < numbers) logs.insert(partition.group);
      formats[partition.group] = partition.format;
    }
  }
  LogEnds ends;
  for (const auto& [log, end] : cluster.ends(logs)) ends[log] = end_offset(formats.at(log), end);
  submit_epoch(store, "", ends, [&] { return epoch_after(view); });
}

}  // namespace sluice::kafka
