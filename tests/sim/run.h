// One run of the simulator: builds the cluster of a scenario, lets its faults happen, and checks
// the end. run_scenario.cc has the cluster, run_faults.cc the faults, run_endings.cc what must hold
// when they are over. run_bottlenecks.cc has the runs without faults.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/simulator/node.h"
#include "tests/sim/checks.h"
#include "tests/sim/decay.h"
#include "tests/sim/passing_groups.h"
#include "tests/sim/run_scenario.h"
#include "tests/sim/settings_operator.h"
#include "tests/sim/workload.h"

namespace sluice::sim {

class Run {
 public:
  Run(const Scenario& scenario, const RunOptions& options);

  Outcome run();

 private:
  static constexpr Time kLook = 20 * kMs;  // between two looks at the cluster

  // --- the cluster ----------------------------------------------------------------------------

  /// As the nodes are configured. Clients ask for half of it at the least.
  [[nodiscard]] static Retention retention(const Scenario& scenario) {
    return {std::uint64_t{scenario.retain_kib} << 10, scenario.retain_ms * kMs};
  }

  void make_machines();
  void make_nodes();
  void make_clients();

  // --- driving --------------------------------------------------------------------------------

  void run_with_faults();
  [[nodiscard]] bool going_on();

  /// False: a violation ended the run.
  bool until(Time when);

  /// Looks now and then whether `rested`. False: a violation, or not within `longest`.
  template <class F>
  bool wait_for(Time longest, const std::string& what, F&& rested) {
    const Time deadline = world_.now() + longest;
    while (!rested()) {
      if (world_.now() >= deadline) {
        world_.report(what + " within " + std::to_string(longest / kSecond) +
                      " s: " + state_text());
        return false;
      }
      if (!until(world_.now() + kLook)) return false;
    }
    return true;
  }

  // --- faults ---------------------------------------------------------------------------------

  [[nodiscard]] Node& node(std::size_t i) { return *nodes_[i % nodes_.size()]; }
  [[nodiscard]] Disk& disk(std::size_t i) { return *node(i).machine().disk; }
  [[nodiscard]] bool exists(const Fault& fault) const {
    return fault.a < machines_.size() && fault.b < machines_.size();
  }
  [[nodiscard]] std::uint32_t* disk_rate(const Fault& fault);

  /// Who leads is known only now; who is elected next is known only then.
  void find_target(Fault& fault);
  void aim(Fault& fault, const Node* node) const;
  void let_happen(Fault& fault);
  void on_election(GroupId group, const Node& node);
  void begin(const Fault& fault);
  void end(const Fault& fault);

  /// Only of a node that all others have met: whom nobody knows, nobody can tell from another (the
  /// README of the project says so).
  void wipe(const Fault& fault);
  void tamper(Node& node);
  void rot(const Fault& fault);
  /// A node that has lost its end needs the terms of all others. If one is lost for good, so is it.
  void give_up_rejoining(Node& node);

  /// Every group has the nodes that there are now as its voters. Before, what only the lost node
  /// and one that is not here yet were counted for could be lost with a second disk.
  [[nodiscard]] bool is_settled() const;

  /// An operator gives the place of a node that lost its disk to a new one, on the same machine. It
  /// goes on until it is done, also when the faults are over.
  struct Replacement {
    Node* node;
    NodeId lost;
    std::uint64_t token;
  };
  void replace(Node& node);
  void ask_to_join(std::shared_ptr<Replacement> job);
  void begin_anew(Node& node, const client::MembersOutcome& outcome);
  void ask_to_replace(std::shared_ptr<Replacement> job, NodeId by);

  /// Calls f(i, j) for each link between one of `some` nodes and one of the other nodes.
  template <class F>
  void for_links_between(const std::set<std::size_t>& some, F&& f) {
    for (const std::size_t i : some) {
      for (std::size_t j = 0; j < nodes_.size(); ++j) {
        if (some.contains(j)) continue;
        f(i, j);
        f(j, i);
      }
    }
  }

