// The operations of engine/admin for many groups or nodes at once. They block, and throw Refusal
// (store.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/common/blocking_cluster.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

struct View;

[[nodiscard]] Refusal refusal_of_error(const admin::Error& error);

class Cluster : public listeners::BlockingCluster<refusal_of_error> {
 public:
  using Codes = std::map<GroupId, Errc>;
  using Ask = std::function<io::Task<Errc>(GroupId)>;
  using BlockingCluster::BlockingCluster;

  /// Valid after the first answer.
  [[nodiscard]] std::string name() const { return std::string((*this)->client().cluster_name()); }
  [[nodiscard]] std::uint64_t random() const { return (*this)->io().random(); }
  /// Waits some milliseconds.
  void pause() { (void)wait((*this)->sleep(20)); }

  /// Returns one answer for each node, also if that is not reachable.
  [[nodiscard]] std::vector<client::NodeStatus> statuses_of(std::span<const NodeId> nodes,
                                                            const client::GroupSelection& groups);
  /// The same for the state group and the partitions. A cluster can have a million other logs.
  [[nodiscard]] std::vector<client::NodeStatus> statuses_of(std::span<const NodeId> nodes,
                                                            const View& view);
  /// Returns what a node knows of the groups that are or were placed.
  [[nodiscard]] std::map<GroupId, GroupReport> reports_at(NodeId node);
  /// Returns the reports of the groups that are placed, the newest of a majority of the voters.
  [[nodiscard]] std::map<GroupId, GroupReport> placed_groups();
  /// For a listener: placed_groups() then asks only its node, and so waits for no other.
  void set_own_node(NodeId node) { own_node_ = node; }
  /// True if one of the logs has had local limits, so that nodes may have evicted its entries.
  [[nodiscard]] bool may_have_history(const std::set<GroupId>& groups);
  /// Returns the groups of which a node has no copy. None if it does not answer.
  [[nodiscard]] std::set<GroupId> absent_from(NodeId node);

  /// Returns groups that were created for this token: the same ones again, while the cluster
  /// remembers it. With 0 replicas they are on all nodes.
  [[nodiscard]] GroupRange add_groups(std::uint32_t count, std::uint64_t token,
                                      std::uint32_t replicas = 0);
  /// Gives new groups their owners, unless `sluice upgrade` has yet to allow that. Returns those
  /// that somebody else has taken first.
  [[nodiscard]] std::set<GroupId> take(const std::map<GroupId, GroupOwner>& owners);
  /// Waits until new groups have leaders, and sets their retentions.
  void prepare(const std::map<GroupId, Retention>& groups);

  // A group that fails does not stop the others.
  [[nodiscard]] Codes set_retentions(const std::map<GroupId, Retention>& retentions);
  [[nodiscard]] Codes set_local_limits(const std::map<GroupId, Retention>& limits);
  /// Begins or ends the demand of each group for the fsync policy `always`.
  [[nodiscard]] Codes set_demands(const std::set<GroupId>& groups, bool always);
  [[nodiscard]] Codes set_owners(const std::map<GroupId, GroupOwner>& owners);
  [[nodiscard]] Codes trim(const std::map<GroupId, Index>& firsts);
  [[nodiscard]] Codes remove(const std::set<GroupId>& groups);
  /// Hands each group to its node. After `time_ms` it begins no more: those get kTimeout.
  [[nodiscard]] Codes transfer(const std::map<GroupId, NodeId>& leaders, std::uint32_t time_ms);
  /// The outcomes have the order of the changes. If the answers stall, the remaining changes get
  /// kTimeout.
  [[nodiscard]] std::vector<client::MembersOutcome> change_each(
      const std::vector<client::MembersOptions>& changes);

  /// Returns the end of each log that is not deleted. Precondition: each has had a leader.
  [[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends(const std::set<GroupId>& groups,
                                                              ProducerId producer = kNoProducer);
  /// The outcomes have the order of the questions.
  [[nodiscard]] std::vector<client::LogEndOutcome> log_ends(
      const std::vector<client::LogEndOptions>& questions);
  /// Throws unless it succeeds. `what` begins the text.
  [[nodiscard]] client::LogEndOutcome log_end(const std::string& what,
                                              client::LogEndOptions question);
  /// Precondition: the group has had a leader, so a majority knows it.
  [[nodiscard]] bool is_deleted(GroupId group);

  /// The client repeats it after a change of leader, and it lands once.
  [[nodiscard]] client::AppendOutcome append_once(GroupId group, std::string_view data);

 private:
  static constexpr std::uint32_t kPlacementTimeoutMs = 2000;

  /// Returns the cluster, for a request that only the owner of the group may send.
  [[nodiscard]] admin::Cluster& as_owner(GroupId group);
  /// Calls `ask` for each group, and again while a node has not heard of a group that exists.
  Codes ask_each(const std::set<GroupId>& groups, const Ask& ask, bool may_be_deleted = true);

  NodeId own_node_{};
};

}  // namespace sluice::kafka
