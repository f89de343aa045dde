#include "tools/objects/file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools::objects {

File::File(std::string path, int flags)
    : path_(std::move(path)), fd_(::open(path_.c_str(), flags | O_CLOEXEC, 0640)) {
  if (fd_ < 0) fail("open");
}

File::~File() { ::close(fd_); }

void File::read(std::span<std::byte> bytes, std::uint64_t offset) const {
  for (std::size_t done = 0; done < bytes.size();) {
    const ssize_t got =
        ::pread(fd_, &bytes[done], bytes.size() - done, static_cast<off_t>(offset + done));
    if (got < 0) fail("read");
    if (got == 0) throw Failure(path_ + " is damaged: it ends too early");
    done += static_cast<std::size_t>(got);
  }
}

void File::write(std::span<const std::byte> bytes, std::uint64_t offset) const {
  for (std::size_t done = 0; done < bytes.size();) {
    const ssize_t put =
        ::pwrite(fd_, &bytes[done], bytes.size() - done, static_cast<off_t>(offset + done));
    if (put <= 0) fail("write");
    done += static_cast<std::size_t>(put);
  }
}

void File::begin_sync() const { (void)::sync_file_range(fd_, 0, 0, SYNC_FILE_RANGE_WRITE); }

void File::sync() const {
  if (::fsync(fd_) != 0) fail("sync");
  (void)::posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED);
}

bool File::try_lock() const {
  if (::flock(fd_, LOCK_EX | LOCK_NB) == 0) return true;
  if (errno != EWOULDBLOCK) fail("lock");
  return false;
}

void File::lock_shared() const {
  while (::flock(fd_, LOCK_SH) != 0 && errno == EINTR) {
  }
}

void File::fail(std::string_view verb) const {
  throw Failure(fmt::format("cannot {} {}: {}", verb, path_, std::strerror(errno)));
}

void make_directory(const std::string& path) {
  std::error_code error;
  if (std::filesystem::create_directory(path, error)) File(path + "/..", O_RDONLY).sync();
  if (!error) return;
  const bool lacks_parent = error == std::errc::no_such_file_or_directory;
  throw Failure(fmt::format("cannot create {}: {}{}", path, error.message(),
                            lacks_parent ? ". Mount or create the directory above it" : ""));
}

bool is_unused(const std::string& directory) {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (entry.path().filename() != "lost+found") return false;
  }
  if (!error || error == std::errc::no_such_file_or_directory) return true;
  throw Failure(fmt::format("cannot list {}: {}", directory, error.message()));
}

}  // namespace sluice::tools::objects
