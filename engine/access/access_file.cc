#include "engine/access/access_file.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/io/blocking.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::access {
namespace {
using Header = std::array<std::uint64_t, 2>;
constexpr std::uint64_t kMagicAndVersion1 = 0x01'41554C53, kMagicAndVersion2 = 0x02'41554C53,
                        kMagicAndVersion3 = 0x03'41554C53;
constexpr std::uint64_t kFileBytesMax = 2u << 20;

std::uint64_t magic_for(const State& state) {
  if (needs_kafka_acls(state)) return kMagicAndVersion3;
  return has_name_grants(state) ? kMagicAndVersion2 : kMagicAndVersion1;
}
}  // namespace

std::vector<std::byte> encode_file(const Copy& copy) {
  const std::vector<std::byte> content = encode(copy);
  const Header header = {std::max(magic_for(copy.current), magic_for(copy.offer)),
                         checksum(content)};
  std::vector<std::byte> bytes(sizeof header + content.size());
  std::ranges::copy(content,
                    std::ranges::copy(std::as_bytes(std::span(header)), bytes.begin()).out);
  return bytes;
}

Result<Copy> decode_file(std::span<const std::byte> bytes) {
  Header header{};
  if (bytes.size() >= sizeof header) std::memcpy(header.data(), bytes.data(), sizeof header);
  if (header[0] != kMagicAndVersion1 && header[0] != kMagicAndVersion2 &&
      header[0] != kMagicAndVersion3)
    return fail(Errc::kBadMagic);
  if (header[1] != checksum(bytes.subspan(sizeof header))) return fail(Errc::kBadChecksum);
  return decode_copy(bytes.subspan(sizeof header));
}

std::expected<Copy, std::string> read_file(io::Io& io, const std::string& data_dir) {
  const std::string path = data_dir + "/" + kFileName;
  const auto cannot = [&](int error) {
    return std::unexpected("cannot read " + path + ": " + std::strerror(error));
  };
  int error = 0;
  const auto size = io.file_size(path.c_str(), error);
  if (!size && error == ENOENT) return Copy{};
  if (!size) return cannot(error);
  std::vector<std::byte> bytes(std::min(*size, kFileBytesMax));
  if (const auto got = storage::read_into(io, path, bytes); got < 0) return cannot(-got);
  auto copy = decode_file(bytes);
  if (copy) return std::move(*copy);
  return std::unexpected(path +
                         " is damaged: put the same file of another node in its place. A "
                         "single node needs 'sluice recover' without it, and loses its users");
}

std::string write_file(io::Io& io, const std::string& data_dir, const Copy& copy) {
  const std::string path = data_dir + "/" + kFileName;
  std::int32_t result = storage::replace_file(io, path, encode_file(copy));
  if (result >= 0) result = io::sync_directory(io, data_dir);
  return result >= 0 ? "" : "cannot write " + path + ": " + std::strerror(-result);
}

}  // namespace sluice::access
