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
  const std::uint64_t revision = members_.catalogue()->revision;
  if (is_on() && (io_.now_ns() >= next_survey_ns_ || surveyed_revision_ != revision)) {
    next_survey_ns_ = io_.now_ns() + groups_.pause_of_scan_ns(0);
    surveyed_revision_ = revision;
    survey_groups();
  }
  if (options_.shard != ShardId(0)) return;
  watch_members();
  if (is_on() && leads()) {
    watch_fitness();
    plan();
  } else {
    unable_since_ns_.clear();
    hung_since_ns_.clear();
    dead_.clear();
    vacated_.clear();
  }
  orders_.set_vacated(vacated_);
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
  // Each change of the catalogue outdates the survey for a moment, which must not begin a pause.
  auto groups = options_.node->surveys.of_node(options_.identity.shards, members.revision);
  if (groups && groups->knows_all) voting_ = std::move(groups->voting);
  const bool is_paused = placement::is_paused(members, absent, idle_learners());
  // The groups may still have their former voters, so a leader proves a majority too.
  const bool is_led = groups_.all().front()->raft.leader() != kNoNode;
  const bool is_outage = is_paused || (!is_led && !members_.majority_answers());
  std::erase_if(absent_since_ns_, [&](const auto& each) {
    return is_outage || !absent.contains(each.first) || members.find(each.first)->in_maintenance;
  });
  for (const NodeId node : absent) absent_since_ns_.try_emplace(node, io_.now_ns());
  std::erase_if(outage_seen_ns_, [&](const auto& each) { return !absent.contains(each.first); });
  for (const NodeId node : placement::in_zone_outage(members, absent))
    outage_seen_ns_[node] = io_.now_ns();
  sees_pause_ = is_paused;
  report_pause(is_paused && leads());
}

placement::NodeSet AutoMembership::idle_learners() const {
  placement::NodeSet idle;
  for (const NodeId node : members_.catalogue()->with(catalogue::State::kLearner)) {
    if (voting_ && !voting_->contains(node)) idle.insert(node);
  }
  return idle;
}

void AutoMembership::watch_fitness() {
  const auto renew = [this](std::map<NodeId, std::uint64_t>& since_ns, const auto& holds) {
    const auto before = std::exchange(since_ns, {});
    for (const catalogue::Member& member : members_.catalogue()->members) {
      if (!holds(orders_.vitals_of(member.node))) continue;
      const auto known = before.find(member.node);
      since_ns[member.node] = known != before.end() ? known->second : io_.now_ns();
    }
  };
  renew(unable_since_ns_, [](const Vitals& node) { return !fitness_of(node).may_grow; });
  renew(hung_since_ns_, [](const Vitals& node) { return node.disk_hangs; });
}

placement::ClusterFacts AutoMembership::facts() const {
  placement::ClusterFacts facts;
  facts.idle = idle_learners();
  for (const auto& [node, seen_ns] : outage_seen_ns_)
    facts.since_outage_ns[node] = io_.now_ns() - seen_ns;
  for (const auto& [node, since_ns] : absent_since_ns_)
    facts.absent_ns[node] = io_.now_ns() - since_ns;
  for (const auto& [node, since_ns] : unable_since_ns_)
    facts.unable_ns[node] = io_.now_ns() - since_ns;
  for (const auto& [node, since_ns] : hung_since_ns_) facts.hung_ns[node] = io_.now_ns() - since_ns;
  for (const catalogue::Member& member : members_.catalogue()->members) {
    const Vitals vitals = orders_.vitals_of(member.node);
    if (vitals.is_new) facts.newcomers.insert(member.node);
    facts.awaits_relief |= vitals.awaits_relief;
    if (!fitness_of(vitals).may_lead) facts.ailing.insert(member.node);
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
  vacated_ = plan.vacated;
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
