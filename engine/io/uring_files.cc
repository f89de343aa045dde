// Files of UringIo: open, read, write, allocate, sync, rename, unlink.
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>

#include "engine/io/fork_guard.h"
#include "engine/io/uring_io_impl.h"

namespace sluice::io {
namespace {

unsigned transfer_size(std::size_t size) {
  return static_cast<unsigned>(std::min(size, kTransferBytesMax));
}

}  // namespace

void UringIo::open(Completion& completion, const char* path, OpenFlags flags) {
  io_uring_sqe& sqe = begin(completion, kind_of_open(flags), fork_count());
  io_uring_prep_openat(&sqe, AT_FDCWD, path, system_flags(flags), kFileMode);
  name(sqe, completion);
}

void UringIo::read(Completion& completion, Handle file, std::span<std::byte> buffer,
                   std::uint64_t offset) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_read(&sqe, descriptor(file), buffer.data(), transfer_size(buffer.size()), offset);
  name(sqe, completion);
}

void UringIo::write(Completion& completion, Handle file, std::span<const std::byte> bytes,
                    std::uint64_t offset, bool durable) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_write(&sqe, descriptor(file), bytes.data(), transfer_size(bytes.size()), offset);
  // Counted per write, unlike a following fdatasync: no other write's pages are waited for.
  if (durable) sqe.rw_flags = RWF_DSYNC;
  name(sqe, completion);
}

void UringIo::allocate(Completion& completion, Handle file, std::uint64_t size_bytes) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_fallocate(&sqe, descriptor(file), 0, 0, 0);
  // The length, io_uring_enter(2). As an argument it has another type in each version of liburing.
  sqe.addr = size_bytes;
  name(sqe, completion);
}

void UringIo::punch_hole(Completion& completion, Handle file, std::uint64_t offset,
                         std::uint64_t size_bytes) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_fallocate(&sqe, descriptor(file), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 0);
  sqe.off = offset;  // as in allocate()
  sqe.addr = size_bytes;
  name(sqe, completion);
}

void UringIo::sync(Completion& completion, Handle file) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_fsync(&sqe, descriptor(file), is_open_directory(file) ? 0 : IORING_FSYNC_DATASYNC);
  name(sqe, completion);
}

void UringIo::rename(Completion& completion, const char* from, const char* to) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_renameat(&sqe, AT_FDCWD, from, AT_FDCWD, to, 0);
  name(sqe, completion);
}

bool UringIo::exchange(Completion& completion, const char* one, const char* other) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_renameat(&sqe, AT_FDCWD, one, AT_FDCWD, other, RENAME_EXCHANGE);
  name(sqe, completion);
  return true;
}

void UringIo::unlink(Completion& completion, const char* path) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_unlinkat(&sqe, AT_FDCWD, path, 0);
  name(sqe, completion);
}

}  // namespace sluice::io
