#include "tools/commands/config_weakening.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <exception>
#include <optional>
#include <span>

#include "tools/cli/errors.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/participation.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/control/weakening.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

std::string some_names(const std::vector<std::string>& names) {
  constexpr std::size_t kNamesMax = 10;
  const auto first = std::span(names).first(std::min(names.size(), kNamesMax));
  const std::size_t more = names.size() - first.size();
  return fmt::format("{}{}", fmt::join(first, ", "),
                     more == 0 ? "" : fmt::format(" and {} more", more));
}

std::string own_demands_text(const AllNodes& all) {
  std::vector<GroupId> groups;
  for (const client::GroupState& group : client::merge_groups(all.nodes)) {
    if (group.demands_always) groups.push_back(group.group);
  }
  if (all.is_selected()) return "groups with 'sluice group set --fsync always' or flush.messages=1";
  return fmt::format("groups with 'sluice group set --fsync always' or flush.messages=1 ({})",
                     groups.empty() ? "none" : groups_text(groups));
}

/// `state` is that of Kafka, or null.
void print_notes(const SettingsChange& change, const AllNodes& all, const kafka::State* state) {
  const auto is_weak = [](const auto& node) { return policy_of(node) > kFsyncAlways; };
  const bool follows_nodes = !fsync_in(change.settings);
  if (follows_nodes && std::ranges::none_of(all.nodes, is_weak)) return;
  std::vector<std::string> topics, used;
  if (state != nullptr) {
    const auto is_used = [&](const kafka::Partition& one) {
      return state->transactions().logs().contains(one.group);
    };
    for (const auto& [name, topic] : state->view().topics) {
      if (topic->format != kafka::TopicFormat::kNew || topic->wants_always) continue;
      topics.push_back(name);
      if (std::ranges::any_of(topic->partitions, is_used)) used.push_back(name);
    }
  }
  fmt::print(
      stderr,
      "if a majority loses power, groups can now lose acknowledged entries, also those with "
      "PostgreSQL's log\nKafka refuses transactions on topics without flush.messages=1{}{}\n",
      topics.empty() ? "" : ": ", some_names(topics));
  if (!used.empty())
    fmt::print(stderr, "these topics have had transactions: {}\n", some_names(used));
  if (follows_nodes) {
    fmt::print(
        stderr,
        "etcd can lose writes and give their revisions to others, and Redis can lose writes. "
        "'sluice config set fsync=POLICY' would keep their groups at always\n");
  }
  fmt::print(stderr, "these stay always: {}{}\n",
             follows_nodes ? ""
                           : "group 0, the default offsets group, groups with a state machine "
                             "(Kafka's state, etcd, Redis), and ",
             own_demands_text(all));
}

/// Ends the announcement, and throws. A try without an answer may have made the change.
[[noreturn]] void give_up(Link& link, const client::MembersOutcome& known, const char* why) {
  const auto now = link.cluster().run(admin::configure(link.cluster(), {.trial_ms = 1}));
  if (now && now->settings == known.settings)
    throw Failure(fmt::format("nothing has changed: {}", why));
  throw Failure(fmt::format("the outcome is unknown: {}. 'sluice config list' shows it", why));
}

}  // namespace

bool may_weaken(const SettingsChange& change) {
  return fsync_in(change.settings) > kFsyncAlways ||
         std::ranges::count(change.unset, ClusterSetting::kFsync) != 0;
}

SettingsOutcome weaken(Link& link, SettingsChange change, const client::MembersOutcome& known,
                       const AllNodes& all) {
  constexpr std::uint32_t kTryMs = 1000, kSettlingMs = 5000;
  const std::uint32_t patience_ms = link.options().patience_ms;
  kafka::Cluster calls(kafka_client_options(link.options()), link.options().timeout_ms);
  const std::optional<GroupId> state_group = kafka::find_state_group(calls);
  const auto would_not_wait = [](const client::NodeStatus& node) {
    return node.reachable && !has_all(node.features, kGroupConfig);
  };
  if (state_group && std::ranges::any_of(all.nodes, would_not_wait)) {
    throw Failure(
        "nothing has changed: nodes of 0.5.0 would not wait for Kafka's transactions. Upgrade them "
        "first");
  }
  kafka::RemoteStore store(calls, state_group.value_or(GroupId{}));
  const kafka::State* const state = state_group ? &store.current() : nullptr;
  kafka::WeakeningWatch watch;
  change.timeout_ms = kTryMs;
  std::string said;
  const admin::Retry for_producers(link.cluster(), patience_ms),
      for_nodes(link.cluster(), std::uint64_t{patience_ms} + kSettlingMs);
  for (;;) {
    auto outcome = link.cluster().run(admin::change_settings(link.cluster(), change));
    if (outcome) {
      print_notes(change, outcome->all, state);
      return *std::move(outcome);
    }
    const client::Error& error = outcome.error();
    if (error.code != Errc::kOverloaded && !error.unknown) throw Failure(error.message);
    try {
      if (link.stopped()) throw Stopped();
      // Group 0 still points to a state group that was deleted.
      if (!state_group && !kafka::find_state_group(calls))
        kafka::allow_weakening(calls, calls.members().revision);
      const std::string ids = state_group ? some_names(watch.step(calls, store, *state_group)) : "";
      if (!ids.empty() && ids != said)
        fmt::print(stderr, "waiting for the open transactions of {}\n", said = ids);
      if (!(ids.empty() ? for_nodes : for_producers).is_over()) continue;
      if (ids.empty()) throw Failure(error.message + "; see 'sluice health'");
      throw Failure(fmt::format(
          "after {} ms, Kafka's transactions of {} are still open, and they need fsync=always. End "
          "them, or wait longer with --timeout-ms",
          patience_ms, ids));
    } catch (const std::exception& failure) {
      give_up(link, known, failure.what());
    }
  }
}

}  // namespace sluice::tools
