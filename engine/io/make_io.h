// Makes the Io that this process may use: io_uring where it is allowed, otherwise epoll. The
// default profiles of containers forbid io_uring.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "engine/io/io.h"

#pragma GCC visibility push(default)

namespace sluice::io {

enum class Backend : std::uint8_t {
  /// The one that the environment variable SLUICE_IO names ("uring", "epoll"). Without it, or with
  /// "auto": io_uring if a ring can be set up, otherwise epoll.
  kAuto,
  kUring,
  /// It makes more system calls, and starts threads for operations on files.
  kEpoll,
};

struct IoOptions {
  /// The sizes of a ring. They do not limit the number of operations.
  unsigned submission_entries = 1024;
  unsigned completion_entries = 8192;
  /// How long a busy thread polls for completions at most before it sleeps; 0: it never polls.
  std::uint64_t busy_poll_ns = 0;
  Backend backend = Backend::kAuto;
};

/// After success, `error` is the errno by which the system refused a ring, or 0.
///
/// Errors    kIo, with errno in `error`.
/// Thread    Any. The Io belongs to the thread that first calls run_once().
/// Lifetime  A child process (fork) must neither use nor destroy it.
[[nodiscard]] Result<std::unique_ptr<Io>> make_io(const IoOptions& options, int& error);

/// Returns one line for people: what an `error` of make_io() means, and what to do.
///
/// Thread    Any.
[[nodiscard]] std::string explain_io_error(int error);

/// Returns kUring or kEpoll, for an Io of make_io().
///
/// Thread    Any.
[[nodiscard]] Backend backend_of(const Io& io);

}  // namespace sluice::io

#pragma GCC visibility pop
