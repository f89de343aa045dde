#include "engine/storage/plain_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "engine/io/system_io.h"

namespace sluice::storage {

// O_NONBLOCK: a pipe under the name of a file must not block the start.
PlainFile::PlainFile(const std::string& path, Mode mode)
    : descriptor_(::open(
          path.c_str(),
          O_CLOEXEC | (mode == Mode::kRead ? O_RDONLY | O_NONBLOCK : O_WRONLY | O_CREAT | O_EXCL),
          io::kFileMode)),
      error_(descriptor_ < 0 ? errno : 0) {}

PlainFile::~PlainFile() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

std::span<const std::byte> PlainFile::read(std::span<std::byte> buffer) {
  while (error_ == 0) {
    const ssize_t count = ::read(descriptor_, buffer.data(), buffer.size());
    if (count >= 0) return buffer.first(static_cast<std::size_t>(count));
    if (errno != EINTR) error_ = errno;
  }
  return {};
}

void PlainFile::write(std::span<const std::byte> bytes) {
  while (error_ == 0 && !bytes.empty()) {
    const ssize_t count = ::write(descriptor_, bytes.data(), bytes.size());
    if (count >= 0) bytes = bytes.subspan(static_cast<std::size_t>(count));
    if (count < 0 && errno != EINTR) error_ = errno;
  }
}

void PlainFile::sync() {
  if (error_ == 0 && ::fsync(descriptor_) != 0) error_ = errno;
  if (error_ == 0) (void)::posix_fadvise(descriptor_, 0, 0, POSIX_FADV_DONTNEED);
}

int sync_names_in(const std::string& directory) {
  PlainFile file(directory, PlainFile::Mode::kRead);
  file.sync();
  return file.error();
}

std::vector<std::string> list_names(const std::string& directory, int& error) {
  std::error_code code;
  std::vector<std::string> names;
  for (std::filesystem::directory_iterator at(directory, code), end; !code && at != end;
       at.increment(code)) {
    names.push_back(at->path().filename());
  }
  error = code.value();
  return names;
}

std::string link_text(const std::string& path) {
  std::error_code no_link;
  return std::filesystem::read_symlink(path, no_link);
}

}  // namespace sluice::storage
