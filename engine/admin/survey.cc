#include "engine/admin/survey.h"

#include <algorithm>
#include <map>
#include <utility>

#include "engine/client/statuses.h"
#include "wire/listener_status.h"

namespace sluice::admin {
namespace {

using client::NodeStatus;
using Statuses = std::vector<NodeStatus>;

constexpr int kLooksMax = 10, kLooksOfUnreachableMax = 3, kLooksForMembersMax = 3;
constexpr std::uint64_t kLookPauseMs = 200;

bool is_unreachable(const NodeStatus& node) { return node.code == Errc::kUnreachable; }

bool shows_placement(const NodeStatus& node) {
  return std::ranges::any_of(node.groups,
                             [](const auto& row) { return row.placed || row.elsewhere; });
}

class Surveyor {
 public:
  Surveyor(Cluster& cluster, Detail detail, std::uint32_t timeout_ms)
      : cluster_(cluster), with_figures_(detail == Detail::kFigures), timeout_ms_(timeout_ms) {}

  Task<Survey> run() {
    co_await reach_one();
    if (std::ranges::any_of(nodes_, &NodeStatus::reachable)) {
      co_await add_members();
      for (int looks = 0; looks < kLooksForMembersMax && has_newer_members(); ++looks)
        co_await add_members();
      co_await look_again();
    }
    client::spread_deletions(nodes_);
    if (with_figures_) co_await add_figures();
    if (std::ranges::any_of(nodes_, shows_placement)) co_await add_reports();
    co_return Survey{std::move(nodes_), std::move(members_.members), last_refusal(cluster_),
                     std::move(members_.names)};
  }

 private:
  /// Asks the listed nodes until one of them answers, or none will.
  Task<> reach_one() {
    const std::uint64_t end_ms = cluster_.now_ms() + timeout_ms_;
    std::uint32_t timeout_ms = timeout_ms_;
    for (int looks = 0;; ++looks) {
      nodes_ = co_await ask_listed(cluster_, timeout_ms);
      if (std::ranges::any_of(nodes_, &NodeStatus::reachable)) co_return;
      if (looks >= kLooksOfUnreachableMax || std::ranges::none_of(nodes_, is_unreachable)) {
        const std::uint64_t now_ms = cluster_.now_ms();
        if (now_ms >= end_ms || !may_only_be_busy(nodes_)) co_return;
        timeout_ms = static_cast<std::uint32_t>(end_ms - now_ms);
      }
      // A question in the moment of a failed dial fails with that dial.
      co_await cluster_.sleep(kLookPauseMs);
    }
  }

  /// Adds the members that are not listed. If no node knows the members now, there are none.
  Task<> add_members() {
    const client::MembersOptions question;
    members_ = co_await cluster_.members(question, timeout_ms_);
    if (members_.code != Errc::kOk) members_.members.clear();
    std::vector<std::size_t> added;
    for (const client::Member& member : members_.members) {
      if (member.state == client::Member::State::kRemoved) continue;
      auto known =
          std::ranges::find_if(nodes_, [&](const NodeStatus& node) { return is_of(member, node); });
      if (known == nodes_.end()) {
        added.push_back(nodes_.size());
        known = nodes_.emplace(known);
        known->address = member.address;
      }
      known->node = member.node;  // a node that does not answer cannot tell its number
    }
    co_await ask_each(added);
  }

  /// The list can name a node by another address than the members do.
  [[nodiscard]] bool is_of(const client::Member& member, const NodeStatus& node) const {
    if (node.node != kNoNode) return node.node == member.node;
    if (node.address == member.address) return true;
    const auto here = cluster_.io().resolve(node.address);
    const auto there = cluster_.io().resolve(member.address);
    return here && there && std::ranges::equal(here->storage, there->storage);
  }

  /// The listed nodes can be cut off or removed, and name others that know better.
  [[nodiscard]] bool has_newer_members() const {
    return members_.code == Errc::kOk && std::ranges::any_of(nodes_, [this](const auto& node) {
             return node.members_revision > members_.revision;
           });
  }

  Task<> look_again() {
    for (int looks = 0; looks < kLooksMax; ++looks) {
      std::vector<std::size_t> again;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        // A node that has just started is dialled a moment later.
        if ((is_unreachable(nodes_[i]) && looks < kLooksOfUnreachableMax) ||
            (with_figures_ && !unconnected_peers(nodes_[i], nodes_).empty()))
          again.push_back(i);
      }
      for (const Outsider& outsider : outsiders_of(nodes_))
        again.push_back(static_cast<std::size_t>(outsider.node - nodes_.data()));
      if (again.empty()) co_return;
      co_await cluster_.sleep(kLookPauseMs);
      co_await ask_each(again);
    }
  }

  Task<> ask_each(const std::vector<std::size_t>& which) {
    std::vector<Task<NodeStatus>> questions;
    questions.reserve(which.size());
    for (const std::size_t at : which) {
      // A listed node need not be a member.
      questions.push_back(at < cluster_.address_count()
                              ? cluster_.status_at(at, timeout_ms_)
                              : cluster_.status(nodes_[at].node, timeout_ms_));
    }
    Statuses answers = co_await when_all(std::move(questions));
    for (std::size_t i = 0; i < which.size(); ++i) {
      NodeStatus& node = nodes_[which[i]];
      answers[i].address = std::move(node.address);
      if (answers[i].node == kNoNode) answers[i].node = node.node;
      node = std::move(answers[i]);
    }
  }

