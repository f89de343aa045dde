#include "tools/listeners/kafka/control/demands.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/transactions/admission.h"

namespace sluice::kafka {
namespace {

bool is_done(Errc code) { return code == Errc::kOk || code == Errc::kUnknownGroup; }

Refusal refusal_of_demand(GroupId log, Errc code) {
  return refusal_for("setting the fsync policy of group " + std::to_string(log.value()), code);
}

bool has_running_transaction(const State& state, const Topic& topic) {
  return std::ranges::any_of(topic.partitions, [&](const Partition& partition) {
    return !state.transactions().partition(partition.group).open.empty();
  });
}

/// Changes the groups of `topics`, and those in `logs`. Notes each topic whose groups are all done.
std::string change_demands(Store& store, Cluster& cluster, const std::map<TopicId, Topic>& topics,
                           std::set<GroupId> logs, bool always) {
  for (const auto& [id, topic] : topics) logs.merge(logs_of(topic));
  const Cluster::Codes codes = cluster.set_demands(logs, always);
  const auto has_changed = [&](const Partition& one) { return is_done(codes.at(one.group)); };
  for (const auto& [id, topic] : topics) {
    if (std::ranges::all_of(topic.partitions, has_changed))
      (void)store.submit(command::NoteDemands{topic.name, id, always});
  }
  for (const auto& [log, code] : codes) {
    if (!is_done(code)) return refusal_of_demand(log, code).what();
  }
  return {};
}

}  // namespace

std::set<GroupId> logs_of(const Topic& topic) {
  std::set<GroupId> logs;
  for (const Partition& partition : topic.partitions) logs.insert(partition.group);
  return logs;
}

void demand_always(Cluster& cluster, GroupId state_group, const std::set<GroupId>& logs) {
  const Errc first = cluster.set_demands({state_group}, /*always=*/true).at(state_group);
  if (first != Errc::kOk) throw refusal_of_demand(state_group, first);
  for (const auto& [log, code] : cluster.set_demands(logs, /*always=*/true)) {
    if (!is_done(code)) throw refusal_of_demand(log, code);
  }
}

bool DemandKeeper::is_due(const View& view, bool coordinates) const {
  const auto differs = [](const auto& of) {
    return of.second->limits_unflushed != of.second->has_demands;
  };
  return !unwanted_since_.empty() || (coordinates && std::ranges::any_of(view.topics, differs)) ||
         !lacking(view).empty();
}

std::set<GroupId> DemandKeeper::lacking(const View& view) const {
  std::set<GroupId> logs;
  const auto check = [&](GroupId log) {
    const LocalPartitions::Demand demand = partitions_.demand(log);
    if (demand.leads && !demand.is_committed) logs.insert(log);
  };
  for (const auto& [name, topic] : view.topics) {
    // A coordinator of 0.5.0 sets the demands only for flush.messages=1.
    if (!topic->limits_unflushed || (topic->wants_always && !topic->has_demands)) continue;
    check(view.state_group);
    for (const Partition& partition : topic->partitions) check(partition.group);
  }
  return logs;
}

/// A transaction may have been admitted just before the option was removed, and not be stored yet.
void DemandKeeper::keep_settled(std::map<TopicId, Topic>& unwanted, Clock::time_point read_at) {
  std::erase_if(unwanted_since_, [&](const auto& of) { return !unwanted.contains(of.first); });
  std::erase_if(unwanted, [&](const auto& of) {
    return read_at <
           unwanted_since_.try_emplace(of.first, Clock::now()).first->second + kAdmissionSettles;
  });
}

std::string DemandKeeper::settle(Cluster& cluster, bool coordinates) {
  GroupId state_group;
  std::set<GroupId> lost;
  std::map<TopicId, Topic> wanted, unwanted;
  const Clock::time_point read_at = Clock::now();
  store_.read([&](const State& state) {
    state_group = state.view().state_group;
    lost = lacking(state.view());
    if (!coordinates) return;
    for (const auto& [name, topic] : state.view().topics) {
      if (topic->limits_unflushed && !topic->has_demands) wanted[topic->id] = *topic;
      if (!topic->limits_unflushed && topic->has_demands && !has_running_transaction(state, *topic))
        unwanted[topic->id] = *topic;
    }
  });
  keep_settled(unwanted, read_at);
  // The ends come first: the later they follow the read, the likelier the option is back.
  std::string of_ends = change_demands(store_, cluster, unwanted, {}, /*always=*/false);
  if (!wanted.empty()) demand_always(cluster, state_group, {});
  const std::string problem =
      change_demands(store_, cluster, wanted, std::move(lost), /*always=*/true);
  return problem.empty() ? of_ends : problem;
}

}  // namespace sluice::kafka
