#include "tools/listeners/kafka/control/weakening.h"

#include <algorithm>

#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/transactions/admission.h"

namespace sluice::kafka {
namespace {

/// Those that are open or completing, and have a partition without flush.messages=1.
std::vector<std::string> transactions_at_risk(const State& state) {
  const auto is_at_risk = [&](const auto& part) {
    return !state.place_of(part.first).topic->is_always();
  };
  const bool ends_all = !has_always_topic(state.view());
  std::vector<std::string> ids;
  for (const auto& [id, transaction] : state.transactions().running()) {
    if (ends_all || std::ranges::any_of(transaction.parts, is_at_risk))
      ids.push_back(printable(id));
  }
  return ids;
}

bool expects_weak_policy(const client::NodeStatus& node, std::uint64_t revision) {
  const auto policy = node.settings.find(ClusterSetting::kFsync);
  return node.members_revision >= revision &&
         (node.settings.contains(ClusterSetting::kNextFsync) ||
          (policy != node.settings.end() && policy->second.value != kFsyncAlways));
}

/// Returns the coordinator's term. Nothing: there is none, or a leader has not heard of the trial.
std::optional<Term> informed_coordinator(Cluster& cluster, GroupId state_group,
                                         std::uint64_t revision) {
  constexpr std::uint32_t kTimeoutMs = 3000;  // a node that hangs must not hold up the renewals
  const admin::Survey all =
      cluster.wait(admin::survey(*cluster, admin::Detail::kStatus, kTimeoutMs));
  std::optional<Term> newest;
  for (const client::NodeStatus& node : all.nodes) {
    const auto group = std::ranges::find(node.groups, state_group, &client::GroupState::group);
    const auto leads = [&](const client::GroupState& one) { return one.leader == node.node; };
    // Under KIP-890 the leader of a partition adds it to a transaction.
    if (!expects_weak_policy(node, revision) && std::ranges::any_of(node.groups, leads))
      return std::nullopt;
    if (group == node.groups.end() || !leads(*group)) continue;
    newest = std::max(newest.value_or(Term{}), group->term);
  }
  return newest;
}

}  // namespace

/// The coordinator may have admitted a partition just before it heard of the trial. So a state
/// without open transactions counts only if one informed coordinator has led before and after the
/// read, and for long enough to store that partition.
std::vector<std::string> WeakeningWatch::step(Cluster& cluster, Store& store, GroupId state_group) {
  using Clock = std::chrono::steady_clock;
  if (revision_ == 0) {
    const client::MembersOutcome members = cluster.members();
    if (!members.trial.contains(ClusterSetting::kNextFsync)) return {};
    revision_ = members.revision;
    term_ = informed_coordinator(cluster, state_group, revision_);
    informed_at_ = Clock::now();
  }
  bool is_complete = Clock::now() >= informed_at_ + kAdmissionSettles;
  std::vector<std::string> open;
  store.read([&](const State& state) {
    open = transactions_at_risk(state);
    is_complete |= state.transactions().ids().empty();
  });
  if (!term_ || term_ != informed_coordinator(cluster, state_group, revision_)) {
    *this = {};
  } else if (open.empty() && is_complete && !allow_weakening(cluster, revision_)) {
    *this = {};
  }
  return open;
}

bool allow_weakening(Cluster& cluster, std::uint64_t revision) {
  const client::MembersOptions request{.change = client::MembersOptions::Change::kAllowWeakening,
                                       .token = revision};
  return cluster.wait(cluster->members(request)).code == Errc::kOk;
}

}  // namespace sluice::kafka
