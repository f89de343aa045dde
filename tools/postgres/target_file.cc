#include "tools/postgres/target_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/system/atomic_file.h"

namespace sluice::postgres {
namespace {

/// A write of this size still fits into the cache of a core.
constexpr std::size_t kWriteBytes = 256u << 10;

}  // namespace

TargetFile::TargetFile(std::string path, std::size_t expected_bytes)
    : path_(std::move(path)), expected_bytes_(expected_bytes) {
  gathered_.reserve(kWriteBytes);
}

TargetFile::~TargetFile() {
  if (file_ < 0) return;
  ::close(file_);
  ::unlink(path_.c_str());
}

void TargetFile::write(std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const auto part = bytes.first(std::min(bytes.size(), kWriteBytes - gathered_.size()));
    gathered_.insert(gathered_.end(), part.begin(), part.end());
    bytes = bytes.subspan(part.size());
    if (gathered_.size() == kWriteBytes) flush();
  }
}

void TargetFile::write_zeros(std::size_t size_bytes) {
  while (size_bytes > 0) {
    const std::size_t part = std::min(size_bytes, kWriteBytes - gathered_.size());
    gathered_.resize(gathered_.size() + part);
    size_bytes -= part;
    if (gathered_.size() == kWriteBytes) flush();
  }
}

bool TargetFile::begins_as(const std::filesystem::path& other, std::size_t size_bytes) {
  std::ifstream theirs(other, std::ios::binary);
  if (!theirs) return false;
  flush();
  std::ifstream ours(path_, std::ios::binary);
  std::vector<char> a(size_bytes), b(size_bytes);
  const auto count = static_cast<std::streamsize>(size_bytes);
  return ours.read(a.data(), count) && theirs.read(b.data(), count) && a == b;
}

void TargetFile::keep() {
  flush();
  if (::close(std::exchange(file_, -1)) != 0) fail();
}

void TargetFile::flush() {
  if (file_ < 0) {
    file_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (file_ < 0) fail();
    // Not every filesystem can do it, and the writes report a full disk.
    if (expected_bytes_ > 0)
      (void)::fallocate(file_, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(expected_bytes_));
  }
  if (!system::write_all(file_, gathered_)) fail();
  gathered_.clear();
}

void TargetFile::fail() const {
  throw tools::Failure(fmt::format("writing {} failed: {}", path_, std::strerror(errno)));
}

}  // namespace sluice::postgres
