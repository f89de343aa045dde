// Automatic membership in whole clusters: nodes die, return and join, and no operator acts.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/incident_cluster.h"
#include "tests/sim/redundancy.h"

namespace sluice::sim {
namespace {

using Change = client::MembersOptions::Change;
using State = client::Member::State;
using Ids = std::vector<NodeId>;

constexpr Time kDelay = 8 * kSecond;

class Churn {
 public:
  Churn(std::uint64_t seed, std::uint32_t voters, std::uint32_t nodes, std::uint32_t zones)
      : scenario_{.seed = seed, .shards = 2, .groups = 2, .faults = {}},
        voters_(voters),
        zones_(zones) {
    scenario_.events_max = 200'000'000;
    world_.tracing = std::getenv("SLUICE_TRACE") != nullptr;
    cluster_.config().batch_bytes_max = 64u << 10;  // for more than twelve members
    cluster_.config().auto_membership = voters;
    cluster_.config().replace_after_ns = kDelay;
    nodes_ = cluster_.found(3, /*strict=*/false);
    for (std::uint32_t n = 1; n <= 3 && zones != 0; ++n)
      cluster_.change_members({.change = Change::kSetZone, .node = NodeId(n), .zone = draw_zone()});
    cluster_.add_groups(4, seed % 7 == 2 ? 0 : 3);
    while (nodes_.size() < nodes) join();
  }

  IncidentCluster& cluster() { return cluster_; }
  Random& random() { return random_; }
  Node& machine(std::size_t number) { return *nodes_.at(number - 1); }
  [[nodiscard]] const client::MembersOutcome& members() const { return members_; }

  void join() { join(draw_zone()); }
  void join(const std::string& zone) { nodes_.push_back(&cluster_.join(zone)); }
  void power_on(Node& node) {
    cluster_.network().power_on(node.number());
    node.start();
  }
  void return_empty(Node& node) {
    (void)cluster_.change_disk(node, nullptr);
    const auto outcome = cluster_.change_members(
        {.change = Change::kJoin, .address = node.config().listen, .token = random_.next() | 1});
    node.join_as(outcome.node, outcome.catalogue);
    node.start();
  }

  /// Returns a running member whose loss leaves each group a majority, or nullptr.
  Node* draw_victim() {
    look();
    Node& node = *nodes_[random_.below(nodes_.size())];
    if (!is_member(node.id()) || !is_up(node.id())) return nullptr;
    const auto survives = [&](const Ids& voters) {
      const auto is_left = [&](NodeId id) { return id != node.id() && is_up(id); };
      return voters.empty() || 2 * std::ranges::count_if(voters, is_left) > std::ssize(voters);
    };
    bool is_safe = true;
    for (std::uint32_t group = 0; group < cluster_.groups(); ++group) {
      const raft::Raft* const raft = newest(GroupId(group));
      if (raft == nullptr) return nullptr;
      for (const auto* at : {&raft->committed_configuration(), &raft->configuration()}) {
        const raft::Configuration& members = at->configuration;
        is_safe &= survives(members.voters) && survives(members.outgoing) &&
                   (!members.wish || survives(members.wish->voters));
      }
    }
    return is_safe ? &node : nullptr;
  }

  /// Lets time pass, and checks each change of the members.
  void watch(Time time) {
    for (const Time end = world_.now() + time; world_.now() < end; cluster_.sleep(100 * kMs))
      look();
  }

  /// Adds the nodes that the cluster needs to replace the absent ones.
  void add_spare_nodes() {
    look();
    const auto up = [this] {
      return static_cast<std::size_t>(std::ranges::count_if(
          members_.members,
          [this](const auto& one) { return is_member(one.node) && is_up(one.node); }));
    };
    const auto absent = [&] {
      return with(State::kVoter).size() + with(State::kLearner).size() - up();
    };
    for (; up() < voters_ || up() < 3 * absent(); look()) join();
    // A zone that is down as a whole keeps its members.
    for (const client::Member& member : std::vector(members_.members)) {
      const auto answers = [&](const auto& one) {
        return one.zone == member.zone && is_member(one.node) && is_up(one.node);
      };
      if (is_member(member.node) && std::ranges::none_of(members_.members, answers))
        join(member.zone);
      look();
    }
  }

