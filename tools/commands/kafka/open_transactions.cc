#include "tools/commands/kafka/open_transactions.h"

#include <algorithm>
#include <optional>
#include <thread>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"
#include "tools/client/members.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/transactions/admission.h"

namespace sluice::tools {
namespace {

OpenTransactions open_transactions_in(const kafka::State& state) {
  OpenTransactions open;
  const kafka::Transactions& all = state.transactions();
  const auto is_at_risk = [&](const auto& part) {
    return !state.place_of(part.first).topic->is_always();
  };
  const bool ends_all = !kafka::has_always_topic(state.view());
  for (const auto& [id, transaction] : all.running()) {
    if (ends_all || std::ranges::any_of(transaction.parts, is_at_risk))
      open.ids.push_back(kafka::printable(id));
  }
  const auto is_used = [&](const kafka::Partition& one) { return all.logs().contains(one.group); };
  for (const auto& [name, topic] : state.view().topics) {
    if (topic->format != kafka::TopicFormat::kNew || topic->wants_always) continue;
    open.topics.push_back(name);
    if (std::ranges::any_of(topic->partitions, is_used)) open.used_topics.push_back(name);
  }
  return open;
}

bool expects_weak_policy(const client::NodeStatus& node) {
  const auto policy = node.settings.find(ClusterSetting::kFsync);
  return node.settings.contains(ClusterSetting::kNextFsync) ||
         (policy != node.settings.end() && policy->second.value != kFsyncAlways);
}

/// Returns the coordinator's term. Nothing: there is none, or a leader has not heard of the trial.
std::optional<Term> informed_coordinator(const ClusterOptions& cluster, GroupId state_group) {
  std::optional<Term> newest;
  for (const AllNodes all = ask_all_nodes(cluster); const client::NodeStatus& node : all.nodes) {
    const auto group = std::ranges::find(node.groups, state_group, &client::GroupState::group);
    // Under KIP-890 the leader of a partition adds it to a transaction.
    const auto leads = [](const client::GroupState& one) { return is_leader(one); };
    if (!expects_weak_policy(node) && std::ranges::any_of(node.groups, leads)) return std::nullopt;
    if (group == node.groups.end() || !is_leader(*group)) continue;
    newest = std::max(newest.value_or(Term{}), group->term);
  }
  return newest;
}

}  // namespace

/// The coordinator may have admitted a partition just before it heard of the trial. So a state
/// without open transactions counts only if one informed coordinator has led before and after the
/// read, and for long enough to store that partition.
OpenTransactions wait_for_transactions(
    const ClusterOptions& cluster, std::chrono::milliseconds patience,
    const std::function<void(const OpenTransactions&)>& on_wait) {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point deadline = Clock::now() + patience;
  kafka::Cluster calls(kafka_client_options(cluster), cluster.timeout_ms);
  const std::optional<GroupId> state_group = kafka::find_state_group(calls);
  if (!state_group) return {};
  kafka::RemoteStore store(calls, *state_group);

  std::optional<Term> term = informed_coordinator(cluster, *state_group);
  for (Clock::time_point informed_at = Clock::now();;) {
    const Clock::time_point read_at = Clock::now();
    const kafka::State& state = store.current();
    OpenTransactions open = open_transactions_in(state);
    const std::optional<Term> term_now = informed_coordinator(cluster, *state_group);
    const bool is_steady = term_now && term_now == term;
    if (!is_steady) informed_at = Clock::now();
    term = term_now;
    const bool is_complete =
        state.transactions().ids().empty() || read_at >= informed_at + kafka::kAdmissionSettles;
    if (open.ids.empty() && is_steady && is_complete) return open;
    if (read_at >= deadline && !open.ids.empty()) return open;
    if (read_at >= deadline && !is_steady)
      throw Failure(
          "the coordinator of Kafka's transactions has not confirmed the change: see "
          "'sluice health'");
    on_wait(open);
    std::this_thread::sleep_until(read_at + std::chrono::seconds(1));
  }
}

}  // namespace sluice::tools
