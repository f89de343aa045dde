// The rules of durability where fsync policies are weak, or change (engine/raft/durability.cc).
//
// A node acknowledges from memory if Raft counts an entry whose chunk is not durable. A follower
// then tells its leader, and a leader counts itself.
//
// 1. A node does that only under a weak policy, and its durable run mark says so until the sync.
// 2. It does not while its log has a demand, nor before the end of that demand, or the start of a
//    log, is durable.
// 3. What is committed with a demand is on the disks of a majority, and so are all entries before
//    it. Every later leader has them.
// 4. A confirmed demand is committed, and ends only if the operator has asked for that.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "engine/simulator/node.h"

namespace sluice::sim {

class DurabilityChecks final : public Node::Watcher {
 public:
  explicit DurabilityChecks(World& world) : world_(world) {}

  void on_recovered(Node& node, shard::Shard& shard) override;
  void on_step(Node& node, shard::Shard& shard) override;
  void on_sent(Node&, const Socket&, std::span<const std::byte>) override {}
  void on_gone(Node& node) override;

  /// The operator is about to ask for the end of the group's demand. The request may arrive at any
  /// time, and more than once.
  void expect_end(GroupId group) { logs_[group].may_end = true; }
  /// The operator has the answer kOk to a demand for which it asked at `asked`.
  void confirm_demand(GroupId group, Time asked);
  /// The group's leader has reported that it demands `always` for the catalogue of `revision`.
  void confirm_policy(GroupId group, std::uint64_t revision);

  /// True if a power failure could take entries that the node has acknowledged.
  [[nodiscard]] bool can_lose_entries(const Node& node) const;
  /// The last entry that rule 3 protects.
  [[nodiscard]] Index safe_index(GroupId group) { return logs_[group].safe.index; }
  [[nodiscard]] raft::Demand committed_demand(GroupId group) { return logs_[group].demand; }
  /// Of the newest committed catalogue.
  [[nodiscard]] const ClusterSettings& settings() const { return settings_; }

 private:
  /// One node's log of a group, as the last step has left it.
  struct Copy {
    const group::Group* group = nullptr;
    std::uint64_t step = 0;
    Index counted, last_index;
    bool demands = false;
    bool starts = false;   // it has a new start, which Raft does not count yet
    ChunkSeq needed_seq;   // the first chunk that can have the end of a demand, or that start
    ChunkSeq start_seq{};  // the first chunk that can have the start of its log
  };
  /// One shard of a process, likewise.
  struct Stream {
    std::string mark_path;
    std::uint64_t steps = 0, batches_appended = 0;
    ChunkSeq durable_seq, next_seq;
    ChunkSeq counted_seq;  // the newest chunk that it has acknowledged from memory
    bool is_weak = false;
    std::map<GroupId, Copy> copies;
  };
  /// What a group has committed.
  struct Log {
    LogStamp committed, safe;
    raft::Demand demand;
    bool may_end = false;
    std::optional<Time> ended;               // the operator's demand, most recently
    std::optional<std::uint64_t> confirmed;  // the revision of the cluster's
    std::map<NodeId, LogStamp> on_disk;      // ever
  };
  using Policies = std::pair<std::optional<std::uint64_t>, std::optional<std::uint64_t>>;

  void note_disk(const Node& node, const group::Group& group, ChunkSeq durable_seq);
  void note_catalogues(const group::Group& group);
  void check_count(const Node& node, shard::Shard& shard, const group::Group& group, Stream& was);
  void check_leader(const Node& node, const group::Group& group, Index log_end_before);
  void check_end(GroupId group, raft::Demand demand);
  void check_policy(GroupId group);
  void violated(const std::string& who, GroupId group, const std::string& what);

  World& world_;
  std::map<const Node*, std::map<const shard::Shard*, Stream>> streams_;
  std::set<const Node*> left_in_memory_;  // by a process that is gone
  std::map<GroupId, Log> logs_;
  std::map<std::uint64_t, Policies> policies_;  // by revision: of the cluster, and of the trial
  ClusterSettings settings_;
  std::uint64_t revision_ = 0;  // of settings_
};

}  // namespace sluice::sim
