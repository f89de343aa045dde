#include "engine/storage/restore_mark.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

struct RestoreHeader {
  static constexpr std::uint32_t kMagic = 0x4F554C53;  // "SLUO"
  static constexpr std::size_t kChecksumOffset = 8;

  std::uint32_t magic;
  std::uint32_t groups;
  std::uint64_t checksum;  // of the file, with this field zero
  std::uint64_t digest;
  std::uint32_t offsets_group;  // if it is 0 and nothing follows, the file ends before it
  std::uint32_t voters;         // if it is not 0, the zones follow, each with a comma at its end
};
static_assert(sizeof(RestoreHeader) == 32);
constexpr std::size_t kShortMarkBytes = 24;
/// It stands between the zones and the names of groups, if there are any.
constexpr char kNamesFollow = '\n';

}  // namespace

std::vector<std::byte> encode_restore_mark(const RestoreMark& mark) {
  RestoreHeader header{RestoreHeader::kMagic, mark.groups,        0,
                       mark.digest,           mark.offsets_group, mark.voters};
  std::string text;
  for (const std::string& zone : mark.zones) text += zone + ",";
  if (!mark.names.empty()) text += kNamesFollow + encode_names(mark.names);
  const auto rest = std::as_bytes(std::span(text));
  const auto head =
      std::as_bytes(std::span(&header, 1))
          .first(mark.offsets_group != 0 || !rest.empty() ? sizeof header : kShortMarkBytes);
  header.checksum = header_checksum(head, RestoreHeader::kChecksumOffset, rest);
  std::vector<std::byte> bytes(head.size() + rest.size());
  std::ranges::copy(rest, std::ranges::copy(head, bytes.begin()).out);
  return bytes;
}

std::optional<RestoreMark> decode_restore_mark(std::span<const std::byte> bytes) {
  RestoreHeader header{};
  if (bytes.size() < sizeof header && bytes.size() != kShortMarkBytes) return std::nullopt;
  const auto head = bytes.first(std::min(bytes.size(), sizeof header));
  const auto rest = bytes.subspan(head.size());
  std::memcpy(&header, head.data(), head.size());
  if (header.magic != RestoreHeader::kMagic ||
      header.checksum != header_checksum(head, RestoreHeader::kChecksumOffset, rest)) {
    return std::nullopt;
  }
  RestoreMark mark{header.digest, header.groups, header.offsets_group, {}, header.voters};
  std::string_view zones(reinterpret_cast<const char*>(rest.data()), rest.size());
  if (const std::size_t end = zones.find(kNamesFollow); end != zones.npos) {
    auto names = decode_names(zones.substr(end + 1));
    if (!names || names->empty()) return std::nullopt;
    mark.names = std::move(*names);
    zones = zones.substr(0, end);
  }
  std::string zone;
  for (const char letter : zones) {
    if (letter == ',') {
      mark.zones.push_back(std::exchange(zone, {}));
    } else {
      zone += letter;
    }
  }
  if (!zone.empty() || mark.voters > mark.zones.size() || (mark.voters == 0) != zones.empty())
    return std::nullopt;
  return mark;
}

std::int32_t write_restore_mark(io::Io& io, const std::string& data_dir, const RestoreMark& mark) {
  const auto result = replace_file(io, data_dir + "/restored", encode_restore_mark(mark));
  return result < 0 ? result : io::sync_directory(io, data_dir);
}

std::expected<RestoreMark, std::string> read_restore_mark(io::Io& io, const std::string& data_dir) {
  constexpr std::uint64_t kFileBytesMax = 1u << 20;
  const std::string path = data_dir + "/restored";
  int error = 0;
  const auto size = io.file_size(path.c_str(), error);
  if (!size && error == ENOENT) return RestoreMark{};
  std::vector<std::byte> bytes(std::min(size.value_or(0), kFileBytesMax));
  const std::int32_t got = read_into(io, path, bytes);
  if (got < 0) return std::unexpected("cannot read " + path + ": " + std::strerror(-got));
  const auto mark = decode_restore_mark(bytes);
  if (mark && mark->digest != 0) return *mark;
  return std::unexpected(
      (mark ? "the restore into " + data_dir + " has not ended" : path + " is damaged") +
      ": empty the directory, and run 'sluice restore' again");
}

}  // namespace sluice::storage
