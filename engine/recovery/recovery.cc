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

std::unexpected<admin::Error> refusal(const std::string& who,
                                      const client::MembersOutcome& answer) {
  return admin::refusal(
      answer.code,
      who + ": " + (answer.message.empty() ? std::string(code_name(answer.code)) : answer.message));
}

std::unexpected<admin::Error> silence(NodeId node) {
  return admin::refusal(
      Errc::kUnreachable,
      name_of(node) +
          " does not answer, and may have the newest log of a group: start it and "
          "name it in --cluster, or add it to --lost");
}

}  // namespace

/// The catalogue does not list those of earlier recoveries.
bool Recovery::is_lost(NodeId node) const {
  return std::ranges::count(options_.lost, node) != 0 ||
         std::ranges::count(members_.members, node, &Member::node) == 0;
}

admin::Task<client::MembersOutcome> Recovery::change(MembersOptions request) {
  client::MembersOutcome answer = co_await cluster_.members(request);
  ++changes_;
  co_return answer;
}

/// A removed node takes part if it answers: it may still hold groups.
Recovery::Step<void> Recovery::find_survivors() {
  shards_.clear();
  const std::vector<Member> known = members_.members;
  for (const Member& member : known) {
    if (is_lost(member.node)) continue;
    const client::NodeStatus status = co_await cluster_.placement(member.node);
    if (const Errc code = status.code; code != Errc::kOk) {
      if (code == Errc::kForbidden)
        co_return admin::refusal(code, "this needs the right admin on all groups");
      if (member.state == Member::State::kRemoved) continue;
      co_return silence(member.node);
    }
    const MembersOptions question{.change = change_of(RecoveryStep::kRefuseLost),
                                  .node = member.node};
    const auto answer = co_await cluster_.members(question);
    if (answer.code != Errc::kOk) co_return refusal(name_of(member.node), answer);
    shards_[member.node] = answer.shards;
    if (answer.revision <= members_.revision) continue;
    members_ = answer;
    co_return co_await find_survivors();
  }
  co_return {};
}

Recovery::Step<void> Recovery::refuse_lost() {
  for (const auto& [node, shards] : shards_) {
    for (std::uint32_t shard = 0; shard < shards; ++shard) {
      const MembersOptions request{.change = change_of(RecoveryStep::kRefuseLost),
                                   .node = node,
                                   .nodes = options_.lost,
                                   .group = GroupId(shard)};
      const auto answer = co_await change(request);
      if (answer.code != Errc::kOk) co_return refusal(name_of(node), answer);
    }
  }
  co_return {};
}

Recovery::Step<Recovery::Survey> Recovery::survey() {
  Survey groups;
  for (const auto& [node, shards] : shards_) {
    client::NodeStatus status = co_await cluster_.placement(node);
    if (status.code != Errc::kOk) co_return silence(node);
    for (CopyState& copy : status.copies) groups[copy.group].copies[node] = std::move(copy);
    for (const GroupReport& report : status.reports) {
      Survivors& group = groups[report.group];
      group.has_reports = true;
      if (report.stamp > group.report.stamp || group.report.voters.empty()) group.report = report;
    }
  }
  co_return groups;
}

admin::Outcome<Recovery::Verdicts> Recovery::judge_all(const Survey& groups) const {
  Verdicts verdicts;
  for (const auto& [id, group] : groups) {
    const Verdict verdict =
        judge(group, [this](NodeId node) { return is_lost(node) || shards_.contains(node); });
    if (verdict.kind == Verdict::Kind::kUnheard) return silence(verdict.node);
    if (verdict.kind != Verdict::Kind::kHealthy) verdicts[id] = verdict;
  }
  return verdicts;
}

