// The admin requests about the cluster: their rights, their lines in the audit log, and their
// answers.
//
//   ElectLeaders, AlterPartitionReassignments     `admin` on all groups
//   DescribeLogDirs, ListPartitionReassignments   `status` on all groups
#pragma once

#include <memory>
#include <string>

#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/replicas.h"
#include "tools/listeners/kafka/control/store.h"
#include "tools/listeners/kafka/protocol/topics_generated.h"

namespace sluice::kafka {

struct ClusterContext {
  Cluster& calls;
  const Caller& caller;
  const ListenerHost& host;
  const View& view;
  const Replicas& replicas;
  NodeId node;
  const std::string& data_dir;
};

// Each blocks. It throws Refusal, or another std::runtime_error, if the whole request fails.
[[nodiscard]] DescribeLogDirsResponse serve(const DescribeLogDirsRequest&, const ClusterContext&);
[[nodiscard]] ElectLeadersResponse serve(const ElectLeadersRequest&, const ClusterContext&);
// These two are in reassignments.cc.
[[nodiscard]] AlterPartitionReassignmentsResponse serve(const AlterPartitionReassignmentsRequest&,
                                                        const ClusterContext&);
[[nodiscard]] ListPartitionReassignmentsResponse serve(const ListPartitionReassignmentsRequest&,
                                                       const ClusterContext&);

// Each returns the answer that refuses a whole request.
template <class Request>
[[nodiscard]] Request::Response refusal(const Request&, const Refusal& why) {
  return {.error_code = why.code, .error_message = why.what()};
}
[[nodiscard]] DescribeLogDirsResponse refusal(const DescribeLogDirsRequest&, const Refusal&);
[[nodiscard]] ElectLeadersResponse refusal(const ElectLeadersRequest&, const Refusal&);
[[nodiscard]] AlterPartitionReassignmentsResponse refusal(const AlterPartitionReassignmentsRequest&,
                                                          const Refusal&);

}  // namespace sluice::kafka
