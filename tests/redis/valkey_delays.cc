// A library for LD_PRELOAD that makes the races between Valkey's threads likely. Its IO threads
// sleep after a write, and its main thread often sleeps when it reads the clock.
#include <dlfcn.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>

namespace {

using ReadClock = std::uint64_t (*)();
ReadClock real_clock = nullptr;

bool is_main_thread() { return ::gettid() == ::getpid(); }

unsigned random_below(unsigned limit) {
  thread_local unsigned state = 1;
  return static_cast<unsigned>(::rand_r(&state)) % limit;
}

void sleep_up_to_us(unsigned limit) {
  const int error = errno;
  ::usleep(random_below(limit));
  errno = error;
}

std::uint64_t slow_clock() {
  if (is_main_thread() && random_below(4) == 0) sleep_up_to_us(200);
  return real_clock();
}

ssize_t after_write(ssize_t result) {
  if (!is_main_thread()) sleep_up_to_us(300);
  return result;
}

}  // namespace

/// By its first wait, Valkey has chosen its clock.
extern "C" int epoll_wait(int descriptor, epoll_event* events, int count, int timeout_ms) {
  if (real_clock == nullptr) {
    auto* const clock = static_cast<ReadClock*>(::dlsym(RTLD_DEFAULT, "getMonotonicUs"));
    if (clock == nullptr) std::abort();
    real_clock = *clock;
    *clock = slow_clock;
  }
  return ::epoll_pwait(descriptor, events, count, timeout_ms, nullptr);
}

extern "C" ssize_t write(int descriptor, const void* bytes, size_t size) {
  return after_write(::syscall(SYS_write, descriptor, bytes, size));
}

extern "C" ssize_t writev(int descriptor, const iovec* parts, int count) {
  return after_write(::syscall(SYS_writev, descriptor, parts, count));
}
