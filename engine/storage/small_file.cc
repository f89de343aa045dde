#include "engine/storage/small_file.h"

#include <array>
#include <cinttypes>
#include <cstdio>
#include <string_view>

#include "engine/io/blocking.h"
#include "engine/storage/file.h"

namespace sluice::storage {
namespace {
constexpr std::string_view kTemporary = ".tmp";  // how the name of an unfinished file ends
}

/// The temporary name is random, and the file new. A killed process may have left a temporary file
/// with a write still in flight, and after a power failure a reused name may stand for the older
/// file. In both cases this file would get what that earlier process wrote: of an identity, the
/// next start would find two copies that contradict each other (S34).
std::string temporary_name(io::Io& io, const std::string& path) {
  std::array<char, 24> number{};
  std::snprintf(number.data(), number.size(), ".%016" PRIx64, io.random());
  return path + number.data() + std::string(kTemporary);
}

std::int32_t replace_file(io::Io& io, const std::string& path, std::span<const std::byte> bytes) {
  const std::string temporary = temporary_name(io, path);
  const int error = write_file(io, temporary, File::Mode::kCreateNew, bytes).wait(io);
  if (error != 0) return -error;
  return -rename_file(io, temporary, path).wait(io);
}

std::int32_t overwrite_file(io::Io& io, const std::string& path, std::span<const std::byte> bytes) {
  return -write_file(io, path, File::Mode::kCreate, bytes).wait(io);
}

std::int32_t read_into(io::Io& io, const std::string& path, std::span<std::byte> buffer) {
  const auto handle = io::run_blocking(
      io, [&](io::Completion& c) { io.open(c, path.c_str(), {.read_only = true}); });
  if (handle < 0) return handle;
  const auto file = static_cast<io::Handle>(handle);
  std::size_t filled = 0;
  std::int32_t got = 1;
  while (got > 0 && filled < buffer.size()) {
    got = io::run_blocking(
        io, [&](io::Completion& c) { io.read(c, file, buffer.subspan(filled), filled); });
    if (got > 0) filled += static_cast<std::size_t>(got);
  }
  io.close(file);
  return got < 0 ? got : static_cast<std::int32_t>(filled);
}

std::vector<std::byte> read_small_file(io::Io& io, const std::string& path) {
  std::vector<std::byte> bytes(64u << 10);
  const std::int32_t got = read_into(io, path, bytes);
  bytes.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
  return bytes;
}

std::int32_t remove_temporaries(io::Io& io, const std::string& directory) {
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  if (!names) return -error;
  for (const std::string& name : *names) {
    const bool is_ours =
        name.starts_with("identity.") || name.starts_with("members.") ||
        name.starts_with("access.") || name.starts_with("admission.") ||
        name.starts_with("deleted-ends.") || name.find(".manifest.") != std::string::npos ||
        name.find(".peers.") != std::string::npos || name.find(".lost.") != std::string::npos ||
        name.find(".cut.") != std::string::npos;
    if (!is_ours || !name.ends_with(kTemporary)) continue;
    const std::string path = directory + "/" + name;
    if (const int failed = remove_file(io, path).wait(io); failed != 0) return -failed;
  }
  return 0;
}

}  // namespace sluice::storage
