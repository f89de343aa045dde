// Calls Config::on_notice on a thread of its own. The caller's function may block or throw: the
// node goes on.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "engine/notice.h"

namespace sluice {

class NoticeThread {
 public:
  using Receiver = std::function<void(const Notice&)>;

  explicit NoticeThread(Receiver receiver);
  /// Waits until the remaining notices are reported.
  ~NoticeThread();
  NoticeThread(const NoticeThread&) = delete;
  NoticeThread& operator=(const NoticeThread&) = delete;

  /// Escapes and bounds the text, which may quote a client or a peer (wire/printable.h).
  /// If kWaitingMax notices wait already, this one is left out, and a later notice counts it.
  ///
  /// Thread    Any. Does not wait for the receiver.
  void add(Notice notice);

  /// Waits until all notices so far are reported, or until the time-out. So what the program writes
  /// next comes behind them.
  ///
  /// Thread    Any. Returns at once inside of the receiver.
  void drain(std::chrono::milliseconds timeout);

 private:
  static constexpr std::size_t kWaitingMax = 1024;

  void run();
  void report(const Notice& notice);

  const Receiver receiver_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Notice> waiting_;
  std::uint64_t left_out_ = 0;
  std::uint64_t added_ = 0, reported_ = 0;
  bool ending_ = false;
  std::thread thread_;  // last: it uses the others
};

}  // namespace sluice
