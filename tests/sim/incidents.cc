#include "tests/sim/incidents.h"

#include <algorithm>
#include <iterator>

#include "tests/sim/incident_cluster.h"
#include "tests/sim/run_story.h"

namespace sluice::sim {
namespace {

class Incident {
 public:
  Incident(const Scenario& scenario, World& world)
      : cluster_(scenario, world),
        random_(world.random_for("incident")),
        groups_(scenario.groups),
        seed_(scenario.seed) {}

  void run() {
    static constexpr void (Incident::* kAll[])() = {
        &Incident::copy_from_before_a_promotion,        &Incident::second_cluster_beside_a_majority,
        &Incident::copy_with_one_slow_witness,          &Incident::copy_with_one_late_witness,
        &Incident::copy_beside_a_removed_voter,         &Incident::copy_of_the_only_member,
        &Incident::copy_that_only_a_leader_can_tell,    &Incident::old_leader_with_wrong_evidence,
        &Incident::old_founder_beside_a_second_cluster, &Incident::founder_with_a_lost_disk,
        &Incident::removal_while_a_copy_catches_up};
    (this->*kAll[seed_ % std::size(kAll)])();
  }
  [[nodiscard]] std::uint64_t acknowledgements() const { return cluster_.acknowledgements(); }
  [[nodiscard]] std::uint64_t faults() const { return 1; }

 private:
  using Cluster = IncidentCluster;
  using Nodes = Cluster::Nodes;
  using Change = client::MembersOptions::Change;
  static constexpr Time kElection = Cluster::kElection;
  static constexpr std::int64_t kHourNs = 3600 * static_cast<std::int64_t>(kSecond);

  // --- steps -------------------------------------------------------------------------------------

  void pause() { cluster_.sleep(random_.between(kMs, 2 * kElection)); }

  /// In a random order.
  Nodes found(std::size_t founders, bool strict = false) {
    Nodes nodes = cluster_.found(founders, strict);
    random_.shuffle(std::span(nodes));
    return nodes;
  }

  void promote(const Nodes& learners, std::size_t voters_then) {
    for (const Node* const node : learners)
      cluster_.change_members({.change = Change::kPromote, .node = node->id()});
    for (const Node* const node : learners) cluster_.wait_for_voters(*node, voters_then);
    cluster_.wait_for_service();
  }

  Nodes grow(std::size_t voters_now, std::size_t more) {
    Nodes joined;
    while (joined.size() < more) joined.push_back(&cluster_.join());
    promote(joined, voters_now + more);
    return joined;
  }

  /// The node's next start knows the learner.
  Cluster::Copy copy_with_learner(Node& node) {
    cluster_.wait_for_service();
    cluster_.sleep(kElection);
    return cluster_.take_copy(node);
  }

  static bool knows_rollback(const Node& node) {
    const shard::NodeAdmission* const admission = Cluster::admission_of(node);
    return admission != nullptr && admission->rollbacks() != 0;
  }
  void wait_until_told(const Node& node) {
    cluster_.wait(node.name() + " knows that it is an old copy",
                  [&] { return knows_rollback(node); });
  }

  void wait_for_failure(const Node& node, const char* words) {
    cluster_.wait(node.name() + " ends with the words '" + words + "'",
                  [&] { return !node.has_process() && node.failure().contains(words); });
  }

  void found_again(const Nodes& founders) {
    for (Node* const node : founders) node->start();
    for (const Node* const node : founders) {
      cluster_.wait(node->name() + " is in a second cluster",
                    [&] { return Cluster::votes(*node); });
    }
    cluster_.sleep(2 * kElection);
  }

  // --- the voters change between a copy and its use ----------------------------------------------

