#include "engine/node/resources.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "wire/feature_set.h"

namespace sluice {
namespace {

/// Descriptors of a shard beside its connections: its ring and its wakers, the directory, the
/// active segment, the next one, and older ones that readers need.
constexpr std::uint64_t kFilesPerShard = 9;
/// A shard takes connections beyond Config::connections_max: of operators, and some that did not
/// say hello yet.
constexpr std::uint64_t kOperators = 4;
constexpr std::uint64_t kNewcomersMin = 4, kNewcomersMax = 64;
constexpr std::uint64_t kConnectionsMin = 4;
/// Memory of a shard beside its tail: see docs/operating/deploy.md, "Sizes".
constexpr std::uint64_t kShardBytes = 24u << 20;

std::uint64_t limit_of(int resource) {
  rlimit limit{};
  const bool bounded = ::getrlimit(static_cast<__rlimit_resource>(resource), &limit) == 0 &&
                       limit.rlim_cur != RLIM_INFINITY;
  return bounded ? limit.rlim_cur : 0;
}

std::uint64_t open_descriptors() {
  std::error_code error;
  std::uint64_t count = 0;
  for (std::filesystem::directory_iterator at("/proc/self/fd", error), end; !error && at != end;
       at.increment(error)) {
    ++count;
  }
  return count;
}

/// Size of this process's address space (statm, first field: pages).
std::uint64_t address_space_bytes() {
  std::uint64_t pages = 0;
  if (std::FILE* const file = std::fopen("/proc/self/statm", "re")) {
    if (std::fscanf(file, "%lu", &pages) != 1) pages = 0;
    (void)std::fclose(file);
  }
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::string mib(std::uint64_t bytes) {
  return fmt::format("{} MiB", (bytes + (1u << 20) - 1) >> 20);
}

std::string threads(std::uint32_t count) {
  return fmt::format("{} thread{}", count, count == 1 ? "" : "s");
}

std::uint64_t tail_or_default(const Config& config) {
  return config.tail_bytes != 0 ? config.tail_bytes : Config().tail_bytes;
}

std::uint64_t bytes_beside_tail(const Config& config) {
  std::uint64_t bytes = kShardBytes;
  for (const ListenerPort& port : config.listener_ports) bytes += port.shard_bytes;
  return bytes;
}

/// Other nodes and programs may share the machine, so a shard counts only on the memory of one
/// core. The memory of a cgroup belongs to the node.
std::uint64_t fitting_tail_bytes(const Config& config, std::uint32_t shards, std::uint32_t cores,
                                 const CgroupLimits& cgroup, const ProcessLimits& limits) {
  constexpr std::uint64_t kMiB = 1u << 20, kParts = 16;
  constexpr std::uint64_t kBytesMin = 8 * kMiB, kBytesMax = 1024 * kMiB;
  const std::uint64_t usual_bytes = Config().tail_bytes;
  std::uint64_t memory_bytes = limits.memory_bytes, sharers = std::max(shards, cores);
  if (cgroup.memory_bytes && *cgroup.memory_bytes < static_cast<double>(memory_bytes)) {
    memory_bytes = static_cast<std::uint64_t>(*cgroup.memory_bytes);
    sharers = shards;
  }
  // Threads and the allocator reserve much address space, so its limit allows no estimate.
  if (memory_bytes == 0 || limits.address_bytes != 0) return usual_bytes;
  const std::uint64_t wanted = std::clamp(memory_bytes / kParts / sharers, usual_bytes, kBytesMax);
  const std::uint64_t share = memory_bytes / 2 / shards;
  const std::uint64_t left = share - std::min(share, bytes_beside_tail(config));
  return std::max(std::min(wanted, left), kBytesMin) / kMiB * kMiB;
}

/// An idle log takes up to 6 KiB. The rest is for its name, and for the logs that are busy.
std::uint32_t fitting_groups(const Config& config, std::uint32_t shards, const CgroupLimits& cgroup,
                             const ProcessLimits& limits) {
  constexpr std::uint64_t kGroupBytes = 7680, kStep = 1000;
  std::uint64_t memory_bytes = limits.memory_bytes;
  if (memory_bytes == 0) return kGroupsMax;
  if (cgroup.memory_bytes && *cgroup.memory_bytes < static_cast<double>(memory_bytes))
    memory_bytes = static_cast<std::uint64_t>(*cgroup.memory_bytes);
  const std::uint64_t left = memory_bytes - std::min(memory_bytes, memory_needed(config, shards));
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(left / kGroupBytes / kStep * kStep,
                                                              kGroupsPerShardMax, 1'000'000'000));
}

}  // namespace

ProcessLimits process_limits() {
  return {.descriptors = limit_of(RLIMIT_NOFILE),
          .descriptors_used = open_descriptors(),
          .address_bytes = limit_of(RLIMIT_AS),
          .address_bytes_used = address_space_bytes(),
          .memory_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                          static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE))};
}

void raise_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
}

