#include "bench/floor/byte_ring.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>

namespace sluice::floor {
namespace {

constexpr std::uint64_t kHugePageBytes = 2u << 20;
constexpr int kCollapse = 25;  // MADV_COLLAPSE of Linux 6.1, which glibc 2.36 lacks

[[noreturn]] void fail(const char* what) {
  throw std::system_error(errno, std::generic_category(), what);
}

}  // namespace

ByteRing::ByteRing(std::uint64_t size_bytes)
    : size_bytes_(std::bit_ceil(std::max(size_bytes, kHugePageBytes))) {
  const int file = ::memfd_create("floor", MFD_CLOEXEC);
  if (file < 0) fail("memfd_create");
  if (::ftruncate(file, static_cast<off_t>(size_bytes_)) != 0) fail("ftruncate");
  void* place = mapping_ =
      ::mmap(nullptr, mapped_bytes(), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (place == MAP_FAILED) fail("mmap");
  std::size_t room = mapped_bytes();
  memory_ = static_cast<std::byte*>(std::align(kHugePageBytes, 2 * size_bytes_, place, room));
  for (std::byte* half : {memory_, memory_ + size_bytes_})
    if (::mmap(half, size_bytes_, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED | MAP_POPULATE,
               file, 0) == MAP_FAILED)
      fail("mmap");
  ::close(file);
  std::memset(memory_, 0, size_bytes_);
  // A direct write from huge pages is one piece for the disk, and not one for each 4 KiB.
  (void)::madvise(memory_, 2 * size_bytes_, kCollapse);
}

std::uint64_t ByteRing::mapped_bytes() const { return 2 * size_bytes_ + kHugePageBytes; }

ByteRing::~ByteRing() { ::munmap(mapping_, mapped_bytes()); }

}  // namespace sluice::floor
