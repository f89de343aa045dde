#include "tools/doctor/findings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "engine/io/make_io.h"
#include "engine/node/io_choice.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

constexpr const char* kDoesNotStart = "the node does not start";

/// For a line of the engine, which has its remedy behind the last `separator`.
Finding finding_of_line(Finding::Level level, const std::string& line, std::string_view separator,
                        std::string cost) {
  const std::size_t at = line.rfind(separator);
  return {level, line.substr(0, at), std::move(cost),
          at == line.npos ? line : line.substr(at + separator.size())};
}

Finding judge_ring(const ProcessFacts& facts, const Config& config) {
  using enum Finding::Level;
  if (config.io_backend == IoBackend::kEpoll) return {kOk, "not needed with --io epoll"};
  if (config.io_backend == IoBackend::kAuto && std::getenv("SLUICE_IO") != nullptr) {
    if (const auto chosen = choose_io(config); !chosen)
      return finding_of_line(kFailure, chosen.error(), "; ", kDoesNotStart);
  }
  if (facts.has_ring) return {kOk, "allowed"};
  const std::string cost = "the node uses epoll, which is as safe and needs more processor time";
  if (facts.ring_error == 0) {
    return {kWarning, "the running node has no ring", cost, "see the line 'uses epoll' in its log"};
  }
  const bool insists = config.io_backend == IoBackend::kUring;
  return finding_of_line(insists ? kFailure : kWarning, io::explain_io_error(facts.ring_error),
                         "; ", insists ? kDoesNotStart : cost);
}

Finding judge_open_files(const ProcessFacts& facts, const Config& config) {
  using enum Finding::Level;
  const std::size_t others = std::max<std::size_t>(config.peers.size(), 1) - 1;
  const auto connections = connections_within(config, config.shards, others, facts.limits);
  if (!connections) return finding_of_line(kFailure, connections.error(), ": ", kDoesNotStart);
  const std::string text = fmt::format("the limit is {}", facts.limits.descriptors);
  if (*connections >= config.connections_max) return {kOk, text};
  return {kWarning, text,
          fmt::format("each thread takes about {} connections, and not {}", *connections,
                      config.connections_max),
          "raise the limit (ulimit -n, LimitNOFILE=)"};
}

Finding judge_memory(const ProcessFacts& facts, const Config& config) {
  using enum Finding::Level;
  if (const auto why = memory_problem(config, config.shards, facts.limits); !why.empty()) {
    return finding_of_line(kFailure, why, ": ", kDoesNotStart);
  }
  const std::uint64_t needed_bytes = memory_needed(config, config.shards);
  std::string text = fmt::format("a node with {} needs {} MiB; the machine has {} MiB",
                                 counted(config.shards, "thread"), needed_bytes >> 20,
                                 facts.limits.memory_bytes >> 20);
  if (!facts.cgroup.memory_bytes) return {kOk, text};
  const auto allowed_bytes = static_cast<std::uint64_t>(*facts.cgroup.memory_bytes);
  text += fmt::format(", its cgroup allows {} MiB", allowed_bytes >> 20);
  if (needed_bytes <= allowed_bytes) return {kOk, text};
  return {kFailure, text, "under load the kernel kills or stalls the node",
          "raise the limit (MemoryMax=, MemoryHigh=, --memory), or lower --tail-bytes"};
}

Finding judge_huge_pages(const ProcessFacts& facts) {
  using enum Finding::Level;
  if (!facts.has_huge_pages) return {kUnknown, "the kernel does not say if it has them"};
  if (*facts.has_huge_pages) return {kOk, "transparent huge pages are available"};
  return {kWarning, "transparent huge pages are off", "large writes take up to half as long again",
          "write madvise to /sys/kernel/mm/transparent_hugepage/enabled, and do not disable them "
          "for this process"};
}

