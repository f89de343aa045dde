#include "engine/storage/members_file.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/storage/identity_generated.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

constexpr std::uint32_t kMembersMagic = 0x4D554C53;  // "SLUM"
constexpr std::uint8_t kMembersVersion = 1;
constexpr std::size_t kMembersChecksumOffset = 8;
constexpr std::size_t kBytesMax = 64u << 10;
constexpr const char* kName = "members";

}  // namespace

std::optional<MembersFile> decode_members(std::span<const std::byte> bytes) {
  Members header;
  if (bytes.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof header);
  const auto rest = bytes.subspan(sizeof header);
  const bool sound = header.magic() == kMembersMagic && header.version() == kMembersVersion &&
                     header.size_bytes() == rest.size() &&
                     header.checksum() ==
                         header_checksum(bytes.first(sizeof header), kMembersChecksumOffset, rest);
  if (!sound) return std::nullopt;
  return MembersFile{.groups = header.groups(), .catalogue = {rest.begin(), rest.end()}};
}

std::expected<std::optional<MembersFile>, std::string> read_members(io::Io& io,
                                                                    const std::string& data_dir) {
  const std::string path = data_dir + "/" + kName;
  std::vector<std::byte> bytes(kBytesMax);
  const std::int32_t got = read_into(io, path, bytes);
  if (got == -ENOENT) return std::nullopt;
  if (got < 0) return std::unexpected("cannot read " + path + ": " + std::strerror(-got));
  bytes.resize(static_cast<std::size_t>(got));
  auto members = decode_members(bytes);
  if (!members) {
    return std::unexpected(path +
                           " is damaged; delete it, and start this node once with --join and the "
                           "address of another one");
  }
  return members;
}

void MembersWriter::write(std::uint32_t groups, std::span<const std::byte> catalogue) {
  Members header(kMembersMagic, kMembersVersion, 0, 0, 0,
                 static_cast<std::uint32_t>(catalogue.size()), groups);
  const auto raw = std::as_bytes(std::span(&header, 1));
  header.mutate_checksum(header_checksum(raw, kMembersChecksumOffset, catalogue));
  std::vector<std::byte> bytes(raw.begin(), raw.end());
  bytes.insert(bytes.end(), catalogue.begin(), catalogue.end());
  file_.write(kName, std::move(bytes));
}

}  // namespace sluice::storage
