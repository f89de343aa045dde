// Shows other processes on this machine that a run lives, also while it is suspended (Ctrl-Z).
#pragma once

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "tools/bench/scratch_mark.h"

namespace sluice::tools {

/// Holds the name of an abstract socket, which the kernel frees when the process ends. The socket
/// takes no connections.
class ScratchLock {
 public:
  explicit ScratchLock(ScratchRun run) : socket_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un name{};
    name.sun_family = AF_UNIX;
    std::snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "sluice-scratch-%08x", run.number);
    is_taken_ = ::bind(socket_, reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0 &&
                errno == EADDRINUSE;
  }
  ~ScratchLock() { ::close(socket_); }
  ScratchLock(const ScratchLock&) = delete;
  ScratchLock& operator=(const ScratchLock&) = delete;

  /// True if another object had the lock first.
  [[nodiscard]] bool is_taken() const { return is_taken_; }

 private:
  const int socket_;
  bool is_taken_ = false;
};

}  // namespace sluice::tools
