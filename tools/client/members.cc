#include "tools/client/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_settings.h"
#include "tools/client/conditions.h"
#include "tools/client/listener_health.h"
#include "tools/client/participation.h"
#include "tools/client/patience.h"
#include "tools/client/status_board.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

class Asker : private client::Events {
 public:
  client::MembersOutcome ask(const ClusterOptions& cluster, const client::MembersOptions& options) {
    ClientLoop loop(cluster, *this);
    loop.client().members(0, options);
    while (!done_ && !loop.stopped()) loop.turn();
    if (!done_) throw Failure("stopped before an answer came");
    if (outcome_.code == Errc::kOk) return outcome_;
    const bool configures = options.change == client::MembersOptions::Change::kConfigure;
    if (const char* why = configures ? settings_refusal(outcome_.code) : nullptr)
      throw Failure(why + loop.refusal());
    if (is_unknown(outcome_.code) && options.change != client::MembersOptions::Change::kNone) {
      // A refusal that may pass is asked again, so the deadline can come between question and
      // answer.
      throw Failure(
          "no answer came in time, so the outcome is unknown: the change may still be made. " +
          std::string(configures ? "'sluice config list' shows it"
                                 : "'sluice member list' and 'sluice group list' show it") +
          (outcome_.message.empty() ? "" : ". The answer before was: " + outcome_.message));
    }
    throw Failure(outcome_.message.empty() ? explain(outcome_.code) + loop.refusal()
                                           : outcome_.message);
  }

 private:
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    outcome_ = outcome;
    done_ = true;
  }

  bool done_ = false;
  client::MembersOutcome outcome_;
};

/// One client for all questions: it accepts only nodes of the cluster that answered first.
class StatusAsker : private client::Events {
 public:
  explicit StatusAsker(const ClusterOptions& cluster) : cluster_(cluster), loop_(cluster, *this) {}

  AllNodes ask(bool with_figures) {
    AllNodes all = reach_one();
    if (all.reachable()) {
      add_others(all.nodes);
      for (int looks = 0; looks < kLooksForMembersMax && has_newer_members(all.nodes); ++looks)
        add_others(all.nodes);
      look_again(all.nodes, /*at_links=*/with_figures);
    }
    client::spread_deletions(all.nodes);
    if (with_figures) {
      add_figures(all.nodes);
      look_again_at_listeners(all.nodes);
    }
    add_reports(all.nodes);
    if (members_) all.members = members_->members;
    if (members_) all.names = members_->names;
    all.refusal = loop_.refusal();
    return all;
  }

 private:
  static constexpr int kLooksMax = 10, kLooksOfUnreachableMax = 3, kLooksForMembersMax = 3;
  static constexpr std::uint64_t kPauseNs = 200'000'000;

  /// Asks the nodes in --cluster until one of them answers, or none will.
  AllNodes reach_one() {
    AllNodes all;
    Patience patience(cluster_.timeout_ms);
    std::uint32_t timeout_ms = cluster_.timeout_ms;
    for (int looks = 0;; ++looks) {
      all.nodes = board_.collect(loop_, cluster_.cluster.size(), timeout_ms);
      if (all.reachable() || loop_.stopped()) return all;
      timeout_ms = patience.next_timeout_ms(all.nodes);
      if (looks < kLooksOfUnreachableMax && std::ranges::any_of(all.nodes, is_unreachable))
        timeout_ms = cluster_.timeout_ms;
      if (timeout_ms == 0) return all;
      pause(kPauseNs);
    }
  }

  static bool is_unreachable(const client::NodeStatus& node) {
    return node.code == Errc::kUnreachable;
  }

  void look_again_at_listeners(std::vector<client::NodeStatus>& nodes) {
    for (int looks = 0; looks < kLooksMax && listeners_may_settle(nodes); ++looks) {
      pause(kPauseNs);
      if (loop_.stopped()) return;
      add_figures(nodes);
    }
  }

