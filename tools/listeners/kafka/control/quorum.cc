#include "tools/listeners/kafka/control/quorum.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/control/request_scope.h"

namespace sluice::kafka {
namespace {

constexpr std::string_view kMetadataTopic = "__cluster_metadata";
using QuorumCopies = std::map<NodeId, client::GroupState>;

QuorumCopies quorum_copies(const std::vector<client::NodeStatus>& nodes, GroupId group) {
  QuorumCopies copies;
  for (const client::NodeStatus& node : nodes) {
    const auto row = std::ranges::find(node.groups, group, &client::GroupState::group);
    if (row != node.groups.end() && !row->deleted && !row->elsewhere) copies[node.node] = *row;
  }
  return copies;
}

std::vector<NodeId> quorum_voters(const ClusterContext& context) {
  const std::map<GroupId, GroupReport> reports = context.calls.reports_at(context.node);
  const auto found = reports.find(context.view.state_group);
  return found != reports.end() && found->second.is_placed() ? found->second.voters
                                                             : context.host.voting_nodes();
}

/// Raft counts entries from 1 and Kafka from 0, so a last index is Kafka's end offset.
DescribeQuorumResponse::Partition describe_quorum(const QuorumCopies& copies,
                                                  const std::vector<NodeId>& voters,
                                                  std::int64_t asked_ms) {
  const client::GroupState* leader = nullptr;
  for (const auto& [node, copy] : copies) {
    if (copy.leader == node && (leader == nullptr || copy.term > leader->term)) leader = &copy;
  }
  // Kafka's tool fails if the leader is no voter.
  if (leader == nullptr || std::ranges::count(voters, leader->leader) == 0)
    return {.error_code = ErrorCode::kNotLeaderOrFollower,
            .error_message = "the state group has no leader now"};
  const auto replica = [&](NodeId node) {
    DescribeQuorumResponse::Replica result{.id = static_cast<std::int32_t>(node.value())};
    const auto copy = copies.find(node);
    if (copy == copies.end()) return result;
    // The nodes answer at different moments.
    const Index end = std::min(copy->second.last_index, leader->last_index);
    result.log_end_offset = static_cast<std::int64_t>(end.value());
    if (copy->second.term == leader->term && end >= leader->commit_index)
      result.last_fetch_ms = result.last_caught_up_ms = asked_ms;
    return result;
  };
  DescribeQuorumResponse::Partition result{
      .leader_id = static_cast<std::int32_t>(leader->leader.value()),
      .leader_epoch =
          static_cast<std::int32_t>(std::min<std::uint64_t>(leader->term.value(), INT32_MAX)),
      .high_watermark = static_cast<std::int64_t>(leader->commit_index.value())};
  for (const NodeId node : voters) result.voters.push_back(replica(node));
  for (const auto& [node, copy] : copies)
    if (std::ranges::count(voters, node) == 0) result.observers.push_back(replica(node));
  return result;
}

/// The endpoint is the port on which the nodes speak Raft.
void add_quorum_node(const client::NodeStatus& node, DescribeQuorumResponse& response) {
  const std::string& address = node.address;
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) return;
  std::uint16_t port = 0;
  std::from_chars(address.data() + colon + 1, address.data() + address.size(), port);
  const std::size_t bracket = address.starts_with('[') ? 1 : 0;
  response.nodes.push_back({static_cast<std::int32_t>(node.node.value()),
                            {{"SLUICE", address.substr(bracket, colon - 2 * bracket),
                              static_cast<std::int16_t>(port)}}});
}

}  // namespace

DescribeQuorumResponse serve(const DescribeQuorumRequest& request, const ClusterContext& context) {
  require_on_all(context.caller, "kafka_describe_quorum", Grant::kStatus);
  if (request.topics.size() != 1 || request.topics[0].name != kMetadataTopic ||
      request.topics[0].partitions.size() != 1 || request.topics[0].partitions[0].index != 0) {
    throw Refusal(ErrorCode::kUnknownTopicOrPartition,
                  "ask for partition 0 of __cluster_metadata, and for nothing else");
  }
  const auto asked = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  const std::vector<client::NodeStatus> nodes = context.calls.statuses_of(
      context.host.connected_nodes(), client::GroupSelection::named({context.view.state_group}));
  const QuorumCopies copies = quorum_copies(nodes, context.view.state_group);
  DescribeQuorumResponse response;
  response.topics.emplace_back(std::string(kMetadataTopic))
      .partitions.push_back(describe_quorum(copies, quorum_voters(context), asked.count()));
  for (const client::NodeStatus& node : nodes)
    if (copies.contains(node.node)) add_quorum_node(node, response);
  return response;
}

}  // namespace sluice::kafka
