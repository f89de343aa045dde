#include "tools/node/stop_deadline.h"

#include <poll.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <string_view>

#include "tools/cli/errors.h"

namespace sluice::tools {
namespace {

void end_overdue_stop(int) {
  constexpr std::string_view kText =
      "sluice serve: the stop takes too long, so the node ends now: check its disks\n";
  pollfd log{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&log, 1, 0) == 1) (void)!::write(STDERR_FILENO, kText.data(), kText.size());
  ::_exit(kExitFailure);
}

}  // namespace

/// A timer needs no new thread, which the process may not get any more.
void set_stop_deadline(std::chrono::milliseconds time) {
  static std::atomic<bool> is_set = false;
  if (is_set.exchange(true)) return;
  (void)std::signal(SIGALRM, end_overdue_stop);
  const itimerval timer{.it_interval = {},
                        .it_value = {time.count() / 1000, time.count() % 1000 * 1000}};
  (void)::setitimer(ITIMER_REAL, &timer, nullptr);
}

}  // namespace sluice::tools
