#include "tools/listeners/redis/move/rdb_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <filesystem>

#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/log/fields.h"

namespace sluice::redis {
namespace {

/// The CRC-64 of an RDB: Jones' polynomial, reflected, without inversions.
std::uint64_t add_to_checksum(std::uint64_t checksum, std::string_view bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint64_t, 256> table{};
    for (std::uint64_t byte = 0; byte < table.size(); ++byte) {
      std::uint64_t value = byte;
      for (int bit = 0; bit < 8; ++bit)
        value = (value >> 1) ^ ((value & 1) * 0x95AC'9329'AC4B'C9B5);
      table[byte] = value;
    }
    return table;
  }();
  for (const char c : bytes)
    checksum = kTable[(checksum ^ static_cast<unsigned char>(c)) & 0xFF] ^ (checksum >> 8);
  return checksum;
}

}  // namespace

RdbFile::RdbFile(const std::string& path, std::string name)
    : name_(std::move(name)), file_(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {
  struct stat facts{};
  if (!file_ || ::fstat(file_.get(), &facts) != 0) throw_errno("cannot read " + name_);
  if (!S_ISREG(facts.st_mode)) throw Error(name_ + " is no regular file");
  size_bytes_ = static_cast<std::uint64_t>(facts.st_size);
  changed_ = facts.st_mtim;
  const std::string_view start = size_bytes_ > 0 ? read_part(0, 6) : "";
  if (!start.starts_with("REDIS") && start != "VALKEY") throw Error(name_ + " is no RDB file");
  if (!ends_with_its_checksum()) {
    throw Error(
        "Redis cannot load " + name_ +
        ": it is cut short or damaged, or commands follow the RDB, as in an append-only file");
  }
}

/// Redis would take bytes after the RDB for the stream, or drop them.
bool RdbFile::ends_with_its_checksum() {
  constexpr std::size_t kEndBytes = 9;
  if (size_bytes_ < kEndBytes) return false;
  FieldReader end(read_part(size_bytes_ - kEndBytes, kEndBytes));
  if (end.number<std::uint8_t>() != 0xFF) return false;
  const auto stored = end.number<std::uint64_t>();
  if (stored == 0) return true;  // rdbchecksum no
  const std::uint64_t covered = size_bytes_ - sizeof stored;
  std::uint64_t checksum = 0;
  for (std::uint64_t offset = 0; offset < covered; offset += part_.size()) {
    checksum = add_to_checksum(
        checksum, read_part(offset, std::min<std::uint64_t>(kPartBytes, covered - offset)));
  }
  return checksum == stored;
}

std::string_view RdbFile::read_part(std::uint64_t offset, std::size_t size_max) {
  part_.resize(std::min<std::uint64_t>(size_max, size_bytes_ - offset));
  const ssize_t got = ::pread(file_.get(), part_.data(), part_.size(), static_cast<off_t>(offset));
  if (got < 0) throw_errno("cannot read " + name_);
  if (static_cast<std::size_t>(got) != part_.size()) throw Error(name_ + " has changed");
  return part_;
}

void RdbFile::check_unchanged() const {
  struct stat facts{};
  if (::fstat(file_.get(), &facts) != 0 || facts.st_mtim.tv_sec != changed_.tv_sec ||
      facts.st_mtim.tv_nsec != changed_.tv_nsec) {
    throw Error(name_ + " has changed");
  }
}

std::string temporary_parent() {
  const char* const parent = std::getenv("TMPDIR");
  return std::filesystem::absolute(parent != nullptr && *parent != 0 ? parent : "/tmp");
}

}  // namespace sluice::redis
