#include "engine/storage/deleted_ends_file.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

struct DeletedEndsHeader {
  static constexpr std::uint32_t kMagic = 0x5A554C53;  // "SLUZ"
  static constexpr std::size_t kChecksumOffset = 8;

  std::uint32_t magic;
  std::uint32_t count;
  std::uint64_t checksum;
};
constexpr std::size_t kDeletedEndBytes = sizeof(std::uint32_t) + sizeof(std::uint64_t);

constexpr std::size_t size_with_ends(std::size_t count) {
  return sizeof(DeletedEndsHeader) + count * kDeletedEndBytes;
}

std::uint64_t checksum_of_ends(std::span<const std::byte> file) {
  return header_checksum(file.first(sizeof(DeletedEndsHeader)), DeletedEndsHeader::kChecksumOffset,
                         file.subspan(sizeof(DeletedEndsHeader)));
}

}  // namespace

std::vector<std::byte> encode_deleted_ends(std::span<const DeletedEnd> ends) {
  std::vector<std::byte> bytes(size_with_ends(ends.size()));
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const std::uint32_t group = ends[i].group.value();
    const std::uint64_t last = ends[i].last.value();
    std::memcpy(&bytes[size_with_ends(i)], &group, sizeof group);
    std::memcpy(&bytes[size_with_ends(i) + sizeof group], &last, sizeof last);
  }
  DeletedEndsHeader header{DeletedEndsHeader::kMagic, static_cast<std::uint32_t>(ends.size()), 0};
  std::memcpy(bytes.data(), &header, sizeof header);
  header.checksum = checksum_of_ends(bytes);
  std::memcpy(bytes.data(), &header, sizeof header);
  return bytes;
}

std::optional<std::vector<DeletedEnd>> decode_deleted_ends(std::span<const std::byte> bytes) {
  DeletedEndsHeader header{};
  if (bytes.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof header);
  if (header.magic != DeletedEndsHeader::kMagic || bytes.size() != size_with_ends(header.count) ||
      header.checksum != checksum_of_ends(bytes))
    return std::nullopt;
  std::vector<DeletedEnd> ends;
  for (std::size_t i = 0; i < header.count; ++i) {
    std::uint32_t group = 0;
    std::uint64_t last = 0;
    std::memcpy(&group, &bytes[size_with_ends(i)], sizeof group);
    std::memcpy(&last, &bytes[size_with_ends(i) + sizeof group], sizeof last);
    ends.push_back({GroupId(group), Index(last)});
  }
  return ends;
}

std::vector<DeletedEnd> read_deleted_ends(io::Io& io, const std::string& directory) {
  const std::string path = directory + "/" + kDeletedEndsName;
  int error = 0;
  const std::uint64_t size_bytes = io.file_size(path.c_str(), error).value_or(0);
  std::vector<std::byte> bytes(
      std::min<std::uint64_t>(size_bytes, size_with_ends(kDeletedEndsMax)));
  if (bytes.empty() || read_into(io, path, bytes) < 0) return {};
  return decode_deleted_ends(bytes).value_or(std::vector<DeletedEnd>());
}

}  // namespace sluice::storage
