#include "tools/client/moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <string>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/placement/full_nodes.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"

namespace sluice::tools {
namespace {

/// Returns the groups that exist. Throws Failure with those that have refused the change.
std::vector<GroupId> change_each(
    Link& link, const std::vector<GroupId>& groups,
    const std::function<Task<client::Outcome<void>>(GroupId)>& change) {
  constexpr std::size_t kPendingMax = 256;
  const auto begin = [&](std::size_t i) { return change(groups[i]); };
  const auto outcomes = link.run(admin::when_each(groups.size(), kPendingMax, begin),
                                 "stopped; 'sluice group list' shows what has changed");
  std::vector<GroupId> accepted;
  std::map<std::string, std::vector<GroupId>> refused;  // by the reason
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (outcomes[i]) accepted.push_back(groups[i]);
    if (outcomes[i] || outcomes[i].error().code == Errc::kUnknownGroup) continue;
    const std::string why = message_for_admin(outcomes[i].error());
    refused[why.substr(link.cluster().name_of(groups[i]).size())].push_back(groups[i]);
  }
  std::string problems;
  for (const auto& [why, ids] : refused)
    problems += (problems.empty() ? "" : "; ") + groups_text(ids) + why;
  if (accepted.empty()) throw Failure(problems.empty() ? explain(Errc::kUnknownGroup) : problems);
  if (!problems.empty())
    throw Failure(fmt::format("{}. The change is made for {}", problems, groups_text(accepted)));
  return accepted;
}

/// Returns a line about these groups, with the worst obstacle. Empty: there are none.
std::string remaining_text(const Placement& now, const std::vector<const GroupReport*>& groups) {
  if (groups.empty()) return "";
  const auto is_blocked = [&](const GroupReport* report) {
    return std::ranges::binary_search(now.blocked(), report->group);
  };
  const GroupReport* const worst = std::ranges::max(groups, {}, [&](const GroupReport* report) {
    const bool waits =
        report->leader == kNoNode || placement::is_stuck(*report) || is_blocked(report);
    return std::pair(waits, report->bytes_left);
  });
  std::uint64_t bytes = 0;
  for (const GroupReport* report : groups)
    bytes += report->move == MoveState::kNone ? report->size_bytes : report->bytes_left;
  return fmt::format("{} and {} left; group {}: {}", counted(groups.size(), "group"),
                     rounded_size(bytes), worst->group.value(),
                     is_blocked(worst) ? blocked_text() : move_text(*worst));
}

bool has_moved(const Placement& before, const Placement& now) {
  return std::ranges::any_of(now.reports(), [&](const auto& each) {
    // No report tells how much of a base has arrived.
    if (each.second.move == MoveState::kBase && each.second.leader != kNoNode) return true;
    const auto old = before.reports().find(each.first);
    if (old == before.reports().end()) return false;
    // A log can grow faster than its copy for a while.
    const bool copies =
        each.second.bytes_left < old->second.bytes_left ||
        (each.second.move == MoveState::kCopying && each.second.copied > old->second.copied);
    return each.second.voters != old->second.voters ||
           (copies && !placement::is_stuck(each.second));
  });
}

class MoveWatch {
 public:
  /// `leaving`: nodes that are asked for their copies even if they are removed.
  MoveWatch(Link& link, client::MembersOutcome members, std::vector<NodeId> leaving = {})
      : link_(link),
        patience_ms_(link.options().patience_ms),
        members_(std::move(members)),
        leaving_(std::move(leaving)) {}

  /// `missing` returns a line about what is left to do, or nothing.
  void run(const std::function<std::string(const Placement&)>& missing) {
    constexpr std::uint64_t kReportNs = 1'000'000'000, kLookNs = 100'000'000;
    constexpr const char* kStopped = "stopped; the change goes on without this command";
    Placement before({}, {});
    std::string said;
    for (std::uint64_t said_ns = monotonic_ns(), moved_ns = said_ns;;) {
      const std::uint64_t start_ns = monotonic_ns();
      Placement now = link_.run(look(), kStopped);
      note_outages(now);
      const std::string text = answers_.empty() ? "no node answers" : missing(now);
      if (text.empty()) return;
      const std::uint64_t now_ns = monotonic_ns();
      if (has_moved(before, now)) moved_ns = now_ns;
      before = std::move(now);
      if (now_ns - moved_ns >= patience_ms_ * std::uint64_t{1'000'000}) give_up(text);
      if (now_ns - said_ns >= kReportNs && text != said) {
        fmt::print(stderr, "{}\n", said = text);
        said_ns = now_ns;
      }
      // The nodes of a large cluster are asked less often.
      const std::uint64_t pause_ns = std::clamp(8 * (now_ns - start_ns), kLookNs, kReportNs);
      link_.run(link_.cluster().sleep(pause_ns / 1'000'000), kStopped);
    }
  }

