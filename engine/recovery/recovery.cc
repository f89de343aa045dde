#include "engine/recovery/recovery.h"

#include <algorithm>

#include "wire/recovery_step.h"

namespace sluice::recovery {
namespace {

using client::Member;
using client::MembersOptions;

constexpr MembersOptions::Change change_of(RecoveryStep step) {
  return static_cast<MembersOptions::Change>(step);
}

std::string name_of(NodeId node) { return "node " + std::to_string(node.value()); }
std::string name_of(GroupId group) { return "group " + std::to_string(group.value()); }

std::unexpected<std::string> refusal(const std::string& who, const client::MembersOutcome& answer) {
  return std::unexpected(
      who + ": " + (answer.message.empty() ? std::string(code_name(answer.code)) : answer.message));
}

std::unexpected<std::string> silence(NodeId node) {
  return std::unexpected(name_of(node) +
                         " does not answer, and may have the newest log of a group: start it and "
                         "name it in --cluster, or add it to --lost");
}

}  // namespace

/// The catalogue does not list those of earlier recoveries.
bool Recovery::is_lost(NodeId node) const {
  return std::ranges::count(lost_, node) != 0 ||
         std::ranges::count(members_.members, node, &Member::node) == 0;
}

/// A removed node takes part if it answers: it may still hold groups.
Recovery::Or<void> Recovery::find_survivors() {
  shards_.clear();
  for (const Member& member : std::vector(members_.members)) {
    if (is_lost(member.node)) continue;
    if (const Errc code = cluster_.placement(member.node).code; code != Errc::kOk) {
      if (code == Errc::kForbidden)
        return std::unexpected("this needs the right admin on all groups");
      if (member.state == Member::State::kRemoved) continue;
      return silence(member.node);
    }
    const auto answer =
        cluster_.members({.change = change_of(RecoveryStep::kRefuseLost), .node = member.node});
    if (answer.code != Errc::kOk) return refusal(name_of(member.node), answer);
    shards_[member.node] = answer.shards;
    if (answer.revision <= members_.revision) continue;
    members_ = answer;
    return find_survivors();
  }
  return {};
}

Recovery::Or<void> Recovery::refuse_lost() {
  for (const auto& [node, shards] : shards_) {
    for (std::uint32_t shard = 0; shard < shards; ++shard) {
      const auto answer = cluster_.members({.change = change_of(RecoveryStep::kRefuseLost),
                                            .node = node,
                                            .nodes = lost_,
                                            .group = GroupId(shard)});
      if (answer.code != Errc::kOk) return refusal(name_of(node), answer);
    }
  }
  return {};
}

Recovery::Or<Recovery::Survey> Recovery::survey() {
  Survey groups;
  for (const auto& [node, shards] : shards_) {
    client::NodeStatus status = cluster_.placement(node);
    if (status.code != Errc::kOk) return silence(node);
    for (CopyState& copy : status.copies) groups[copy.group].copies[node] = std::move(copy);
    for (const GroupReport& report : status.reports) {
      Survivors& group = groups[report.group];
      group.has_reports = true;
      if (report.stamp > group.report.stamp || group.report.voters.empty()) group.report = report;
    }
  }
  return groups;
}

Recovery::Or<Recovery::Verdicts> Recovery::judge_all(const Survey& groups) const {
  Verdicts verdicts;
  for (const auto& [id, group] : groups) {
    const Verdict verdict =
        judge(group, [this](NodeId node) { return is_lost(node) || shards_.contains(node); });
    if (verdict.kind == Verdict::Kind::kUnheard) return silence(verdict.node);
    if (verdict.kind != Verdict::Kind::kHealthy) verdicts[id] = verdict;
  }
  return verdicts;
}

Recovery::Or<Recovery::Verdicts> Recovery::preview() {
  members_ = cluster_.members({});
  if (members_.code != Errc::kOk) return refusal("--cluster", members_);
  for (const NodeId node : lost_) {
    if (cluster_.placement(node).code == Errc::kOk)
      return std::unexpected(name_of(node) + " answers, so it is not lost. If it is, stop it");
  }
  if (auto done = find_survivors(); !done) return std::unexpected(done.error());
  const auto groups = survey();
  if (!groups) return std::unexpected(groups.error());
  return judge_all(*groups);
}

/// Group 0 comes first: its log may name members that no survivor knew.
Recovery::Or<Recovery::Verdicts> Recovery::run() {
  if (auto plan = preview(); !plan) return plan;
  if (auto done = refuse_lost(); !done) return std::unexpected(done.error());
  if (auto left = force_groups(GroupId(0)); !left) return left;
  if (auto done = remove_lost(); !done) return std::unexpected(done.error());
  if (auto done = find_survivors(); !done) return std::unexpected(done.error());
  if (auto done = refuse_lost(); !done) return std::unexpected(done.error());
  return force_groups(GroupId(~std::uint32_t{0}));
}

/// The nodes answer one after the other, so a group that works can look broken. Only two equal
/// surveys show one moment.
Recovery::Or<Recovery::Verdicts> Recovery::force_groups(GroupId last) {
  for (Survey before;;) {
    auto now = survey();
    if (!now) return std::unexpected(now.error());
    now->erase(now->upper_bound(last), now->end());
    const auto verdicts = judge_all(*now);
    if (!verdicts) return verdicts;
    std::optional<GroupId> open;
    for (const auto& [id, verdict] : *verdicts) {
      const Survivors& group = now->at(id);
      // A node that does not list it has yet to make it, or the others have yet to delete it.
      const bool is_still =
          group.copies.size() == shards_.size() && group.copies == before[id].copies;
      if (is_still && verdict.kind == Verdict::Kind::kNoCopy && !to_empty_.contains(id)) continue;
      open = id;
      if (!is_still) continue;
      if (auto done = force(id, group, verdict); !done) return std::unexpected(done.error());
    }
    if (!open) return verdicts;
    if (!cluster_.pause())
      return std::unexpected("the logs of " + name_of(*open) + " still change");
    before = std::move(*now);
  }
}

Recovery::Or<void> Recovery::force(GroupId id, const Survivors& group, Verdict verdict) {
  const bool is_empty = verdict.kind == Verdict::Kind::kNoCopy;
  if (is_empty) verdict.node = shards_.begin()->first;
  const auto answer = cluster_.members({.change = change_of(RecoveryStep::kForceVoter),
                                        .node = verdict.node,
                                        .token = forced_term(group).value(),
                                        .nodes = group.report.wish,
                                        .replicas = group.has_reports,
                                        .group = id,
                                        .pinned = is_empty});
  // The node still has a leader, or the group has changed. The next survey decides again.
  if (answer.code == Errc::kFenced || answer.code == Errc::kUnknownGroup) return {};
  if (answer.code != Errc::kOk) return refusal(name_of(id) + ", " + name_of(verdict.node), answer);
  cluster_.on_forced(id, verdict);
  return {};
}

Recovery::Or<void> Recovery::remove_lost() {
  for (;;) {
    members_ = cluster_.members({.change = change_of(RecoveryStep::kRemoveLost), .nodes = lost_});
    if (members_.code == Errc::kOk) return {};
    if (members_.code == Errc::kInvalidRequest || !cluster_.pause())
      return refusal("group 0", members_);
  }
}

}  // namespace sluice::recovery
