#include "engine/storage/lost_end.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>

#include "engine/io/blocking.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/segment_image.h"
#include "engine/storage/small_file.h"
#include "segments/names.h"

namespace sluice::storage {
namespace {

constexpr const char* kCutSuffix = ".cut";

std::string directory_above(const std::string& path) { return path.substr(0, path.rfind('/')); }

bool file_exists(io::Io& io, const std::string& path) {
  int error = 0;
  return io.file_size(path.c_str(), error) || error != ENOENT;
}

/// The copy is for people. If it cannot be written, as on a full disk, the node starts without it.
void keep(io::Io& io, const std::string& path, std::span<const std::byte> bytes) {
  if (replace_file(io, path, bytes) >= 0) return;
  const std::string directory = directory_above(path);
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    const std::string unfinished = directory + "/" + name;
    if (!unfinished.starts_with(path + ".")) continue;
    (void)io::run_blocking(io, [&](io::Completion& c) { io.unlink(c, unfinished.c_str()); });
  }
}

/// The copy of an earlier start stays: that one may have changed the file since.
std::int32_t keep_copy(io::Io& io, const std::string& path) {
  if (file_exists(io, path + kCutSuffix)) return 0;
  int error = 0;
  const auto size = io.file_size(path.c_str(), error);
  if (!size) return -error;
  SegmentImage image(io, /*direct=*/false);
  error = image.read(path, *size, [&](std::span<const std::byte>) { return *size; });
  if (error == 0) keep(io, path + kCutSuffix, image.bytes());
  return -error;
}

std::int32_t write_zero_blocks(io::Io& io, const std::string& path,
                               const std::vector<std::uint64_t>& offsets) {
  const auto handle =
      io::run_blocking(io, [&](io::Completion& c) { io.open(c, path.c_str(), {.in_use = true}); });
  if (handle < 0) return handle;
  const auto file = static_cast<io::Handle>(handle);
  const std::array<std::byte, segments::kBlockBytes> zeros{};
  std::int32_t result = 0;
  for (std::size_t i = 0; i < offsets.size() && result >= 0; ++i) {
    result = io::run_blocking(
        io, [&](io::Completion& c) { io.write(c, file, zeros, offsets[i], /*durable=*/false); });
    if (result >= 0 && static_cast<std::size_t>(result) != zeros.size()) result = -EIO;
  }
  if (result >= 0) result = io::run_blocking(io, [&](io::Completion& c) { io.sync(c, file); });
  io.close(file);
  return result;
}

}  // namespace

std::string lost_mark_path(const std::string& shard_directory) { return shard_directory + ".lost"; }

bool has_lost_mark(io::Io& io, const std::string& shard_directory) {
  return file_exists(io, lost_mark_path(shard_directory));
}

std::vector<std::string> cut_files_in(const std::vector<std::string>& names) {
  std::vector<std::string> cut;
  std::ranges::copy_if(names, std::back_inserter(cut), [](const std::string& name) {
    const std::string stem = name.substr(0, name.rfind(kCutSuffix));
    return stem != name && (stem == "manifest" || segments::parse_segment_name(stem));
  });
  return cut;
}

std::int32_t write_lost_mark(io::Io& io, const std::string& shard_directory,
                             const std::string& reason) {
  const std::string line = reason + "\n";
  const auto result =
      replace_file(io, lost_mark_path(shard_directory), std::as_bytes(std::span(line)));
  return result < 0 ? result : io::sync_directory(io, directory_above(shard_directory));
}

std::int32_t cut_stream(io::Io& io, const std::string& shard_directory,
                        const segments::Options& options, const segments::Manifest& found,
                        const segments::Salvage& salvage) {
  std::int32_t result = 0;
  if (const std::string path = shard_directory + "/manifest" + kCutSuffix; !file_exists(io, path)) {
    std::array<std::byte, segments::kBlockBytes> block{};
    segments::write_manifest(block, options, found);
    keep(io, path, block);
  }
  for (std::size_t i = 0; i < salvage.dropped.size() && result >= 0; ++i) {
    const std::string from = shard_directory + "/" + segments::segment_name(salvage.dropped[i]);
    const std::string to = from + kCutSuffix;
    result =
        io::run_blocking(io, [&](io::Completion& c) { io.rename(c, from.c_str(), to.c_str()); });
    if (result == -ENOENT) result = 0;
  }
  const std::string last = shard_directory + "/" + segments::segment_name(salvage.last);
  if (result >= 0 && !salvage.cut_offsets.empty()) result = keep_copy(io, last);
  if (result >= 0) result = io::sync_directory(io, shard_directory);
  if (result >= 0 && !salvage.cut_offsets.empty()) {
    result = write_zero_blocks(io, last, salvage.cut_offsets);
  }
  if (result >= 0) result = make_manifest(io, shard_directory, options, salvage.manifest);
  return result < 0 ? result : io::sync_directory(io, directory_above(shard_directory));
}

}  // namespace sluice::storage