  void copy_from_before_a_promotion() {
    Node& copied = *found(1, /*strict=*/random_.coin()).front();
    Nodes joined{&cluster_.join()};
    const auto copy = copy_with_learner(copied);
    if (random_.coin()) joined.push_back(&cluster_.join());
    promote(joined, 1 + joined.size());
    cluster_.wait_for_witnesses(copied, copy, joined);

    Node* const absent = joined.size() == 2 && random_.coin() ? joined.back() : nullptr;
    if (absent != nullptr) absent->kill();
    cluster_.roll_back(copied, copy);
    copied.next_config().accept_data_loss = random_.below(3) == 0;
    copied.start();
    wait_until_told(copied);
    if (random_.coin()) {
      pause();
      cluster_.restart(copied);
    }
    if (absent != nullptr) {
      cluster_.sleep(random_.between(1, 15) * kElection);
      absent->start();
    }
    joined.push_back(&copied);
    cluster_.check_recovery(joined);
  }

  /// The copy was the only voter for a while. The removed node returns with a log up to that time.
  void copy_beside_a_removed_voter() {
    const Nodes founders = found(2);
    Node &copied = *founders[0], &removed = *founders[1], &joined = cluster_.join();
    const auto copy = copy_with_learner(copied);
    cluster_.change_members({.change = Change::kRemove, .node = removed.id(), .voters = 1});
    cluster_.wait_for_voters(copied, 1);
    removed.kill();
    promote({&joined}, 2);
    cluster_.wait_for_witnesses(copied, copy, {&joined});
    cluster_.roll_back(copied, copy);
    removed.start();
    pause();
    copied.next_config().accept_data_loss = random_.coin();
    copied.start();
    wait_until_told(copied);
    cluster_.check_recovery({&copied, &joined});
  }

  void copy_of_the_only_member() {
    Node& copied = *found(1).front();
    const auto copy = cluster_.take_copy(copied);
    Nodes joined = grow(1, 2);
    cluster_.wait_for_witnesses(copied, copy, joined);
    cluster_.stop_appends();  // the copy would acknowledge them until a witness dials it
    const auto newest = cluster_.change_disk(copied, copy.disk.get());
    copied.has_had_old_copy = true;
    for (int start = 0; start < 2; ++start) {
      copied.start();
      wait_for_failure(copied, "was the only member");
    }
    (void)cluster_.change_disk(copied, newest.get());
    copied.start();
    joined.push_back(&copied);
    cluster_.check_recovery(joined);
  }

  // --- few nodes can tell ------------------------------------------------------------------------

  struct Roles {
    Node &copied, &witness, &lagging;
  };
  /// Only the witness runs then, and only it has the newest entries.
  Roles roll_back_with_one_witness() {
    const Nodes nodes = found(3);
    const Roles roles{*nodes[0], *nodes[1], *nodes[2]};
    roles.lagging.kill();
    const auto copy = cluster_.take_copy(roles.copied);
    cluster_.wait_for_service();
    cluster_.wait_for_witnesses(roles.copied, copy, {&roles.witness});
    cluster_.roll_back(roles.copied, copy);
    cluster_.cut({&roles.witness}, {&roles.lagging});
    return roles;
  }

  void copy_with_one_slow_witness() {
    const auto [copied, witness, lagging] = roll_back_with_one_witness();
    if (random_.coin()) cluster_.restart(witness);
    // Connection and hello take four times as long.
    const Time latency = random_.between(kElection / 20, kElection / 10);
    cluster_.network().link(copied.number(), witness.number()).latency = latency;
    cluster_.network().link(witness.number(), copied.number()).latency = latency;
    lagging.start();
    cluster_.sleep(3 * kElection);
    copied.start();
    wait_until_told(copied);
    pause();
    cluster_.mend();
    cluster_.check_recovery({&copied, &witness, &lagging});
  }

