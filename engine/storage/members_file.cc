#include "engine/storage/members_file.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/storage/identity_generated.h"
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
  const auto handle = io::run_blocking(
      io, [&](io::Completion& c) { io.open(c, path.c_str(), {.read_only = true}); });
  if (handle == -ENOENT) return std::nullopt;
  if (handle < 0) return std::unexpected("cannot open " + path + ": " + std::strerror(-handle));
  const auto file = static_cast<io::Handle>(handle);
  std::vector<std::byte> bytes(kBytesMax);
  std::size_t filled = 0;
  std::int32_t got = 0;
  do {
    got = io::run_blocking(
        io, [&](io::Completion& c) { io.read(c, file, std::span(bytes).subspan(filled), filled); });
    if (got > 0) filled += static_cast<std::size_t>(got);
  } while (got > 0 && filled < bytes.size());
  io.close(file);
  if (got < 0) return std::unexpected("cannot read " + path + ": " + std::strerror(-got));
  bytes.resize(filled);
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