  /// Recovery must then do with what chance kept of the end of one segment and of the beginning of
  /// the next (S32).
  void power_off_between_files(Node& node);

  // An old copy of a directory (S57) that may have no witness. So what it lacks must be on every
  // other node when it comes back, and no vote that it forgot may still count.

  struct Backup {
    std::shared_ptr<const Disk::Backup> disk;
    std::vector<Index> last_indexes;  // by group
  };
  void back_up(const Fault& fault);
  void set_back(const Fault& fault);

  /// In every group one of the others leads, all the others follow it in its term and hold and have
  /// committed the same, and what the copy lacks was not trimmed.
  [[nodiscard]] bool others_hold_all(const Node& node, const Backup& backup) const;

  // Those that the cluster must survive by itself (run_admission.cc).

  /// Waits until the last rollback is over, and the cluster can notice this one.
  void roll_back(const Fault& fault);
  [[nodiscard]] bool is_over_rollback(Node& node);
  [[nodiscard]] bool all_others_have_witnessed(
      Node& node, const std::function<bool(const storage::Incarnation&)>& is_wanted);
  void unmount(const Fault& fault);

  void reset(const Fault& fault);
  void start(Node& node);

  /// An operator who starts what stopped by itself, some time later. What an honest disk holds must
  /// start again; what a lying one holds may be refused, for good.
  void supervise();

  /// Errors that its disk reported count as an excuse for one failure.
  [[nodiscard]] bool had_errors(const Node& node) const;
  void mend_link(std::size_t i, std::size_t j);

  /// Nothing fails on this machine from now on.
  void mend(Node& node);

  // --- moves (run_moves.cc) -------------------------------------------------------------------

  /// When the faults are over, it only moves the group away from nodes that are lost.
  void move_from_time_to_time(GroupId id);
  /// Of the newest leader. nullptr: it is down, or has dropped its copy.
  [[nodiscard]] const raft::Raft* leader_of(GroupId id) const;
  [[nodiscard]] std::vector<NodeId> lasting_nodes() const;
  [[nodiscard]] bool wishes_for_lost_node(GroupId id) const;
  [[nodiscard]] bool has_arrived(GroupId id) const;
  [[nodiscard]] bool belongs_on(const Node& node, GroupId id) const;

  // --- settings (run_settings.cc) -------------------------------------------------------------

  void start_operator(std::vector<std::string> addresses);
  /// Of one node, a majority or all.
  void cut_power_soon();
  /// Only a minority may lose entries that it has acknowledged: what more nodes lose is lost.
  [[nodiscard]] bool may_lose_power(const Node& node);
  void cut_power(Node& node);
  /// All trials have ended, and the nodes and groups follow the cluster's fsync policy.
  [[nodiscard]] bool settings_apply();

  // --- bottlenecks ----------------------------------------------------------------------------

  /// The load begins when every group has a leader. Slow links must move no leadership (S128).
  void check_slow_links();
  /// A node whose disk becomes slow must soon lead nothing, and get nothing back.
  void check_slow_disk();
  /// False: a violation.
  bool start_clients_of_settled_cluster();

  // --- safety ---------------------------------------------------------------------------------

  [[nodiscard]] bool sound(const Node& node) const {
    return !node.final && !node.replaced && node.state() == Node::State::kUp;
  }

  [[nodiscard]] bool is_founded() const;
  void mend_everything();

  /// A cluster begins when all its nodes have met. If one of them was lost for good before, there
  /// is nothing to check but that nobody serves.
  [[nodiscard]] bool is_stillborn() const;
  void check_safety();
  /// An upgrade that has begun is complete if all nodes run, and deleted groups are forgotten.
  [[nodiscard]] bool features_settled() const;

