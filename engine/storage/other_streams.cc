#include "engine/storage/other_streams.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <string_view>
#include <vector>

#include "engine/io/blocking.h"
#include "engine/storage/ballast.h"
#include "engine/storage/copies_file.h"
#include "engine/storage/deleted_ends_file.h"
#include "engine/storage/file.h"
#include "engine/storage/index_files.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "segments/names.h"

namespace sluice::storage {
namespace {

std::vector<std::string> names_in(io::Io& io, const std::string& directory) {
  int error = 0;
  return io.list_directory(directory.c_str(), error).value_or(std::vector<std::string>{});
}

/// Those with a directory or a manifest.
std::set<std::uint32_t> streams_in(io::Io& io, const std::string& data_dir) {
  constexpr std::string_view kPrefix = "shard-";
  std::set<std::uint32_t> streams;
  for (const std::string& name : names_in(io, data_dir)) {
    if (!name.starts_with(kPrefix)) continue;
    std::uint32_t number = 0;
    std::from_chars(name.data() + kPrefix.size(), name.data() + name.size(), number);
    const std::string path = data_dir + "/" + name;
    const std::string directory = shard_directory(data_dir, ShardId(number));
    const auto is_it = [&](std::string_view copy) {
      return path == manifest_path(directory, copy);
    };
    if (path == directory || std::ranges::any_of(segments::kManifestNames, is_it)) {
      streams.insert(number);
    }
  }
  return streams;
}

bool has_manifest(io::Io& io, const std::string& directory) {
  return std::ranges::any_of(segments::kManifestNames, [&](std::string_view copy) {
    int error = 0;
    return io.file_size(manifest_path(directory, copy).c_str(), error).has_value();
  });
}

/// Not the files that a cut has set aside: after `sluice recover` they are the operator's.
bool is_of_stream(const std::string& name) {
  return segments::parse_segment_name(name) || segments::parse_spare_name(name) ||
         segments::parse_unfinished_spare_name(name) || name == "run" || name == "copies.a" ||
         name == "copies.b" || name.starts_with(kDeletedEndsName) ||
         name.starts_with(Ballast::kNamePrefix) ||
         (name.starts_with("run.") && name.ends_with(".tmp"));
}

bool is_of_index(const std::string& name) {
  return segments::parse_summary_name(name) || segments::parse_digest_name(name) ||
         name == kProducersFileName || name == kScrubFileName || name == kCleanStopFileName ||
         name.ends_with(".tmp");
}

/// What stays is tried again at the next start.
void remove_files(io::Io& io, const std::string& directory, bool (*is_ours)(const std::string&)) {
  for (const std::string& name : names_in(io, directory)) {
    if (is_ours(name)) (void)remove_file(io, directory + "/" + name).wait(io);
  }
  io.remove_directory(directory.c_str());
}

}  // namespace

std::uint32_t next_stream(io::Io& io, const std::string& data_dir,
                          const DirectoryIdentity& identity) {
  std::uint32_t next = identity.first_stream + identity.shards;
  const auto streams = streams_in(io, data_dir);
  // Only a stranger's name lies far away.
  for (const std::uint32_t stream : streams) {
    if (stream >= next && stream - next < 2 * kNodeShardsMax) next = stream + 1;
  }
  return next;
}

std::int32_t remove_other_streams(io::Io& io, const std::string& data_dir,
                                  const DirectoryIdentity& identity) {
  std::set<std::uint32_t> others = streams_in(io, data_dir);
  for (std::uint32_t shard = 0; shard < identity.shards; ++shard) {
    const ShardId stream = identity.stream_of(ShardId(shard));
    if (!has_manifest(io, shard_directory(data_dir, stream))) return 0;
    others.erase(stream.value());
  }
  if (others.empty()) return 0;
  // Without its manifest a stream never counts again, also not for an old copy of the identity.
  for (const std::uint32_t stream : others) {
    const std::string directory = shard_directory(data_dir, ShardId(stream));
    for (const std::string_view copy : segments::kManifestNames) {
      const int error = remove_file(io, manifest_path(directory, copy)).wait(io);
      if (error != 0) return -error;
    }
  }
  if (const auto result = io::sync_directory(io, data_dir); result < 0) return result;
  for (const std::uint32_t stream : others) {
    const std::string directory = shard_directory(data_dir, ShardId(stream));
    (void)remove_file(io, peers_path(directory)).wait(io);
    remove_files(io, index_directory(directory), is_of_index);
    kHasCopies.remove(io, directory);
    remove_files(io, directory, is_of_stream);
  }
  return 0;
}

}  // namespace sluice::storage
