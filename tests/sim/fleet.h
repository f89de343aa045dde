// The nodes of a cluster as a cloud runs them: each has a zone and a volume, and is on some
// machine. The fleet starts a node whenever its machine has power, does for it what `sluice serve
// --seeds` does around the engine, and probes its readiness. It decides nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/incident_cluster.h"
#include "tools/monitor/readiness.h"

namespace sluice::sim {

/// Stays the same when its volume moves to another machine.
struct Pod {
  Node* node = nullptr;  // on its present machine
  std::string zone{};
  NodeId id{};                         // kNoNode: it has not joined yet
  std::vector<std::byte> catalogue{};  // with which it joined
  bool shall_run = true;
  bool has_moved = false;    // the catalogue may have its former address
  Process* agent = nullptr;  // joins, or announces the address

  // Of the process that runs.
  std::optional<tools::Readiness> readiness{};
  tools::Readiness::Verdict verdict{};
  Time next_probe = 0;
  bool is_admitted = false;  // it has heard its witnesses, and reaches a majority

  [[nodiscard]] bool is_ready() const { return shall_run && verdict.ready; }
};

class Fleet {
 public:
  static constexpr std::size_t kMachines = 11;
  enum class Stop : std::uint8_t { kSignal, kKill, kPower };
  using Pods = std::vector<Pod*>;

  /// `cluster` has kMachines, and is not founded yet.
  Fleet(World& world, IncidentCluster& cluster) : world_(world), cluster_(cluster) {}

  /// One founder for each of `zones`. An empty name is no zone.
  void found(const std::vector<std::string>& zones);

  [[nodiscard]] Pods pods();
  [[nodiscard]] const IncidentCluster::Nodes& machines() const { return machines_; }
  /// A machine without a pod. It may have the address of an earlier one.
  [[nodiscard]] Node& draw_free_machine();
  [[nodiscard]] bool is_ready() const;
  [[nodiscard]] std::string text() const;
  /// The nodes that stop() has taken away, and that are not up again.
  [[nodiscard]] const std::set<NodeId>& taken() const { return taken_; }

  /// With an empty volume. Does not wait.
  Pod& launch(Node& machine, std::string zone);
  /// Waits until the process has ended. It stays down until Pod::shall_run is set.
  void stop(Pod& pod, Stop how);
  /// Deletes a stopped pod and its volume.
  void destroy(Pod& pod);
  /// The volumes of stopped pods go to these machines, which are free or their own.
  void move(const Pods& pods, const IncidentCluster::Nodes& machines);
  [[nodiscard]] std::vector<std::string> addresses() const;

  /// All pods of the zone lose power, and none starts there before `until`.
  void darken(const std::string& zone, Time until);

  /// Called with each answer of a probe, before Pod::verdict changes.
  std::function<void(const Pod&, const tools::Readiness::Verdict&)> on_verdict;
  /// Called all the time.
  std::function<void()> on_look;

 private:
  void look();
  void keep_running(Pod& pod);
  void start(Pod& pod);
  void probe(Pod& pod);
  void cut_power(Pod& pod);
  void end_agent(Pod& pod);
  /// Repeats the request from the pod's machine until it succeeds.
  void ask(Pod& pod, client::MembersOptions request,
           std::function<void(const client::MembersOutcome&)> done);
  [[nodiscard]] std::vector<std::string> draw_seeds(const Pod& pod);

  World& world_;
  IncidentCluster& cluster_;
  Random random_ = world_.random_for("fleet");
  IncidentCluster::Nodes machines_;
  std::list<Pod> pods_;
  std::set<NodeId> taken_;
  std::map<std::string, Time> dark_until_;
  std::vector<std::unique_ptr<Process>> agents_;  // events may still name those that have ended
};

}  // namespace sluice::sim