  /// The last group can drop the dead voter only with the copy, which needs many round trips for
  /// it.
  void removal_while_a_copy_catches_up() {
    const Roles roles = roll_back_with_one_witness();
    Node &copied = roles.copied, &leader = roles.witness, &removed = roles.lagging;
    cluster_.mend();
    leader.next_config().inflight_bytes_max = 8192;
    cluster_.restart(leader);
    removed.start();
    cluster_.wait_for_service();
    cluster_.append_at_once(GroupId(groups_ - 1), 10'000);
    cluster_.stop_appends();
    cluster_.resume_appends();
    cluster_.network().link(copied.number(), leader.number()).latency = kElection / 20;
    cluster_.network().link(leader.number(), copied.number()).latency = kElection / 20;
    copied.start();
    wait_until_told(copied);
    const auto follows = [&] {
      for (std::uint32_t group = 0; group < groups_; ++group) {
        const raft::Raft* const raft = Cluster::raft_of(copied, GroupId(group));
        if (raft == nullptr || raft->awaits_term_bound() || raft->leader() != leader.id())
          return false;
      }
      return true;
    };
    // Without its leader, a group would wait for the dead voter: the copy's vote proves nothing.
    if (!cluster_.happens(10 * kElection, follows))
      return cluster_.check_recovery({&copied, &leader, &removed});
    removed.kill();
    cluster_.change_members({.change = Change::kRemove, .node = removed.id(), .voters = 1});
    cluster_.wait_for_voters(copied, 2);
    cluster_.mend();
    cluster_.check_recovery({&copied, &leader});
  }

  /// Nothing can prevent this loss, but the node must report it.
  void copy_with_one_late_witness() {
    const Roles roles = roll_back_with_one_witness();
    roles.witness.kill();
    if (random_.coin()) roles.copied.machine().wall_error_ns = -kHourNs;
    cluster_.allow_loss();
    roles.copied.start();
    roles.lagging.start();
    cluster_.wait_for_service();
    cluster_.wait_for_service();
    roles.witness.start();
    wait_until_told(roles.copied);
    cluster_.check(Cluster::admission_of(roles.copied)->record().may_have_lost,
                   roles.copied.name() + " took part as an old copy, and does not report it");
  }

  void copy_that_only_a_leader_can_tell() {
    const Nodes nodes = found(3);
    const GroupId group(0);
    cluster_.stop_appends();
    cluster_.wait_until_equal(nodes);
    Node& leader = cluster_.leader_of(group, nodes);
    Node& copied = *nodes[nodes[0] == &leader ? 1 : 0];
    const Term term = Cluster::raft_of(leader, group)->term();
    const Index last = Cluster::raft_of(copied, group)->log().last_index();
    const auto copy = cluster_.take_copy(copied);
    cluster_.append_at_once(group, 3);
    cluster_.stop_appends();
    cluster_.wait_until_equal(nodes);
    const auto leads = [&] {
      const raft::Raft& raft = *Cluster::raft_of(leader, group);
      return raft.role() == raft::Role::kLeader && raft.term() == term;
    };
    const bool knows =
        leads() && Cluster::raft_of(leader, group)->progress(copied.id())->match_index() > last;
    cluster_.roll_back(copied, copy);
    copied.start();
    cluster_.check_recovery(nodes);
    cluster_.check(!knows || !leads() || knows_rollback(copied),
                   copied.name() + " is an old copy, and its leader did not tell it");
  }

  /// A leader that was paused names entries which its successor has replaced. That is no rollback.
  void old_leader_with_wrong_evidence() {
    const Nodes nodes = found(5);
    const GroupId group(0);
    cluster_.stop_appends();
    cluster_.wait_until_equal(nodes);
    Node& leader = cluster_.leader_of(group, nodes);
    Nodes others = nodes;
    std::erase(others, &leader);
    Node& follower = *others.back();
    others.pop_back();
    cluster_.cut({&leader, &follower}, others);
    cluster_.append_at_once(group, 20);
    cluster_.sleep(kElection / 4);
    leader.pause();
    const Node& successor = cluster_.leader_of(group, others);
    const Term term = Cluster::raft_of(successor, group)->term();
    cluster_.mend();
    cluster_.cut({&leader}, others);
    cluster_.wait("the follower has entries of the next leader",
                  [&] { return Cluster::raft_of(follower, group)->log().last_term() >= term; });
    cluster_.sleep(kElection / 4);
    cluster_.restart(follower);
    cluster_.sleep(kElection / 2);
    leader.resume();
    pause();
    cluster_.mend();
    cluster_.check_recovery(nodes);
  }

  // --- empty disks -------------------------------------------------------------------------------

  void second_cluster_beside_a_majority() {
    const Nodes founders = found(random_.between(1, 2));
    const Nodes joined = grow(founders.size(), founders.size() + 1);
    const bool is_clock_behind = random_.coin();
    cluster_.cut(founders, joined);
    for (Node* const node : founders) {
      (void)cluster_.change_disk(*node, nullptr);
      if (is_clock_behind) node->machine().wall_error_ns = -kHourNs;
    }
    found_again(founders);
    // After a restart, only the clock could tell which cluster is the younger one.
    if (!is_clock_behind && random_.coin()) {
      for (Node* const node : founders) cluster_.restart(*node);
    }
    cluster_.wait_for_service();
    cluster_.sleep(2 * kElection);
    cluster_.mend();
    for (const Node* const node : founders) wait_for_failure(*node, "runs already");
    cluster_.cut(founders, joined);
    for (Node* const node : founders) {
      node->power_off();
      cluster_.network().power_on(node->number());
      node->start();
      wait_for_failure(*node, "existed already");
    }
    cluster_.check_recovery(joined);
  }

  /// The second cluster has the majority, but it must not stop a node that has the data.
  void old_founder_beside_a_second_cluster() {
    const Nodes nodes = found(3);
    std::vector<std::shared_ptr<const Disk::Backup>> disks;
    for (Node* const node : nodes) disks.push_back(cluster_.change_disk(*node, nullptr));
    cluster_.stop_appends();
    const std::uint64_t acknowledgements = cluster_.acknowledgements();
    cluster_.resume_appends();
    found_again(nodes);
    (void)cluster_.change_disk(*nodes[0], disks[0].get());
    nodes[0]->start();
    cluster_.sleep(10 * kElection);
    cluster_.check(cluster_.acknowledgements() == acknowledgements,
                   "the client appends to a second cluster");
    cluster_.check(nodes[0]->has_process(), "a second cluster has stopped a node of the first");
    for (const std::size_t i : {1u, 2u}) (void)cluster_.change_disk(*nodes[i], disks[i].get());
    for (const std::size_t i : {1u, 2u}) nodes[i]->start();
    cluster_.check_recovery(nodes);
  }

  /// It must not join under its old number. A new node replaces it, also in the strict mode.
  void founder_with_a_lost_disk() {
    Nodes nodes = found(3, /*strict=*/random_.coin());
    Node& lost = *nodes.back();
    (void)cluster_.change_disk(lost, nullptr);
    lost.start();
    cluster_.wait("the empty founder runs", [&] { return lost.state() == Node::State::kUp; });
    lost.kill();
    nodes.back() = &cluster_.join();
    lost.join_as(lost.id(), cluster_.change_members({}).catalogue);
    lost.start();
    wait_for_failure(lost, "cannot join");
    cluster_.change_members(
        {.change = Change::kReplace, .node = lost.id(), .by = nodes.back()->id()});
    cluster_.wait_for_voters(*nodes.back(), 3);
    cluster_.check_recovery(nodes);
  }

  Cluster cluster_;
  Random random_;
  std::uint32_t groups_;
  std::uint64_t seed_;
};

}  // namespace

Outcome run_incident(const Scenario& scenario, const RunOptions& options) {
  return run_story<Incident>(scenario, options);
}

}  // namespace sluice::sim
