// A child process that does not outlive the thread that started it.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis {

/// Returns the absolute path of a program, by PATH unless `name` has a slash. Empty: there is none.
[[nodiscard]] std::string find_program(const std::string& name);

class Process {
 public:
  /// A thread of the Process calls them.
  struct Events {
    std::function<void(const std::string& line)> on_output;
    std::function<void()> on_tick;  // at least twice a second
    std::function<void(const std::string& how)> on_end;
  };

  /// It runs in `directory`, and reads `input` as its standard input. Throws Error.
  Process(const std::vector<std::string>& arguments, const Fd& directory, const std::string& input,
          Events events);
  /// Kills it, and waits for its end.
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  /// Also kills its children. Any thread may call it.
  void kill() const;
  [[nodiscard]] pid_t id() const { return id_; }
  /// True after on_end().
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  void watch();
  void read_output();

  Events events_;
  pid_t id_ = 0;
  Fd output_;
  std::string line_;
  std::atomic<bool> has_ended_ = false;
  std::thread watcher_;
};

}  // namespace sluice::redis