  void look_again(std::vector<client::NodeStatus>& nodes, bool at_links) {
    for (int looks = 0; looks < kLooksMax && !loop_.stopped(); ++looks) {
      std::vector<std::size_t> again;
      for (std::size_t i = 0; i < nodes.size(); ++i) {
        if (is_unreachable(nodes[i]) && looks < kLooksOfUnreachableMax) again.push_back(i);
        // A node that has just started is dialled a moment later.
        if (at_links && !unconnected_peers(nodes[i], nodes).empty()) again.push_back(i);
      }
      for (const Outsider& outsider : outsiders_of(nodes))
        again.push_back(static_cast<std::size_t>(outsider.node - nodes.data()));
      if (again.empty()) return;
      pause(kPauseNs);
      ask_again(nodes, again);
    }
  }

  void pause(std::uint64_t ns) {
    const std::uint64_t until_ns = monotonic_ns() + ns;
    while (monotonic_ns() < until_ns && !loop_.stopped()) {
      loop_.wake_at(until_ns);
      loop_.turn();
    }
  }

  void ask_again(std::vector<client::NodeStatus>& nodes, const std::vector<std::size_t>& which) {
    others_.clear();
    missing_ = which.size();
    others_tag_ += nodes.size();
    for (std::size_t i = 0; i < which.size(); ++i) {
      const std::size_t at = which[i];
      client::NodeStatus& other = others_.emplace_back();
      other.node = nodes[at].node;
      other.address = nodes[at].address;
      // A node of --cluster need not be a member.
      if (at < cluster_.cluster.size()) {
        loop_.client().status_at(others_tag_ + i, at, cluster_.timeout_ms);
      } else {
        loop_.client().status(others_tag_ + i, nodes[at].node, cluster_.timeout_ms);
      }
    }
    while (missing_ > 0) loop_.turn();
    for (std::size_t i = 0; i < which.size(); ++i) nodes[which[i]] = std::move(others_[i]);
  }

  /// Not for a user without the right to see them: the node would refuse the question. A node
  /// that fails to answer is not waited for again. It keeps its earlier figures, since without any
  /// it would pass for an older node that may serve.
  void add_figures(std::vector<client::NodeStatus>& nodes) {
    is_silent_.resize(nodes.size());
    others_.assign(nodes.size(), {});
    others_tag_ += nodes.size();
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const client::NodeStatus& node = nodes[i];
      if (!node.takes_part || !node.access.known || !has_all(node.features, kRepair)) continue;
      if (is_silent_[i]) continue;
      ++missing_;
      loop_.client().figures(others_tag_ + i, node.node, cluster_.timeout_ms);
    }
    while (missing_ > 0) loop_.turn();
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      is_silent_[i] = !others_[i].reachable;
      if (others_[i].reachable) nodes[i].figures = std::move(others_[i].figures);
    }
  }

  void add_reports(std::vector<client::NodeStatus>& nodes) {
    const auto shows_placement = [](const client::NodeStatus& node) {
      return std::ranges::any_of(node.groups,
                                 [](const auto& row) { return row.placed || row.elsewhere; });
    };
    if (std::ranges::none_of(nodes, shows_placement)) return;
    others_.assign(nodes.size(), {});
    others_tag_ += nodes.size();
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (!nodes[i].reachable || !nodes[i].takes_part) continue;
      ++missing_;
      loop_.client().placement(others_tag_ + i, nodes[i].node, cluster_.timeout_ms);
    }
    while (missing_ > 0) loop_.turn();
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (!others_[i].reachable) continue;
      nodes[i].reports = std::move(others_[i].reports);
      nodes[i].disk_bytes = others_[i].disk_bytes;
      nodes[i].disk_free_bytes = others_[i].disk_free_bytes;
    }
  }

  /// The nodes in --cluster can be cut off or removed, and name others that know better.
  [[nodiscard]] bool has_newer_members(const std::vector<client::NodeStatus>& nodes) const {
    return members_->code == Errc::kOk &&
           std::ranges::any_of(nodes, [this](const client::NodeStatus& node) {
             return node.members_revision > members_->revision;
           });
  }

  /// The members that `nodes` leaves out. If no node knows the members now, there are none.
  void add_others(std::vector<client::NodeStatus>& nodes) {
    members_.reset();
    others_.clear();
    others_tag_ += nodes.size();
    loop_.client().members(0, {.timeout_ms = cluster_.timeout_ms});
    while (!members_) loop_.turn();
    if (members_->code != Errc::kOk) members_->members.clear();
    for (const client::Member& member : members_->members) {
      if (member.state == client::Member::State::kRemoved) continue;
      const auto known = std::ranges::find_if(
          nodes, [&](const client::NodeStatus& node) { return is_of(member, node); });
      if (known != nodes.end()) {
        known->node = member.node;  // a node that does not answer cannot tell its number
      } else {
        client::NodeStatus& other = others_.emplace_back();
        other.node = member.node;
        other.address = member.address;
      }
    }
    missing_ = others_.size();
    for (std::size_t i = 0; i < others_.size(); ++i) {
      loop_.client().status(others_tag_ + i, others_[i].node, cluster_.timeout_ms);
    }
    while (missing_ > 0) loop_.turn();
    std::ranges::move(others_, std::back_inserter(nodes));
  }

  /// --cluster can name a node by another address than the members do.
  bool is_of(const client::Member& member, const client::NodeStatus& node) {
    if (node.node != kNoNode) return node.node == member.node;
    if (node.address == member.address) return true;
    const auto here = loop_.io().resolve(node.address), there = loop_.io().resolve(member.address);
    return here && there && std::ranges::equal(here->storage, there->storage);
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    members_ = outcome;
  }
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override {
    if (tag < kOthersTag) return board_.on_status(tag, status);
    client::NodeStatus& node = others_.at(tag - others_tag_);
    const std::string address = std::move(node.address);
    const NodeId id = node.node;
    node = status;
    node.address = address;
    if (node.node == kNoNode) node.node = id;  // a node that does not answer cannot tell its number
    --missing_;
  }

  static constexpr std::uint64_t kOthersTag = 1u << 20;  // above those of the board

  const ClusterOptions& cluster_;
  StatusBoard board_;
  std::optional<client::MembersOutcome> members_;
  std::vector<client::NodeStatus> others_;  // of the questions from others_tag_ on
  std::vector<bool> is_silent_;             // by node: it has not answered with its figures
  std::uint64_t others_tag_ = kOthersTag;
  std::size_t missing_ = 0;
  ClientLoop loop_;  // last: it calls the handlers above until it ends
};

