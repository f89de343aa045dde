// How the help groups the options of a node, for each command that has them.
#pragma once

#include <array>

#include "tools/cli/manual.h"

namespace sluice::tools {

/// The usual options of a command are left out of these groups.
inline constexpr auto kNodeOptionGroups = std::to_array<OptionGroup>({
    {"etcd listener",
     "group quota-backend-bytes max-request-bytes max-txn-ops snapshot-every auto-compaction-* "
     "revision-* watch-* client-connections-max client-memory-bytes"},
    {"etcd authentication",
     "cert-file key-file trusted-ca-file client-crl-file client-cert-auth client-cert-user "
     "auth-token-ttl allow-open-node-port allow-passwords-without-tls "
     "allow-discovery-without-login"},
    {"Redis listener", "redis-*"},
    {"Membership",
     "seeds node-id peer join address zone auto-membership replace-after cluster-identity"},
    {"Storage and retention",
     "groups extra-data-dir retain-bytes retain-age segment-bytes disk-reserve-bytes scrub-period "
     "erase-period compaction-threads"},
    {"Security", "tls-dir open audit-*"},
    {"Logging and monitoring", "metrics offsets-group log-*"},
    {"Kafka listener", "kafka kafka-*"},
    {"Performance",
     "shards commit-bytes commit-wait writes-inflight-max inflight-bytes-max tail-bytes "
     "catch-up-bytes-per-s-min busy-poll-us io no-pin first-core"},
    {"Limits",
     "batch-bytes-max connections-max send-queue-bytes-max uncommitted-bytes-max producers-max"},
    {"Elections", "election-timeout-ms heartbeat-ms tick-ms no-spread-leaders"},
    {"Disaster recovery", "strict-start accept-data-loss raise-without-majority"},
});

}  // namespace sluice::tools
