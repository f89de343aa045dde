// The request DescribeQuorum. The state group has the role of Kafka's metadata log, so the answer
// describes its Raft group. It needs the right `status` on all groups.
#pragma once

#include "tools/listeners/kafka/control/cluster_requests.h"

namespace sluice::kafka {

/// It blocks, and throws as the functions of cluster_requests.h do.
[[nodiscard]] DescribeQuorumResponse serve(const DescribeQuorumRequest&, const ClusterContext&);

}  // namespace sluice::kafka