/// Looks at all nodes until every group is where it should be.
class Watch : private client::Events {
 public:
  Watch(ClusterOptions cluster, const client::MembersOutcome& members, Leaderless awaited)
      : cluster_(std::move(cluster)), members_(members), awaited_(awaited) {
    // A node that leaves may lead until the last moment.
    cluster_.cluster.clear();
    for (const client::Member& member : members.members) {
      if (std::ranges::find(cluster_.cluster, member.address) == cluster_.cluster.end()) {
        cluster_.cluster.push_back(member.address);
      }
    }
  }

  bool run(const std::function<void(const std::string&)>& report) {
    constexpr std::uint32_t kLookMs = 100;
    constexpr std::uint64_t kReportNs = 1'000'000'000;
    ClientLoop loop(cluster_, *this);
    loop.set_tick_ms(kLookMs);
    Missing least;
    std::string said;
    std::uint64_t said_ns = monotonic_ns();
    for (std::uint64_t moved_ns = said_ns; !loop.stopped(); loop.turn()) {
      const Missing missing = look(loop);
      if (missing.groups == 0) return true;
      const std::uint64_t now_ns = monotonic_ns();
      if (missing < least) {
        least = missing;
        moved_ns = now_ns;
      }
      if (now_ns - moved_ns >= cluster_.patience_ms * std::uint64_t{1'000'000}) give_up(missing);
      if (now_ns - said_ns < kReportNs || missing.text == said) continue;
      report(missing.text);
      said = missing.text;
      said_ns = now_ns;
    }
    return false;
  }

 private:
  /// What is left to do. It shrinks as long as the change moves on.
  struct Missing {
    std::uint64_t groups = ~std::uint64_t{0};
    std::uint64_t entries = ~std::uint64_t{0};  // that a node still has to copy in one of them
    std::string text;
    bool may_fetch = false;  // a node may fetch a snapshot, and no status shows how far that is
    bool operator<(const Missing& other) const {
      return std::pair(groups, entries) < std::pair(other.groups, other.entries);
    }
  };

