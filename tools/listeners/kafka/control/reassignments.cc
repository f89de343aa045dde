// A reassignment of Kafka is a pinned wish of the partition's group (engine/placement/README.md).
#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/cluster_requests.h"
#include "tools/listeners/kafka/control/request_scope.h"

namespace sluice::kafka {
namespace {

using MoveResult = AlterPartitionReassignmentsResponse::Partition;

/// The voters of a group before and after its move. They ascend, and are equal if there is none.
struct Move {
  std::vector<NodeId> from, to;
  bool is_known = true;  // false: no leader was heard, so it may be moving
  bool is_pinned = false;
};

/// The moves that this node knows of.
class Moves {
 public:
  explicit Moves(const ClusterContext& context)
      : reports_(context.calls.reports_at(context.node)), voters_(context.host.voting_nodes()) {}

  [[nodiscard]] Move of(GroupId group) const {
    const auto found = reports_.find(group);
    if (found == reports_.end()) return {voters_, voters_};
    const GroupReport& report = found->second;
    return {report.outgoing.empty() ? report.voters : report.outgoing,
            report.is_placed() ? report.wish : voters_, report.is_heard(), report.pinned};
  }

 private:
  std::map<GroupId, GroupReport> reports_;
  std::vector<NodeId> voters_;
};

bool can_be_placed_on(std::size_t nodes) { return nodes == 3 || nodes == 5 || nodes == 7; }

std::vector<std::int32_t> ids_without(const std::vector<NodeId>& nodes,
                                      const std::vector<NodeId>& others) {
  std::vector<std::int32_t> ids;
  for (const NodeId node : nodes) {
    if (!std::ranges::binary_search(others, node))
      ids.push_back(static_cast<std::int32_t>(node.value()));
  }
  return ids;
}

/// Checks the reassignments of one request, and sends their wishes.
class Reassignments {
 public:
  explicit Reassignments(const ClusterContext& context)
      : context_(context),
        moves_(context),
        brokers_(context.host.nodes_that_claim(context.view.state_group)) {}

  /// Throws Refusal. `result` must keep its address until finish().
  void add(GroupId group, const std::optional<std::vector<std::int32_t>>& replicas,
           MoveResult& result) {
    if (!seen_.insert(group).second)
      throw Refusal(ErrorCode::kInvalidRequest, "the partition is named twice");
    const Move move = moves_.of(group);
    if (!replicas && !move.is_known)
      throw Refusal(ErrorCode::kRequestTimedOut, "the partition has no leader");
    if (!replicas && move.from == move.to)
      throw Refusal(ErrorCode::kNoReassignmentInProgress, "the partition does not move");
    client::MembersOptions wish{.change = client::MembersOptions::Change::kPlace,
                                .nodes = replicas ? checked_nodes(*replicas) : move.from,
                                .group = group,
                                .pinned = replicas || move.is_pinned};
    // Only a group that was on all nodes has another number of voters.
    if (!can_be_placed_on(wish.nodes.size())) {
      wish.nodes.clear();
      wish.replicas = client::MembersOptions::kEverywhere;
    }
    wishes_.push_back(std::move(wish));
    results_.push_back(&result);
  }

  void finish() {
    if (wishes_.empty()) return;
    const std::string detail = std::to_string(wishes_.size()) + " partitions";
    const Caller::Act act{"kafka_reassign_partitions", detail};
    if (!context_.caller.begin_change(act))
      throw std::runtime_error("the audit log takes no line now: try again later");
    try {
      context_.caller.end_change(act, send());
    } catch (const std::runtime_error&) {
      context_.caller.end_change(act, Errc::kTimeout);
      throw;
    }
    await_reports();
  }

 private:
  /// The group's leader checks that they are members, and take placed groups.
  std::vector<NodeId> checked_nodes(const std::vector<std::int32_t>& ids) const {
    const auto invalid = [](const char* why) {
      return Refusal(ErrorCode::kInvalidReplicaAssignment, why);
    };
    if (!can_be_placed_on(ids.size())) throw invalid("a partition has 3, 5 or 7 replicas");
    std::set<NodeId> nodes;
    for (const std::int32_t id : ids) {
      if (id < 1) throw invalid("the ids of brokers begin at 1");
      if (!nodes.emplace(static_cast<std::uint32_t>(id)).second)
        throw invalid("a broker is named twice");
    }
    if (std::ranges::none_of(brokers_, [&](NodeId node) { return nodes.contains(node); }))
      throw invalid(
          "none of these nodes is up with a listener, so clients could not reach the partition");
    return {nodes.begin(), nodes.end()};
  }

