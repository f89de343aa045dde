#include "engine/io/uring_io.h"

#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <string>

#include "engine/io/clock.h"
#include "engine/io/uring_io_impl.h"

namespace sluice::io {
namespace {
constexpr rlim_t kLockedMin = 64u << 20;  // enough for the rings of 64 threads
}  // namespace

Result<std::unique_ptr<Io>> make_uring_io(const UringOptions& options, int& error) {
  auto ring = Ring::make(options, error);
  if (!ring) return fail(ring.error());
  return std::make_unique<UringIo>(std::move(*ring));
}

std::string explain_uring_error(int error) {
  const std::string what = std::string("cannot set up io_uring: ") + std::strerror(error);
  switch (error) {
    case ENOMEM: {
      rlimit limit{};
      // Some kernels count a ring as locked memory, others as the container's (cgroup).
      const bool is_low = ::getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur < kLockedMin;
      if (!is_low) return what + "; the machine or the container has too little memory";
      return what + "; this process may lock " + std::to_string(limit.rlim_cur / 1024) +
             " KiB of memory: raise the limit (ulimit -l, LimitMEMLOCK=) to 65536 KiB or more";
    }
    case EMFILE:
    case ENFILE:
      return what + "; raise the limit of open files (ulimit -n, LimitNOFILE=)";
    case EPERM:
    case EACCES:
      return what +
             "; allow it (sysctl kernel.io_uring_disabled=0, and no container profile that forbids "
             "it)";
    default:
      return what + "; it needs Linux 6.1 or later, and no container profile that forbids it";
  }
}

UringIo::UringIo(std::unique_ptr<Ring> ring) : ring_(std::move(ring)) {}

UringIo::~UringIo() { end_tenants_and_orphans(); }

// --- the books of an operation -------------------------------------------------------------------

io_uring_sqe& UringIo::begin(Completion& completion, Kind kind, std::uint64_t detail) {
  enter(completion, kind, detail);
  return ring_->next_submission();
}

void UringIo::name(io_uring_sqe& sqe, const Completion& completion) {
  io_uring_sqe_set_data64(&sqe, reinterpret_cast<std::uint64_t>(&completion));
}

/// Turns the kernel's result into the caller's, and gives back what the operation held.
std::int32_t UringIo::settle(Completion& completion, std::int32_t result) {
  const std::uint64_t detail = completion.io_state[kDetail];
  switch (kind(completion)) {
    case Kind::kWake:
      reinterpret_cast<EventWaker*>(detail)->on_read();
      return std::min(result, 0);
    case Kind::kOpenDirectory:
    case Kind::kOpenInUse:
      return on_opened(completion, result);
    case Kind::kSendMessage:
      free_slots_.push_back(static_cast<std::uint32_t>(detail));
      [[fallthrough]];
    case Kind::kRecv:
    case Kind::kSend:
      ring_->on_transferred(result);
      return result;
    case Kind::kConnect:
      return dialer_.end(detail, result);
    default:
      break;
  }
  return result;
}

std::uint32_t UringIo::take_slot() {
  if (free_slots_.empty()) {
    slots_.push_back(std::make_unique<msghdr>());
    free_slots_.reserve(slots_.size());
    return static_cast<std::uint32_t>(slots_.size() - 1);
  }
  const std::uint32_t index = free_slots_.back();
  free_slots_.pop_back();
  return index;
}

// --- the loop ------------------------------------------------------------------------------------

void UringIo::run_once() {
  end_late_gathering();
  ring_->enter(may_block());
  now_ns_ = clock_ns(CLOCK_MONOTONIC);
  expire_timers();
  run_completions();
  run_ready();
}

void UringIo::submit_now() { ring_->enter(/*block=*/false); }

bool UringIo::may_block() {
  if (has_ready()) return false;
  const std::uint64_t deadline_ns = next_deadline_ns();
  if (deadline_ns <= now_ns_) return false;
  ring_->set_alarm(deadline_ns);
  return true;
}

void UringIo::run_completions() {
  for (unsigned left = ring_->ready(); left > 0; --left) {
    const Ring::Done done = ring_->take_completion();
    if (done.user_data == Ring::kNobody) continue;
    Completion& completion = *reinterpret_cast<Completion*>(done.user_data);
    if (kind(completion) == Kind::kConnect && connects_on(completion, done.result)) continue;
    finish(completion, settle(completion, done.result));
  }
}

void UringIo::cancel_in_kernel(Completion& completion) {
  if (kind(completion) == Kind::kConnect) dialer_.give_up(completion.io_state[kDetail]);
  // Submissions are issued in order: the operation before this, and whatever the same completion is
  // used for next after it. So the address names one operation only.
  io_uring_sqe& sqe = ring_->next_submission();
  io_uring_prep_cancel64(&sqe, reinterpret_cast<std::uint64_t>(&completion), 0);
  // The end of a cancellation itself is of no interest: that of its target tells.
  io_uring_sqe_set_data64(&sqe, Ring::kNobody);
}

// Blocking: io_uring polls such a descriptor, but answers EAGAIN at once for a non-blocking one.
int UringIo::waker_flags() const { return 0; }

void UringIo::wait_for_wake(Completion& completion, Waker& waker) {
  auto& own = static_cast<EventWaker&>(waker);
  io_uring_sqe& sqe = begin(completion, Kind::kWake, reinterpret_cast<std::uint64_t>(&own));
  io_uring_prep_read(&sqe, own.fd(), &own.count, sizeof own.count, 0);
  name(sqe, completion);
}

}  // namespace sluice::io
