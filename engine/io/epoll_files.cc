// Files of EpollIo: each operation is one blocking system call, which FileThreads makes.
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "engine/io/epoll_io.h"
#include "engine/io/fork_guard.h"

namespace sluice::io {
namespace {

iovec transfer_of(std::span<const std::byte> bytes) {
  return {const_cast<std::byte*>(bytes.data()), std::min(bytes.size(), kTransferBytesMax)};
}

/// Like a ring, it ignores the offset if the file has no positions.
template <auto Call>
ssize_t call_transfer(const FileJob& job) {
  const ssize_t result = Call(job.fd, &job.bytes, 1, static_cast<off_t>(job.offset), job.flags);
  return result < 0 && errno == ESPIPE ? Call(job.fd, &job.bytes, 1, -1, job.flags) : result;
}

/// Where pwritev2 is missing, as under qemu-user, the C library refuses every flag and writes
/// nothing. A durable write then takes two calls.
ssize_t call_write(const FileJob& job) {
  ssize_t result = call_transfer<::pwritev2>(job);
  if (result >= 0 || errno != EOPNOTSUPP || job.flags != RWF_DSYNC) return result;
  result = ::pwritev(job.fd, &job.bytes, 1, static_cast<off_t>(job.offset));
  return result < 0 || ::fdatasync(job.fd) != 0 ? -1 : result;
}

ssize_t call_open(const FileJob& job) { return ::open(job.path, job.flags, kFileMode); }
ssize_t call_fsync(const FileJob& job) { return ::fsync(job.fd); }
ssize_t call_fdatasync(const FileJob& job) { return ::fdatasync(job.fd); }
ssize_t call_rename(const FileJob& job) { return ::rename(job.path, job.new_path); }
ssize_t call_exchange(const FileJob& job) {
  return ::renameat2(AT_FDCWD, job.path, AT_FDCWD, job.new_path, RENAME_EXCHANGE);
}
ssize_t call_unlink(const FileJob& job) { return ::unlink(job.path); }
ssize_t call_fallocate(const FileJob& job) {
  return ::fallocate(job.fd, 0, 0, static_cast<off_t>(job.offset));
}
ssize_t call_punch_hole(const FileJob& job) {
  return ::fallocate(job.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                     static_cast<off_t>(job.offset), static_cast<off_t>(job.bytes.iov_len));
}

}  // namespace

void EpollIo::add_job(Completion& completion, FileJob job, Kind kind, std::uint64_t detail) {
  enter(completion, kind, detail);
  job.completion = &completion;
  if (job.fd >= 0) ++watch_of(job.fd).jobs;
  files_.add(job);
}

void EpollIo::take_jobs() {
  for (const FileJob& job : files_.take_done()) {
    ended_.push_back({job.completion, job.result});
    if (job.fd < 0) continue;
    Watch& watch = watch_of(job.fd);
    if (--watch.jobs == 0 && std::exchange(watch.closes, false)) SystemIo::close(Handle{job.fd});
  }
}

void EpollIo::close(Handle handle) {
  Watch& watch = watch_of(descriptor(handle));
  // An operation that is left must never reach the next file or socket with this number.
  while (!watch.waiting.empty()) cancel(*watch.waiting.back());
  watch.closes = watch.jobs > 0;
  if (!watch.closes) SystemIo::close(handle);
}

void EpollIo::open(Completion& completion, const char* path, OpenFlags flags) {
  add_job(completion, {.call = call_open, .flags = system_flags(flags), .path = path},
          kind_of_open(flags), fork_count());
}

void EpollIo::read(Completion& completion, Handle file, std::span<std::byte> buffer,
                   std::uint64_t offset) {
  add_job(completion, {.call = call_transfer<::preadv2>,
                       .fd = descriptor(file),
                       .bytes = transfer_of(buffer),
                       .offset = offset,
                       .is_read = true});
}

void EpollIo::write(Completion& completion, Handle file, std::span<const std::byte> bytes,
                    std::uint64_t offset, bool durable) {
  add_job(completion, {.call = call_write,
                       .fd = descriptor(file),
                       .bytes = transfer_of(bytes),
                       .offset = offset,
                       .flags = durable ? RWF_DSYNC : 0});
}

void EpollIo::allocate(Completion& completion, Handle file, std::uint64_t size_bytes) {
  add_job(completion, {.call = call_fallocate, .fd = descriptor(file), .offset = size_bytes});
}

void EpollIo::punch_hole(Completion& completion, Handle file, std::uint64_t offset,
                         std::uint64_t size_bytes) {
  add_job(completion, {.call = call_punch_hole,
                       .fd = descriptor(file),
                       .bytes = {nullptr, size_bytes},
                       .offset = offset});
}

void EpollIo::sync(Completion& completion, Handle file) {
  add_job(completion,
          {.call = is_open_directory(file) ? call_fsync : call_fdatasync, .fd = descriptor(file)});
}

void EpollIo::rename(Completion& completion, const char* from, const char* to) {
  add_job(completion, {.call = call_rename, .path = from, .new_path = to});
}

bool EpollIo::exchange(Completion& completion, const char* one, const char* other) {
  add_job(completion, {.call = call_exchange, .path = one, .new_path = other});
  return true;
}

void EpollIo::unlink(Completion& completion, const char* path) {
  add_job(completion, {.call = call_unlink, .path = path});
}

}  // namespace sluice::io