Recovery::Step<Recovery::Verdicts> Recovery::preview() {
  const MembersOptions question;
  members_ = co_await cluster_.members(question);
  if (members_.code != Errc::kOk) co_return cluster_.failure(members_);
  for (const NodeId node : options_.lost) {
    const client::NodeStatus status = co_await cluster_.placement(node);
    if (status.code == Errc::kOk)
      co_return admin::refusal(Errc::kInvalidRequest,
                               name_of(node) + " answers, so it is not lost. If it is, stop it");
  }
  if (const auto done = co_await find_survivors(); !done) co_return std::unexpected(done.error());
  const auto groups = co_await survey();
  if (!groups) co_return std::unexpected(groups.error());
  co_return judge_all(*groups);
}

/// Group 0 comes first: its log may name members that no survivor knew.
Recovery::Step<Recovery::Verdicts> Recovery::run() {
  if (auto plan = co_await preview(); !plan) co_return plan;
  auto done = co_await refuse_lost();
  if (!done) co_return std::unexpected(done.error());
  if (auto left = co_await force_groups(GroupId(0)); !left) co_return left;
  done = co_await remove_lost();
  if (done) done = co_await find_survivors();
  if (done) done = co_await refuse_lost();
  if (!done) co_return std::unexpected(done.error());
  constexpr GroupId kLast(~std::uint32_t{0});
  co_return co_await force_groups(kLast);
}

/// The nodes answer one after the other, so a group that works can look broken. Only two equal
/// surveys show one moment.
Recovery::Step<Recovery::Verdicts> Recovery::force_groups(GroupId last) {
  retry_.renew();
  for (Survey before;;) {
    auto now = co_await survey();
    if (!now) co_return std::unexpected(now.error());
    now->erase(now->upper_bound(last), now->end());
    const auto verdicts = judge_all(*now);
    if (!verdicts) co_return verdicts;
    std::optional<GroupId> open;
    for (const auto& [id, verdict] : *verdicts) {
      const Survivors& group = now->at(id);
      // A node that does not list it has yet to make it, or the others have yet to delete it.
      const bool is_still =
          group.copies.size() == shards_.size() && group.copies == before[id].copies;
      if (is_still && verdict.kind == Verdict::Kind::kNoCopy && !options_.to_empty.contains(id))
        continue;
      open = id;
      if (!is_still) continue;
      const auto done = co_await force(id, group, verdict);
      if (!done) co_return std::unexpected(done.error());
    }
    if (!open) co_return verdicts;
    const bool goes_on = co_await retry_.again();
    if (!goes_on)
      co_return admin::refusal(Errc::kTimeout,
                               "the logs of " + admin::name_of(*open) + " still change");
    before = std::move(*now);
  }
}

Recovery::Step<void> Recovery::force(GroupId id, const Survivors& group, Verdict verdict) {
  const bool is_empty = verdict.kind == Verdict::Kind::kNoCopy;
  if (is_empty) verdict.node = shards_.begin()->first;
  const MembersOptions request{.change = change_of(RecoveryStep::kForceVoter),
                               .node = verdict.node,
                               .token = forced_term(group).value(),
                               .nodes = group.report.wish,
                               .replicas = group.has_reports,
                               .group = id,
                               .pinned = is_empty};
  const auto answer = co_await change(request);
  // The node still has a leader, or the group has changed. The next survey decides again.
  if (answer.code == Errc::kFenced || answer.code == Errc::kUnknownGroup) co_return {};
  if (answer.code != Errc::kOk)
    co_return refusal(admin::name_of(id) + ", " + name_of(verdict.node), answer);
  retry_.renew();
  if (options_.on_forced) options_.on_forced(id, verdict);
  co_return {};
}

Recovery::Step<void> Recovery::remove_lost() {
  const MembersOptions request{.change = change_of(RecoveryStep::kRemoveLost),
                               .nodes = options_.lost};
  do {
    members_ = co_await change(request);
    if (members_.code == Errc::kOk) co_return {};
    if (members_.code == Errc::kInvalidRequest) break;
  } while (co_await retry_.again());
  co_return refusal("group 0", members_);
}

}  // namespace sluice::recovery
