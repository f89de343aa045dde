// A library for LD_PRELOAD that models a cloud disk for a node whose logs are on tmpfs. Each
// durable write and each sync takes 1 ms longer, and any number of them run in parallel. It works
// with io_uring and with epoll, and needs no thread of its own.
#include <dlfcn.h>
#include <liburing.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <vector>

namespace {

constexpr unsigned kDelayUs = 1000;

template <class Function>
Function* original(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

bool is_durable(const io_uring_sqe& sqe) {
  const bool writes = sqe.opcode == IORING_OP_WRITE || sqe.opcode == IORING_OP_WRITEV ||
                      sqe.opcode == IORING_OP_WRITE_FIXED;
  return sqe.opcode == IORING_OP_FSYNC || (writes && (sqe.rw_flags & RWF_DSYNC) != 0);
}

int submit(io_uring* ring) {
  static auto* const next = original<decltype(io_uring_submit)>("io_uring_submit");
  return next(ring);
}

/// A link ends with the system call, so a timer and its write need room together.
void make_room(io_uring* ring, unsigned count) {
  if (io_uring_sq_space_left(ring) < count) submit(ring);
  if (io_uring_sq_space_left(ring) >= count) return;
  (void)std::fputs("model disk: the kernel takes no submissions\n", stderr);
  std::abort();
}

/// The next submission starts when this timer ends. The timer posts no completion.
void add_timer(io_uring* ring) {
  static __kernel_timespec delay{0, kDelayUs * 1000LL};
  io_uring_sqe* const timer = io_uring_get_sqe(ring);
  io_uring_prep_timeout(timer, &delay, 0, IORING_TIMEOUT_ETIME_SUCCESS);
  io_uring_sqe_set_data64(timer, 0);
  timer->flags |= IOSQE_IO_LINK | IOSQE_CQE_SKIP_SUCCESS;
}

/// Takes back the submissions that the kernel has not seen, and queues them again in their order,
/// with a timer before each durable one.
void delay_durable(io_uring* ring) {
  thread_local std::vector<io_uring_sqe> taken;
  io_uring_sq& queue = ring->sq;
  taken.clear();
  for (unsigned i = queue.sqe_head; i != queue.sqe_tail; ++i)
    taken.push_back(queue.sqes[i & *queue.kring_mask]);
  if (std::ranges::none_of(taken, is_durable)) return;
  queue.sqe_tail = queue.sqe_head;
  for (const io_uring_sqe& sqe : taken) {
    make_room(ring, is_durable(sqe) ? 2 : 1);
    if (is_durable(sqe)) add_timer(ring);
    *io_uring_get_sqe(ring) = sqe;
  }
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int io_uring_submit(io_uring* ring) {
  delay_durable(ring);
  return submit(ring);
}

int io_uring_submit_and_wait(io_uring* ring, unsigned count) {
  static auto* const next = original<decltype(io_uring_submit_and_wait)>(__func__);
  delay_durable(ring);
  return next(ring, count);
}

int io_uring_submit_and_get_events(io_uring* ring) {
  static auto* const next = original<decltype(io_uring_submit_and_get_events)>(__func__);
  delay_durable(ring);
  return next(ring);
}

ssize_t pwritev2(int file, const iovec* parts, int count, off_t offset, int flags) {
  static auto* const next = original<decltype(pwritev2)>(__func__);
  if ((flags & RWF_DSYNC) != 0) ::usleep(kDelayUs);
  return next(file, parts, count, offset, flags);
}

int fsync(int file) {
  static auto* const next = original<decltype(fsync)>(__func__);
  ::usleep(kDelayUs);
  return next(file);
}

int fdatasync(int file) {
  static auto* const next = original<decltype(fdatasync)>(__func__);
  ::usleep(kDelayUs);
  return next(file);
}
}
#pragma GCC visibility pop
