// State: the leader epochs (leader_epochs.h).
#include "tools/listeners/kafka/state/leader_epochs.h"

#include <map>
#include <utility>

#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

Verdict State::run(command::BeginEpoch& begin, const LogEntry& entry) {
  if (!begin.cluster.empty() && begin.cluster == cluster_) return {};
  begin.epoch = std::max({begin.epoch, view_.last_cut_epoch, leader_epoch_at(entry.time_ns)});
  put(begin);
  return {};
}

void State::put(const command::BeginEpoch& begin) {
  std::map<const Topic*, Topic> changed;
  for (const auto& [log, end] : begin.ends) {
    const Topic* const topic = place_of(log).topic;
    if (topic != nullptr && end >= 0)
      changed.try_emplace(topic, *topic).first->second.cuts[log].add({begin.epoch, end});
  }
  for (auto& [old, topic] : changed) put(std::move(topic));
  view_.last_cut_epoch = begin.epoch;
  ++view_revision_;
}

std::vector<command::BeginEpoch> State::epochs() const {
  if (view_.last_cut_epoch == 0) return {};
  std::map<std::int32_t, std::vector<LogOffset>> ends{{view_.last_cut_epoch, {}}};
  for (const auto& [name, topic] : view_.topics) {
    for (const auto& [log, cuts] : topic->cuts) {
      for (const auto& [epoch, end] : cuts.all()) ends[epoch].push_back({log, end});
    }
  }
  std::vector<command::BeginEpoch> result;
  result.reserve(ends.size());
  for (auto& [epoch, logs] : ends) result.push_back({"", epoch, std::move(logs)});
  return result;
}

}  // namespace sluice::kafka
