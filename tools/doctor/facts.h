// The facts that `sluice doctor` collects. findings.h judges them. An `error` is an errno, or 0.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/node/cgroup.h"
#include "engine/node/resources.h"
#include "tools/node/inspect_files.h"
#include "tools/tune/disk_facts.h"

namespace sluice::tools {

struct DataDirFacts {
  std::string path;           // the data directory, or the nearest one above it that exists
  int error = 0;              // why this user cannot write there
  bool lacks_parent = false;  // a start makes the directory, but none above it
  std::uint32_t shards = 0;   // 0: it has no log yet
  int node_process = 0;       // of the node that runs there; 0: none
  std::uint64_t used_bytes = 0, available_bytes = 0;  // of the filesystem
  DiskFacts disk;
  std::optional<io::FileTraits> traits;
  std::optional<std::uint64_t> write_ns;  // the median of a few small durable writes
};

/// They are those of the running node, or else those of a node that would start in this shell.
struct ProcessFacts {
  bool has_ring = false;
  int ring_error = 0;  // 0 without a ring: the running node has none
  std::uint32_t cores = 1;
  ProcessLimits limits;
  CgroupLimits cgroup;
  /// False: the kernel gives this process no transparent huge pages. Empty: it does not say.
  std::optional<bool> has_huge_pages;
};

struct ClockFacts {
  std::optional<bool> is_synchronised;
  std::string source;  // "tsc"; empty: not known
};

struct AddressFacts {
  std::string address;
  Errc problem = Errc::kOk;  // of Io::resolve()
  bool is_loopback = false;
  std::uint64_t lookup_ns = 0;
  // Only of the node's own address:
  int bind_error = 0;
  bool is_ephemeral = false;  // outgoing connections may take this port
};

/// The small files of a data directory that has been used.
struct StoreFacts {
  storage::DirectoryIdentity identity;
  bool is_below_floor = false;  // the next start raises it
  NodeFiles files;
  bool has_met_peers = false;
};

struct CertificateFacts {
  std::string problem{};  // why a node cannot start with them
  std::uint64_t origin = 0, expires_s = 0;
  bool ends_soon = false;
};

struct AuditFacts {
  std::string path;
  int error = 0, rename_error = 0;
};

struct MachineFacts {
  ProcessFacts process;
  ClockFacts clock;
  std::optional<DataDirFacts> directory;
  std::optional<AddressFacts> listen, metrics;
  std::vector<AddressFacts> peers;
  std::optional<StoreFacts> store;
  std::optional<CertificateFacts> certificates;
  std::optional<AuditFacts> audit;
  std::vector<DataDirFacts> extra_directories{};
};

/// Takes no lock, and writes only to a file without a name.
[[nodiscard]] DataDirFacts directory_facts(io::Io& io, const std::string& data_dir);
/// Returns those of the directories that `config` names, or else of those that the node remembers.
[[nodiscard]] std::vector<DataDirFacts> extra_directory_facts(io::Io& io, const Config& config,
                                                              const DataDirFacts& first);

// These change no file (start_facts.cc).
/// Nothing: the directory is new.
[[nodiscard]] std::optional<StoreFacts> store_facts(io::Io& io, const Config& config);
[[nodiscard]] CertificateFacts certificate_facts(const std::string& tls_dir);
[[nodiscard]] AuditFacts audit_facts(const Config& config);

/// Leaves out the directory and the port if `config` has none. Connects to nobody. Throws Failure.
[[nodiscard]] MachineFacts machine_facts(const Config& config, const std::string& metrics_address);

}  // namespace sluice::tools
