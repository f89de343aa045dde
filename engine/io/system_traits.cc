// Functions of SystemIo about what a filesystem does with a file. With normal system calls, for the
// start.
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <new>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "engine/io/fork_guard.h"
#include "engine/io/system_io.h"

namespace sluice::io {
namespace {

// They are not in linux/magic.h.
constexpr long kZfsMagic = 0x2FC12FC1;
constexpr long kBcachefsMagic = 0xCA451A4E;

class OpenFile {
 public:
  OpenFile(const char* path, int flags) : fd_(::open(path, flags | O_CLOEXEC)) {}
  ~OpenFile() {
    if (fd_ >= 0) ::close(fd_);
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  [[nodiscard]] int fd() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_;
};

long filesystem_of(int fd) {
  struct statfs about{};
  return ::fstatfs(fd, &about) == 0 ? static_cast<long>(about.f_type) : 0;
}

std::uint32_t direct_bytes(const char* path) {
  const OpenFile file(path, O_RDONLY | O_DIRECT);
  if (!file) return 0;
#ifdef STATX_DIOALIGN
  struct statx about{};
  const bool is_known = ::statx(file.fd(), "", AT_EMPTY_PATH, STATX_DIOALIGN, &about) == 0 &&
                        (about.stx_mask & STATX_DIOALIGN) != 0;
  if (is_known) {
    if (about.stx_dio_offset_align == 0) return 0;
    return std::max(about.stx_dio_offset_align, about.stx_dio_mem_align);
  }
#endif
  return FileTraits{}.direct_bytes;
}

/// A snapshot or a copy (cp --reflink) has the same blocks.
bool shares_blocks(int fd) {
  constexpr std::size_t kExtentsMax = 64;  // of one question
  alignas(fiemap) std::array<std::byte, sizeof(fiemap) + kExtentsMax * sizeof(fiemap_extent)>
      answer{};
  auto* const map = new (answer.data()) fiemap{};
  map->fm_length = ~std::uint64_t{0};
  map->fm_extent_count = kExtentsMax;
  if (::ioctl(fd, FS_IOC_FIEMAP, map) != 0) return false;
  const auto* const extents = reinterpret_cast<const fiemap_extent*>(map + 1);
  return std::any_of(extents, extents + map->fm_mapped_extents, [](const fiemap_extent& extent) {
    return (extent.fe_flags & FIEMAP_EXTENT_SHARED) != 0;
  });
}

bool copies_on_write(int fd) {
  switch (filesystem_of(fd)) {
    case kZfsMagic:
    case kBcachefsMagic:
      return true;
    case BTRFS_SUPER_MAGIC: {
      int flags = 0;
      if (::ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0) return true;
      break;
    }
    default:
      break;
  }
  return shares_blocks(fd);
}

bool lacks_journal(int fd) {
  struct stat about{};
  if (filesystem_of(fd) != EXT4_SUPER_MAGIC || ::fstat(fd, &about) != 0) return false;
  const std::string device = "/sys/dev/block/" + std::to_string(major(about.st_dev)) + ":" +
                             std::to_string(minor(about.st_dev));
  std::array<char, 1024> text{};
  if (::readlink(device.c_str(), text.data(), text.size() - 1) <= 0) return false;
  const std::string target = text.data();
  const std::string path = "/sys/fs/ext4/" + target.substr(target.rfind('/') + 1) + "/journal_task";
  const OpenFile task(path.c_str(), O_RDONLY);
  return task && ::read(task.fd(), text.data(), text.size() - 1) > 0 &&
         std::string_view(text.data()).starts_with("<none>");
}

/// btrfs keeps extended attributes with its metadata, and each must fit into a node of 4 KiB.
std::int32_t make_metadata_file(const std::string& path, std::size_t size_bytes) {
  const std::string unfinished = path + ".tmp";
  const int fd = ::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, kFileMode);
  if (fd < 0) return -errno;
  const std::array<char, 3500> value{};
  int result = 0;
  for (std::size_t i = 0; i < size_bytes / value.size() && result == 0; ++i) {
    const std::string name = "user.sluice." + std::to_string(i);
    result = ::fsetxattr(fd, name.c_str(), value.data(), value.size(), 0);
  }
  if (result == 0) result = std::rename(unfinished.c_str(), path.c_str());
  const int error = result == 0 ? 0 : errno;
  if (error != 0) ::unlink(unfinished.c_str());
  ::close(fd);
  return -error;
}

}  // namespace

bool SystemIo::needs_metadata_space(const char* directory) {
  const OpenFile file(directory, O_RDONLY | O_DIRECTORY);
  return file && filesystem_of(file.fd()) == BTRFS_SUPER_MAGIC;
}

void SystemIo::begin_metadata_file(std::string path, std::size_t size_bytes) try {
  metadata_file_ = std::async(std::launch::async, make_metadata_file, std::move(path), size_bytes);
} catch (const std::system_error&) {
  metadata_file_ = {};  // the process may start no more threads
}

std::optional<std::int32_t> SystemIo::metadata_file_result() {
  if (!metadata_file_.valid()) return -EAGAIN;
  if (metadata_file_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return {};
  return metadata_file_.get();
}

void overwrite_in_place(const char* directory) {
  const OpenFile file(directory, O_RDONLY | O_DIRECTORY);
  if (!file || filesystem_of(file.fd()) != BTRFS_SUPER_MAGIC) return;
  int flags = 0;
  if (::ioctl(file.fd(), FS_IOC_GETFLAGS, &flags) != 0) return;
  flags |= FS_NOCOW_FL;
  (void)::ioctl(file.fd(), FS_IOC_SETFLAGS, &flags);  // file_traits() says if it helped
}

int mark_in_use(int fd, std::uint64_t forks) {
  const ForkGuard guard;
  if (fork_count() != forks) {
    // A child may share this open file, and would keep its lock. So the file is opened once more.
    const std::string path = "/proc/self/fd/" + std::to_string(fd);
    const int own = ::open(path.c_str(), ::fcntl(fd, F_GETFL) | O_CLOEXEC);
    if (own >= 0) ::close(std::exchange(fd, own));
  }
  // A lock belongs to the open file, which lasts until the last operation on it is done. Where the
  // filesystem has no locks, in_use() says false.
  (void)::flock(fd, LOCK_SH | LOCK_NB);
  guard.close_in_children(fd);
  return fd;
}

bool SystemIo::in_use(const char* path) {
  const ForkGuard guard;
  const OpenFile file(path, O_RDONLY | O_NONBLOCK);
  return file && ::flock(file.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

FileTraits SystemIo::file_traits(const char* path) {
  FileTraits traits{.direct_bytes = direct_bytes(path)};
  const OpenFile file(path, O_RDONLY);
  traits.copies_on_write = file && copies_on_write(file.fd());
  traits.has_journal = !file || !lacks_journal(file.fd());
  return traits;
}

}  // namespace sluice::io