  /// Every disk stays as full as it is, and some nodes start again meanwhile. Then trims alone
  /// bring service back (S36). False: a violation.
  bool live_with_full_disks();
  /// Large entries fill the logs, until the disks stay full.
  bool fill_logs();
  /// Some groups are trimmed, and nodes are killed while they move the entries of the others.
  bool trim_some_and_kill_cleaners();

  /// A mark follows after some idle ticks (S29). A node is idle from when its logs last moved: what
  /// the clients gave up, nodes that were slow to take it in may append yet.
  bool marks_follow();

  /// Of the logs of a node.
  [[nodiscard]] std::vector<std::uint64_t> positions(const Node& node) const;

  /// Every node that can run does, and holds what is committed, and nothing else.
  [[nodiscard]] bool converged() const;
  [[nodiscard]] bool holds_all(const Node& node, GroupId id) const;

  /// Of a node that is up; else nullptr.
  [[nodiscard]] static const group::Group* group_of(const Node& node, GroupId id);
  void stop_everything();

  // --- liveness -------------------------------------------------------------------------------

  /// Faults stop for a quorum of nodes and the clients; the rest stays as it is, for ever.
  void check_liveness();

  /// At last the disks of the other nodes hang, too, while one group alone has traffic. A leader
  /// among them that nobody asks anything has to make way all the same (S23).
  void live_without_outsiders(const std::vector<Node*>& quorum, Time longest);

  /// The leader of `term` handed over to the node that should lead. That one leads since, or has
  /// lost its office to what still ails it.
  [[nodiscard]] bool went_to(NodeId preferred, GroupId group, Term term,
                             const Checks::Leadership& now, const std::vector<Node*>& quorum,
                             Time since) const;
  [[nodiscard]] bool went_to_preferred_node(GroupId group, Term term, const Checks::Leadership& now,
                                            const std::vector<Node*>& quorum, Time since) const;

  /// Some node is in a later term than the leader: a vote or a pre-vote that it was given while
  /// faults went on took it there. It can take nothing from this leader, so when they meet the
  /// leader must make way (Raft §5.1), once.
  [[nodiscard]] bool is_overtaken(GroupId id, Term term) const;

  /// Holds all that is committed, in every group whose leader it can hear and answer. (A leader
  /// outside of the healthy quorum may have a majority of its own: it is not to be deposed for
  /// the sake of a node that is cut off from it, S19.)
  [[nodiscard]] bool caught_up(const Node& node);

  /// Nothing comes from one to the other in the time in which it counts.
  [[nodiscard]] bool is_apart(const Node& from, const Node& to);

  [[nodiscard]] std::string state_text() const;

  Scenario scenario_;
  RunOptions options_;
  World world_;
  Network network_;
  ShadowLog shadow_;
  LocalWorkload local_{.world = world_, .shadow = shadow_};
  CountedWorkload counted_{.shared = local_};
  Checks checks_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<std::unique_ptr<WorkloadClient>> clients_;
  std::unique_ptr<PassingGroups> passing_;      // nullptr: the scenario has none
  std::unique_ptr<SettingsOperator> operator_;  // likewise
  std::deque<Fault> later_faults_;              // that follow its changes
  std::set<const Node*> have_lost_;             // entries, perhaps, when they became unproven
  std::map<const Fault*, Backup> backups_;
  Node* rolled_back_ = nullptr;  // the last one
  std::map<const Node*, unsigned> failed_starts_;
  std::string quorum_names_;
  std::vector<Fault*> waiting_;  // for an election
  Decay decay_{world_.random_for("bits"), scenario_.groups};
  Random ambush_ = world_.random_for("ambush");
  Random moves_ = world_.random_for("moves");
  Random outages_ = world_.random_for("outages");
  std::uint32_t moves_asked_ = 0;  // and not answered
  std::uint64_t faults_ = 0;
  std::uint64_t replacements_ = 0;  // that are under way
  bool faults_over_ = false;        // none begins or ends by itself any more
  bool unattended_ = false;         // nobody starts what stopped
};

}  // namespace sluice::sim
