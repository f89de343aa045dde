// The calls to the cluster that topics need, mostly for many groups. They throw Refusal (store.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/common/cluster_calls.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

/// Use it on one thread.
class Cluster : public listeners::ClusterCalls {
 public:
  using Codes = std::map<GroupId, Errc>;

  /// `timeout_ms` is for each request. `stopped` may be empty; if it returns true, a wait ends.
  Cluster(client::Options options, std::uint32_t timeout_ms, std::function<bool()> stopped = {});

  [[nodiscard]] std::vector<NodeId> voters();
  /// Returns the reports of the groups that are placed, the newest of a majority of the voters.
  [[nodiscard]] std::map<GroupId, GroupReport> placed_groups();
  /// For a listener: placed_groups() then asks only its node, and so waits for no other.
  void set_own_node(NodeId node) { own_node_ = node; }
  /// Returns the groups of which a node has no copy. None if it does not answer.
  [[nodiscard]] std::set<GroupId> absent_from(NodeId node);

  /// Returns groups that were created for this token: the same ones again, while the cluster
  /// remembers it. With 0 replicas they are on all nodes.
  [[nodiscard]] GroupRange add_groups(std::uint32_t count, std::uint64_t token,
                                      std::uint32_t replicas = 0);
  /// Waits until new groups have leaders, and sets their retentions.
  void prepare(const std::map<GroupId, Retention>& groups);

  // A group that fails does not stop the others.
  [[nodiscard]] Codes set_retentions(const std::map<GroupId, Retention>& retentions);
  /// Begins or ends the demand of each group for the fsync policy `always`.
  [[nodiscard]] Codes set_demands(std::set<GroupId> groups, bool always);
  [[nodiscard]] Codes trim(const std::map<GroupId, Index>& firsts);
  [[nodiscard]] Codes remove(const std::set<GroupId>& groups);

  /// Returns the end of each log that is not deleted. Precondition: each has had a leader.
  [[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends(const std::set<GroupId>& groups,
                                                              ProducerId producer = kNoProducer);
  /// Precondition: the group has had a leader, so a majority knows it.
  [[nodiscard]] bool is_deleted(GroupId group);

  /// The client repeats it after a change of leader, and it lands once.
  [[nodiscard]] client::AppendOutcome append_once(GroupId group, std::string_view data);

 private:
  /// Calls `ask` for each group, and again while a node has not heard of a group that exists. The
  /// tag of its request is the group's number.
  Codes ask_until_known(std::set<GroupId> groups, bool may_be_deleted,
                        const std::function<void(GroupId)>& ask);

  NodeId own_node_{};
  std::map<GroupId, client::LogEndOutcome> ends_;  // of the last ask_until_known()
};

}  // namespace sluice::kafka
