#include "tools/listeners/kafka/control/cluster_requests.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <stdexcept>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/request_scope.h"

namespace sluice::kafka {
namespace {

constexpr std::int8_t kPreferredElection = 0, kUncleanElectionType = 1;
using ElectionResult = ElectLeadersResponse::Partition;

/// Returns the leaders that name themselves, of the highest term.
std::map<GroupId, client::GroupState> leaders_at(const ClusterContext& context,
                                                 std::span<const NodeId> nodes) {
  std::map<GroupId, client::GroupState> leaders;
  for (const client::NodeStatus& node : context.calls.statuses_of(nodes, context.view)) {
    for (const client::GroupState& row : node.groups) {
      if (row.deleted || row.leader != node.node) continue;
      if (client::GroupState& known = leaders[row.group]; row.term >= known.term) known = row;
    }
  }
  return leaders;
}

/// Decides the elections of one request, and makes the transfers that they need.
class Elections {
 public:
  Elections(const ClusterContext& context, bool is_unclean)
      : context_(context),
        is_unclean_(is_unclean),
        voters_(context.host.voting_nodes()),
        connected_(context.host.connected_nodes()),
        brokers_(context.host.nodes_that_claim(context.view.state_group)),
        leaders_(leaders_at(context, connected_)),
        reports_(context.calls.reports_at(context.node)) {}

  /// `result` must keep its address until finish().
  void add(GroupId group, ElectionResult& result) {
    const auto found = leaders_.find(group);
    const NodeId leader = found != leaders_.end() ? found->second.leader : kNoNode;
    const auto report = reports_.find(group);
    const NodeId preferred =
        report != reports_.end() && report->second.is_placed()
            ? Replicas::preferred_in_wish(group, report->second.voters, report->second.wish,
                                          connected_, brokers_)
            : context_.replicas.preferred_leader(group, voters_, connected_, brokers_);
    if (is_unclean_ ? leader != kNoNode : leader == preferred) {
      result.error_code = ErrorCode::kElectionNotNeeded;
    } else if (is_unclean_) {
      result.error_code = ErrorCode::kEligibleLeadersNotAvailable;
      result.error_message = "only a majority of the nodes elects a leader";
    } else if (!std::ranges::binary_search(brokers_, preferred)) {
      result.error_code = ErrorCode::kPreferredLeaderNotAvailable;
      result.error_message = "node " + std::to_string(preferred.value()) + " is down";
    } else {
      transfers_[group] = preferred;
      results_[group] = &result;
    }
  }

  void finish(std::uint32_t time_ms) {
    if (transfers_.empty()) return;
    const std::string detail = std::to_string(transfers_.size()) + " partitions";
    const Caller::Act act{"kafka_elect_leaders", detail};
    if (!context_.caller.begin_change(act))
      throw std::runtime_error("the audit log takes no line now: try again later");
    std::map<GroupId, Errc> codes;
    try {
      codes = context_.calls.transfer(transfers_, time_ms);
    } catch (const std::runtime_error&) {
      context_.caller.end_change(act, Errc::kTimeout);
      throw;
    }
    Errc outcome = Errc::kOk;
    for (const auto& [group, code] : codes) {
      if (code == Errc::kOk) continue;
      outcome = Errc::kTimeout;  // others may have moved
      results_.at(group)->error_code = ErrorCode::kPreferredLeaderNotAvailable;
      results_.at(group)->error_message = "node " + std::to_string(transfers_.at(group).value()) +
                                          " has not taken over (" + std::string(code_name(code)) +
                                          "): try again when it is in sync";
    }
    context_.caller.end_change(act, outcome);
  }

