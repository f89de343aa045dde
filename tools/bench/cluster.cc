#include "tools/bench/cluster.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>
#include <system_error>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/system/child.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

constexpr int kStopMs = 10'000;  // after SIGTERM, before SIGKILL

/// A fresh directory in `place`, which is made if it is missing.
std::string make_directory(const std::string& place) {
  std::error_code ignored;
  fs::create_directories(place, ignored);  // mkdtemp tells what is wrong
  std::string path = fs::absolute(place).lexically_normal() / "sluice-bench-XXXXXX";
  if (::mkdtemp(path.data()) != nullptr) return path;
  throw Failure(fmt::format("cannot make a directory in {}: {} (choose another --data-dir)", place,
                            std::strerror(errno)));
}

/// In each directory of a benchmark. It is locked while the benchmark runs, so that another one can
/// tell what is left over. A directory without this file is kept for its owner.
constexpr const char* kLockName = "bench.lock";

/// Throws Failure.
int lock_directory(const std::string& directory) {
  // Locked before it has its name: nobody takes this directory for a leftover in between.
  const std::string name = directory + "/" + kLockName, draft = name + ".new";
  const int lock = ::open(draft.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) == 0 &&
      ::rename(draft.c_str(), name.c_str()) == 0)
    return lock;
  throw Failure(fmt::format("cannot lock {}: {}", directory, std::strerror(errno)));
}

std::uint64_t free_bytes(const std::string& directory) {
  struct statvfs info{};
  if (::statvfs(directory.c_str(), &info) != 0) return ~std::uint64_t{0};
  return std::uint64_t{info.f_bavail} * info.f_frsize;
}

bool port_is_free(std::uint16_t port) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return false;
  const int on = 1;
  (void)::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  const bool free = ::bind(socket, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
                    ::listen(socket, 1) == 0;
  ::close(socket);
  return free;
}

/// Starts `program`, with its output in the file `log`. Returns 0 or an errno.
int spawn(const std::string& program, const std::vector<std::string>& arguments,
          const std::string& log, pid_t& pid) {
  const int output = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (output < 0) return errno;
  const int input = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  // A Ctrl-C at the terminal is for the benchmark, which stops the nodes.
  const auto child = system::start_child(arguments, {.program = program,
                                                     .input = input,
                                                     .output = output,
                                                     .errors = output,
                                                     .has_own_group = true});
  ::close(input);
  ::close(output);
  if (!child) return child.error();
  pid = *child;
  return 0;
}

void sleep_ms(long ms) {
  const timespec time{ms / 1000, ms % 1000 * 1'000'000};
  (void)::nanosleep(&time, nullptr);
}

/// Includes io_uring's workers (proc_pid_io(5)).
std::optional<std::uint64_t> bytes_written_by(pid_t pid) {
  std::ifstream file(fmt::format("/proc/{}/io", pid));
  std::string name;
  for (std::uint64_t count = 0; file >> name >> count;)
    if (name == "write_bytes:") return count;
  return {};
}

}  // namespace

std::vector<std::string> remove_leftovers(const std::string& place) {
  std::vector<std::string> removed;
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(place, error)) {
    if (!entry.path().filename().string().starts_with("sluice-bench-")) continue;
    const int lock = ::open((entry.path() / kLockName).c_str(), O_WRONLY | O_CLOEXEC);
    if (lock < 0) continue;
    std::error_code failed;
    if (::flock(lock, LOCK_EX | LOCK_NB) == 0) fs::remove_all(entry.path(), failed);
    if (!fs::exists(entry.path(), error)) removed.push_back(entry.path());
    ::close(lock);
  }
  return removed;
}

bool on_tmpfs(const std::string& directory) {
  struct statfs info{};
  return ::statfs(directory.c_str(), &info) == 0 &&
         (info.f_type == TMPFS_MAGIC || info.f_type == RAMFS_MAGIC);
}

std::string default_data_dir() {
  for (const char* place : {"/var/tmp", "."})
    if (!on_tmpfs(place) && ::access(place, W_OK) == 0) return place;
  return "/tmp";
}

std::vector<std::uint16_t> free_ports(std::uint32_t count) {
  std::random_device random;
  std::uniform_int_distribution<int> below_ephemeral(10'240, 32'000);
  std::vector<std::uint16_t> ports;
  for (int tries = 0; ports.size() < count && tries < 10'000; ++tries) {
    const auto port = static_cast<std::uint16_t>(below_ephemeral(random));
    if (std::ranges::find(ports, port) == ports.end() && port_is_free(port)) ports.push_back(port);
  }
  if (ports.size() < count) throw Failure("no free ports on 127.0.0.1");
  return ports;
}

