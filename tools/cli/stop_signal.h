// SIGTERM, SIGINT and SIGHUP as a call on a thread of their own.
#pragma once

#include <signal.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <thread>

namespace sluice::tools {

/// What SIGHUP does: it comes when a terminal closes. Whoever ignores it already (nohup) goes on.
enum class Hangup : std::uint8_t { kStops, kIgnored };

/// Returns true if the process has a terminal that can close.
[[nodiscard]] bool has_terminal();

/// While it lives: the first signal calls `on_stop` (from another thread), a second one ends the
/// process at once. If there are several, one signal stops all of them. Make the first before any
/// other thread starts, so that all threads leave the signals to it. SIGPIPE is ignored from then
/// on: writes to a closed pipe fail instead.
class StopSignal {
 public:
  explicit StopSignal(std::function<void()> on_stop, Hangup hangup = Hangup::kStops);
  ~StopSignal();
  StopSignal(const StopSignal&) = delete;
  StopSignal& operator=(const StopSignal&) = delete;

  [[nodiscard]] bool stopped() const { return stopped_.load(std::memory_order_acquire); }

 private:
  void watch();
  bool stop();

  std::function<void()> on_stop_;
  int signals_ = -1;  // signalfd
  int quit_ = -1;     // eventfd
  std::atomic<bool> stopped_ = false;
  std::thread thread_;
};

/// A StopSignal leaves its signals blocked. Make this before a short-lived one, so that Ctrl-C ends
/// the process again afterwards.
class SavedSignalMask {
 public:
  SavedSignalMask() { ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked_); }
  ~SavedSignalMask() { ::pthread_sigmask(SIG_SETMASK, &blocked_, nullptr); }
  SavedSignalMask(const SavedSignalMask&) = delete;
  SavedSignalMask& operator=(const SavedSignalMask&) = delete;

 private:
  sigset_t blocked_{};
};

}  // namespace sluice::tools
