#include "tools/commands/config_weakening.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <exception>
#include <optional>
#include <span>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/participation.h"

namespace sluice::tools {
namespace {

std::optional<std::uint64_t> fsync_in(const ClusterSettings& settings) {
  const auto found = settings.find(ClusterSetting::kFsync);
  return found == settings.end() ? std::nullopt : std::optional(found->second);
}

bool unsets_fsync(const SettingsChange& change) {
  return std::ranges::count(change.unset, ClusterSetting::kFsync) != 0;
}

/// Returns the weak policy that may replace `always`. No node tells its own option while the
/// cluster's setting hides it, so `unset` assumes the worst.
std::optional<std::uint64_t> policy_to_announce(const SettingsChange& change,
                                                const client::MembersOutcome& known,
                                                const AllNodes& all) {
  const std::optional<std::uint64_t> now = fsync_in(known.settings);
  const std::optional<std::uint64_t> next =
      unsets_fsync(change) && now ? kFsyncNever : fsync_in(change.settings);
  const auto may_have_always = [&](const client::NodeStatus& node) {
    return policy_of(node).value_or(now.value_or(kFsyncAlways)) == kFsyncAlways;
  };
  const bool ends_always = now == kFsyncAlways || std::ranges::any_of(all.nodes, may_have_always);
  return ends_always && next > kFsyncAlways ? next : std::nullopt;
}

std::string some_names(const std::vector<std::string>& names) {
  constexpr std::size_t kNamesMax = 10;
  const auto first = std::span(names).first(std::min(names.size(), kNamesMax));
  const std::size_t more = names.size() - first.size();
  return fmt::format("{}{}", fmt::join(first, ", "),
                     more == 0 ? "" : fmt::format(" and {} more", more));
}

/// A trial with ClusterSetting::kNextFsync. It expires if this process is killed.
class Announcement {
 public:
  using Clock = std::chrono::steady_clock;

  Announcement(const ClusterOptions& cluster, std::uint64_t policy)
      : cluster_(cluster), policy_(policy) {
    renew();
  }

  void keep() {
    if (Clock::now() - renewed_ >= kRenewal) renew();
  }
  [[nodiscard]] bool may_expire_soon() const { return Clock::now() - renewed_ > kTime - kRenewal; }

  void withdraw() const try { send({}); } catch (const Failure&) {
    fmt::print(stderr, "new transactions may be refused for up to {} s\n", kTime.count());
  }

 private:
  static constexpr std::chrono::seconds kTime{30}, kRenewal{5};

  void renew() {
    const Clock::time_point now = Clock::now();
    send({{ClusterSetting::kNextFsync, policy_}});
    renewed_ = now;
  }
  void send(const ClusterSettings& trial) const {
    (void)ask_members(cluster_, {.change = client::MembersOptions::Change::kConfigure,
                                 .timeout_ms = cluster_.timeout_ms,
                                 .settings = trial,
                                 .trial_ms = std::chrono::milliseconds(kTime).count()});
  }

  const ClusterOptions& cluster_;
  const std::uint64_t policy_;
  Clock::time_point renewed_;
};

OpenTransactions wait_until_none_is_open(ClusterOptions cluster, Announcement& announcement,
                                         const StopSignal& stop) {
  // A node that hangs must not hold up the renewals.
  cluster.timeout_ms = std::min(cluster.timeout_ms, ClusterOptions().timeout_ms);
  std::string said;
  const auto on_wait = [&](const OpenTransactions& open) {
    if (stop.stopped()) throw Stopped();
    announcement.keep();
    if (const std::string ids = some_names(open.ids); !ids.empty() && ids != said)
      fmt::print(stderr, "waiting for the open transactions of {}\n", said = ids);
  };
  OpenTransactions open =
      wait_for_transactions(cluster, std::chrono::milliseconds(cluster.patience_ms), on_wait);
  if (stop.stopped()) throw Stopped();
  if (!open.ids.empty()) {
    throw Failure(fmt::format(
        "after {} ms, Kafka's transactions of {} are still open, and they need fsync=always. End "
        "them, or wait longer with --timeout-ms",
        cluster.patience_ms, some_names(open.ids)));
  }
  if (announcement.may_expire_soon())
    throw Failure("the nodes answer too slowly to keep new transactions out: see 'sluice health'");
  return open;
}

std::string own_demands_text(const AllNodes& all) {
  std::vector<GroupId> groups;
  for (const client::GroupState& group : client::merge_groups(all.nodes)) {
    if (group.demands_always) groups.push_back(group.group);
  }
  return fmt::format("groups with 'sluice group set --fsync always' or flush.messages=1 ({})",
                     groups.empty() ? "none" : groups_text(groups));
}

}  // namespace

OpenTransactions prepare_weakening(const ClusterOptions& cluster, const SettingsChange& change,
                                   const client::MembersOutcome& known, const AllNodes& all,
                                   const StopSignal& stop) {
  const std::optional<std::uint64_t> policy = policy_to_announce(change, known, all);
  if (!policy) return {};
  Announcement announcement(cluster, *policy);
  try {
    return wait_until_none_is_open(cluster, announcement, stop);
  } catch (const std::exception& error) {
    announcement.withdraw();
    throw Failure(fmt::format("nothing has changed: {}", error.what()));
  }
}

std::vector<std::string> weakening_notes(const SettingsChange& change,
                                         const SettingsOutcome& outcome,
                                         const OpenTransactions& transactions) {
  const auto is_weak = [](const auto& node) { return policy_of(node) > kFsyncAlways; };
  const bool follows_weak_nodes =
      unsets_fsync(change) && std::ranges::any_of(outcome.all.nodes, is_weak);
  if (!follows_weak_nodes && fsync_in(change.settings) <= kFsyncAlways) return {};
  std::vector<std::string> lines{
      "if a majority loses power, groups can now lose acknowledged entries, also those with "
      "PostgreSQL's log"};
  lines.push_back(fmt::format("Kafka refuses transactions on topics without flush.messages=1{}{}",
                              transactions.topics.empty() ? "" : ": ",
                              some_names(transactions.topics)));
  if (!transactions.used_topics.empty())
    lines.push_back("these topics have had transactions: " + some_names(transactions.used_topics));
  if (follows_weak_nodes) {
    lines.emplace_back(
        "etcd can lose writes and give their revisions to others, and Redis can lose writes. "
        "'sluice config set fsync=POLICY' would keep their groups at always");
  }
  lines.push_back(fmt::format("these stay always: {}{}",
                              follows_weak_nodes
                                  ? ""
                                  : "group 0, the default offsets group, groups with a state "
                                    "machine (Kafka's state, etcd, Redis), and ",
                              own_demands_text(outcome.all)));
  return lines;
}

}  // namespace sluice::tools
