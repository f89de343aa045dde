// One seed: a cluster with replicas, its load, its faults, and what must hold in the end.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "engine/simulator/states/application.h"
#include "engine/simulator/states/operator.h"

namespace sluice::sim::states {

class Cluster : private Node::Watcher {
 public:
  Cluster(const Model& model, std::uint64_t seed, bool trace, Counts& counts);
  ~Cluster() override;

  /// Returns the rule that was broken, or an empty string.
  [[nodiscard]] std::string run();

 private:
  struct Member {
    Member(Cluster& cluster, Machine& machine, Config config, Node::Watcher& watcher)
        : node(cluster.world_, cluster.network_, machine, std::move(config), watcher),
          application(cluster.setting_, node) {}
    Node node;
    Application application;
    bool has_replica = true;  // false: a plain node, which only keeps copies of snapshots
    bool stops = false;       // in good order
    Time down_until = 0;
  };

  // cluster.cc
  [[nodiscard]] Config draw_config();
  void supervise();
  void load();
  [[nodiscard]] bool await(const std::string& what, const std::function<bool()>& condition);
  void check_ending();
  void check_steady_load();
  void check_full_log();
  [[nodiscard]] bool await_snapshot(const std::string& what);
  void on_step(Node& node, shard::Shard& shard) override;
  void on_recovered(Node&, shard::Shard&) override {}
  void on_sent(Node&, const Socket&, std::span<const std::byte>) override {}
  void on_gone(Node&) override {}
  void check_proposal(const group::Group& group, BatchView batch);
  /// Notes in `durable_` what the disks hold now.
  void look_at_disks();
  [[nodiscard]] static std::size_t count_files(Member& member, std::string_view suffix);

  // cluster_faults.cc
  void next_fault();
  void crash(Member& member, bool loses_power);
  void crash_soon(Member& member);
  void isolate(Member& member, Time time);
  void fill_disk(Member& member, Time time);
  void harm_disk(Member& member);
  void operate();

  // cluster_replicas.cc
  void next_release();
  void check_activation(std::uint32_t version);
  void check_digests(Member& member);
  [[nodiscard]] bool await_newest_version();
  [[nodiscard]] bool check_wrong_digest();
  [[nodiscard]] bool check_foreign_store();
  [[nodiscard]] bool restart_as(Member& member, const Variant& variant);
  /// True if each replica runs, and `holds` for its status.
  [[nodiscard]] bool all_replicas(const std::function<bool(const ReplicaStatus&)>& holds);

  World world_;
  Random random_;
  const std::size_t size_;
  Network network_;
  History history_;
  Setting setting_;
  std::deque<Machine> machines_;
  std::deque<Member> members_;
  std::optional<Operator> operator_;
  bool weak_ = false;  // the fsync policy
  enum class Harm : std::uint8_t { kNone, kRot, kLoss } harm_ = Harm::kNone;
  NodeId newcomer_;        // that must become a voter
  bool replaces_ = false;  // until it is one
  bool trimmed_ = false;   // a leader has proposed a trim
  bool over_ = false;
  bool expects_difference_ = false;
  std::map<NodeId, Index> durable_;  // the newest snapshot that each node has had on its disk
  Index mark_;                       // the newest one on the first node; if none, its log's start
};

}  // namespace sluice::sim::states
