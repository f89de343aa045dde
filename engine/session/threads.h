// Threads of a library in somebody else's process.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <thread>

namespace sluice::session {

/// Starts a thread that gets no signals. Throws std::system_error, as std::thread does.
[[nodiscard]] std::thread start_thread(const char* name, std::move_only_function<void()> run);

/// Names a thread. Unlike its id, no later thread has it, and a weak_ptr tells when it has ended.
using Caller = std::shared_ptr<const void>;
[[nodiscard]] const Caller& this_caller();

/// A member of an object with threads. A forked child has the object, without the threads.
class ProcessMark {
 public:
  ProcessMark();
  [[nodiscard]] bool is_in_child() const;

 private:
  std::uint64_t generation_;
};

/// A descriptor that is readable while it is raised. Its owner has a lock around set().
class ReadyFlag {
 public:
  /// Throws std::system_error if no descriptor is free.
  ReadyFlag();
  ~ReadyFlag();
  ReadyFlag(const ReadyFlag&) = delete;
  ReadyFlag& operator=(const ReadyFlag&) = delete;

  [[nodiscard]] int descriptor() const { return fd_; }
  void set(bool raised);
  /// Waits until it is raised, a signal arrives or the time is over. -1: no limit.
  void wait(int timeout_ms) const;

 private:
  const int fd_;
  bool raised_ = false;
};

}  // namespace sluice::session
