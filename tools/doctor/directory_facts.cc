// The facts of a data directory, and of the disk below it.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>

#include "engine/io/system_io.h"
#include "engine/storage/directory_survey.h"
#include "engine/storage/identity_version_3.h"
#include "tools/cli/files.h"
#include "tools/cli/usage.h"
#include "tools/doctor/facts.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

std::optional<std::uint64_t> median_write_ns(int fd) {
  std::array<char, 4096> block{};
  block.fill('x');  // some disks do not write zeros
  std::array<std::uint64_t, 9> times_ns{};
  for (std::uint64_t& time_ns : times_ns) {
    const std::uint64_t begin_ns = monotonic_ns();
    if (::pwrite(fd, block.data(), block.size(), 0) < 0) return {};
    time_ns = monotonic_ns() - begin_ns;
  }
  std::ranges::sort(times_ns);
  return times_ns[times_ns.size() / 2];
}

void try_a_file(io::Io& io, DataDirFacts& facts) {
  const int fd = ::open(facts.path.c_str(), O_TMPFILE | O_RDWR | O_DSYNC | O_CLOEXEC, 0600);
  if (fd < 0) return;
  facts.write_ns = median_write_ns(fd);
  facts.traits = io.file_traits(("/proc/self/fd/" + std::to_string(fd)).c_str());
  ::close(fd);
}

void look_for_node(const std::string& data_dir, DataDirFacts& facts) {
  const auto copy = [&](const char* name) {
    const std::string bytes = read_text_file(data_dir + name).value_or("");
    return storage::decode_node_record(std::as_bytes(std::span(bytes)));
  };
  if (const auto record = storage::newer_node_record(copy("/identity.a"), copy("/identity.b")))
    facts.shards = record->identity.shards;
  const std::string lock = data_dir + "/LOCK";
  const int fd = ::open(lock.c_str(), O_PATH | O_CLOEXEC);
  if (fd < 0) return;
  facts.node_process = std::max(io::lock_holder(fd), 0);
  ::close(fd);
  // Somebody may have started the node as root once.
  if (facts.error == 0 && ::eaccess(lock.c_str(), R_OK | W_OK) != 0) facts.error = errno;
}

}  // namespace

DataDirFacts directory_facts(io::Io& io, const std::string& data_dir) {
  std::error_code error;
  fs::path path = fs::absolute(data_dir, error).lexically_normal();
  DataDirFacts facts;
  facts.lacks_parent = !fs::exists((path / "").parent_path().parent_path(), error);
  while (!fs::exists(path, error) && path.has_relative_path()) path = path.parent_path();
  facts.path = path;
  if (::eaccess((path / ".").c_str(), R_OK | W_OK | X_OK) != 0) facts.error = errno;
  if (const fs::space_info space = fs::space(path, error); !error) {
    facts.used_bytes = space.capacity - space.free;
    facts.available_bytes = space.available;
  }
  facts.disk = disk_facts(path);
  look_for_node(data_dir, facts);
  try_a_file(io, facts);
  return facts;
}

std::vector<DataDirFacts> extra_directory_facts(io::Io& io, const Config& config,
                                                const DataDirFacts& first) {
  std::vector<std::string> paths = config.extra_data_dirs;
  if (paths.empty()) {
    paths = storage::linked_directories(config.data_dir);
    paths.erase(paths.begin());
  }
  std::vector<DataDirFacts> all;
  for (const std::string& path : paths)
    all.emplace_back(directory_facts(io, path)).shards = first.shards;
  return all;
}

}  // namespace sluice::tools