Finding judge_cores(const ProcessFacts& facts, const Config& config) {
  using enum Finding::Level;
  std::string text = counted(config.shards, "thread") + " on " + counted(facts.cores, "core");
  const double cores = facts.cores, quota = facts.cgroup.cores.value_or(cores);
  if (quota < cores) text += fmt::format(", with a cgroup quota of {:.3g}", quota);
  if (config.shards > std::min(quota, cores)) {
    return {kWarning, text, "under load the threads must pause, and commits wait for them",
            "allow a core for each thread (CPUQuota=, --cpus), or start with fewer --shards"};
  }
  if (quota < cores && config.busy_poll_us > 0) {
    return {kWarning, text, "polling uses up the quota", "set --busy-poll-us 0"};
  }
  return {kOk, text};
}

Finding judge_tasks(const ProcessFacts& facts, const Config& config) {
  using enum Finding::Level;
  if (!facts.cgroup.tasks) return {kOk, "no cgroup limits them"};
  // A shard has its loop and up to 24 threads for files. The node has a few more, for its log and
  // signals.
  const std::uint32_t wanted = 25 * config.shards + 16;
  const std::string text = fmt::format("the cgroup allows {:.0f}", *facts.cgroup.tasks);
  if (*facts.cgroup.tasks >= wanted) return {kOk, text};
  return {kWarning, text, "writes wait for each other, or the node does not start",
          fmt::format("allow {} (TasksMax=, --pids-limit)", wanted)};
}

Finding judge_clock(const ClockFacts& facts) {
  using enum Finding::Level;
  if (!facts.is_synchronised) return {kUnknown, "this process may not ask if it is synchronised"};
  if (*facts.is_synchronised) return {kOk, "synchronised"};
  return {kWarning, "not synchronised",
          "commits are safe, but the times of entries drift, and --retain-age deletes nothing if "
          "the nodes differ by a minute",
          "run chrony or systemd-timesyncd"};
}

Finding judge_clock_source(const ClockFacts& facts) {
  using enum Finding::Level;
  if (facts.source.empty()) return {kUnknown, "the kernel does not name it"};
  if (facts.source != "hpet" && facts.source != "acpi_pm") return {kOk, facts.source};
  return {kWarning, facts.source,
          "a node reads the clock in each round, and this one needs a system call",
          "see in the kernel's log (dmesg) why it does not use tsc"};
}

Finding judge_port(const AddressFacts& own, const MachineFacts& facts) {
  using enum Finding::Level;
  if (own.problem != Errc::kOk) {
    return {kFailure, own.address + " does not resolve", kDoesNotStart,
            "choose an address of this machine"};
  }
  const bool is_of_node =
      own.bind_error == EADDRINUSE && facts.directory && facts.directory->node_process != 0;
  if (own.bind_error != 0 && !is_of_node) {
    return {kFailure,
            fmt::format("cannot listen on {}: {}", own.address, std::strerror(own.bind_error)),
            kDoesNotStart,
            own.bind_error == EADDRINUSE
                ? "stop the program that has the port (ss -ltnp), or choose another. If it is this "
                  "node, all is well: doctor cannot see that from another container, or on btrfs"
                : "choose an address of this machine, and a port above 1023"};
  }
  if (own.is_ephemeral) {
    return {kWarning, own.address + " is in the range of ports for outgoing connections",
            "one of them can take the port while the node restarts",
            "choose a lower port, or add it to sysctl net.ipv4.ip_local_reserved_ports"};
  }
  return {kOk, own.address + (is_of_node ? " is in use, and the node runs" : " is free")};
}

