#include "engine/admin/survey.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "engine/client/statuses.h"
#include "wire/feature_set.h"
#include "wire/listener_status.h"

namespace sluice::admin {
namespace {

using client::NodeStatus;
using Statuses = std::vector<NodeStatus>;

constexpr int kLooksMax = 10, kLooksOfUnreachableMax = 3, kLooksForMembersMax = 3;
constexpr std::uint64_t kLookPauseMs = 200;

bool is_unreachable(const NodeStatus& node) { return node.code == Errc::kUnreachable; }

bool shows_placement(const NodeStatus& node) {
  return node.is_selected || std::ranges::any_of(node.groups, [](const auto& row) {
           return row.placed || row.elsewhere;
         });
}

class Surveyor {
 public:
  Surveyor(Cluster& cluster, Detail detail, std::uint32_t timeout_ms, client::GroupSelection groups)
      : cluster_(cluster),
        with_figures_(detail == Detail::kFigures),
        timeout_ms_(timeout_ms),
        groups_(std::move(groups)) {}

  Task<Survey> run() {
    co_await reach_one();
    if (std::ranges::any_of(nodes_, &NodeStatus::reachable)) {
      co_await add_members();
      for (int looks = 0; looks < kLooksForMembersMax && has_newer_members(); ++looks)
        co_await add_members();
      if (groups_.kind == client::GroupSelection::Kind::kBrief) co_await agree_on_groups();
      co_await look_again();
    }
    client::spread_deletions(nodes_);
    if (with_figures_) co_await add_figures();
    if (std::ranges::any_of(nodes_, shows_placement)) co_await add_reports();
    for (const NodeStatus& node : nodes_) {
      for (const client::GroupState& row : node.groups) {
        if (!row.name.empty() && !row.deleted &&
            (client::is_leader(row) || !members_.names.contains(row.group)))
          members_.names[row.group] = row.name;
      }
    }
    co_return Survey{std::move(nodes_), std::move(members_.members), last_refusal(cluster_),
                     std::move(members_.names)};
  }

 private:
  /// Asks the listed nodes until one of them answers, or none will.
  Task<> reach_one() {
    std::uint32_t timeout_ms = timeout_ms_;
    for (int looks = 0;; ++looks) {
      nodes_ = co_await ask_listed(cluster_, timeout_ms, groups_);
      if (std::ranges::any_of(nodes_, &NodeStatus::reachable)) co_return;
      if (looks >= kLooksOfUnreachableMax || std::ranges::none_of(nodes_, is_unreachable)) {
        const std::uint64_t now_ms = cluster_.now_ms();
        if (now_ms >= end_ms_ || !may_only_be_busy(nodes_)) co_return;
        timeout_ms = static_cast<std::uint32_t>(end_ms_ - now_ms);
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
    resolve_addresses();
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

  /// For is_of(), which needs them only for a listed node that does not answer.
  void resolve_addresses() {
    std::vector<std::string> addresses;
    for (const NodeStatus& node : nodes_) {
      if (node.node == kNoNode) addresses.push_back(node.address);
    }
    if (addresses.empty()) return;
    for (const client::Member& member : members_.members) {
      if (member.state != client::Member::State::kRemoved) addresses.push_back(member.address);
    }
    const auto found = cluster_.io().resolve_all(addresses, kLookPauseMs * 1'000'000);
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (found[i]) endpoints_[addresses[i]] = *found[i];
    }
  }

  /// The list can name a node by another address than the members do.
  [[nodiscard]] bool is_of(const client::Member& member, const NodeStatus& node) const {
    if (node.node != kNoNode) return node.node == member.node;
    if (node.address == member.address) return true;
    const auto here = endpoints_.find(node.address), there = endpoints_.find(member.address);
    return here != endpoints_.end() && there != endpoints_.end() &&
           std::ranges::equal(here->second.storage, there->second.storage);
  }

  /// The listed nodes can be cut off or removed, and name others that know better.
  [[nodiscard]] bool has_newer_members() const {
    return members_.code == Errc::kOk && std::ranges::any_of(nodes_, [this](const auto& node) {
             return node.members_revision > members_.revision;
           });
  }

  /// A silent machine or name server costs a whole dial at each look.
  [[nodiscard]] bool has_time_for(const NodeStatus& node) const {
    constexpr std::uint64_t kDialMs = 1000;
    return !node.dial_timed_out || cluster_.now_ms() + kLookPauseMs + kDialMs <= end_ms_;
  }

  Task<> agree_on_groups() {
    const auto common = common_selection(nodes_, groups_.all_up_to);
    if (!common) co_return;
    groups_ = *common;
    std::vector<std::size_t> again;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i].reachable) again.push_back(i);
    }
    co_await ask_each(again);
  }