  /// Full redundancy returns, then nothing moves, and nothing is lost.
  void check_end() {
    for (int rounds = 0;; ++rounds) {
      const auto before = configurations();
      watch(kDelay);
      const std::string why = redundancy_problem(nodes_, members_, cluster_.groups(), voters_);
      if (why.empty() && before == configurations()) break;
      cluster_.check(rounds < 15, "redundancy does not return: " + why + ": " + members_text());
    }
    const auto before = configurations();
    watch(2 * kDelay);
    cluster_.check(before == configurations(), "something still moves: " + members_text());
    cluster_.wait_for_service();
    cluster_.stop_appends();
    for (std::uint32_t group = 0; group < cluster_.groups(); ++group)
      cluster_.check_log(GroupId(group));
  }

  [[nodiscard]] Ids with(State state) const {
    Ids ids;
    for (const client::Member& member : members_.members) {
      if (member.state == state) ids.push_back(member.node);
    }
    return ids;
  }
  [[nodiscard]] bool is_member(NodeId id) const {
    const auto found = std::ranges::find(members_.members, id, &client::Member::node);
    return found != members_.members.end() && found->state != State::kRemoved;
  }
  [[nodiscard]] std::vector<std::uint64_t> configurations() const {
    std::vector<std::uint64_t> all{members_.revision};
    for (std::uint32_t group = 0; group < cluster_.groups(); ++group) {
      const raft::Raft* const raft = newest(GroupId(group));
      all.push_back(raft != nullptr ? raft->configuration().index.value() : 0);
    }
    return all;
  }
  [[nodiscard]] const raft::Raft* newest(GroupId group) const { return newest_copy(nodes_, group); }

  /// Runs `history`, which stops at the first violation.
  template <class History>
  void run(History&& history) {
    try {
      history();
    } catch (const IncidentCluster::Ended&) {
    }
    EXPECT_EQ(world_.violation(), "") << "SLUICE_SEED=" << scenario_.seed;
  }

 private:
  std::string draw_zone() {
    return zones_ == 0 ? "" : "zone-" + std::to_string(random_.below(zones_));
  }

  [[nodiscard]] bool is_up(NodeId id) const {
    return std::ranges::any_of(nodes_, [id](const Node* node) {
      return node->id() == id && IncidentCluster::admission_of(*node) != nullptr;
    });
  }

  void look() {
    const client::MembersOutcome now = cluster_.ask_members({});
    if (now.code != Errc::kOk || now.revision <= members_.revision) return;
    const std::size_t voters_before = with(State::kVoter).size();
    members_ = now;
    cluster_.check(with(State::kVoter).size() >= std::min<std::size_t>(voters_before, voters_),
                   "a voter left before its successor came");
    for (const NodeId removed : with(State::kRemoved)) {
      if (!removed_.insert(removed).second) continue;
      for (std::uint32_t group = 0; group < cluster_.groups(); ++group) {
        const raft::Raft* const raft = newest(GroupId(group));
        cluster_.check(
            raft == nullptr || !raft->committed_configuration().configuration.has_voter(removed),
            "a node was removed while a group needed it: " + members_text());
      }
    }
  }

  [[nodiscard]] std::string members_text() const {
    std::string text;
    for (const client::Member& member : members_.members) {
      if (member.state == State::kRemoved) continue;
      text += std::to_string(member.node.value()) +
              (member.state == State::kVoter ? " votes" : " learns") +
              (is_up(member.node) ? " in " : " absent in ") + member.zone + ", ";
    }
    return text;
  }