Finding judge_names(const MachineFacts& facts) {
  using enum Finding::Level;
  constexpr std::uint64_t kSlowLookupNs = 1'000'000'000;
  if (facts.peers.empty()) return {kUnknown, "give --peer or --join"};
  std::vector<std::string> missing, local, slow;
  for (const AddressFacts& peer : facts.peers) {
    if (peer.problem != Errc::kOk) missing.push_back(peer.address);
    if (peer.is_loopback) local.push_back(peer.address);
    if (peer.lookup_ns >= kSlowLookupNs) slow.push_back(peer.address);
  }
  if (!missing.empty()) {
    return {kWarning, fmt::format("no address for {}", fmt::join(missing, ", ")),
            "the node cannot reach these, and a new cluster waits for them",
            "correct the names, or add them to the DNS or /etc/hosts"};
  }
  // Debian gives a machine's own name the address 127.0.1.1.
  const bool has_remote = local.size() < facts.peers.size();
  if (local.empty() && facts.listen && facts.listen->is_loopback)
    local.push_back(facts.listen->address);
  if (has_remote && !local.empty()) {
    return {kWarning, fmt::format("only this machine reaches {}", fmt::join(local, ", ")),
            "nodes on other machines cannot connect there",
            "use an address of the network, or correct the name in /etc/hosts"};
  }
  if (slow.empty()) return {kOk, "all resolve"};
  return {kWarning, fmt::format("it takes more than a second to look up {}", fmt::join(slow, ", ")),
          "lost connections come back that much later",
          "check the name servers in /etc/resolv.conf"};
}

/// Returns the shards and the reserve that the busiest of `count` data directories gets.
Config share_of_one_directory(Config config, std::size_t count) {
  if (count == 1) return config;
  const auto shards = static_cast<std::uint32_t>((config.shards + count - 1) / count);
  config.disk_reserve_bytes =
      (config.disk_reserve_bytes * shards + config.shards - 1) / config.shards;
  config.shards = shards;
  return config;
}

/// Precondition: `facts` has a first directory.
template <class Judge>
Finding worst_of_directories(const MachineFacts& facts, const Judge& judge) {
  Finding worst = judge(*facts.directory);
  if (facts.extra_directories.empty()) return worst;
  const std::string* path = &facts.directory->path;
  for (const DataDirFacts& each : facts.extra_directories) {
    Finding finding = judge(each);
    if (finding.level <= worst.level) continue;
    worst = std::move(finding);
    path = &each.path;
  }
  if (!worst.text.contains(*path)) worst.text = *path + ": " + worst.text;
  return worst;
}

}  // namespace

std::vector<Finding> judge_machine(const MachineFacts& facts, Config config) {
  const auto& directory = facts.directory;
  if (directory && config.shards == 0) config.shards = directory->shards;
  if (config.shards == 0) {
    config.shards = default_shards(config, facts.process.cores, facts.process.cgroup).count;
  }
  fit_to_machine(config, config.shards, facts.process.cores, facts.process.cgroup,
                 facts.process.limits);
  std::vector<Finding> findings;
  const auto add = [&](std::string_view check, Finding finding) {
    findings.emplace_back(std::move(finding)).check = check;
  };
  const Finding no_directory{Finding::Level::kUnknown, "give --data-dir"};
  const Config share = share_of_one_directory(config, 1 + facts.extra_directories.size());
  const auto judge_share = [&](const DataDirFacts& each) { return judge_space(each, share); };
  add("directory", directory ? worst_of_directories(facts, judge_access) : no_directory);
  add("filesystem", directory ? worst_of_directories(facts, judge_filesystem) : no_directory);
  add("space", directory ? worst_of_directories(facts, judge_share) : no_directory);
  add("write_cache", directory ? worst_of_directories(facts, judge_write_cache) : no_directory);
  add("io_uring", judge_ring(facts.process, config));
  add("open_files", judge_open_files(facts.process, config));
  add("memory", judge_memory(facts.process, config));
  add("huge_pages", judge_huge_pages(facts.process));
  add("cores", judge_cores(facts.process, config));
  add("threads", judge_tasks(facts.process, config));
  add("clock", judge_clock(facts.clock));
  add("clock_source", judge_clock_source(facts.clock));
  add("port", facts.listen ? judge_port(*facts.listen, facts)
                           : Finding{Finding::Level::kUnknown, "give --listen"});
  if (facts.metrics) add("metrics_port", judge_port(*facts.metrics, facts));
  add("names", judge_names(facts));
  add("node_files", directory ? judge_store(facts.store, config) : no_directory);
  add("certificates", judge_certificates(facts, config));
  add("audit_log", judge_audit_log(facts.audit, config));
  return findings;
}

}  // namespace sluice::tools
