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
/// It ends the text. Numbers of 8 bytes follow: the moment, the counts of the settings and of the
/// bounds of the pauses, the limit for batches, each setting with its value, the bounds, and the
/// groups of `always`.
constexpr char kNumbersFollow = '\0';
constexpr std::uint64_t kLogsHaveNames = std::uint64_t{1} << 32;  // added to the limit

std::string encode_numbers(const RestoreMark& mark) {
  std::vector<std::uint64_t> numbers{
      mark.moment_ns, mark.settings.size(), mark.age_pauses.size(),
      mark.batch_bytes_max | (mark.logs_have_names ? kLogsHaveNames : 0)};
  for (const auto& [setting, value] : mark.settings)
    numbers.insert(numbers.end(), {std::to_underlying(setting), value});
  numbers.insert(numbers.end(), mark.age_pauses.begin(), mark.age_pauses.end());
  for (const GroupId group : mark.always) numbers.push_back(group.value());
  return {reinterpret_cast<const char*>(numbers.data()), numbers.size() * sizeof(std::uint64_t)};
}

bool decode_numbers(std::string_view bytes, RestoreMark& mark) {
  constexpr std::size_t kFixedCount = 4;
  std::vector<std::uint64_t> numbers(bytes.size() / sizeof(std::uint64_t));
  if (bytes.size() % sizeof(std::uint64_t) != 0 || numbers.size() < kFixedCount) return false;
  std::memcpy(numbers.data(), bytes.data(), bytes.size());
  mark.moment_ns = numbers[0];
  mark.batch_bytes_max = static_cast<std::uint32_t>(numbers[3]);
  mark.logs_have_names = (numbers[3] & kLogsHaveNames) != 0;
  const std::uint64_t settings = numbers[1], bounds = numbers[2];
  std::span<const std::uint64_t> rest = std::span(numbers).subspan(kFixedCount);
  if (settings > rest.size() / 2 || bounds > rest.size() - 2 * settings) return false;
  for (std::size_t i = 0; i < settings; ++i, rest = rest.subspan(2)) {
    const auto setting = static_cast<ClusterSetting>(rest[0] & 0xFF);
    if (rule_of(setting) == nullptr || !rule_of(setting)->allows(rest[1])) return false;
    mark.settings[setting] = rest[1];
  }
  for (const std::uint64_t bound : rest.first(bounds)) mark.age_pauses.push_back(bound);
  for (const std::uint64_t group : rest.subspan(bounds))
    mark.always.emplace_back(static_cast<std::uint32_t>(group));
  return std::ranges::is_sorted(mark.always);
}

}  // namespace

std::vector<std::byte> encode_restore_mark(const RestoreMark& mark) {
  RestoreHeader header{RestoreHeader::kMagic, mark.groups,        0,
                       mark.digest,           mark.offsets_group, mark.voters};
  std::string text;
  for (const std::string& zone : mark.zones) text += zone + ",";
  if (!mark.names.empty()) text += kNamesFollow + encode_names(mark.names);
  if (mark.moment_ns != 0) text += kNumbersFollow + encode_numbers(mark);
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
  if (const std::size_t end = zones.find(kNumbersFollow); end != zones.npos) {
    if (!decode_numbers(zones.substr(end + 1), mark)) return std::nullopt;
    zones = zones.substr(0, end);
  }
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
  constexpr std::uint64_t kFileBytesMax = 64u << 20;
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
