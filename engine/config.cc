#include "engine/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <vector>

#include "wire/address.h"
#include "wire/cluster_identity.h"
#include "wire/feature_set.h"
#include "wire/units.h"

namespace sluice {
namespace {

constexpr std::uint64_t kMicrosecond = 1'000;
constexpr std::uint64_t kMillisecond = 1'000'000;
constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::uint64_t kBlock = 4096;

struct Unit {
  std::string_view name;
  std::uint64_t ns;
};
constexpr Unit kUnits[] = {{"s", kSecond}, {"ms", kMillisecond}, {"us", kMicrosecond}};

std::string outside(std::string_view field, std::uint64_t value, std::uint64_t min,
                    std::uint64_t max) {
  if (value >= min && value <= max) return {};
  return fmt::format("{} is {}: choose {} to {}", field, value, min, max);
}

std::string problem_of_identity(const Config& config) {
  if (config.node_id == kNoNode && !(config.peers.empty() && config.catalogue.empty()))
    return "node_id is missing: number the nodes from 1";
  if (config.cluster_name.empty() || config.cluster_name.size() > 64)
    return "the cluster's name must have 1 to 64 characters";
  if (!config.cluster_identity.empty() && parse_cluster_identity(config.cluster_identity) == 0)
    return fmt::format(
        "cluster_identity \"{}\" is not the 16 hexadecimal digits that 'sluice status --identity' "
        "prints",
        config.cluster_identity);
  if (config.data_dir.empty()) return "data_dir is missing: name the directory of this node";
  if (std::ranges::any_of(config.extra_data_dirs, &std::string::empty))
    return "extra_data_dirs has an empty path: name a directory, or leave it out";
  if (!is_address(config.listen, /*port_may_be_zero=*/true))
    return fmt::format("listen address \"{}\" is not of the form HOST:PORT", config.listen);
  return {};
}

std::string problem_of_addresses(const Config& config) {
  if (config.seeds.size() > 7) return "more than 7 seeds are given: a few members are enough";
  std::vector<std::string> addresses = config.seeds;
  if (!config.address.empty()) addresses.push_back(config.address);
  for (const std::string& address : addresses) {
    if (!is_address(address) || address.size() > PeerAddress::kBytesMax) {
      return fmt::format(
          "the address \"{}\" is not of the form HOST:PORT, with up to {} characters", address,
          PeerAddress::kBytesMax);
    }
  }
  return {};
}

std::string problem_of_peers(const Config& config) {
  if (config.peers.empty()) return {};  // the data directory names them
  if (config.peers.size() > 64)
    return fmt::format(
        "{} peers are given: a cluster begins with 1 to 7 nodes, or with up to 64 after a restore",
        config.peers.size());
  for (std::size_t i = 0; i < config.peers.size(); ++i) {
    const PeerAddress& peer = config.peers[i];
    if (peer.node == kNoNode) return "a peer has the id 0: number the nodes from 1";
    if (peer.address.size() > PeerAddress::kBytesMax)
      return fmt::format("the address of peer {} has {} characters: choose one with {} or less",
                         peer.node.value(), peer.address.size(), PeerAddress::kBytesMax);
    // A cluster of one never dials itself, so its port may be left to the system.
    if (!is_address(peer.address, /*port_may_be_zero=*/config.peers.size() == 1))
      return fmt::format("the address \"{}\" of peer {} is not of the form HOST:PORT", peer.address,
                         peer.node.value());
    for (std::size_t j = 0; j < i; ++j) {
      if (config.peers[j].node == peer.node)
        return fmt::format("peer {} is given twice: name each member once", peer.node.value());
      if (config.peers[j].address == peer.address)
        return fmt::format("peers {} and {} have the same address {}: give each its own",
                           config.peers[j].node.value(), peer.node.value(), peer.address);
    }
  }
  if (std::ranges::find(config.peers, config.node_id, &PeerAddress::node) == config.peers.end())
    return fmt::format(
        "the peers do not name this node ({}): list every member of the cluster, this one too",
        config.node_id.value());
  return {};
}

std::string problem_of_sizes(const Config& config) {
  const std::uint64_t batch = config.batch_bytes_max;
  for (const std::string& line : {
           outside("groups", config.groups, 0,
                   config.catalogue.empty() ? kGroupsMax : kGroupNumbersMax),
           outside("shards", config.shards, 0, kNodeShardsMax),
           outside("the number of extra_data_dirs", config.extra_data_dirs.size(), 0,
                   kDataDirsMax - 1),
           config.shards == 0 ? std::string()
                              : data_dirs_problem(1 + config.extra_data_dirs.size(), config.shards),
           outside("batch_bytes_max", batch, 4096, 16u << 20),
           outside("segment_bytes", config.segment_bytes, 1u << 20, 2ull << 30),
           outside("disk_reserve_bytes", config.disk_reserve_bytes, 0, 1ull << 40),
           outside("retain_bytes", config.retain_bytes, 0, 1ull << 60),
           outside("retain_age_ns", config.retain_age_ns, 0, 1ull << 62),
           outside("writes_inflight_max", config.writes_inflight_max, 1, 16),
           config.tail_bytes == 0 ? std::string()
                                  : outside("tail_bytes", config.tail_bytes, 1u << 20, 1ull << 40),
           outside("send_queue_bytes_max", config.send_queue_bytes_max, 1u << 16, 1ull << 40),
           outside("connections_max", config.connections_max, 16, 1u << 20),
           outside("inflight_bytes_max", config.inflight_bytes_max, 1u << 16, 1ull << 40),
           outside("catch_up_bytes_per_s_min", config.catch_up_bytes_per_s_min, 1u << 20,
                   1ull << 40),
           outside("uncommitted_bytes_max", config.uncommitted_bytes_max, 1u << 16, 1ull << 40),
           outside("producers_max", config.producers_max, 1, 1u << 20),
           outside("audit_bytes_max", config.audit_bytes_max, 1u << 20, 1ull << 40),
           config.scrub_period_ns == 0 ? std::string()
                                       : outside("scrub_period_ns", config.scrub_period_ns, kSecond,
                                                 366 * 24 * 3600 * kSecond),
           config.erase_period_ns == 0 ? std::string()
                                       : outside("erase_period_ns", config.erase_period_ns, kSecond,
                                                 366 * 24 * 3600 * kSecond),
           rule_of(ClusterSetting::kAutoMembership)->allows(config.auto_membership)
               ? std::string()
               : "auto_membership must be 0, 3 or 5",
           outside("replace_after_ns", config.replace_after_ns, kSecond, 366 * 24 * 3600 * kSecond),
           outside("compaction_threads", config.compaction_threads, 0, 16),
           outside("busy_poll_us", config.busy_poll_us, 0, 1'000),
           config.commit_bytes == 0 ? std::string()
                                    : outside("commit_bytes", config.commit_bytes, 4096, 1u << 20),
           config.commit_wait_us == kCommitWaitAutomatic
               ? std::string()
               : outside("commit_wait_us", config.commit_wait_us, 0, 100'000),
       })
    if (!line.empty()) return line;
  // For a node that joins, `groups` includes the deleted ones.
  if (config.shards != 0 && config.catalogue.empty()) {
    if (std::string line = groups_problem(config.groups, config.shards); !line.empty()) return line;
  }
  if (batch % 8 != 0) return "batch_bytes_max must be a multiple of 8";
  if (config.segment_bytes % kBlock != 0) return "segment_bytes must be a multiple of 4096";
  // A chunk holds a whole batch, its own header and descriptors; a segment holds four chunks.
  const std::uint64_t segment_bytes_min = 4 * ((batch + 3 * kBlock - 1) / kBlock * kBlock);
  struct Size {
    const char* name;
    std::uint64_t value, min;
  };
  // All at once, or each start would find the next one.
  std::string small;
  for (const Size& size : {Size{"segment_bytes", config.segment_bytes, segment_bytes_min},
                           Size{"send_queue_bytes_max", config.send_queue_bytes_max, batch},
                           Size{"inflight_bytes_max", config.inflight_bytes_max, batch},
                           Size{"uncommitted_bytes_max", config.uncommitted_bytes_max, batch}})
    if (size.value < size.min)
      small += fmt::format("{}{} at least {} (it is {})", small.empty() ? "" : ", ", size.name,
                           size.min, size.value);
  return small.empty() ? "" : fmt::format("with batch_bytes_max {} choose {}", batch, small);
}

std::string problem_of_times(const Config& config) {
  for (const std::string& line : {
           outside("tick_ms", config.tick_ms, 1, 1'000),
           outside("heartbeat_ms", config.heartbeat_ms, config.tick_ms, 60'000),
           outside("election_timeout_ms", config.election_timeout_ms,
                   2 * std::uint64_t{config.heartbeat_ms}, 600'000),
       })
    if (!line.empty()) return line;
  if (config.fsync.kind == FsyncPolicy::Kind::kInterval &&
      (config.fsync.interval_ns < kMillisecond || config.fsync.interval_ns > 60 * kSecond))
    return fmt::format("the fsync interval is {}: choose 1ms to 60s",
                       config.fsync.to_string().substr(sizeof("interval=") - 1));
  return {};
}

}  // namespace

std::string groups_problem(std::uint32_t groups, std::uint32_t shards) {
  const std::uint32_t shards_min = (groups + kGroupsPerShardMax - 1) / kGroupsPerShardMax;
  if (shards >= shards_min) return {};
  return fmt::format("{} groups are too many for {} shard{}: {} fit; use more --shards, {} or more",
                     groups, shards, shards == 1 ? "" : "s", shards * kGroupsPerShardMax,
                     shards_min);
}

std::string data_dirs_problem(std::size_t directories, std::uint32_t shards) {
  if (shards >= directories) return {};
  return fmt::format(
      "{0} data directories are too many for {1} shard{2}, because a shard uses only one: use "
      "--shards {0} or more",
      directories, shards, shards == 1 ? "" : "s");
}

Result<FsyncPolicy> FsyncPolicy::parse(std::string_view text) {
  if (text == "always") return FsyncPolicy{Kind::kAlways, 0};
  if (text == "never") return FsyncPolicy{Kind::kNever, 0};
  constexpr std::string_view kPrefix = "interval=";
  if (!text.starts_with(kPrefix)) return fail(Errc::kInvalidRequest);
  const auto interval_ns = ns_in(text.substr(kPrefix.size()));
  if (!interval_ns || *interval_ns > 3600 * kSecond) return fail(Errc::kInvalidRequest);
  return FsyncPolicy{Kind::kInterval, *interval_ns};
}

std::string FsyncPolicy::to_string() const {
  if (kind == Kind::kAlways) return "always";
  if (kind == Kind::kNever) return "never";
  for (const Unit& unit : kUnits)
    if (interval_ns != 0 && interval_ns % unit.ns == 0)
      return fmt::format("interval={}{}", interval_ns / unit.ns, unit.name);
  return fmt::format("interval={}us", interval_ns / kMicrosecond);
}

std::string Config::problem() const {
  for (auto* check : {problem_of_identity, problem_of_addresses, problem_of_peers, problem_of_sizes,
                      problem_of_times})
    if (std::string line = check(*this); !line.empty()) return line;
  return {};
}

}  // namespace sluice
