// A library for LD_PRELOAD that gives a node with --io epoll the faults of a machine. Each fault
// lasts while its file is in the directory $SLUICE_FAULT_DIR (harness/faults.py).
#undef _FORTIFY_SOURCE  // it would define open()
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <mutex>
#include <string_view>
#include <thread>

namespace {

/// The allocator reads the clock, so nothing here allocates.
bool has_fault(const char* name) {
  const char* const directory = std::getenv("SLUICE_FAULT_DIR");
  if (directory == nullptr) return false;
  std::array<char, 4096> path{};
  (void)std::snprintf(path.data(), path.size(), "%s/%s", directory, name);
  return ::access(path.data(), F_OK) == 0;
}

void hang_while(const char* fault) {
  while (has_fault(fault)) ::usleep(10'000);
}

void delay_if(const char* fault) {
  if (has_fault(fault)) ::usleep(400'000);
}

/// All threads share one disk that writes 4 MiB/s.
void wait_for_bandwidth(const iovec* parts, int count) {
  static std::mutex mutex;
  static std::chrono::steady_clock::time_point idle_at;
  std::size_t bytes = 0;
  for (int i = 0; i < count; ++i) bytes += parts[i].iov_len;
  std::unique_lock lock(mutex);
  idle_at = std::max(idle_at, std::chrono::steady_clock::now()) +
            std::chrono::microseconds(static_cast<long>(bytes * 1'000'000 / (4u << 20)));
  const auto done_at = idle_at;
  lock.unlock();
  std::this_thread::sleep_until(done_at);
}

/// Kills the process before the fsync of its main thread that has the number $SLUICE_FATAL_SYNC.
void die_at_planned_sync() {
  static long count = 0;
  const char* const fatal = std::getenv("SLUICE_FATAL_SYNC");
  if (fatal == nullptr || ::gettid() != ::getpid()) return;
  if (++count == std::strtol(fatal, nullptr, 10)) (void)std::raise(SIGKILL);
}

template <class Function>
Function* original(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

ssize_t pwritev2(int file, const iovec* parts, int count, off_t offset, int flags) {
  static auto* const next = original<decltype(pwritev2)>("pwritev2");
  hang_while("disk_hangs");
  if (has_fault("disk_is_slow")) ::usleep(250'000);
  if ((flags & RWF_DSYNC) != 0 && has_fault("flushes_are_slow")) ::usleep(800'000);
  if (has_fault("disk_is_narrow")) wait_for_bandwidth(parts, count);
  return next(file, parts, count, offset, flags);
}

int open(const char* path, int flags, ...) {
  std::va_list rest;
  va_start(rest, flags);
  const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  const mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  if (has_mode) delay_if("creations_are_slow");
  return ::openat(AT_FDCWD, path, flags, mode);
}

int rename(const char* from, const char* to) noexcept {
  delay_if("renames_are_slow");
  return ::renameat(AT_FDCWD, from, AT_FDCWD, to);
}

/// The node uses it for directories only.
int fsync(int file) {
  die_at_planned_sync();
  delay_if("directory_syncs_are_slow");
  return static_cast<int>(::syscall(SYS_fsync, file));
}

int epoll_wait(int set, epoll_event* events, int count, int timeout_ms) {
  std::array<char, 16> thread{};
  ::prctl(PR_GET_NAME, thread.data());
  if (std::string_view(thread.data()).starts_with("shard-")) hang_while("thread_hangs");
  if (std::string_view(thread.data()) == "sluice-kafka") hang_while("listener_hangs");
  return ::epoll_pwait(set, events, count, timeout_ms, nullptr);
}

int getaddrinfo(const char* host, const char* port, const addrinfo* hints, addrinfo** found) {
  static auto* const next = original<decltype(getaddrinfo)>("getaddrinfo");
  const bool may_be_name = hints == nullptr || (hints->ai_flags & AI_NUMERICHOST) == 0;
  if (may_be_name && has_fault("names_are_slow")) ::usleep(1'500'000);
  return next(host, port, hints, found);
}

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  if (result != 0 || clock != CLOCK_REALTIME) return result;
  if (has_fault("clock_is_ahead")) time->tv_sec += 3'600;
  if (has_fault("clock_is_behind")) time->tv_sec -= 3'600;
  return result;
}
}
#pragma GCC visibility pop
