#include "tools/node/service_manager.h"

#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>

#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

std::string_view environment_value(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace

void notify_service_manager(std::string_view state) {
  const std::string_view path = environment_value("NOTIFY_SOCKET");
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.find_first_of("/@") != 0 || path.size() >= sizeof address.sun_path) return;
  path.copy(address.sun_path, path.size());
  if (path.front() == '@') address.sun_path[0] = '\0';  // an abstract name, unix(7)
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());

  // It stays open: the watchdog must also hear of a node that has no descriptor left.
  static const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  // The manager's queue may be full for a moment. One that never reads must not hold up a stop.
  const timeval patience{.tv_sec = 5, .tv_usec = 0};
  (void)::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  const auto* const to = reinterpret_cast<const sockaddr*>(&address);
  while (::sendto(fd, state.data(), state.size(), MSG_NOSIGNAL, to, size) < 0) {
    if (errno != EINTR) return;
  }
}

std::jthread feed_watchdog(std::function<bool()> is_alive) {
  const std::uint64_t period_us = parse_number(environment_value("WATCHDOG_USEC")).value_or(0);
  const std::string_view process = environment_value("WATCHDOG_PID");
  if (period_us == 0 || (!process.empty() && process != std::to_string(::getpid()))) return {};
  const std::chrono::microseconds pause(
      std::clamp<std::uint64_t>(period_us / 4, 1'000, 60'000'000));
  return std::jthread([pause, ask = std::move(is_alive)](const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    do {
      if (ask()) notify_service_manager("WATCHDOG=1");
    } while (!stopped.wait_for(lock, stop, pause, [&] { return stop.stop_requested(); }));
  });
}

}  // namespace sluice::tools
