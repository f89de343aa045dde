// The identity of a data directory, and its layout:
//
//   DIR/LOCK                      flock of the process that uses the directory
//   DIR/identity.a, identity.b    two checksummed copies of the identity (identity.fbs)
//   DIR/members                   the members of the cluster (members_file.h)
//   DIR/admission                 the history of the directory and of its peers (admission_file.h)
//   DIR/shard-0/ shard-1/ ...     one stream of segments per shard (segments/README.md). They
//                                 get new numbers when the number of shards changes
//   DIR/shard-0.manifest.a, .b    which segments that stream has (manifest_file.h)
//   DIR/directory.a, .b           if the node has extra data directories (directory_survey.h)
//
// The identity is made once, with a random directory id, and is durable before anything else is
// written. One bad copy is repaired from the other; two bad copies stop the node: without the
// identity an old or foreign directory could vote and acknowledge for this node (S39, S56, S57).
//
// A directory without the features of kFloor is *raised* when it is opened: both copies get them
// before any log is read. That cannot be undone. One raised copy counts, so the next start
// completes the step after a crash.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::storage {

inline constexpr std::size_t kIdentityBytes = 4096;
inline constexpr std::size_t kClusterNameBytesMax = 64;

struct DirectoryIdentity {
  DirectoryId directory;
  NodeId node;
  std::string cluster_name;
  std::uint32_t shards = 0;
  std::uint32_t first_stream = 0;  // that of shard 0. Only an identity of version 3 has another

  /// The number in the names and headers of the shard's files.
  [[nodiscard]] ShardId stream_of(ShardId shard) const {
    return ShardId(first_stream + shard.value());
  }
  bool operator==(const DirectoryIdentity&) const = default;
};

/// 32 hexadecimal digits, as people read it.
[[nodiscard]] std::string to_hex(DirectoryId id);

/// `out` is kIdentityBytes long.
void encode_identity(const DirectoryIdentity& identity, std::span<std::byte> out);
/// Errors  kTruncated, kBadMagic, kBadVersion, kBadChecksum, kBadContent.
[[nodiscard]] Result<DirectoryIdentity> decode_identity(std::span<const std::byte> bytes);

[[nodiscard]] std::string shard_directory(const std::string& data_dir, ShardId stream);
/// Returns those of all shards.
[[nodiscard]] std::vector<std::string> shard_directories(const std::string& data_dir,
                                                         const DirectoryIdentity& identity);

/// Takes the file LOCK of a data directory. Errors  one line for people.
[[nodiscard]] std::expected<io::Handle, std::string> lock_directory(io::Io& io,
                                                                    const std::string& directory);

/// A locked data directory.
struct OpenDirectory {
  DirectoryIdentity identity;
  io::Handle lock = io::Handle::kNone;  // kNone: on a filesystem that is mounted read-only
  bool has_manifests = true;            // false: no Sluice with manifests has opened it yet
  FeatureState features = {};
  std::uint64_t counter = 0;  // of the identity (NodeRecord)
};

/// Is called with the lock held, before anything in a directory below the floor is changed. Returns
/// why it must stay as it is, or nothing.
using BeforeRaise = std::function<std::string(const DirectoryIdentity&)>;

/// Locks the directory, reads its identity and compares it with what is wanted, or makes a new one
/// (directory, identity and shard directories, all synced). `wanted.shards` 0 takes what is there
/// (or `shards_default` in a new directory), and so does `wanted.node` kNoNode (not in a new one);
/// `wanted.directory` is ignored. The result has the shards that are there, and kFloor is active in
/// both copies. Blocks; for start-up.
/// A new directory keeps `founds` in its file `admission`.
/// Errors  one line for people: in use, another node's or cluster's, no rights, damaged.
[[nodiscard]] std::expected<OpenDirectory, std::string> open_directory(
    io::Io& io, const std::string& data_dir, const DirectoryIdentity& wanted,
    std::uint32_t shards_default, bool founds = false, const BeforeRaise& before_raise = {});

struct NodeRecord;
/// Writes both copies, durably. One of them is whole at any time. Blocks. Returns 0 or -errno.
[[nodiscard]] std::int32_t write_identity(io::Io& io, const std::string& data_dir,
                                          const NodeRecord& record);

/// Locks a stopped node's directory and reads its identity, changing nothing.
[[nodiscard]] std::expected<OpenDirectory, std::string> open_directory_read_only(
    io::Io& io, const std::string& data_dir);

}  // namespace sluice::storage
