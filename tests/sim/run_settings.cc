// Settings that change while faults happen, and the power failures that weak policies allow.
#include <algorithm>
#include <utility>

#include "tests/sim/run.h"

namespace sluice::sim {

void Run::start_operator(std::vector<std::string> addresses) {
  operator_ = std::make_unique<SettingsOperator>(world_, network_, *machines_.back(), scenario_,
                                                 std::move(addresses), checks_.durability());
  world_.at(scenario_.faults_end, [this] { operator_->drain(); });
  if (std::ranges::count(scenario_.faults, FaultKind::kPower, &Fault::kind) == 0) return;
  operator_->on_change = [this] {
    if (outages_.below(10) == 0) cut_power_soon();
  };
}

void Run::cut_power_soon() {
  const Time moments = outages_.pick({4 * Time{scenario_.disk_us + scenario_.latency_us} * kUs,
                                      3 * Time{scenario_.tick_ms} * kMs});
  const Time at = world_.now() + outages_.below(moments);
  const std::size_t first = outages_.below(nodes_.size());
  const std::size_t count = outages_.pick({std::size_t{1}, nodes_.size() / 2 + 1, nodes_.size()});
  for (std::size_t i = first; i < first + count; ++i) {
    Fault& fault = later_faults_.emplace_back(Fault{.kind = FaultKind::kPower,
                                                    .at = at,
                                                    .until = at + outages_.between(kMs, 300 * kMs),
                                                    .a = i % nodes_.size()});
    world_.at(at, [this, &fault] { let_happen(fault); });
  }
}

bool Run::may_lose_power(const Node& node) {
  if (!has_weak_policies(scenario_)) return true;
  // In liveness mode, a majority has to elect without the others.
  const bool counts_losses = scenario_.settings_ms != 0 && !scenario_.liveness;
  if (counts_losses && !checks_.durability().can_lose_entries(node)) return true;
  const auto others = std::ranges::count_if(nodes_, [&](const auto& other) {
    return other.get() != &node && other->unproven() &&
           (!counts_losses || have_lost_.contains(other.get()));
  });
  if (scenario_.move_ms != 0) return others == 0;  // any two nodes can be a group's majority
  return 2 * static_cast<std::size_t>(others + 1) < nodes_.size();
}

void Run::cut_power(Node& node) {
  if (!node.unproven()) have_lost_.erase(&node);
  if (checks_.durability().can_lose_entries(node)) have_lost_.insert(&node);
  node.power_off();
}

bool Run::settings_apply() {
  if (!operator_->done()) return false;
  const ClusterSettings& settings = checks_.durability().settings();
  const auto policy = settings.find(ClusterSetting::kFsync);
  const bool is_set = policy != settings.end();
  for (const auto& node : nodes_) {
    if (!sound(*node)) continue;
    const std::uint64_t wanted = is_set ? policy->second : node->config().fsync.to_setting();
    for (shard::Shard* const shard : node->shards()) {
      if (shard == nullptr || shard->commit().fsync().to_setting() != wanted) return false;
    }
  }
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const bool is_covered = is_set && (g == 0 || policy->second == kFsyncAlways);
    if (checks_.durability().committed_demand(GroupId(g)).by_cluster != is_covered) return false;
  }
  return true;
}

}  // namespace sluice::sim
