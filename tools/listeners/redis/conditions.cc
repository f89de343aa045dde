#include "tools/listeners/redis/conditions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace sluice::redis {
namespace {

/// By default, Redis itself calls a script too slow after this time.
constexpr std::uint64_t kSilenceMsMax = 5000;
/// A follower may fall behind in a burst of writes.
constexpr std::uint32_t kLagPatienceMs = 5000;

}  // namespace

ListenerReport conditions_of(const HealthInputs& in) {
  using enum ListenerCondition::Severity;
  using enum ListenerReport::Role;
  ListenerReport report{.listener = "redis", .role = in.is_primary ? kPrimary : kStandby};
  const bool follows = !in.is_primary;
  const bool awaits_comparison = follows && in.knows_primary && in.awaits_comparison;
  const bool is_silent = in.silence_ms > kSilenceMsMax;
  const std::uint32_t lag_patience_ms = in.has_been_ready ? kLagPatienceMs : 0;

  // The texts of the alarms can have data, and monitors show these without a login.
  report.add_if(in.holds_replies, "holds_replies", kOutage,
                "no majority can apply the log, so replies wait for a new snapshot: keep the "
                "primary running");
  report.add_if(in.is_primary && is_silent && in.runs_script, "primary_busy", kOutage,
                fmt::format("a script has blocked the primary for {} s: wait, or send SCRIPT KILL",
                            in.silence_ms / 1000));
  report.add_if(in.is_primary && is_silent && !in.runs_script, "primary_silent", kOutage,
                fmt::format("the primary has not answered for {} s: a command is slow, or Redis "
                            "hangs and will be replaced",
                            in.silence_ms / 1000));
  report.add_if(follows && !in.knows_primary, "no_primary", kNotServing,
                in.is_held
                    ? "an import is unfinished: cut over, or run 'sluice redis import --abort'"
                    : "no primary is known: a leader is elected, or a Redis loads its data");
  report.add_if(follows && in.knows_primary && !in.obstacle.empty(), "cannot_forward", kNotServing,
                "clients cannot be forwarded: " + in.obstacle);
  report.add_if(in.awaits_majority, "awaits_majority", kDegraded,
                "no majority has the primary's data until the followers have its new snapshot: "
                "keep the primary running");
  report.add_if(in.cannot_apply, "cannot_apply", kDegraded,
                "this Redis fails on the log: wait for its repair, or run 'sluice redis recover' "
                "if no node serves");
  report.add_if(in.differs, "differs", kDegraded,
                "the data differs from that of the primary, so this Redis is rebuilt");
  report.add_if(in.is_primary && in.lacks_follower, "no_follower", kDegraded,
                "no other voter has a Redis that could take over", lag_patience_ms);
  report.add_if(awaits_comparison, "awaits_comparison", kDegraded,
                "this Redis was rebuilt, and is not yet compared with the primary: keep the "
                "primary running");
  report.add_if(follows && !in.is_ready && !awaits_comparison, "follower_not_ready", kDegraded,
                "this Redis could not take over: it starts, loads its data, or lags",
                lag_patience_ms);
  report.add_if(follows && is_silent, "follower_silent", kDegraded,
                fmt::format("this Redis has not answered for {} s, so it could not take over",
                            in.silence_ms / 1000));
  report.add_if(in.snapshot_refused, "snapshot_refused", kDegraded,
                "Redis cannot load its new snapshot, so the disk fills: read the node's log");
  report.add_if(in.snapshot_unchecked, "snapshot_unchecked", kDegraded,
                "the new snapshot cannot be checked, so the disk fills: read the node's log");
  report.add_if(in.not_compared, "not_compared", kDegraded,
                "the data is not compared with that of the other nodes: read the node's log");
  return report;
}

bool lacks_follower(const ListenerHost& host, GroupId group, NodeId own) {
  std::vector<NodeId> others = host.voting_nodes();
  std::erase(others, own);
  const std::vector<NodeId> ready = host.nodes_that_claim(group);
  return !others.empty() && std::ranges::find_first_of(others, ready) == others.end();
}

Reporter::Reporter(std::shared_ptr<ListenerHost> host, Post post)
    : host_(std::move(host)), post_(std::move(post)) {
  host_->report_conditions(conditions_of({}));
}

void Reporter::tell(const HealthInputs& inputs) {
  if (is_posted_->exchange(true)) return;
  post_([host = host_, is_posted = is_posted_, report = conditions_of(inputs)] {
    host->report_conditions(report);
    *is_posted = false;
  });
}

}  // namespace sluice::redis
