#include "tools/doctor/facts.h"

#include <sched.h>
#include <sys/timex.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>

#include "engine/access/exposure.h"
#include "engine/io/make_io.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

/// Returns a soft limit in the text of /proc/PID/limits; 0: unlimited.
std::uint64_t soft_limit(const std::string& limits, std::string_view name) {
  const std::size_t at = limits.find(name);
  std::uint64_t value = 0;
  if (at != std::string::npos) std::istringstream(limits.substr(at + name.size())) >> value;
  return value;
}

/// Empty: this user may not look into the process.
std::optional<bool> holds_ring(const fs::path& process) {
  std::error_code error, gone;
  std::optional<bool> holds;
  for (fs::directory_iterator at(process / "fd", error), end; !error && at != end;
       at.increment(error)) {
    if (fs::read_symlink(at->path(), gone) == "anon_inode:[io_uring]") return true;
    if (!gone) holds = false;
  }
  return holds;
}

/// They can be off for the machine, or for one process (PR_SET_THP_DISABLE).
std::optional<bool> has_huge_pages(const fs::path& process) {
  const auto mode = read_text_file("/sys/kernel/mm/transparent_hugepage/enabled");
  if (!mode) return std::nullopt;
  const auto status = read_text_file(process / "status");
  return !mode->contains("[never]") && !(status && status->contains("THP_enabled:\t0"));
}

/// `id` 0: this process.
ProcessFacts process_facts(int id) {
  const fs::path process = fs::path("/proc") / (id == 0 ? "self" : std::to_string(id));
  ProcessFacts facts;
  const std::optional<bool> holds = id == 0 ? std::nullopt : holds_ring(process);
  facts.has_ring =
      holds ? *holds : io::make_io({.backend = io::Backend::kUring}, facts.ring_error).has_value();
  facts.has_huge_pages = has_huge_pages(process);
  cpu_set_t cores;
  if (::sched_getaffinity(id, sizeof cores, &cores) == 0)
    facts.cores = static_cast<std::uint32_t>(CPU_COUNT(&cores));
  raise_open_files();  // as a node does
  facts.limits = process_limits();
  if (const auto limits = read_text_file(process / "limits")) {
    facts.limits.descriptors = soft_limit(*limits, "Max open files");
    facts.limits.address_bytes = soft_limit(*limits, "Max address space");
  }
  facts.cgroup = cgroup_limits(read_text_file(process / "cgroup").value_or(""));
  return facts;
}

ClockFacts clock_facts() {
  ClockFacts facts;
  // The kernel raises the bound of the error until a time service lowers it. It stops at 16 s.
  constexpr long kErrorUsMax = 16'000'000;
  timex state{};  // without a mode, the call only reads
  if (::adjtimex(&state) >= 0) facts.is_synchronised = state.maxerror < kErrorUsMax;
  std::ifstream("/sys/devices/system/clocksource/clocksource0/current_clocksource") >> facts.source;
  return facts;
}

bool is_ephemeral_port(std::uint64_t port) {
  std::uint64_t first = 1, last = 0;
  std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first >> last;
  if (port < first || port > last) return false;
  std::ifstream reserved("/proc/sys/net/ipv4/ip_local_reserved_ports");  // "40000,41000-41009"
  for (std::string range; std::getline(reserved, range, ',');) {
    const int count = std::sscanf(range.c_str(), "%lu-%lu", &first, &last);
    if (count > 0 && port >= first && port <= (count == 2 ? last : first)) return false;
  }
  return true;
}

AddressFacts address_facts(io::Io& io, const std::string& address, bool is_own) {
  AddressFacts facts{.address = address};
  const std::uint64_t begin_ns = monotonic_ns();
  const Result<io::Endpoint> endpoint = io.resolve(address);
  facts.lookup_ns = monotonic_ns() - begin_ns;
  facts.problem = endpoint ? Errc::kOk : endpoint.error();
  facts.is_loopback = endpoint && !access::is_beyond_loopback(*endpoint);
  if (!endpoint || !is_own) return facts;
  if (const auto socket = io.bind(*endpoint, facts.bind_error)) io.close(*socket);
  facts.is_ephemeral =
      is_ephemeral_port(parse_number(address.substr(address.rfind(':') + 1)).value_or(0));
  return facts;
}

}  // namespace

MachineFacts machine_facts(const Config& config, const std::string& metrics_address) {
  int error = 0;
  const auto made = io::make_io({.backend = io::Backend::kEpoll}, error);
  if (!made) throw Failure(io::explain_io_error(error));
  MachineFacts facts;
  if (!config.data_dir.empty()) facts.directory = directory_facts(**made, config.data_dir);
  if (facts.directory) facts.store = store_facts(**made, config);
  if (facts.directory)
    facts.extra_directories = extra_directory_facts(**made, config, *facts.directory);
  if (!config.tls_dir.empty()) facts.certificates = certificate_facts(config.tls_dir);
  if (!config.audit_log.empty() || (facts.certificates && facts.directory))
    facts.audit = audit_facts(config);
  facts.process = process_facts(facts.directory ? facts.directory->node_process : 0);
  facts.clock = clock_facts();
  if (!config.listen.empty()) facts.listen = address_facts(**made, config.listen, /*is_own=*/true);
  if (!metrics_address.empty())
    facts.metrics = address_facts(**made, metrics_address, /*is_own=*/true);
  for (const PeerAddress& peer : config.peers) {
    facts.peers.push_back(address_facts(**made, peer.address, /*is_own=*/false));
  }
  return facts;
}

}  // namespace sluice::tools
