// The requests that manage access (docs/kafka/access.md). Each needs a right on all groups, or an
// operation on the cluster:
//
//   DescribeAcls, DescribeUserScramCredentials                `status`   Describe
//   CreateAcls, DeleteAcls, AlterUserScramCredentials         `admin`    Alter
//   DescribeClientQuotas                                      `status`   DescribeConfigs
//   AlterClientQuotas                                         `admin`    AlterConfigs
#pragma once

#include <cstdint>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/control/cluster_requests.h"
#include "tools/listeners/kafka/control/store.h"
#include "tools/listeners/kafka/protocol/access_generated.h"

namespace sluice::kafka {

// Each serve() blocks, and throws Refusal or another std::runtime_error if the whole request fails.
// refusal() returns the answer for that.

// acl_bindings.cc
[[nodiscard]] DescribeAclsResponse serve(const DescribeAclsRequest&, const ClusterContext&);
[[nodiscard]] CreateAclsResponse serve(const CreateAclsRequest&, const ClusterContext&);
[[nodiscard]] DeleteAclsResponse serve(const DeleteAclsRequest&, const ClusterContext&);
[[nodiscard]] CreateAclsResponse refusal(const CreateAclsRequest&, const Refusal&);
[[nodiscard]] DeleteAclsResponse refusal(const DeleteAclsRequest&, const Refusal&);

// acl_credentials.cc
[[nodiscard]] DescribeUserScramCredentialsResponse serve(const DescribeUserScramCredentialsRequest&,
                                                         const ClusterContext&);
[[nodiscard]] AlterUserScramCredentialsResponse serve(const AlterUserScramCredentialsRequest&,
                                                      const ClusterContext&);
[[nodiscard]] AlterUserScramCredentialsResponse refusal(const AlterUserScramCredentialsRequest&,
                                                        const Refusal&);

// acl_quotas.cc
[[nodiscard]] DescribeClientQuotasResponse serve(const DescribeClientQuotasRequest&,
                                                 const ClusterContext&);
[[nodiscard]] AlterClientQuotasResponse serve(const AlterClientQuotasRequest&,
                                              const ClusterContext&);
[[nodiscard]] AlterClientQuotasResponse refusal(const AlterClientQuotasRequest&, const Refusal&);

/// Counts partitions that are about to be created or deleted against the user's quota, and sets the
/// answer's `throttle_time_ms`. Throws Refusal if the user is above the quota already.
void spend_partitions(const Caller& caller, std::int64_t count, std::int32_t& throttle_time_ms);

}  // namespace sluice::kafka
