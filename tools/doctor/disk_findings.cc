// The checks of the data directory and its disk.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "tools/cli/sizes.h"
#include "tools/doctor/findings.h"
#include "tools/node/disk_watch.h"

namespace sluice::tools {

Finding judge_access(const DataDirFacts& facts) {
  using enum Finding::Level;
  if (facts.node_process != 0) {
    return {kOk, fmt::format("a node runs in {}: the limits are those of its process {}",
                             facts.path, facts.node_process)};
  }
  if (facts.lacks_parent) {
    return {kFailure, "the parent of the data directory does not exist in " + facts.path,
            "the node does not start", "mount its disk, or create the parent (mkdir -p)"};
  }
  if (facts.error == 0) return {kOk, "this user can write in " + facts.path};
  return {kFailure,
          fmt::format("this user cannot write in {}: {}", facts.path, std::strerror(facts.error)),
          "the node does not start",
          facts.error == EACCES ? "create the data directory, and give it with all its files to "
                                  "the node's user (chown -R)"
                                : "name a directory on a disk that is mounted for writing"};
}

Finding judge_filesystem(const DataDirFacts& facts) {
  using enum Finding::Level;
  const std::string& name = facts.disk.filesystem;
  const std::string is = "the filesystem is " + name;
  const std::string remedy = "use ext4 or XFS on a local disk";
  if (name == "tmpfs" || name == "ramfs") {
    return {kFailure, is, "a restart of the machine deletes the node's entries and votes", remedy};
  }
  if (name == "overlay") {
    return {kWarning, is, "the log is deleted with its container",
            "mount a volume at the data directory"};
  }
  if (name == "nfs") {
    return {kWarning, is, "each commit waits for the server, and nodes that share it fail together",
            remedy};
  }
  if (!facts.traits) return {kUnknown, is + "; no file could be made there to try it"};
  // On btrfs a node turns that off for its own files.
  if (facts.traits->copies_on_write && name != "btrfs") {
    return {kWarning, is + ", which copies on write", "a full disk can end the node", remedy};
  }
  if (facts.traits->direct_bytes == 0 || facts.traits->direct_bytes > 4096) {
    return {kWarning, is + ", without direct writes of 4,096 bytes",
            "writes go through the page cache, and are slower", remedy};
  }
  if (name.starts_with("of type")) {
    return {kWarning, is + ", which may be no local one", "a flush may not reach a disk", remedy};
  }
  return {kOk, is + ", with direct writes"};
}

Finding judge_space(const DataDirFacts& facts, const Config& config) {
  using enum Finding::Level;
  const std::uint64_t all_bytes = facts.used_bytes + facts.available_bytes;
  if (all_bytes == 0) return {kUnknown, "the filesystem does not tell its size"};
  const auto percent = static_cast<unsigned>(100 * static_cast<double>(facts.used_bytes) /
                                             static_cast<double>(all_bytes));
  const std::string text =
      fmt::format("{} MiB are free, {} % are used", facts.available_bytes >> 20, percent);
  // Each thread needs a segment for entries beside its reserve: four, or at least three.
  const std::uint64_t one_each_bytes = config.shards * config.segment_bytes;
  const std::uint64_t needed_bytes =
      one_each_bytes + std::max((config.disk_reserve_bytes == 0 ? 4 : 3) * one_each_bytes,
                                config.disk_reserve_bytes);
  if (facts.shards == 0 && facts.available_bytes < needed_bytes) {
    return {kFailure, fmt::format("{}; a new node needs {} MiB", text, needed_bytes >> 20),
            "the node has no room for entries beside its reserve",
            "free some space, or lower --segment-bytes, --disk-reserve-bytes or --shards"};
  }
  if (percent < DiskLevel::kWarnPercent) return {kOk, text};
  return {kWarning, text, "when the disk is full, the node takes no entries",
          "trim logs, set --retain-bytes, or enlarge the filesystem"};
}

Finding judge_write_cache(const DataDirFacts& facts) {
  using enum Finding::Level;
  constexpr std::uint64_t kSlowNs = 5'000'000;  // about the time that a rotating disk needs
  std::string text = cache_promise(facts.disk);
  if (!facts.write_ns) return {kUnknown, text};
  text += fmt::format("; a write takes {:.2f} ms", ms_of(*facts.write_ns));
  if (*facts.write_ns < kSlowNs) return {facts.disk.write_cache.empty() ? kUnknown : kOk, text};
  return {
      kWarning, text, "each commit takes at least as long",
      "give the node an SSD of its own with power-loss protection; 'sluice tune' measures more"};
}

}  // namespace sluice::tools
