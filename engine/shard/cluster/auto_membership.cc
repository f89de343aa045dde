#include "engine/shard/cluster/auto_membership.h"

#include <string>
#include <utility>

namespace sluice::shard {

bool AutoMembership::is_on() const { return options_.config.auto_membership != 0; }

bool AutoMembership::leads() const {
  return groups_.all().front()->raft.role() == raft::Role::kLeader;
}

void AutoMembership::tick() {
  constexpr std::uint64_t kRoundNs = 500'000'000;
  if (io_.now_ns() < next_ns_) return;
  next_ns_ = io_.now_ns() + kRoundNs;
  if (is_on()) survey_groups();
  if (options_.shard != ShardId(0)) return;
  watch_members();
  if (is_on() && leads()) {
    watch_disks();
    plan();
  } else {
    unable_since_ns_.clear();
    dead_.clear();
  }
  orders_.set_dead(dead_);
}

void AutoMembership::survey_groups() {
  const std::vector<NodeId>& voters = members_.voters().voters;
  placement::GroupSurvey survey;
  survey.knows_all = groups_.made_below() >= members_.catalogue()->groups;
  for (const auto& [id, report] : groups_.whereabouts().reports) {
    if (!groups_.is_deleted(id)) survey.add(report, voters);
  }
  for (const auto& group : groups_.all()) {
    if (group->deleted || groups_.whereabouts().report_of(group->id).is_heard()) continue;
    const raft::ConfigurationAt& committed = group->raft.committed_configuration();
    survey.add(committed.configuration, voters);
    if (const raft::ConfigurationAt& newest = group->raft.configuration();
        newest.index != committed.index)
      survey.add(newest.configuration, voters);
  }
  options_.node->surveys.put(options_.shard, members_.catalogue()->revision, std::move(survey));
}

/// Every node counts the time, so a new leader of group 0 does not begin again. But after an outage
/// the nodes return one by one, and the last ones get the whole delay.
void AutoMembership::watch_members() {
  const catalogue::Catalogue& members = *members_.catalogue();
  placement::NodeSet absent;
  for (const catalogue::Member& member : members.members) {
    if (is_on() && member.state != catalogue::State::kRemoved && !members_.reaches(member.node))
      absent.insert(member.node);
  }
  const bool is_paused = placement::is_paused(members, absent);
  // The groups may still have their former voters, so a leader proves a majority too.
  const bool is_led = groups_.all().front()->raft.leader() != kNoNode;
  const bool is_outage = is_paused || (!is_led && !members_.majority_answers());
  std::erase_if(absent_since_ns_, [&](const auto& each) {
    return is_outage || !absent.contains(each.first) || members.find(each.first)->in_maintenance;
  });
  for (const NodeId node : absent) absent_since_ns_.try_emplace(node, io_.now_ns());
  report_pause(is_paused && leads());
}

/// A node that follows group 0 tells its leader of its disk every second.
void AutoMembership::watch_disks() {
  constexpr std::uint64_t kFreePercentMin = 5, kReportAgeNsMax = 3'000'000'000;
  const auto before = std::exchange(unable_since_ns_, {});
  for (const catalogue::Member& member : members_.catalogue()->members) {
    const auto disk = orders_.disks().find(member.node);
    const bool is_able =
        disk != orders_.disks().end() && io_.now_ns() <= disk->second.heard_ns + kReportAgeNsMax &&
        disk->second.space.free_bytes() >= disk->second.space.size_bytes() / 100 * kFreePercentMin;
    if (is_able) continue;
    const auto known = before.find(member.node);
    unable_since_ns_[member.node] = known != before.end() ? known->second : io_.now_ns();
  }
}

placement::ClusterFacts AutoMembership::facts() const {
  placement::ClusterFacts facts;
  for (const auto& [node, since_ns] : absent_since_ns_)
    facts.absent_ns[node] = io_.now_ns() - since_ns;
  for (const auto& [node, since_ns] : unable_since_ns_)
    facts.unable_ns[node] = io_.now_ns() - since_ns;
  for (const catalogue::Member& member : members_.catalogue()->members) {
    if (!groups_.claims().of(member.node).empty()) facts.listening.insert(member.node);
  }
  return facts;
}

void AutoMembership::plan() {
  const catalogue::Catalogue& members = *members_.catalogue();
  const auto groups = options_.node->surveys.of_node(options_.identity.shards, members.revision);
  placement::ClusterFacts known = facts();
  known.groups = groups.value_or(placement::GroupSurvey{.is_settled = false, .knows_all = false});
  const placement::MembershipPlan plan = placement::plan_membership(
      members, known, {options_.config.auto_membership, options_.config.replace_after_ns});
  report_dead(plan.dead);
  if (plan.change && requests_.propose(*plan.change))
    reporter_.tell_now({Notice::Level::kInfo, "membership", plan.reason});
}

void AutoMembership::report_pause(bool is_paused) {
  if (std::exchange(is_paused_, is_paused) || !is_paused) return;
  reporter_.tell_now({Notice::Level::kWarning, "membership_paused",
                      "more than a third of the nodes are absent, in several zones, so none is "
                      "replaced: start them, or remove them with 'sluice member remove'"});
}

void AutoMembership::report_dead(const placement::NodeSet& dead) {
  for (const NodeId node : dead) {
    if (dead_.contains(node)) continue;
    Notice notice(Notice::Level::kWarning, "node_dead",
                  "node " + std::to_string(node.value()) +
                      " is absent for longer than replace-after: other nodes take its vote and its "
                      "groups, as far as there are nodes with room");
    notice.numbers = {{"peer", node.value()}};
    reporter_.tell_now(std::move(notice));
  }
  dead_ = dead;
}

void AutoMembership::read(Figures& figures) const {
  if (options_.shard == ShardId(0) && is_on()) figures.add(Figure::kMembershipPaused, is_paused_);
}

}  // namespace sluice::shard
