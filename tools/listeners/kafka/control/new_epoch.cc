#include "tools/listeners/kafka/control/new_epoch.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <limits>
#include <optional>
#include <set>
#include <string>

#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {
namespace {

std::int32_t epoch_after(const View& view) {
  constexpr std::int32_t kLast = std::numeric_limits<std::int32_t>::max();
  return std::clamp(view.leader_epoch(), kFirstLeaderEpoch, kLast - 1) + 1;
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

/// A state below format 3 has no epochs, but clients may have seen some since its backup.
void begin_restored_epoch(Store& store, Cluster& cluster, const State& state, const LogEnds& ends) {
  if (state.cluster().empty()) return;  // it is new
  submit_epoch(store, cluster.name(), ends, [&] { return epoch_after(state.view()); });
}

/// Each command needs an epoch of its own: a consumer checks its position only once in an epoch.
void begin_recovered_epoch(Store& store, const LogEnds& ends) {
  submit_epoch(store, "", ends, [&] {
    std::int32_t epoch = 0;
    store.read([&](const State& state) { epoch = epoch_after(state.view()); });
    return epoch;
  });
}

void begin_recovered_epoch(Store& store, Cluster& cluster) {
  const std::uint32_t numbers = cluster.members().groups;
  const std::string name = cluster.name();
  std::optional<View> view;
  store.read([&](const State& state) {
    if (state.cluster() == name) view = state.view();
  });
  if (!view) return;  // the state is restored, and waits for a listener
  std::set<GroupId> logs;
  std::map<GroupId, TopicFormat> formats;
  for (const auto& [topic_name, topic] : view->topics) {
    for (const Partition& partition : topic->partitions) {
      if (partition.group.value() < numbers) logs.insert(partition.group);
      formats[partition.group] = partition.format;
    }
  }
  LogEnds ends;
  for (const auto& [log, end] : cluster.ends(logs)) ends[log] = end_offset(formats.at(log), end);
  submit_epoch(store, "", ends, [&] { return epoch_after(*view); });
}

}  // namespace sluice::kafka
