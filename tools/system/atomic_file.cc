#include "tools/system/atomic_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <utility>

namespace sluice::system {
namespace {

[[noreturn]] void throw_unwritten(const std::string& path, int error = errno) {
  throw std::runtime_error("cannot write " + path + ": " + std::generic_category().message(error));
}

}  // namespace

bool write_all(int file, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t size = ::write(file, bytes.data(), bytes.size());
    if (size >= 0) {
      bytes = bytes.subspan(static_cast<std::size_t>(size));
    } else if (errno == EAGAIN) {
      pollfd room{file, POLLOUT, 0};
      (void)::poll(&room, 1, -1);
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

AtomicFile::AtomicFile(std::string target)
    : target_(std::move(target)), draft_(target_ + ".XXXXXX") {
  // The rename would replace a device, such as /dev/null.
  if (struct stat old{}; ::stat(target_.c_str(), &old) == 0 && !S_ISREG(old.st_mode))
    throw std::runtime_error(target_ + " is no regular file");
  file_ = ::mkostemp(draft_.data(), O_CLOEXEC);
  require(file_ >= 0);
}

AtomicFile::AtomicFile(std::string target, std::string draft, mode_t mode)
    : target_(std::move(target)), draft_(std::move(draft)) {
  (void)::unlink(draft_.c_str());  // A leftover would keep its mode.
  file_ = ::open(draft_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (file_ < 0) throw_unwritten(draft_);
}

AtomicFile::~AtomicFile() {
  ::close(file_);
  if (!draft_.empty()) ::unlink(draft_.c_str());
}

void AtomicFile::inherit_access(mode_t mode) {
  struct stat old{};
  const bool exists = ::stat(target_.c_str(), &old) == 0;
  require(!exists || ::fchown(file_, old.st_uid, old.st_gid) == 0);
  require(::fchmod(file_, exists ? old.st_mode & 0777 : mode) == 0);
}

void AtomicFile::write(std::string_view bytes) {
  require(write_all(file_, std::as_bytes(std::span(bytes))));
}

void AtomicFile::publish() {
  const std::string parent = std::filesystem::absolute(target_).parent_path();
  require(::fsync(file_) == 0 && std::rename(draft_.c_str(), target_.c_str()) == 0);
  draft_.clear();
  ::close(file_);
  file_ = ::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  require(file_ >= 0 && ::fsync(file_) == 0);
}

void AtomicFile::require(bool is_done) const {
  if (!is_done) throw_unwritten(target_);
}

}  // namespace sluice::system
