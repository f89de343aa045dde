#include "engine/io/system_io.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <fstream>
#include <string>

#include "engine/io/clock.h"
#include "engine/io/fork_guard.h"

namespace sluice::io {

SystemIo::SystemIo() : now_ns_(clock_ns(CLOCK_MONOTONIC)) {}

SystemIo::~SystemIo() { SLUICE_CHECK(pending_ == 0); }

bool SystemIo::add_tenant(Tenant& tenant) {
  tenants_.push_back(&tenant);
  return true;
}

void SystemIo::end_tenants_and_orphans() {
  if (tenants_.empty() && orphans_ == 0) return;
  while (!tenants_.empty()) {
    Tenant* const tenant = tenants_.back();
    tenants_.pop_back();
    tenant->on_io_end();
  }
  // A look-up that one of them cancelled may end after it.
  while (pending_ > 0 && (orphans_ > 0 || names_found_.pending())) run_once();
}

void SystemIo::run_ready() {
  // A handler that throws leaves those behind it to the next turn.
  if (running_next_ == running_.size()) {
    running_.clear();
    running_next_ = 0;
    running_.swap(ready_);
  }
  while (running_next_ < running_.size()) {
    const Ready item = running_[running_next_++];
    finish(*item.completion, item.result, item.kind);
  }
}

void SystemIo::timer(Completion& completion, std::uint64_t deadline_ns) {
  completion.begin();
  ++pending_;
  completion.io_state[kKind] = static_cast<std::uint64_t>(Kind::kTimer);
  timers_.push(completion, deadline_ns);
}

void SystemIo::cancel(Completion& completion) {
  if (!completion.pending() || kind(completion) == Kind::kReady) return;
  if (kind(completion) == Kind::kTimer) {
    timers_.remove(completion);
    make_ready(completion, -ECANCELED);
    return;
  }
  if (kind(completion) == Kind::kLookup) return cancel_lookup(completion);
  cancel_in_kernel(completion);
}

// --- files ---------------------------------------------------------------------------------------

int system_flags(OpenFlags flags) {
  int result = O_CLOEXEC;
  if (flags.directory) return result | O_RDONLY | O_DIRECTORY;
  result |= flags.read_only ? O_RDONLY : O_RDWR;
  if (flags.create) result |= O_CREAT;
  if (flags.exclusive) result |= O_EXCL;
  if (flags.direct) result |= O_DIRECT;
  return result;
}

SystemIo::Kind SystemIo::kind_of_open(OpenFlags flags) {
  if (flags.directory) return Kind::kOpenDirectory;
  return flags.in_use ? Kind::kOpenInUse : Kind::kPlain;
}

std::int32_t SystemIo::on_opened(const Completion& completion, std::int32_t result) {
  if (result < 0) return result;
  if (kind(completion) == Kind::kOpenInUse)
    return mark_in_use(result, completion.io_state[kDetail]);
  directories_.push_back(result);
  return result;
}

bool SystemIo::is_open_directory(Handle file) const {
  return std::ranges::find(directories_, descriptor(file)) != directories_.end();
}

SystemIo::CallTimer::CallTimer(SlowCalls& calls)
    : calls_(calls), began_ns_(clock_ns(CLOCK_MONOTONIC)) {}

SystemIo::CallTimer::~CallTimer() {
  const std::uint64_t ns = clock_ns(CLOCK_MONOTONIC) - began_ns_;
  if (ns < kSlowCallNs) return;
  calls_.sum_us2 += (ns / 1'000) * (ns / 1'000);
  calls_.sum_ns += ns;
}

void SystemIo::close(Handle handle) {
  const CallTimer timer(slow_calls_);
  SLUICE_CHECK(handle != Handle::kNone);
  std::erase(directories_, descriptor(handle));
  forget_socket(descriptor(handle));
  close_guarded(descriptor(handle));
}

std::optional<std::uint64_t> SystemIo::free_bytes(const char* path) {
  const CallTimer timer(slow_calls_);
  struct statvfs space{};
  if (::statvfs(path, &space) != 0 || space.f_blocks == 0) return std::nullopt;
  return std::uint64_t{space.f_bavail} * space.f_frsize;
}

bool SystemIo::has_name(Handle file) {
  struct stat about{};
  return ::fstat(descriptor(file), &about) != 0 || about.st_nlink > 0;
}

void SystemIo::end_read_ahead(Handle file) {
  (void)::posix_fadvise(descriptor(file), 0, 0, POSIX_FADV_RANDOM);
}

int SystemIo::shorten(Handle file, std::uint64_t size_bytes) {
  const CallTimer timer(slow_calls_);
  return ::ftruncate(descriptor(file), static_cast<off_t>(size_bytes)) == 0 ? 0 : errno;
}

void SystemIo::drop_cached(Handle file) {
  const CallTimer timer(slow_calls_);
  (void)::posix_fadvise(descriptor(file), 0, 0, POSIX_FADV_DONTNEED);
}

// --- clocks, randomness, wakers ------------------------------------------------------------------

std::uint64_t SystemIo::wall_ns() const { return clock_ns(CLOCK_REALTIME); }
std::uint64_t SystemIo::boot_ns() const { return clock_ns(CLOCK_BOOTTIME); }

std::uint64_t SystemIo::boot_id() const {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string text;
  std::getline(file, text);
  std::erase(text, '-');
  std::uint64_t id = 0;  // of 128 bits, half are plenty
  const char* const begin = text.data();
  (void)std::from_chars(begin, begin + std::min<std::size_t>(16, text.size()), id, 16);
  // Without it every start looks like one after a power failure, which is only too careful.
  return id != 0 ? id : wall_ns();
}

std::uint64_t SystemIo::random() {
  std::uint64_t value = 0;
  while (::getrandom(&value, sizeof value, 0) != sizeof value) {
    SLUICE_CHECK(errno == EINTR);
  }
  return value;
}

std::unique_ptr<Waker> SystemIo::make_waker() {
  auto waker = std::make_unique<EventWaker>(waker_flags());
  SLUICE_CHECK(waker->fd() >= 0);
  return waker;
}

EventWaker::EventWaker(int flags) : fd_(::eventfd(0, EFD_CLOEXEC | flags)) {}

EventWaker::~EventWaker() {
  if (fd_ >= 0) ::close(fd_);
}

void EventWaker::wake() {
  if (signalled_.exchange(true, std::memory_order_acq_rel)) return;
  const std::uint64_t one = 1;
  while (::write(fd_, &one, sizeof one) != sizeof one) {
    SLUICE_CHECK(errno == EINTR);
  }
}

}  // namespace sluice::io