  Task<> look_again() {
    for (int looks = 0; looks < kLooksMax; ++looks) {
      std::vector<std::size_t> again;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        // A node that has just started is dialled a moment later.
        if ((is_unreachable(nodes_[i]) && looks < kLooksOfUnreachableMax &&
             has_time_for(nodes_[i])) ||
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
                              ? cluster_.status_at(at, timeout_ms_, groups_)
                              : cluster_.status(nodes_[at].node, timeout_ms_, groups_));
    }
    Statuses answers = co_await when_all(std::move(questions));
    for (std::size_t i = 0; i < which.size(); ++i) {
      NodeStatus& node = nodes_[which[i]];
      answers[i].address = std::move(node.address);
      if (answers[i].node == kNoNode) answers[i].node = node.node;
      if (answers[i].reachable && !answers[i].totals) answers[i].totals = node.totals;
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
        questions[i] = cluster_.reports(nodes_[i].node, timeout_ms_);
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
  const std::uint64_t end_ms_ = cluster_.now_ms() + timeout_ms_;
  client::GroupSelection groups_;
  Statuses nodes_;
  client::MembersOutcome members_;
  std::map<std::string, io::Endpoint> endpoints_;  // by address
};

}  // namespace

bool Survey::reachable() const { return std::ranges::any_of(nodes, &NodeStatus::reachable); }

bool Survey::is_selected() const { return std::ranges::any_of(nodes, &NodeStatus::is_selected); }

namespace {

Task<Survey> run(Surveyor surveyor) { co_return co_await surveyor.run(); }

}  // namespace

Task<Survey> survey(Cluster& cluster, Detail detail, std::uint32_t timeout_ms) {
  return survey(cluster, detail, timeout_ms, {});
}

Task<Survey> survey(Cluster& cluster, Detail detail, std::uint32_t timeout_ms,
                    const client::GroupSelection& groups) {
  return run(
      Surveyor(cluster, detail, timeout_ms == 0 ? cluster.timeout_ms() : timeout_ms, groups));
}

Task<Statuses> ask_listed(Cluster& cluster, std::uint32_t timeout_ms) {
  return ask_listed(cluster, timeout_ms, {});
}

Task<Statuses> ask_listed(Cluster& cluster, std::uint32_t timeout_ms,
                          const client::GroupSelection& groups) {
  std::vector<Task<NodeStatus>> questions(cluster.address_count());
  for (std::size_t i = 0; i < questions.size(); ++i)
    questions[i] = cluster.status_at(i, timeout_ms, groups);
  return when_all(std::move(questions));
}

std::optional<client::GroupSelection> common_selection(const Statuses& nodes, std::uint32_t few) {
  constexpr std::size_t kCommonMax = 8192;
  if (std::ranges::none_of(nodes, &NodeStatus::is_selected)) return std::nullopt;
  const auto selects_nothing = [](const NodeStatus& node) {
    return node.reachable && !has_all(node.features, kGroupConfig);
  };
  const auto has_many = [few](const NodeStatus& node) {
    return node.is_selected && (!node.totals || node.totals->groups > few);
  };
  if (std::ranges::any_of(nodes, selects_nothing) || std::ranges::none_of(nodes, has_many))
    return client::GroupSelection{};
  // A node that is cut off finds all groups troubled. Those on which more nodes agree come first.
  std::map<GroupId, int> weights{{GroupId(0), std::numeric_limits<int>::max() / 2}};
  for (const NodeStatus& node : nodes) {
    for (const client::GroupState& row : node.groups) {
      if (!row.deleted && (row.troubled || !row.at_rest)) weights[row.group] += row.troubled;
    }
  }
  std::vector<GroupId> ids;
  ids.reserve(weights.size());
  for (const auto& [id, weight] : weights) ids.push_back(id);
  if (ids.size() > kCommonMax) {
    std::ranges::stable_sort(ids, std::greater<>(), [&](GroupId id) { return weights.at(id); });
    ids.resize(kCommonMax);
    std::ranges::sort(ids);
  }
  return client::GroupSelection::named(std::move(ids));
}

bool may_only_be_busy(const Statuses& nodes) {
  const auto is_busy = [](const NodeStatus& node) {
    return node.dial_timed_out || node.code == Errc::kOverloaded;
  };
  return std::ranges::all_of(
             nodes, [&](const auto& node) { return is_unreachable(node) || is_busy(node); }) &&
         std::ranges::any_of(nodes, is_busy);
}

Fitness fitness_of(const client::NodeStatus& node) {
  Vitals vitals = vitals_of(node.figures);
  vitals.is_absent = !node.reachable || !node.takes_part;
  vitals.disk_is_full |= node.space.disk_full;
  return sluice::fitness_of(vitals);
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
      if (client::is_dormant(group)) continue;  // it has not heard of a new leader yet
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
