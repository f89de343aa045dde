#include "engine/storage/copies_file.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>

#include "engine/io/blocking.h"
#include "engine/storage/file.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

struct CopiesHeader {
  std::uint32_t magic, version;
  std::uint64_t checksum;  // of the header with this field zero, and of the content
  std::uint64_t counter, content_bytes;
};
static_assert(sizeof(CopiesHeader) == 32);
constexpr std::size_t kCopiesFileBytesMax = 256u << 20;

CopiesHeader copies_header(std::uint64_t counter, std::span<const std::byte> content) {
  CopiesHeader header{0x4F554C53 /* "SLUO" */, 1, 0, counter, content.size()};
  header.checksum = header_checksum(std::as_bytes(std::span(&header, 1)),
                                    offsetof(CopiesHeader, checksum), content);
  return header;
}

std::string copies_path(const std::string& directory, bool is_b) {
  return directory + (is_b ? "/copies.b" : "/copies.a");
}

/// Errors  errno; EBADMSG: the file is damaged.
std::expected<CopiesFile, int> read_one_copies_file(io::Io& io, const std::string& path) {
  int error = 0;
  const auto size = io.file_size(path.c_str(), error);
  if (!size) return std::unexpected(error);
  std::vector<std::byte> bytes(std::min<std::uint64_t>(*size, kCopiesFileBytesMax));
  const std::int32_t got = read_into(io, path, bytes);
  if (auto found = decode_copies_file(bytes)) return std::move(*found);
  return std::unexpected(got < 0 ? -got : EBADMSG);
}

}  // namespace

std::optional<CopiesFile> decode_copies_file(std::span<const std::byte> bytes) {
  CopiesHeader header{};
  if (bytes.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof header);
  if (header.content_bytes > bytes.size() - sizeof header) return std::nullopt;
  const auto content = bytes.subspan(sizeof header, header.content_bytes);
  const CopiesHeader expected = copies_header(header.counter, content);
  if (std::memcmp(&header, &expected, sizeof header) != 0) return std::nullopt;
  return CopiesFile{.content = {content.begin(), content.end()}, .counter = header.counter};
}

std::expected<CopiesFile, std::string> read_copies_file(io::Io& io, const std::string& directory) {
  const auto a = read_one_copies_file(io, copies_path(directory, false));
  const auto b = read_one_copies_file(io, copies_path(directory, true));
  if (!a && !b) {
    // The second file is made only when the first one is durable.
    const bool was_never_whole = b.error() == ENOENT &&
                                 (a.error() == ENOENT || a.error() == EBADMSG) &&
                                 !kHasCopies.is_set(io, directory);
    if (was_never_whole) return CopiesFile{.are_equal = a.error() == ENOENT};
    return std::unexpected("copies.a and copies.b in " + directory +
                           " are both damaged, missing or unreadable (" + std::strerror(a.error()) +
                           "), so the node does not know which groups it holds: replace it");
  }
  const bool a_is_newer = !b || (a && a->counter > b->counter);
  CopiesFile newer = a_is_newer ? *a : *b;
  newer.a_is_newer = a_is_newer;
  newer.are_equal = a && b && a->counter == b->counter && a->content == b->content &&
                    kHasCopies.is_set(io, directory);
  return newer;
}

std::int32_t sync_copies_file(io::Io& io, const std::string& directory) {
  for (const bool is_b : {false, true}) {
    const auto result = io::sync_file(io, copies_path(directory, is_b), {});
    if (result < 0 && result != -ENOENT) return result;
  }
  return io::sync_directory(io, directory);
}

void CopiesWriter::write(std::span<const std::byte> content, std::size_t reserved_bytes) {
  const CopiesHeader header = copies_header(++counter_, content);
  std::vector<std::byte> bytes(sizeof header + std::max(content.size(), reserved_bytes));
  std::memcpy(bytes.data(), &header, sizeof header);
  std::ranges::copy(content, bytes.data() + sizeof header);
  task_ = write_both(std::move(bytes));
}

std::int32_t CopiesWriter::write_now(std::span<const std::byte> content) {
  write(content);
  while (busy()) io_.run_once();
  return result_;
}

io::FileTask CopiesWriter::write_both(std::vector<std::byte> bytes) {
  int error = 0;
  for (int file = 0; file < 2 && error == 0; ++file) {
    const std::string path = copies_path(directory_, writes_b_);
    error = co_await write_file(io_, path, File::Mode::kOverwrite, bytes);
    if (error == 0 && !has_names_ && file == 1) error = -kHasCopies.set(io_, directory_);
    if (error == 0 && !has_names_) error = co_await sync_names(io_, directory_);
    if (error == 0) writes_b_ = !writes_b_;
  }
  has_names_ |= error == 0;
  result_ = -error;
  bytes = std::vector<std::byte>();  // The task would keep them until the next write.
  co_return error;
}

}  // namespace sluice::storage
