// Version 3 of the formats consists of features (README.md, "Versions"). A program offers those
// that it has, so no node claims to read what it cannot.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace sluice {

/// One bit for each feature. A bit never gets another meaning.
using Features = std::uint64_t;

/// One bit in the stream replaces a deleted group.
inline constexpr Features kForgetsGroups = 1;
/// Groups have snapshots of state machines, which limit their trims.
inline constexpr Features kSnapshots = 2;
/// The cluster has users, rights, and a mode of TLS.
inline constexpr Features kAccess = 4;
/// Nodes repair each other's logs, and a node that lost the end of its logs joins again.
inline constexpr Features kRepair = 8;
/// Nodes have different numbers of shards, and a start changes the number.
inline constexpr Features kThreads = 16;
/// Logs have batches that clients compressed.
inline constexpr Features kCompression = 32;
/// Marks, and the starts of trimmed logs, name the active version of a state machine.
inline constexpr Features kMachineVersions = 64;
/// The catalogue names a default offsets group.
inline constexpr Features kDefaultOffsets = 128;
/// The log of `sluice redis` can have the hold of an import that follows a running Redis.
inline constexpr Features kRedisImport = 256;
/// Logs have count marks, and the start of such a log names the number of trimmed data entries.
inline constexpr Features kDataCounts = 512;
/// Groups remember idempotent producers for a day (idempotent.h).
inline constexpr Features kIdempotentProducers = 1024;
/// Users have rights by name, and verifiers of SCRAM-SHA-512.
inline constexpr Features kNamedRights = 2048;
/// A compacted log begins with a base, which has the entries that survive from its trimmed part.
inline constexpr Features kCompaction = 4096;
/// Kafka's partitions have batches of transactions, and their markers.
inline constexpr Features kTransactions = 8192;
/// Users have rights on prefixes of etcd's keys.
inline constexpr Features kKeyRights = 16384;
/// Groups can live on some of up to 64 nodes, and members have zones.
inline constexpr Features kPlacement = 32768;
/// The catalogue remembers which groups each of the latest requests has created.
inline constexpr Features kCreations = 65536;
/// A command of etcd's store can carry the revision at which the store continues.
inline constexpr Features kEtcdRevisions = 131072;
/// The catalogue has settings, and a group's configuration can demand the fsync policy `always`.
inline constexpr Features kClusterSettings = 262144;
/// Logs have a fenced writer and options (writers.h), and the catalogue has their names.
inline constexpr Features kWriters = 524288;
/// A voter can become a learner again, and the catalogue names members that are in maintenance.
inline constexpr Features kAutoMembership = 1048576;
/// Kafka's state group has commands of format 3.
inline constexpr Features kKafkaFormat3 = 2097152;
/// Users have Kafka's operations one by one, quotas, and a salt for each SCRAM mechanism.
inline constexpr Features kKafkaAcls = 4194304;

/// The features of release 0.5.0. Every node that serves has them active, so no code asks for one.
inline constexpr Features kFloor = (Features{1} << 23) - 1;

/// Logs have GroupConfig records (group_config.h).
inline constexpr Features kGroupConfig = Features{1} << 23;

/// The names that people and scripts read, by the position of the bit.
inline constexpr std::array<std::string_view, 24> kFeatureNames = {"deleted_groups",
                                                                   "snapshots",
                                                                   "access",
                                                                   "repair",
                                                                   "threads",
                                                                   "compression",
                                                                   "machine_versions",
                                                                   "default_offsets",
                                                                   "redis_import",
                                                                   "data_counts",
                                                                   "idempotent_producers",
                                                                   "named_rights",
                                                                   "compaction",
                                                                   "transactions",
                                                                   "key_rights",
                                                                   "placement",
                                                                   "creations",
                                                                   "etcd_revisions",
                                                                   "settings",
                                                                   "writers",
                                                                   "auto_membership",
                                                                   "kafka_format_3",
                                                                   "kafka_acls",
                                                                   "group_config"};

/// The features of this program.
inline constexpr Features kFeatures = kFloor | kGroupConfig;

/// The most shards that a node has.
inline constexpr std::uint32_t kNodeShardsMax = 64;

[[nodiscard]] constexpr bool has_all(Features set, Features wanted) {
  return (set & wanted) == wanted;
}

/// How far a node has come with its features. Both sets only grow, and `raised` includes `active`.
struct FeatureState {
  Features raised = 0;  // programs without these refuse the data directory
  Features active = 0;  // all members have raised these, so they are in use
  bool operator==(const FeatureState&) const = default;
};

}  // namespace sluice
