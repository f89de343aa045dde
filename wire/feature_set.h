// Version 3 of the formats consists of features (README.md, "Versions"). A program offers those
// that it has, so no node claims to read what it cannot.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace sluice {

/// One bit for each feature. A bit never gets another meaning.
using Features = std::uint64_t;

/// The features of release 0.5.0. Every node that serves has them active, so no code asks for one.
inline constexpr Features kFloor = (Features{1} << 23) - 1;

// A node tells by these bits of the floor what a client understands.

/// Logs have batches that clients compressed.
inline constexpr Features kCompression = 32;
/// Logs have count marks, and the start of such a log names the number of trimmed data entries.
inline constexpr Features kDataCounts = 512;
/// Groups can live on some of up to 64 nodes, and members have zones.
inline constexpr Features kPlacement = 32768;
/// The catalogue has settings, and a group's configuration can demand the fsync policy `always`.
inline constexpr Features kClusterSettings = 262144;
/// Logs have a fenced writer and options (writers.h), and the catalogue has their names.
inline constexpr Features kWriters = 524288;

// The features above the floor.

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