 private:
  const ClusterContext& context_;
  const bool is_unclean_;
  const std::vector<NodeId> voters_, connected_, brokers_;
  const std::map<GroupId, client::GroupState> leaders_;
  const std::map<GroupId, GroupReport> reports_;
  std::map<GroupId, NodeId> transfers_;
  std::map<GroupId, ElectionResult*> results_;
};

}  // namespace

DescribeLogDirsResponse serve(const DescribeLogDirsRequest& request,
                              const ClusterContext& context) {
  require_on_all(context.caller, "kafka_describe_log_dirs", Grant::kStatus);
  const client::NodeStatus status =
      context.calls.statuses_of({&context.node, 1}, context.view).at(0);
  if (!status.reachable) throw std::runtime_error("the node does not answer");
  DescribeLogDirsResponse response;
  DescribeLogDirsResponse::Result& result = response.results.emplace_back();
  std::error_code error;
  result.log_dir = std::filesystem::absolute(context.data_dir, error).string();
  if (!status.directories.empty() && status.disk_bytes != 0) {
    result.total_bytes = static_cast<std::int64_t>(status.disk_bytes);
    result.usable_bytes = static_cast<std::int64_t>(status.disk_free_bytes);
  } else if (const auto space = std::filesystem::space(context.data_dir, error); !error) {
    result.total_bytes = static_cast<std::int64_t>(space.capacity);
    result.usable_bytes = static_cast<std::int64_t>(space.available);
  }
  for (const auto& [name, indexes] : named_partitions(request, context.view)) {
    DescribeLogDirsResponse::Topic topic{std::string(name)};
    for (const std::int32_t index : indexes) {
      const Partition* const partition = partition_in(context.view, name, index);
      if (partition == nullptr) continue;
      const auto row =
          std::ranges::lower_bound(status.groups, partition->group, {}, &client::GroupState::group);
      if (row != status.groups.end() && row->group == partition->group && !row->deleted &&
          !row->elsewhere)
        topic.partitions.push_back({index, static_cast<std::int64_t>(row->stored_bytes())});
    }
    if (!topic.partitions.empty()) result.topics.push_back(std::move(topic));
  }
  return response;
}

ElectLeadersResponse serve(const ElectLeadersRequest& request, const ClusterContext& context) {
  require_on_all(context.caller, "kafka_elect_leaders", Grant::kAdmin);
  if (request.election_type != kPreferredElection && request.election_type != kUncleanElectionType)
    throw Refusal(ErrorCode::kInvalidRequest, "the type of the election is unknown");
  Elections elections(context, request.election_type == kUncleanElectionType);
  const auto named = named_partitions(request, context.view);
  ElectLeadersResponse response;
  response.topics.reserve(named.size());
  for (const auto& [name, indexes] : named) {
    auto& results = response.topics.emplace_back(std::string(name)).partitions;
    results.reserve(indexes.size());
    for (const std::int32_t index : indexes) {
      ElectionResult& result = results.emplace_back(index);
      if (const Partition* const partition = partition_in(context.view, name, index)) {
        elections.add(partition->group, result);
      } else {
        result.error_code = ErrorCode::kUnknownTopicOrPartition;
      }
    }
  }
  elections.finish(static_cast<std::uint32_t>(std::clamp(request.timeout_ms, 1000, 20'000)));
  for (ElectLeadersResponse::Topic& topic : response.topics) {
    std::erase_if(topic.partitions, [&](const ElectionResult& result) {
      return !request.topics && result.error_code == ErrorCode::kElectionNotNeeded;
    });
  }
  return response;
}

// --- refusals ------------------------------------------------------------------------------------

DescribeLogDirsResponse refusal(const DescribeLogDirsRequest&, const Refusal& why) {
  return {.error_code = why.code};
}

ElectLeadersResponse refusal(const ElectLeadersRequest& request, const Refusal& why) {
  ElectLeadersResponse response{.error_code = why.code};
  if (!request.topics) return response;
  for (const auto& [name, indexes] : *request.topics) {
    auto& results = response.topics.emplace_back(name).partitions;
    for (const std::int32_t index : indexes) results.push_back({index, why.code});
  }
  return response;
}

}  // namespace sluice::kafka