  /// Returns the outcome for the audit log.
  Errc send() {
    const std::vector<client::MembersOutcome> outcomes = context_.calls.change_each(wishes_);
    Errc all = outcomes.front().code;
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      const Errc code = outcomes[i].code;
      if (code != all) all = Errc::kTimeout;  // some may move
      if (code == Errc::kOk) continue;
      const Refusal why = code == Errc::kInvalidRequest
                              ? Refusal(ErrorCode::kInvalidReplicaAssignment, outcomes[i].message)
                              : refusal_for("moving the partition", code);
      *results_[i] = {results_[i]->index, why.code, why.what()};
    }
    return all;
  }

  /// Tools take a move that is not listed for complete. The wait is bounded, because a later wish
  /// may have replaced this one.
  void await_reports() {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(5);
    for (std::size_t i = 0; i < wishes_.size(); ++i) {
      if (results_[i]->error_code != ErrorCode::kNone) continue;
      const std::vector<NodeId> nodes =
          wishes_[i].nodes.empty() ? context_.host.voting_nodes() : wishes_[i].nodes;
      while (moves_.of(wishes_[i].group).to != nodes && std::chrono::steady_clock::now() < end) {
        context_.calls.pause();
        moves_ = Moves(context_);
      }
      if (moves_.of(wishes_[i].group).to == nodes) continue;
      *results_[i] = {results_[i]->index, ErrorCode::kRequestTimedOut,
                      "the move was accepted, but its leader has not reported it"};
    }
  }

  const ClusterContext& context_;
  Moves moves_;
  const std::vector<NodeId> brokers_;
  std::set<GroupId> seen_;
  std::vector<client::MembersOptions> wishes_;
  std::vector<MoveResult*> results_;  // one for each wish
};

}  // namespace

AlterPartitionReassignmentsResponse serve(const AlterPartitionReassignmentsRequest& request,
                                          const ClusterContext& context) {
  require_on_all(context.caller, "kafka_reassign_partitions", Grant::kAdmin);
  Reassignments reassignments(context);
  AlterPartitionReassignmentsResponse response;
  response.topics.reserve(request.topics.size());
  for (const auto& [name, partitions] : request.topics) {
    auto& results = response.topics.emplace_back(name).partitions;
    results.reserve(partitions.size());
    for (const auto& [index, replicas] : partitions) {
      MoveResult& result = results.emplace_back(index);
      const Partition* const partition = partition_in(context.view, name, index);
      if (partition == nullptr) {
        result.error_code = ErrorCode::kUnknownTopicOrPartition;
        continue;
      }
      try {
        reassignments.add(partition->group, replicas, result);
      } catch (const Refusal& why) {
        result = {index, why.code, why.what()};
      }
    }
  }
  reassignments.finish();
  return response;
}

ListPartitionReassignmentsResponse serve(const ListPartitionReassignmentsRequest& request,
                                         const ClusterContext& context) {
  require_on_all(context.caller, "kafka_list_reassignments", Grant::kStatus);
  const Moves moves(context);
  ListPartitionReassignmentsResponse response;
  for (const auto& [name, indexes] : named_partitions(request, context.view)) {
    ListPartitionReassignmentsResponse::Topic topic{std::string(name)};
    for (const std::int32_t index : indexes) {
      const Partition* const partition = partition_in(context.view, name, index);
      if (partition == nullptr) continue;
      const auto [from, to, is_known, is_pinned] = moves.of(partition->group);
      if (is_known && from == to) continue;
      const std::vector<std::int32_t> leaving = ids_without(from, to);
      std::vector<std::int32_t> all = ids_without(to, {});
      all.insert(all.end(), leaving.begin(), leaving.end());
      topic.partitions.push_back({index, all, ids_without(to, from), leaving});
    }
    if (!topic.partitions.empty()) response.topics.push_back(std::move(topic));
  }
  return response;
}

/// Java's client takes the partitions that have failed from the answer.
AlterPartitionReassignmentsResponse refusal(const AlterPartitionReassignmentsRequest& request,
                                            const Refusal& why) {
  AlterPartitionReassignmentsResponse response{.error_code = why.code, .error_message = why.what()};
  for (const auto& [name, partitions] : request.topics) {
    auto& results = response.topics.emplace_back(name).partitions;
    for (const auto& partition : partitions) results.push_back({partition.index, why.code});
  }
  return response;
}

}  // namespace sluice::kafka