BenchCluster::BenchCluster(const Options& options) : options_(options) {
  std::random_device random;
  name_ = fmt::format("bench-{:08x}", random());
  const std::string place = options.data_dir.empty() ? default_data_dir() : options.data_dir;
  for (const std::string& leftover : remove_leftovers(place))
    fmt::print(stderr, "removed {}, which a benchmark left that was killed\n", leftover);
  directory_ = make_directory(place);
  try {
    if (!options.keep) lock_ = lock_directory(directory_);
    if (const std::uint64_t free = free_bytes(directory_); free < options.space_bytes)
      throw Failure(fmt::format(
          "{} in {} need about {} MiB, and {} MiB are free: name another --data-dir, or keep "
          "less (--retain, --segment-bytes)",
          counted(options.nodes, "node"), place, options.space_bytes >> 20, free >> 20));
    std::vector<std::string> peers;
    for (const std::uint16_t port : free_ports(options.nodes)) {
      addresses_.push_back(fmt::format("127.0.0.1:{}", port));
      peers.push_back(fmt::format("--peer={}={}", addresses_.size(), addresses_.back()));
    }
    if (options.without_first) pids_.push_back(0);
    for (auto node = static_cast<std::uint32_t>(pids_.size() + 1); node <= options.nodes; ++node)
      start_node(node, peers);
  } catch (...) {
    clear_away();
    throw;
  }
}

BenchCluster::~BenchCluster() { clear_away(); }

void BenchCluster::clear_away() {
  stop_nodes();
  std::error_code ignored;
  if (!options_.keep) fs::remove_all(directory_, ignored);
  if (lock_ >= 0) ::close(lock_);
  lock_ = -1;
}

std::vector<std::string> BenchCluster::shard_directories(std::uint32_t shards) const {
  std::vector<std::string> directories;
  for (std::uint32_t node = 1; node <= options_.nodes; ++node) {
    for (std::uint32_t shard = 0; shard < shards; ++shard)
      directories.push_back(fmt::format("{}/node-{}/shard-{}", directory_, node, shard));
  }
  return directories;
}

bool BenchCluster::disk_is_full(std::uint64_t segment_bytes) const {
  return free_bytes(directory_) < segment_bytes;
}

void BenchCluster::start_node(std::uint32_t node, const std::vector<std::string>& peers) {
  std::vector<std::string> arguments = {"sluice",
                                        "serve",
                                        fmt::format("--node-id={}", node),
                                        "--cluster-id=" + name_,
                                        fmt::format("--data-dir={}/node-{}", directory_, node),
                                        "--listen=" + addresses_[node - 1],
                                        fmt::format("--die-with-parent={}", ::getpid())};
  arguments.insert(arguments.end(), peers.begin(), peers.end());
  arguments.insert(arguments.end(), options_.serve_options.begin(), options_.serve_options.end());
  pid_t pid = 0;
  const std::string program = options_.program.empty() ? "/proc/self/exe" : options_.program;
  const int error =
      spawn(program, std::move(arguments), fmt::format("{}/node-{}.log", directory_, node), pid);
  if (error != 0)
    throw Failure(fmt::format("cannot start node {}: {}", node, std::strerror(error)));
  pids_.push_back(pid);
}

void BenchCluster::check_alive() {
  for (std::uint32_t node = 1; node <= pids_.size(); ++node) {
    pid_t& pid = pids_[node - 1];
    if (pid == 0 || ::waitpid(pid, nullptr, WNOHANG) != pid) continue;
    pid = 0;
    throw Failure(fmt::format("node {} ended: {}", node, last_words(node)));
  }
}

std::string BenchCluster::last_words(std::uint32_t node) const {
  std::ifstream file(fmt::format("{}/node-{}.log", directory_, node));
  std::string line, last = "it wrote nothing";
  while (std::getline(file, line))
    if (!line.empty()) last = line;
  return last;
}

void BenchCluster::stop_nodes() {
  for (const pid_t pid : pids_)
    if (pid != 0) ::kill(pid, SIGTERM);
  int waited_ms = 0;
  for (pid_t& pid : pids_) {
    while (pid != 0 && ::waitpid(pid, nullptr, WNOHANG) == 0) {
      if (waited_ms >= kStopMs) ::kill(pid, SIGKILL);
      sleep_ms(5);
      waited_ms += 5;
    }
    pid = 0;
  }
}

std::uint64_t BenchCluster::cpu_ns() const {
  std::uint64_t sum = 0;
  for (const pid_t pid : pids_) sum += pid == 0 ? 0 : process_cpu_ns(pid);
  return sum;
}

std::optional<std::uint64_t> BenchCluster::written_bytes() const {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < pids_.size(); ++i) {
    const auto bytes = bytes_written_by(i == 0 && options_.without_first ? ::getpid() : pids_[i]);
    if (!bytes) return {};
    sum += *bytes;
  }
  return sum;
}

}  // namespace sluice::tools
