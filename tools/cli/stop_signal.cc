#include "tools/cli/stop_signal.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <mutex>
#include <system_error>
#include <vector>

#include "wire/check.h"

namespace sluice::tools {
namespace {

// The kernel gives a signal to one reader only, whichever is first: it tells the others.
struct Living {
  std::mutex mutex;
  std::vector<StopSignal*> all;
};

Living& living() {
  static Living instance;
  return instance;
}

bool is_ignored(int number) {
  struct sigaction action{};
  return ::sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

/// Writes to a terminal that closed would fail. They go nowhere from now on, so that whoever stops
/// can still clean up.
void forget_terminal() {
  const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO})
    if (::isatty(fd) == 1 || errno == EIO) (void)::dup2(nowhere, fd);
  ::close(nowhere);
}

}  // namespace

bool has_terminal() {
  const int terminal = ::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (terminal >= 0) ::close(terminal);
  return terminal >= 0;
}

StopSignal::StopSignal(std::function<void()> on_stop, Hangup hangup)
    : on_stop_(std::move(on_stop)) {
  ::signal(SIGPIPE, SIG_IGN);
  if (hangup == Hangup::kIgnored) ::signal(SIGHUP, SIG_IGN);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  // A blocked signal would come although it is ignored.
  if (!is_ignored(SIGHUP)) sigaddset(&set, SIGHUP);
  SLUICE_CHECK(::pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
  signals_ = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  quit_ = ::eventfd(0, EFD_CLOEXEC);
  SLUICE_CHECK(signals_ >= 0 && quit_ >= 0);
  const std::lock_guard lock(living().mutex);
  try {
    thread_ = std::thread([this] { watch(); });
  } catch (const std::system_error&) {  // A node goes on without its status page.
    ::close(signals_);
    ::close(quit_);
    throw;
  }
  living().all.push_back(this);
}

StopSignal::~StopSignal() {
  SLUICE_CHECK(::eventfd_write(quit_, 1) == 0);
  thread_.join();
  {
    const std::lock_guard lock(living().mutex);
    std::erase(living().all, this);
  }
  ::close(signals_);
  ::close(quit_);
}

void StopSignal::watch() {
  for (;;) {
    pollfd waits[] = {{signals_, POLLIN, 0}, {quit_, POLLIN, 0}};
    if (::poll(waits, 2, -1) < 0) continue;  // EINTR
    if (waits[1].revents != 0) return;
    signalfd_siginfo info;
    if (::read(signals_, &info, sizeof info) != static_cast<ssize_t>(sizeof info)) continue;
    if (info.ssi_signo == SIGHUP) forget_terminal();
    const std::lock_guard lock(living().mutex);
    bool first = false;
    for (StopSignal* const one : living().all) first |= one->stop();
    // A terminal that closes sends more than one: its shell does, and the kernel when the shell
    // ends.
    if (!first && info.ssi_signo != SIGHUP) ::_exit(128 + static_cast<int>(info.ssi_signo));
  }
}

/// Returns false if it had been stopped before.
bool StopSignal::stop() {
  if (stopped_.exchange(true)) return false;
  on_stop_();
  return true;
}

}  // namespace sluice::tools
