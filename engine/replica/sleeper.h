// Lets a thread of a replica sleep in its Io, so that the simulator can run it too.
#pragma once

#include <cstdint>

#include "engine/io/io.h"

namespace sluice::replica {

class Sleeper {
 public:
  Sleeper(io::Io& io, io::Waker& waker) : io_(io), waker_(waker) {}

  /// Returns when the waker is used, or earlier. `ns_max` 0: no time-out.
  void sleep(std::uint64_t ns_max = 0) {
    if (!woken_.pending()) io_.wait_for_wake(woken_, waker_);
    if (ns_max != 0 && !timer_.pending()) io_.timer(timer_, io_.now_ns() + ns_max);
    io_.run_once();
  }
  /// The last call, on the same thread.
  void end() {
    io_.cancel(woken_);
    io_.cancel(timer_);
    while (woken_.pending() || timer_.pending()) io_.run_once();
  }

 private:
  static void ignore(void*, std::int32_t) {}
  io::Io& io_;
  io::Waker& waker_;
  io::Completion woken_{nullptr, ignore}, timer_{nullptr, ignore};
};

}  // namespace sluice::replica
