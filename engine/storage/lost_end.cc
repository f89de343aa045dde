#include "engine/storage/lost_end.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <string_view>

#include "engine/io/blocking.h"
#include "engine/storage/file.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/segment_image.h"
#include "engine/storage/small_file.h"
#include "segments/names.h"

namespace sluice::storage {
namespace {

constexpr const char* kCutSuffix = ".cut";
constexpr std::string_view kHeldWords = "\nheld: the segments up to ";
constexpr std::string_view kAloneWords = "\nalone: sluice recover or salvage has begun";
constexpr std::string_view kAcceptedWords = "\naccepted: a loss of entries; the files *.cut stay";

std::string directory_above(const std::string& path) { return path.substr(0, path.rfind('/')); }

bool file_exists(io::Io& io, const std::string& path) {
  int error = 0;
  return io.file_size(path.c_str(), error) || error != ENOENT;
}

/// False: it cannot be written, as on a full disk.
bool keep(io::Io& io, const std::string& path, std::span<const std::byte> bytes) {
  if (replace_file(io, path, bytes) >= 0) return true;
  const std::string directory = directory_above(path);
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    const std::string unfinished = directory + "/" + name;
    if (!unfinished.starts_with(path + ".")) continue;
    (void)io::run_blocking(io, [&](io::Completion& c) { io.unlink(c, unfinished.c_str()); });
  }
  return false;
}

/// The copy of an earlier start stays: that one may have changed the file since.
bool keep_copy(io::Io& io, const std::string& path) {
  if (file_exists(io, path + kCutSuffix)) return true;
  int error = 0;
  const auto size = io.file_size(path.c_str(), error);
  SegmentImage image(io, /*direct=*/false);
  return size && image.read(path, *size, [&](std::span<const std::byte>) { return *size; }) == 0 &&
         keep(io, path + kCutSuffix, image.bytes());
}

/// For the same reason, the file does not replace such a copy.
std::int32_t set_aside(io::Io& io, const std::string& path) {
  const std::string cut = path + kCutSuffix;
  int error = 0;
  const bool has_copy = io.file_size(cut.c_str(), error).has_value();
  const auto result = io::run_blocking(io, [&](io::Completion& c) {
    has_copy ? io.unlink(c, path.c_str()) : io.rename(c, path.c_str(), cut.c_str());
  });
  return result == -ENOENT ? 0 : result;
}

/// The files of an earlier cut may have entries that the log has gone on without.
std::int32_t rename_old_cut_files(io::Io& io, const std::string& directory) {
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  const std::vector<std::string> old = names ? cut_files_in(*names) : std::vector<std::string>{};
  for (const std::string& name : old) {
    const std::string from = directory + "/" + name;
    std::string to = from.substr(0, from.rfind(kCutSuffix)) + ".kept";
    while (io.file_size(to.c_str(), error)) to += ".kept";  // of a still earlier cut
    if (const int failed = rename_file(io, from, to).wait(io); failed != 0) return -failed;
  }
  return old.empty() ? 0 : io::sync_directory(io, directory);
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

std::string peers_path(const std::string& shard_directory) { return shard_directory + ".peers"; }

std::string lost_mark_path(const std::string& shard_directory) { return shard_directory + ".lost"; }

bool has_lost_mark(io::Io& io, const std::string& shard_directory) {
  return file_exists(io, lost_mark_path(shard_directory));
}

std::vector<std::string> cut_files_in(const std::vector<std::string>& names) {
  std::vector<std::string> cut;
  std::ranges::copy_if(names, std::back_inserter(cut), [](const std::string& name) {
    return name == std::string("manifest") + kCutSuffix || epoch_of_cut_file(name);
  });
  return cut;
}

std::optional<Epoch> epoch_of_cut_file(const std::string& name) {
  if (!name.ends_with(kCutSuffix)) return std::nullopt;
  return segments::parse_segment_name(name.substr(0, name.rfind(kCutSuffix)));
}

LostMark read_lost_mark(io::Io& io, const std::string& shard_directory) {
  const std::vector<std::byte> file = read_small_file(io, lost_mark_path(shard_directory));
  const std::string_view text(reinterpret_cast<const char*>(file.data()), file.size());
  LostMark mark{std::string(text.substr(0, text.find('\n')))};
  std::erase_if(mark.reason, [](char c) { return c < ' ' || c > '~'; });
  if (const std::size_t at = text.find(kHeldWords); at != std::string_view::npos) {
    const std::string_view rest = text.substr(at + kHeldWords.size());
    mark.held_to = segments::parse_segment_name(rest.substr(0, rest.find('\n'))).value_or(Epoch{});
  }
  mark.goes_alone = text.contains(kAloneWords);
  mark.keeps_files = text.contains(kAcceptedWords);
  return mark;
}

bool keep_segment(io::Io& io, const std::string& shard_directory, Epoch epoch) {
  return keep_copy(io, shard_directory + "/" + segments::segment_name(epoch)) &&
         io::sync_directory(io, shard_directory) >= 0;
}

std::int32_t write_lost_mark(io::Io& io, const std::string& shard_directory, const LostMark& mark) {
  if (!has_lost_mark(io, shard_directory)) {
    if (const auto renamed = rename_old_cut_files(io, shard_directory); renamed < 0) return renamed;
  }
  std::string text = mark.reason;
  if (mark.goes_alone) text.append(kAloneWords);
  if (mark.keeps_files) text.append(kAcceptedWords);
  if (mark.held_to != Epoch{}) text.append(kHeldWords).append(segments::segment_name(mark.held_to));
  text += "\n";
  const auto result =
      replace_file(io, lost_mark_path(shard_directory), std::as_bytes(std::span(text)));
  return result < 0 ? result : io::sync_directory(io, directory_above(shard_directory));
}

std::int32_t cut_stream(io::Io& io, const std::string& shard_directory,
                        const segments::Options& options, const segments::Manifest& found,
                        std::vector<segments::SegmentScan> scans) {
  const auto path_of = [&](Epoch epoch) {
    return shard_directory + "/" + segments::segment_name(epoch);
  };
  if (const std::string path = shard_directory + "/manifest" + kCutSuffix; !file_exists(io, path)) {
    std::array<std::byte, segments::kBlockBytes> block{};
    segments::write_manifest(block, options, found);
    (void)keep(io, path, block);  // only people read it
  }
  segments::Salvage salvage = segments::plan_salvage(options, scans, found);
  // Without a copy, the whole segment is set aside. That takes no space.
  while (!salvage.cut_offsets.empty() && !keep_copy(io, path_of(salvage.last))) {
    std::ranges::find(scans, salvage.last, &segments::SegmentScan::epoch)->header = Errc::kIo;
    salvage = segments::plan_salvage(options, scans, found);
  }
  std::int32_t result = io::sync_directory(io, shard_directory);
  for (std::size_t i = 0; i < salvage.dropped.size() && result >= 0; ++i) {
    result = set_aside(io, path_of(salvage.dropped[i]));
  }
  if (result >= 0) result = io::sync_directory(io, shard_directory);
  if (result >= 0 && !salvage.cut_offsets.empty()) {
    result = write_zero_blocks(io, path_of(salvage.last), salvage.cut_offsets);
  }
  if (result >= 0) result = make_manifest(io, shard_directory, options, salvage.manifest);
  return result < 0 ? result : io::sync_directory(io, directory_above(shard_directory));
}

}  // namespace sluice::storage
