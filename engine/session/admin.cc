#include "engine/session/admin.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/client/statuses.h"

namespace sluice::session {
namespace {

using client::MembersOptions;
using client::MembersOutcome;

constexpr std::uint64_t kLookPauseMs = 40;
/// A node that hangs delays each look by this time.
constexpr std::uint32_t kStatusMsMax = 2'000;

/// A node that has not heard of a new group yet would refuse requests for it.
bool are_groups_ready(const std::vector<client::NodeStatus>& nodes, const MembersOutcome& members,
                      GroupId first) {
  const auto is_behind = [&](const auto& node) {
    return node.takes_part && node.members_revision < members.revision;
  };
  const std::vector<GroupId> unsettled = client::unsettled_groups(nodes, members);
  return std::ranges::none_of(nodes, is_behind) && (unsettled.empty() || unsettled.back() < first);
}

/// Only a removal changes a placed group, so no other change waits for its leader.
std::size_t count_awaited(const std::vector<client::NodeStatus>& nodes,
                          const MembersOutcome& members, bool removes) {
  std::vector<GroupId> groups = client::unsettled_groups(nodes, members);
  if (removes) return groups.size();
  const std::vector<GroupId> leaderless = client::leaderless_placed_groups(nodes);
  std::erase_if(groups, [&](GroupId id) { return std::ranges::binary_search(leaderless, id); });
  return groups.size();
}

/// Such a row would look like an empty log.
bool is_unheard(const client::GroupState& row) { return row.elsewhere && row.term == Term{}; }

std::string why_not_transferred(Errc code, NodeId to) {
  const std::string node = to == kNoNode ? "another node" : "node " + std::to_string(to.value());
  if (code == Errc::kTimeout) return node + " did not take over in time";
  if (code == Errc::kInvalidRequest) return node + " is not a voting member";
  if (code != Errc::kOverloaded) return {};
  return to == kNoNode ? "no other node can take over: all are down, stopping or behind"
                       : node + " cannot take over: it is down, stopping or behind";
}

}  // namespace

void Admin::create_groups(std::uint32_t count, std::uint32_t replicas, std::string name,
                          Done<GroupId> done) {
  const MembersOptions request{.change = MembersOptions::Change::kAddGroups,
                               .token = calls_.io().random() | 1,
                               .groups = count,
                               .replicas = replicas,
                               .name = std::move(name)};
  ask_members(request, [this, reply = std::move(done)](auto members) mutable {
    if (!members) return reply(std::unexpected(members.error()));
    // The groups exist, so the end of the time is no failure: a second call would create more.
    watch(*members, kNoNode,
          [now = *members, first = *members->first_created, answer = std::move(reply)](
              const Statuses& nodes, bool is_time_over) mutable {
            if (!is_time_over && !are_groups_ready(nodes, now, first)) return false;
            answer(first);
            return true;
          });
  });
}

void Admin::delete_group(GroupId group, Done<void> done) {
  auto take = [this, group, reply = std::move(done)](const client::TrimOutcome& outcome) mutable {
    --requests_;
    if (outcome.code == Errc::kOk) return reply({});
    reply(calls_.explain(group, outcome.code, is_unknown(outcome.code)));
  };
  ++requests_;
  calls_.client().delete_group(Calls::tag<client::TrimOutcome>(std::move(take)), group,
                               calls_.timeout_ms());
}

void Admin::groups(Done<std::vector<client::GroupState>> done) {
  ask_members({}, [this, reply = std::move(done)](auto members) mutable {
    if (!members) return reply(std::unexpected(members.error()));
    watch(*members, kNoNode,
          [this, revision = members->revision, answer = std::move(reply)](
              const Statuses& nodes, bool is_time_over) mutable {
            // The list of a node that is behind lacks the newest groups.
            if (std::ranges::any_of(nodes,
                                    [&](auto& of) { return of.members_revision >= revision; })) {
              std::vector<client::GroupState> all = client::merge_groups(nodes);
              const auto unheard = std::ranges::find_if(all, is_unheard);
              if (unheard != all.end()) {
                if (is_time_over)
                  answer(calls_.explain(name_of(unheard->group), Errc::kUnreachable));
                return is_time_over;
              }
              answer(std::move(all));
              return true;
            }
            if (is_time_over) answer(calls_.explain("the cluster", Errc::kUnreachable));
            return is_time_over;
          });
  });
}

void Admin::members(Done<std::vector<client::Member>> done) {
  ask_members({}, [reply = std::move(done)](auto members) mutable {
    if (!members) return reply(std::unexpected(members.error()));
    reply(std::move(members->members));
  });
}

void Admin::change_members(const MembersOptions& change, Done<void> done) {
  const bool removes = change.change == MembersOptions::Change::kRemove ||
                       change.change == MembersOptions::Change::kReplace;
  ask_members(change, [this, removes, node = change.node,
                       reply = std::move(done)](auto members) mutable {
    if (!members) return reply(std::unexpected(members.error()));
    watch(*members, node,
          [now = *members, removes, answer = std::move(reply)](const Statuses& nodes,
                                                               bool is_time_over) mutable {
            const std::size_t left = count_awaited(nodes, now, removes);
            if (left == 0) {
              answer({});
            } else if (is_time_over) {
              answer(std::unexpected(Error{
                  Errc::kTimeout,
                  "the change is accepted, but " + std::to_string(left) +
                      " groups have not made it yet: keep all nodes running, and repeat the call",
                  /*unknown=*/true}));
            }
            return left == 0 || is_time_over;
          });
  });
}

void Admin::transfer_leader(GroupId group, NodeId to, Done<NodeId> done) {
  auto take = [this, group, to,
               reply = std::move(done)](const client::TransferOutcome& outcome) mutable {
    --requests_;
    if (outcome.code == Errc::kOk) return reply(outcome.leader);
    auto failure = calls_.explain(group, outcome.code, is_unknown(outcome.code));
    if (const std::string why = why_not_transferred(outcome.code, to); !why.empty()) {
      failure.error().message = name_of(group) + ": " + why;
    }
    reply(failure);
  };
  ++requests_;
  calls_.client().transfer_leadership(
      Calls::tag<client::TransferOutcome>(std::move(take)),
      {.group = group, .to = to, .timeout_ms = calls_.timeout_ms()});
}

void Admin::ask_members(MembersOptions request, Done<MembersOutcome> done) {
  const bool changes = request.change != MembersOptions::Change::kNone;
  auto take = [this, changes, reply = std::move(done)](const MembersOutcome& outcome) mutable {
    --requests_;
    if (outcome.code == Errc::kOk) return reply(outcome);
    reply(calls_.explain(outcome, changes));
  };
  ++requests_;
  request.timeout_ms = calls_.timeout_ms();
  calls_.client().members(Calls::tag<MembersOutcome>(std::move(take)), request);
}

void Admin::watch(const MembersOutcome& members, NodeId leaving, Judge judge) {
  std::vector<NodeId> nodes;
  for (const client::Member& member : members.members) {
    // A node that leaves may lead until the last moment.
    const bool is_gone = member.state == client::Member::State::kRemoved && member.node != leaving;
    if (!is_gone) nodes.push_back(member.node);
  }
  watches_.push_back({std::move(nodes), std::move(judge), calls_.now_ms() + calls_.timeout_ms()});
}

void Admin::step() {
  for (auto each = watches_.begin(); each != watches_.end(); ++each) {
    if (each->answers_missing > 0 || calls_.now_ms() < each->next_look_ms) continue;
    each->answers_missing = each->nodes.size();
    for (const NodeId node : each->nodes) {
      const auto tag =
          Calls::tag<client::NodeStatus>([this, each](const auto& status) { take(each, status); });
      calls_.client().status(tag, node, std::min(calls_.timeout_ms(), kStatusMsMax));
    }
  }
}

void Admin::take(std::list<Watch>::iterator watch, const client::NodeStatus& status) {
  if (status.reachable) watch->statuses.push_back(status);
  if (--watch->answers_missing > 0) return;
  watch->next_look_ms = calls_.now_ms() + kLookPauseMs;
  if (watch->judge(std::exchange(watch->statuses, {}), calls_.now_ms() >= watch->deadline_ms)) {
    watches_.erase(watch);
  }
}

}  // namespace sluice::session
