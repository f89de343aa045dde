// Io over io_uring (io_uring(7), liburing 2.3). Each instance has one ring. It belongs to the
// thread that first calls run_once(). Another thread may create it and submit operations before
// that, and may destroy it after the last run_once().
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "engine/io/io.h"

#pragma GCC visibility push(default)
namespace sluice::io {

struct UringOptions {
  unsigned submission_entries = 1024;
  unsigned completion_entries = 8192;
  /// How long a busy thread polls for completions at most before it sleeps; 0: it never polls
  /// (busy_poll.h). In a node it is Config::busy_poll_us.
  std::uint64_t busy_poll_ns = 0;
};

/// Errors: kIo, with errno in `error` (ENOSYS or EPERM: io_uring is missing or forbidden).
[[nodiscard]] Result<std::unique_ptr<Io>> make_uring_io(const UringOptions& options, int& error);
/// Returns one line for people: why make_uring_io() failed with this errno, and what to do.
[[nodiscard]] std::string explain_uring_error(int error);

}  // namespace sluice::io
#pragma GCC visibility pop