  /// True if a node listed the group at the last look, so it is not deleted.
  [[nodiscard]] bool exists(GroupId group) const {
    return std::ranges::any_of(answers_, [&](const client::NodeStatus& node) {
      return std::ranges::binary_search(node.copies, group, {}, &CopyState::group);
    });
  }

  [[nodiscard]] bool stays_leaderless(GroupId group) const { return lasts(leaderless_ns_, group); }
  [[nodiscard]] bool stays_down(NodeId node) const { return lasts(down_ns_, node); }

  /// True if nothing ties a group without a leader to the node. The last report can be too old, so
  /// the node's own answer counts too. Without a report, only that answer can tell.
  [[nodiscard]] bool is_unrelated(const GroupReport& report, NodeId node) const {
    const bool is_wanted = !report.is_placed() || std::ranges::count(report.wish, node) != 0;
    if (report.is_heard() && (is_wanted || report.names(node))) return false;
    for (const auto* answers : {&answers_, &answers_of_removed_}) {
      const auto answer = std::ranges::find(*answers, node, &client::NodeStatus::node);
      if (answer == answers->end()) continue;
      const CopyState* const copy = copy_of(report.group, *answer);
      return copy != nullptr && !copy->is_held;
    }
    return report.is_heard();
  }

  /// Without a report, the remaining copies of the group tell.
  [[nodiscard]] bool is_voter(const GroupReport& report, NodeId node) const {
    const auto votes_in = [node](const auto& group) {
      return std::ranges::count(group.voters, node) + std::ranges::count(group.outgoing, node) != 0;
    };
    if (report.is_heard()) return votes_in(report);
    return std::ranges::any_of(answers_, [&](const client::NodeStatus& answer) {
      const CopyState* const copy = copy_of(report.group, answer);
      return copy != nullptr && votes_in(*copy);
    });
  }

 private:
  static const CopyState* copy_of(GroupId group, const client::NodeStatus& node) {
    const auto copy = std::ranges::lower_bound(node.copies, group, {}, &CopyState::group);
    return copy != node.copies.end() && copy->group == group ? &*copy : nullptr;
  }

  [[nodiscard]] bool leaves(NodeId node) const { return std::ranges::count(leaving_, node) != 0; }

  template <class Id>
  using Since = std::map<Id, std::uint64_t>;

  /// An election or a restart is worth waiting for.
  template <class Id>
  [[nodiscard]] bool lasts(const Since<Id>& outages, Id id) const {
    constexpr std::uint32_t kGraceMs = 10'000;
    const std::uint64_t grace_ns = std::min(kGraceMs, patience_ms_ / 2) * std::uint64_t{1'000'000};
    const auto found = outages.find(id);
    return found != outages.end() && monotonic_ns() - found->second >= grace_ns;
  }

  void note_outages(const Placement& now) {
    const std::uint64_t now_ns = monotonic_ns();
    const auto note = [now_ns](auto& outages, auto id, bool is_out) {
      is_out ? (void)outages.try_emplace(id, now_ns) : (void)outages.erase(id);
    };
    for (const auto& [id, report] : now.reports())
      note(leaderless_ns_, id, report.leader == kNoNode);
    for (const placement::Node& node : now.nodes()) note(down_ns_, node.id, !node.is_up);
  }

  [[noreturn]] void give_up(const std::string& text) const {
    throw Failure(
        fmt::format("nothing has moved for {} ms: {}. The change is made, and goes on by itself as "
                    "soon as it can; 'sluice group list --moves' shows it",
                    patience_ms_, text));
  }

