// What a node needs of the process that it runs in: memory, and descriptors for files and
// connections. Checked at the start, so that a limit is a message and not a failure under load.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>

#include "engine/config.h"
#include "engine/node/cgroup.h"

namespace sluice {

/// Limits of a process. 0: there is none, or it is not known.
struct ProcessLimits {
  std::uint64_t descriptors = 0;  // RLIMIT_NOFILE
  std::uint64_t descriptors_used = 0;
  std::uint64_t address_bytes = 0;  // RLIMIT_AS
  std::uint64_t address_bytes_used = 0;
  std::uint64_t memory_bytes = 0;  // of the machine
};
[[nodiscard]] ProcessLimits process_limits();

/// Raises the limit of open files as far as this process may.
void raise_open_files();

/// Returns the bytes of memory that a node with this number of threads needs under load. A
/// `tail_bytes` of 0 counts as the default of Config.
[[nodiscard]] std::uint64_t memory_needed(const Config& config, std::uint32_t shards);

struct DefaultShards {
  std::uint32_t count = 1;
  std::string reason;  // for people: "one for each core"
};
/// The threads of a new node: as many as it has cores, processor time and memory for, and enough
/// for its groups and data directories.
[[nodiscard]] DefaultShards default_shards(const Config& config, std::uint32_t cores,
                                           const CgroupLimits& cgroup);

/// Chooses `tail_bytes`, `groups_max` and `compaction_threads`, where they are 0.
void fit_to_machine(Config& config, std::uint32_t shards, std::uint32_t cores,
                    const CgroupLimits& cgroup, const ProcessLimits& limits);

/// True if the threads are bound to cores. Nodes that share a machine would all choose the same
/// ones.
[[nodiscard]] bool pins_threads(const Config& config, std::uint32_t shards, std::uint32_t cores,
                                const CgroupLimits& cgroup);

/// Empty, or one line that says which limit is too low for this node.
[[nodiscard]] std::string memory_problem(const Config& config, std::uint32_t shards,
                                         const ProcessLimits& limits);

/// Returns the number of connections that each shard can take without taking the descriptors that
/// its segments and the connections to `peers` other nodes need: at most config.connections_max.
/// Error: one line, if hardly any are left.
[[nodiscard]] std::expected<std::uint32_t, std::string> connections_within(
    const Config& config, std::uint32_t shards, std::size_t peers, const ProcessLimits& limits);

}  // namespace sluice
