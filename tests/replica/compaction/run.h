// One seed: a cluster with a compacted log, its faults, and what must hold.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <set>

#include "engine/simulator/states/operator.h"
#include "tests/replica/compaction/program.h"

namespace sluice::sim::compacted {

inline const std::string kSnapshotFolder = "/data/snapshots";

class Run : private Node::Watcher {
 public:
  Run(std::uint64_t seed, bool moves, bool trace, Counts& counts);
  ~Run() override;
  /// Returns the rule that was broken, or an empty string.
  [[nodiscard]] std::string run();

 private:
  struct Member {
    Member(Run& run, Machine& machine, const Config& config, Node::Watcher& watcher)
        : node(run.world_, run.network_, machine, config, watcher) {}
    [[nodiscard]] Disk& disk() { return *node.machine().disk; }
    Node node;
    Program* program = nullptr;  // of the running process
    bool compacts = true, always_fails = false, stops = false;
    Time down_until = 0;
  };

  // run.cc: the cluster and its faults
  [[nodiscard]] Config draw_config();
  void supervise();
  void next_fault();
  void crash(Member& member, bool loses_power);
  void isolate(Member& member, Time time);
  void harm_disk(Member& member);
  void operate();
  void ask_trim();
  void upgrade();
  void move();

  // checks.cc: after each step of a node
  void on_step(Node& node, shard::Shard& shard) override;
  void on_recovered(Node&, shard::Shard&) override {}
  void on_sent(Node&, const Socket&, std::span<const std::byte>) override {}
  void on_gone(Node& node) override { members_[node.number()].program = nullptr; }
  void check_proposal(const group::Group& group, BatchView view, const History::Batch& batch);
  void check_view(Node& node, const group::Group& group, const GroupView& view);
  [[nodiscard]] const History::Batch* batch_at(const group::Group& group, Index index) const;
  void look_at_disks();

  // endings.cc: when the faults are over
  [[nodiscard]] bool await(const std::string& what, const std::function<bool()>& condition,
                           Time step = 10 * kMs);
  [[nodiscard]] bool all_views(const std::function<bool(const GroupView&)>& holds);
  [[nodiscard]] bool write(std::uint64_t count, const std::string& what);
  [[nodiscard]] bool compact_all();
  [[nodiscard]] bool check_erasure();
  [[nodiscard]] bool check_quiet_rot();
  [[nodiscard]] bool check_rot_before_pass();
  [[nodiscard]] bool check_delayed_wish();
  [[nodiscard]] bool check_full_disks();
  [[nodiscard]] bool check_room();
  [[nodiscard]] bool outrun_passes();
  [[nodiscard]] bool start_without_room();
  [[nodiscard]] bool check_end();

  World world_;
  Random random_;
  const bool moves_;
  const std::size_t size_;
  Network network_;
  History history_;
  Setting setting_;
  std::deque<Machine> machines_;
  std::deque<Program> programs_;  // of all processes
  std::deque<Member> members_;
  std::optional<states::Operator> operator_;
  enum class Harm : std::uint8_t { kNone, kRot, kLoss } harm_ = Harm::kNone;
  Time compacts_from_ = 0;
  NodeId newcomer_;
  bool replaces_ = false, over_ = false;
  bool is_everywhere_ = true;  // as the last leader has committed
  bool may_end_ = true;        // the compaction
  bool may_be_full_ = true;    // a disk
  Index last_data_;
  std::set<Index> asked_trims_;
  std::map<NodeId, Index> durable_;  // the newest base that each node has had on its disk
};

}  // namespace sluice::sim::compacted
