// An Io that can poll for completions before it sleeps (busy_poll.h). Other kinds of Io lack it.
#pragma once

#include <cstdint>

namespace sluice::io {

class PollingIo {
 public:
  /// Replaces IoOptions::busy_poll_ns.
  virtual void set_busy_poll_ns(std::uint64_t window_ns) = 0;

 protected:
  ~PollingIo() = default;
};

}  // namespace sluice::io