  Scenario scenario_;
  World world_{scenario_.seed};
  Random random_ = world_.random_for("churn");
  IncidentCluster cluster_{scenario_, world_, 32};
  const std::uint32_t voters_, zones_;
  IncidentCluster::Nodes nodes_;
  client::MembersOutcome members_;
  std::set<NodeId> removed_;
};

void run_random_history(std::uint64_t seed) {
  Churn churn(seed, seed % 3 == 0 ? 5 : 3, 3 + static_cast<std::uint32_t>(seed % 4),
              seed % 5 == 0 ? 0 : 3);
  churn.run([&] {
    Random& random = churn.random();
    std::vector<Node*> late;
    for (int step = 0; step < 8; ++step) {
      churn.watch(random.between(1, random.below(2) == 0 ? kSecond : 2 * kDelay));
      if (!late.empty() && random.below(2) == 0) {
        churn.power_on(*late.back());
        late.pop_back();
      }
      const std::uint64_t kind = random.below(4);
      Node* const victim = kind == 0 ? nullptr : churn.draw_victim();
      if (kind == 0) churn.join();
      if (victim == nullptr) continue;
      kind == 1 ? churn.return_empty(*victim) : victim->power_off();
      if (kind == 2) late.push_back(victim);
    }
    for (Node* const node : late) churn.power_on(*node);
    churn.watch(kSecond);
    churn.add_spare_nodes();
    churn.watch(2 * kDelay);
    churn.add_spare_nodes();  // a late node may have been removed meanwhile
    churn.check_end();
  });
}

TEST(AutoMembership, RandomHistoriesLoseNothingAndComeToRest) {
  const char* const first = std::getenv("SLUICE_SEED");
  const char* const count = std::getenv("SLUICE_MEMBERSHIP_SEEDS");
  const std::uint64_t begin = first != nullptr ? std::stoull(first) : 1;
  const std::uint64_t end = begin + (count != nullptr   ? std::stoull(count)
                                     : first != nullptr ? 1
                                                        : 6);
  for (std::uint64_t seed = begin; seed < end && !HasFailure(); ++seed) run_random_history(seed);
}

TEST(AutoMembership, AGroupWithoutAMajorityKeepsItsDeadNodes) {
  Churn churn(1, 3, 7, 0);
  churn.run([&] {
    churn.watch(kSecond);
    const Ids voters{NodeId(1), NodeId(4), NodeId(5)};
    churn.cluster().change_members(
        {.change = Change::kPlace, .nodes = voters, .group = GroupId(2), .pinned = true});
    churn.watch(2 * kDelay);
    for (const std::size_t n : {4u, 5u}) churn.machine(n).power_off();
    churn.watch(3 * kDelay);
    EXPECT_TRUE(churn.is_member(NodeId(4)) && churn.is_member(NodeId(5)));
    churn.power_on(churn.machine(4));
    churn.check_end();
    EXPECT_FALSE(churn.is_member(NodeId(5)));
  });
}

TEST(AutoMembership, ADeadLearnerWithoutVotesPausesNothing) {
  Churn churn(2, 3, 4, 0);  // this seed has no placed groups
  churn.run([&] {
    churn.watch(kSecond);
    for (const std::size_t n : {3u, 4u}) churn.machine(n).power_off();
    churn.join();
    churn.check_end();
    EXPECT_EQ(churn.with(State::kVoter), (Ids{NodeId(1), NodeId(2), NodeId(5)}));
  });
}

TEST(AutoMembership, TheMachinesOfAZoneReturnOneByOneAndServeAgain) {
  Churn churn(1, 3, 3, 0);
  churn.run([&] {
    for (std::uint32_t n = 1; n <= 3; ++n) {
      const std::string zone = "zone-" + std::to_string(n);
      churn.cluster().change_members({.change = Change::kSetZone, .node = NodeId(n), .zone = zone});
    }
    for (const char* zone : {"zone-1", "zone-2", "zone-3"}) churn.join(zone);
    churn.watch(2 * kDelay);
    for (const std::size_t n : {3u, 6u}) churn.machine(n).power_off();
    churn.watch(4 * kDelay);
    EXPECT_EQ(churn.with(State::kVoter), (Ids{NodeId(1), NodeId(2), NodeId(4)}));
    churn.power_on(churn.machine(6));
    churn.watch(kDelay / 2);
    churn.power_on(churn.machine(3));
    churn.check_end();
    EXPECT_EQ(churn.with(State::kRemoved), Ids{});
  });
}

TEST(AutoMembership, AfterAPauseTheLastNodesGetTheWholeDelay) {
  Churn churn(1, 3, 5, 0);
  churn.run([&] {
    churn.watch(2 * kDelay);
    const auto before = churn.configurations();
    for (const std::size_t n : {3u, 5u}) churn.machine(n).power_off();
    churn.watch(3 * kDelay);
    churn.power_on(churn.machine(5));
    churn.watch(kDelay / 2);
    churn.power_on(churn.machine(3));
    churn.check_end();
    EXPECT_EQ(churn.members().revision, before.front());
  });
}

}  // namespace
}  // namespace sluice::sim