  /// A node would refuse the question of a user without the right. A node that fails to answer is
  /// not waited for again, and keeps its earlier figures.
  Task<> add_figures() {
    std::vector<bool> is_asked;
    for (const NodeStatus& node : nodes_) is_asked.push_back(node.takes_part && node.access.known);
    for (int looks = 0;; ++looks) {
      std::map<std::size_t, Task<NodeStatus>> questions;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (is_asked[i]) questions[i] = cluster_.figures(nodes_[i].node, timeout_ms_);
      }
      for (const auto& question : questions) {
        NodeStatus answer = co_await question.second;
        is_asked[question.first] = answer.reachable;
        if (answer.reachable) nodes_[question.first].figures = std::move(answer.figures);
      }
      if (looks == kLooksMax || !listeners_may_settle(nodes_)) co_return;
      co_await cluster_.sleep(kLookPauseMs);
    }
  }

  Task<> add_reports() {
    std::map<std::size_t, Task<NodeStatus>> questions;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i].reachable && nodes_[i].takes_part)
        questions[i] = cluster_.placement(nodes_[i].node, timeout_ms_);
    }
    for (const auto& question : questions) {
      NodeStatus answer = co_await question.second;
      if (!answer.reachable) continue;
      NodeStatus& node = nodes_[question.first];
      node.reports = std::move(answer.reports);
      node.disk_bytes = answer.disk_bytes;
      node.disk_free_bytes = answer.disk_free_bytes;
    }
  }

  Cluster& cluster_;
  const bool with_figures_;
  const std::uint32_t timeout_ms_;
  Statuses nodes_;
  client::MembersOutcome members_;
};

}  // namespace

bool Survey::reachable() const { return std::ranges::any_of(nodes, &NodeStatus::reachable); }

Task<Survey> survey(Cluster& cluster, Detail detail, std::uint32_t timeout_ms) {
  Surveyor surveyor(cluster, detail, timeout_ms == 0 ? cluster.timeout_ms() : timeout_ms);
  co_return co_await surveyor.run();
}

Task<Statuses> ask_listed(Cluster& cluster, std::uint32_t timeout_ms) {
  std::vector<Task<NodeStatus>> questions(cluster.address_count());
  for (std::size_t i = 0; i < questions.size(); ++i)
    questions[i] = cluster.status_at(i, timeout_ms);
  return when_all(std::move(questions));
}

bool may_only_be_busy(const Statuses& nodes) {
  return std::ranges::all_of(nodes, is_unreachable) &&
         std::ranges::any_of(nodes, &NodeStatus::dial_timed_out);
}

bool cannot_write(const client::NodeStatus& node) {
  return node.space.disk_full || node.figures.of(Figure::kDiskFull) != 0 ||
         node.figures.of(Figure::kDiskHung) != 0;
}

std::string last_refusal(const Cluster& cluster) {
  const std::string why(cluster.client().last_refusal());
  return why.empty() ? "" : " (" + why + ")";
}

std::vector<Outsider> outsiders_of(const Statuses& nodes) {
  const auto leaders = client::leaders_of(nodes);
  std::vector<Outsider> outsiders;
  for (const NodeStatus& node : nodes) {
    if (!node.reachable) continue;
    Outsider outsider{.node = &node, .groups = {}};
    std::size_t led = 0;
    for (const client::GroupState& group : node.groups) {
      const auto found = leaders.find(group.group);
      if (found == leaders.end() || found->second.row == nullptr || group.elsewhere) continue;
      ++led;
      const client::Leader& leader = found->second;
      if (group.leader != leader.node || group.term != leader.row->term)
        outsider.groups.push_back(group.group);
    }
    outsider.is_of_all = led > 0 && outsider.groups.size() == led;
    if (!outsider.groups.empty()) outsiders.push_back(std::move(outsider));
  }
  return outsiders;
}

std::vector<NodeId> unconnected_peers(const NodeStatus& node, const Statuses& nodes) {
  std::vector<NodeId> unconnected;
  for (const client::PeerState& peer : node.peers) {
    if (!node.takes_part || peer.connected || !peer.refusal.empty()) continue;
    const auto other = std::ranges::find(nodes, peer.node, &NodeStatus::node);
    if (other != nodes.end() && other->reachable && other->takes_part)
      unconnected.push_back(peer.node);
  }
  return unconnected;
}

std::vector<std::string_view> unserved_listeners(const Statuses& nodes) {
  std::map<std::string_view, bool> is_served;
  for (const NodeStatus& node : nodes) {
    if (node.reachable && node.takes_part && node.figures.values(Figure::kListeners).empty())
      return {};
    for (const ListenerReport& report : node.figures.listeners()) {
      is_served[report.listener] |=
          report.serves() && report.role != ListenerReport::Role::kStandby;
    }
  }
  std::vector<std::string_view> unserved;
  for (const auto& [listener, served] : is_served) {
    if (!served) unserved.push_back(listener);
  }
  return unserved;
}

bool listeners_may_settle(const Statuses& nodes) {
  constexpr std::uint64_t kYoungMs = 2000;
  constexpr std::uint64_t kFirstReportNs = 200'000'000;  // a listener starts after its node
  bool has_condition = false;
  for (const NodeStatus& node : nodes) {
    const Figures& figures = node.figures;
    if (!figures.values(Figure::kListeners).empty() &&
        figures.of(Figure::kUptimeNs) < kFirstReportNs)
      return true;
    for (const ListenerReport& report : figures.listeners()) {
      for (const ListenerCondition& condition : report.conditions) {
        if (condition.age_ms < kYoungMs) return true;
        has_condition = true;
      }
    }
  }
  // The reports of an old and a new primary are not from the same moment.
  return !has_condition && !unserved_listeners(nodes).empty();
}

}  // namespace sluice::admin