std::uint64_t memory_needed(const Config& config, std::uint32_t shards) {
  return shards * (tail_or_default(config) + bytes_beside_tail(config));
}

DefaultShards default_shards(const Config& config, std::uint32_t cores,
                             const CgroupLimits& cgroup) {
  const std::uint32_t most = std::clamp(cores, 1u, kNodeShardsMax);
  DefaultShards chosen{most, cores > most ? "the most that a node has" : "one for each core"};
  const auto lower_to = [&](double count, std::string reason) {
    count = std::max(std::floor(count), 1.0);
    if (count < chosen.count) chosen = {static_cast<std::uint32_t>(count), std::move(reason)};
  };
  if (cgroup.cores)
    lower_to(*cgroup.cores, fmt::format("for a CPU quota of {:.3g}", *cgroup.cores));
  if (cgroup.memory_bytes) {
    // The other half is for connections, compaction, indexes, and the program around an embedded
    // node.
    lower_to(*cgroup.memory_bytes / 2 / static_cast<double>(memory_needed(config, 1)),
             "for a memory limit of " + mib(static_cast<std::uint64_t>(*cgroup.memory_bytes)));
  }
  const std::uint32_t least =
      std::min(most, (config.groups + kGroupsPerShardMax - 1) / kGroupsPerShardMax);
  if (chosen.count < least) chosen = {least, fmt::format("for {} groups", config.groups)};
  const auto directories = static_cast<std::uint32_t>(1 + config.extra_data_dirs.size());
  if (chosen.count < directories) chosen = {directories, "one for each data directory"};
  return chosen;
}

void fit_to_machine(Config& config, std::uint32_t shards, std::uint32_t cores,
                    const CgroupLimits& cgroup, const ProcessLimits& limits) {
  constexpr std::uint32_t kShardsForEachCompactor = 4, kBytesForEachCompactor = 1u << 30;
  if (config.tail_bytes == 0)
    config.tail_bytes = fitting_tail_bytes(config, shards, cores, cgroup, limits);
  if (config.groups_max == 0) config.groups_max = fitting_groups(config, shards, cgroup, limits);
  if (config.compaction_threads != 0) return;
  const double busy_max = std::min<double>(std::min(shards, cores), cgroup.cores.value_or(cores));
  double count = busy_max / kShardsForEachCompactor;
  if (cgroup.memory_bytes) count = std::min(count, *cgroup.memory_bytes / kBytesForEachCompactor);
  config.compaction_threads = std::max(static_cast<std::uint32_t>(count), 1u);
}

bool pins_threads(const Config& config, std::uint32_t shards, std::uint32_t cores,
                  const CgroupLimits& cgroup) {
  if (!config.pin) return false;
  if (config.cores_are_reserved || config.first_core != 0) return true;
  const bool shares_time = cgroup.cores && *cgroup.cores < cores;
  return !shares_time && shards >= cores;
}

std::string memory_problem(const Config& config, std::uint32_t shards,
                           const ProcessLimits& limits) {
  const std::uint64_t needed = memory_needed(config, shards);
  const std::string need = fmt::format(
      "the node needs {} of memory: {} for the newest entries on {} "
      "(--tail-bytes)",
      mib(needed), mib(shards * tail_or_default(config)), threads(shards));
  if (limits.memory_bytes != 0 && needed > limits.memory_bytes) {
    return fmt::format("{}; this machine has {}: choose a smaller --tail-bytes", need,
                       mib(limits.memory_bytes));
  }
  const std::uint64_t left =
      limits.address_bytes - std::min(limits.address_bytes, limits.address_bytes_used);
  if (limits.address_bytes != 0 && needed > left) {
    return fmt::format(
        "{}; the limit of this process (ulimit -v) leaves {}: raise it, or choose a "
        "smaller --tail-bytes",
        need, mib(left));
  }
  return {};
}

std::expected<std::uint32_t, std::string> connections_within(const Config& config,
                                                             std::uint32_t shards,
                                                             std::size_t peers,
                                                             const ProcessLimits& limits) {
  if (limits.descriptors == 0) return config.connections_max;
  // Each node dials the other, so there are two connections for each pair of shards.
  const std::uint64_t fixed = limits.descriptors_used + shards * (kFilesPerShard + 2 * peers);
  const std::uint64_t needed = fixed + shards * (kConnectionsMin + kOperators + kNewcomersMin);
  if (limits.descriptors < needed) {
    return std::unexpected(fmt::format(
        "this process may open {} files, and a node with {} and {} other nodes needs at least {}: "
        "raise the limit (ulimit -n, LimitNOFILE=), or give it fewer --shards",
        limits.descriptors, threads(shards), peers, needed));
  }
  std::uint64_t each = (limits.descriptors - fixed) / shards;
  each -= kOperators + std::clamp(each / 5, kNewcomersMin, kNewcomersMax);
  // Those of the peers count in connections_max, too.
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(config.connections_max, each + 2 * peers));
}

}  // namespace sluice
