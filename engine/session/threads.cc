#include "engine/session/threads.h"

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <system_error>
#include <utility>

#include "wire/check.h"

namespace sluice::session {
namespace {

/// Changes only in a new child, which has one thread.
std::uint64_t process_generation = 0;

struct BlockedSignals {
  BlockedSignals() {
    sigset_t all;
    ::sigfillset(&all);
    // A fault in a callback still reaches the program's handler.
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) ::sigdelset(&all, fault);
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
  }
  ~BlockedSignals() { ::pthread_sigmask(SIG_SETMASK, &before, nullptr); }
  sigset_t before{};
};

thread_local const Caller* own_caller = nullptr;

/// The destructors that run after it at the end of its thread may still append, as nobody.
struct OwnCaller {
  ~OwnCaller() {
    // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new): a destructor can only end the process
    static const Caller* const nobody = new Caller;
    own_caller = nobody;
  }
  const Caller caller = std::make_shared<char>();
};

}  // namespace

const Caller& this_caller() {
  if (own_caller == nullptr) {
    thread_local const OwnCaller own;
    own_caller = &own.caller;
  }
  return *own_caller;
}

std::thread start_thread(const char* name, std::move_only_function<void()> run) {
  const BlockedSignals blocked;
  return std::thread([name, body = std::move(run)]() mutable {
    ::pthread_setname_np(::pthread_self(), name);
    body();
  });
}

ProcessMark::ProcessMark() : generation_(process_generation) {
  static const int error = ::pthread_atfork(nullptr, nullptr, [] { ++process_generation; });
  SLUICE_CHECK(error == 0);
}

bool ProcessMark::is_in_child() const { return generation_ != process_generation; }

ReadyFlag::ReadyFlag() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (fd_ < 0) throw std::system_error(errno, std::generic_category(), "eventfd");
}

ReadyFlag::~ReadyFlag() { ::close(fd_); }

void ReadyFlag::set(bool raised) {
  if (std::exchange(raised_, raised) == raised) return;
  eventfd_t count = 1;
  (void)(raised ? ::eventfd_write(fd_, count) : ::eventfd_read(fd_, &count));
}

void ReadyFlag::wait(int timeout_ms) const {
  pollfd wanted{.fd = fd_, .events = POLLIN, .revents = 0};
  (void)::poll(&wanted, 1, timeout_ms);
}

}  // namespace sluice::session