  [[noreturn]] void give_up(const Missing& missing) const {
    if (missing.may_fetch) {
      throw Failure(
          fmt::format("the change has not ended: {}. It goes on by itself; a larger --timeout-ms "
                      "than {} waits longer",
                      missing.text, cluster_.patience_ms));
    }
    throw Failure(
        fmt::format("nothing has moved for {} ms: {}. The change is made, and goes on by itself as "
                    "soon as it can; 'sluice member list' and 'sluice status' show the nodes",
                    cluster_.patience_ms, missing.text));
  }

  Missing look(ClientLoop& loop) {
    constexpr std::uint32_t kAnswerMs = 1'000;
    const auto& nodes =
        board_.collect(loop, cluster_.cluster.size(), std::min(kAnswerMs, cluster_.patience_ms));
    Missing missing;
    missing.groups = count_awaited(nodes);
    std::string waits;
    for (const client::NodeStatus& node : nodes) {
      for (const client::GroupState& group : node.groups) {
        if (!waits.empty() || !is_leader(group) || group.waits_for == kNoNode) continue;
        waits = describe(nodes, group, missing);
      }
    }
    missing.text = fmt::format("{} of {} groups are done{}", members_.groups - missing.groups,
                               members_.groups, waits);
    return missing;
  }

  [[nodiscard]] std::size_t count_awaited(const std::vector<client::NodeStatus>& nodes) const {
    std::vector<GroupId> groups = unsettled_groups(nodes, members_);
    if (awaited_ == Leaderless::kAll || groups.empty()) return groups.size();
    const std::vector<GroupId> leaderless = client::leaderless_placed_groups(nodes);
    const GroupId first_new = members_.first_created.value_or(GroupId(members_.groups));
    std::erase_if(groups, [&](GroupId id) {
      return id < first_new && std::ranges::binary_search(leaderless, id);
    });
    return groups.size();
  }

  std::string describe(const std::vector<client::NodeStatus>& nodes,
                       const client::GroupState& group, Missing& missing) {
    const auto node = std::ranges::find(nodes, group.waits_for, &client::NodeStatus::node);
    if (node == nodes.end() || !node->reachable)
      return fmt::format("; node {} cannot be reached", group.waits_for.value());
    const auto there = std::ranges::find(node->groups, group.group, &client::GroupState::group);
    if (there == node->groups.end() || there->elsewhere) return {};
    missing.entries = group.last_index - std::min(there->last_index, group.last_index);
    const auto before = std::exchange(described_, group);
    missing.may_fetch = there->first_index > Index(1) && before.group == group.group &&
                        before.waits_for == group.waits_for &&
                        there->last_index >= before.last_index;
    if (missing.may_fetch) {
      return fmt::format(
          "; group {}: node {} has the log, and may still fetch the snapshot of a state machine",
          group.group.value(), group.waits_for.value());
    }
    return fmt::format("; group {}: node {} copies the log and is {} entries behind",
                       group.group.value(), group.waits_for.value(), missing.entries);
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override {
    board_.on_status(tag, status);
  }

  ClusterOptions cluster_;
  const client::MembersOutcome& members_;
  const Leaderless awaited_;
  StatusBoard board_;
  client::GroupState described_;  // at the look before
};

}  // namespace

std::uint64_t random_token() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device() | 1u;
}

client::MembersOutcome ask_members(const ClusterOptions& cluster,
                                   const client::MembersOptions& options) {
  return Asker().ask(cluster, options);
}

bool AllNodes::reachable() const {
  return std::ranges::any_of(nodes, &client::NodeStatus::reachable);
}

AllNodes ask_all_nodes(const ClusterOptions& cluster, bool with_figures) {
  return StatusAsker(cluster).ask(with_figures);
}

AllNodes ask_after_failure(ClusterOptions cluster) {
  cluster.timeout_ms = std::min(cluster.timeout_ms, ClusterOptions().timeout_ms);
  return ask_all_nodes(cluster);
}

bool wait_for_groups(const ClusterOptions& cluster, const client::MembersOutcome& members,
                     const std::function<void(const std::string&)>& report, Leaderless awaited) {
  return Watch(cluster, members, awaited).run(report);
}

}  // namespace sluice::tools