  Task<Placement> look() {
    admin::Cluster& cluster = link_.cluster();
    const std::uint32_t answer_ms = std::min(2'000u, patience_ms_);
    const client::MembersOptions question;
    client::MembersOutcome now = co_await cluster.members(question, answer_ms);
    if (now.code == Errc::kOk && now.revision >= members_.revision) members_ = std::move(now);
    std::vector<Task<client::NodeStatus>> present, removed;
    for (const client::Member& member : members_.members) {
      if (member.state != client::Member::State::kRemoved) {
        present.push_back(cluster.placement(member.node, answer_ms));
      } else if (leaves(member.node) && !leaderless_ns_.empty()) {  // it is often dead
        removed.push_back(cluster.placement(member.node, answer_ms));
      }
    }
    answers_ = co_await admin::when_all(std::move(present));
    answers_of_removed_ = co_await admin::when_all(std::move(removed));
    for (auto* answers : {&answers_, &answers_of_removed_})
      std::erase_if(*answers, [](const client::NodeStatus& node) { return !node.reachable; });
    co_return Placement(answers_, members_.members);
  }

  Link& link_;
  const std::uint32_t patience_ms_;
  client::MembersOutcome members_;
  const std::vector<NodeId> leaving_;
  std::vector<client::NodeStatus> answers_, answers_of_removed_;
  Since<GroupId> leaderless_ns_;
  Since<NodeId> down_ns_;
};

bool shows_wish(const GroupReport& report, const client::MembersOptions& wish) {
  if (!report.is_heard()) return false;
  if (!wish.nodes.empty()) return report.wish == wish.nodes && report.pinned == wish.pinned;
  if (wish.replicas == client::MembersOptions::kEverywhere) return report.wish.empty();
  return wish.replicas == 0 ? !report.pinned : report.wish.size() == wish.replicas;
}

/// Former voters are learners for a moment, and keep their copies until then.
bool is_at_home(const GroupReport& report) {
  return report.move == MoveState::kNone && (!report.is_placed() || report.learners.empty());
}

/// If the leader chooses the nodes, each candidate counts with an equal part.
std::uint64_t bytes_gained(const placement::Node& node, const GroupReport& report,
                           const client::MembersOptions& wish, std::size_t fit_count) {
  if (report.names(node.id)) return 0;
  if (wish.replicas == client::MembersOptions::kEverywhere ||
      std::ranges::count(wish.nodes, node.id) != 0)
    return report.size_bytes;
  const std::size_t held = report.wish.size();
  if (!node.is_fit || wish.replicas <= held || wish.replicas > fit_count) return 0;
  return report.size_bytes * (wish.replicas - held) / (fit_count - held);
}

/// These moves pass the planner by. Named nodes may become fuller: that frees a drain that waits.
void check_room(const Placement& now, const std::vector<GroupId>& groups,
                const client::MembersOptions& wish) {
  const std::uint64_t percent_max = wish.nodes.empty() ? placement::kTargetPercentMax : 95;
  const auto fit_count =
      static_cast<std::size_t>(std::ranges::count_if(now.nodes(), &placement::Node::is_fit));
  for (const placement::Node& node : now.nodes()) {
    std::uint64_t gained = 0;
    for (const GroupId group : groups) {
      if (const GroupReport* const report = now.placed(group))
        gained += bytes_gained(node, *report, wish, fit_count);
    }
    if (gained == 0 || node.disk_bytes == 0) continue;
    const std::uint64_t used = node.disk_bytes - node.free_bytes + now.share_of(node.id).bytes_left;
    if (used + gained <= node.disk_bytes / 100 * percent_max) continue;
    throw Failure(
        fmt::format("node {} would get {}, and pass {} % of its disk: name fewer groups, or free "
                    "some space there",
                    node.id.value(), rounded_size(gained), percent_max));
  }
}

}  // namespace

std::vector<GroupId> place_groups(Link& link, const std::vector<GroupId>& groups,
                                  const client::MembersOptions& wish) {
  const AllNodes all = ask_all_nodes(link);
  check_room(Placement(all.nodes, all.members), groups, wish);
  return change_each(link, groups, [&](GroupId group) {
    return admin::place_group(link.cluster(), group, {wish.nodes, wish.replicas, wish.pinned});
  });
}

std::vector<GroupId> set_demands(Link& link, const std::vector<GroupId>& groups, bool always) {
  return change_each(
      link, groups, [&](GroupId group) { return admin::set_fsync(link.cluster(), group, always); });
}

void wait_for_wishes(Link& link, const std::vector<GroupId>& groups,
                     const client::MembersOptions& wish) {
  const bool only_frees = wish.nodes.empty() && wish.replicas == 0;
  const bool needs_report = !only_frees && wish.replicas != client::MembersOptions::kEverywhere;
  std::map<GroupId, LogStamp> seen;  // with the wish
  MoveWatch watch(link, {});
  watch.run([&](const Placement& now) -> std::string {
    std::vector<const GroupReport*> left;
    for (const GroupId group : groups) {
      const auto found = now.reports().find(group);
      if (found == now.reports().end()) {
        if (seen.contains(group) && !watch.exists(group))
          throw Failure(fmt::format("group {} was deleted meanwhile", group.value()));
        if (needs_report) return fmt::format("group {}: no report from a leader", group.value());
        continue;
      }
      const GroupReport& report = found->second;
      if (shows_wish(report, wish)) {
        seen[group] = report.stamp;
        if (only_frees || is_at_home(report)) continue;
      } else if (seen.contains(group) && report.stamp > seen[group]) {
        throw Failure(fmt::format("group {} has got another place meanwhile", group.value()));
      }
      left.push_back(&report);
    }
    return remaining_text(now, left);
  });
}

bool wait_until_empty(Link& link, const client::MembersOutcome& members,
                      const std::vector<NodeId>& nodes) {
  MoveWatch watch(link, members, nodes);
  std::vector<GroupId> passed;
  watch.run([&](const Placement& now) {
    for (const placement::Node& node : now.nodes()) {
      if (node.is_fit && std::ranges::count(nodes, node.id) != 0)
        throw Failure(fmt::format("the drain of node {} was cancelled", node.id.value()));
    }
    std::vector<const GroupReport*> left;
    passed.clear();
    for (const auto& each : now.reports()) {
      const GroupReport& report = each.second;
      const bool may_be_there =
          !report.is_heard() || report.revision < members.fence_revision ||
          std::ranges::any_of(nodes, [&](NodeId node) { return report.names(node); });
      // On its way to all nodes, a group still depends on its old voters.
      if (!may_be_there || (!report.is_placed() && report.move == MoveState::kNone)) continue;
      const auto is_unrelated = [&](NodeId node) { return watch.is_unrelated(report, node); };
      if (watch.stays_leaderless(report.group) && std::ranges::all_of(nodes, is_unrelated)) {
        passed.push_back(report.group);
      } else {
        left.push_back(&report);
      }
    }
    return remaining_text(now, left);
  });
  if (passed.empty()) return true;
  fmt::print(stderr,
             "note: {}: no leader has confirmed the change, but no copy is known on {} {}. "
             "Keep a removed node running until it logs 'may_stop'\n",
             groups_text(passed), nodes.size() == 1 ? "node" : "nodes", nodes_text(nodes));
  return false;
}

void wait_until_filled(Link& link, const client::MembersOutcome& members,
                       const std::vector<NodeId>& nodes) {
  MoveWatch watch(link, members);
  std::vector<GroupId> passed;
  std::vector<NodeId> down;
  watch.run([&](const Placement& now) -> std::string {
    if (!now.is_used()) return "";
    for (const NodeId id : nodes) {
      const auto node = std::ranges::find(now.nodes(), id, &placement::Node::id);
      if (node == now.nodes().end() || !node->is_fit)
        throw Failure(fmt::format("node {} was drained or removed meanwhile", id.value()));
    }
    std::vector<const GroupReport*> left;
    passed.clear();
    for (const auto& [id, report] : now.reports()) {
      if (!report.is_placed() || (report.leader != kNoNode && is_at_home(report))) continue;
      watch.stays_leaderless(id) ? passed.push_back(id) : left.push_back(&report);
    }
    if (!left.empty()) return remaining_text(now, left);
    down.clear();
    for (const placement::Node& node : now.nodes()) {
      if (!node.is_fit || node.is_up) continue;
      const bool is_passed = std::ranges::any_of(
          passed, [&](GroupId id) { return watch.is_voter(now.reports().at(id), node.id); });
      if (!is_passed || std::ranges::count(nodes, node.id) != 0 || !watch.stays_down(node.id))
        return fmt::format("node {} cannot be reached", node.id.value());
      down.push_back(node.id);
    }
    return now.has_plans() ? "the leader of group 0 has more moves to order" : "";
  });
  if (!passed.empty())
    fmt::print(stderr, "note: {}: no leader, so no move for now\n", groups_text(passed));
  for (const NodeId node : down)
    fmt::print(stderr, "note: node {} is down, so its groups move later\n", node.value());
}

void check_connection_slots(const std::vector<client::NodeStatus>& nodes) {
  for (const client::NodeStatus& node : nodes) {
    const std::uint64_t threads = node.figures.of(Figure::kShards);
    if (threads == 0) continue;
    std::uint64_t needed = 0;
    for (const client::NodeStatus& other : nodes) {
      const std::uint64_t theirs = std::max<std::uint64_t>(other.figures.of(Figure::kShards), 1);
      if (other.node != node.node) needed += 2 * theirs / std::gcd(threads, theirs);
    }
    const std::uint64_t slots = node.figures.of(Figure::kConnectionsMax) / threads;
    if (needed < slots) continue;
    throw Failure(
        fmt::format("each thread of {} takes {} connections, and needs {} for the other nodes: "
                    "raise --connections-max there, or give all nodes the same --shards",
                    name_of(node), slots, needed));
  }
}

}  // namespace sluice::tools
