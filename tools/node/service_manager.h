// Tells systemd how the node is, by the datagrams of sd_notify(3). Without NOTIFY_SOCKET in the
// environment nothing is sent. (libsystemd would add six libraries to the program for one sendto.)
#pragma once

#include <functional>
#include <string_view>
#include <thread>

namespace sluice::tools {

/// `state`: lines such as "READY=1". Any thread.
void notify_service_manager(std::string_view state);

/// If the service has WatchdogSec=, starts a thread that asks `is_alive` four times in that period,
/// and passes each yes on. The thread ends with the result.
[[nodiscard]] std::jthread feed_watchdog(std::function<bool()> is_alive);

}  // namespace sluice::tools
