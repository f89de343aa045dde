// Descriptors that a forked child must not keep.
//
// A lock of flock(2) and a listening socket live until the last process that has them closes them.
// A program that embeds a node may fork, and its child may outlive it: the next start of the node
// would find its directory and its port in use. exec() closes them anyway (O_CLOEXEC).
#pragma once

#include <cstdint>
#include <mutex>

namespace sluice::io {

/// While it lives, fork(2) waits in all threads. Open a descriptor and name it under one guard, so
/// that no child gets it in between.
class ForkGuard {
 public:
  ForkGuard();
  /// From now on a forked child closes `fd` before fork(2) returns there.
  void close_in_children(int fd) const;

 private:
  std::lock_guard<std::mutex> lock_;
};

/// A number that rises with each fork(2) from the first call on. Any thread.
[[nodiscard]] std::uint64_t fork_count();

/// Closes any descriptor. A child that is forked meanwhile keeps no lock and no port by it. Any
/// thread.
void close_guarded(int fd);

}  // namespace sluice::io
