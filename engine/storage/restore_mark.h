// The file `restored`, which `sluice restore` leaves in a data directory. Such a node has logs, but
// has yet to found its cluster. The file counts until the file `members` exists, and
// RestoreMark::always until each of these logs has its demand.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "wire/group_names.h"
#include "wire/ids.h"
#include "wire/settings.h"

namespace sluice::storage {

struct RestoreMark {
  std::uint64_t digest = 0;  // of the logs; founders must agree. 0: the restore has not ended
  std::uint32_t groups = 0;  // numbers that were given
  std::uint32_t offsets_group = 0;  // the default one; 0: none
  // The restore has placed the groups on the nodes 1, 2, ... in these zones. Empty: it has not.
  std::vector<std::string> zones{};
  std::uint32_t voters = 0;  // how many of them vote in group 0
  GroupNames names{};        // with `logs_have_names`: of the logs that were left out

  // Version 0.5.0 wrote none of these. The others need the moment.
  std::uint64_t moment_ns = 0;  // of the old cluster, at which the logs end; 0: not known
  ClusterSettings settings{};
  std::vector<std::uint64_t> age_pauses{};  // catalogue::AgePauses::bounds() of the old cluster
  std::vector<GroupId> always{};            // they demand this fsync policy; rising
  std::uint32_t batch_bytes_max = 0;        // the logs need this limit; 0: the default one
  bool logs_have_names = false;             // so the cluster must build their directory
};

[[nodiscard]] std::vector<std::byte> encode_restore_mark(const RestoreMark& mark);
/// nullopt: it is damaged.
[[nodiscard]] std::optional<RestoreMark> decode_restore_mark(std::span<const std::byte> bytes);

/// Blocks until it is durable. Returns 0 or -errno.
[[nodiscard]] std::int32_t write_restore_mark(io::Io& io, const std::string& data_dir,
                                              const RestoreMark& mark);
/// Blocks. Zeros: the directory was not restored.
/// Errors  one line for people, also if the restore has not ended.
[[nodiscard]] std::expected<RestoreMark, std::string> read_restore_mark(
    io::Io& io, const std::string& data_dir);

}  // namespace sluice::storage
