// Gives free memory of the heap back to the system. Both functions do nothing without jemalloc.
#pragma once

namespace sluice::etcd::server {

/// Returns the pages that have been free for about 10 s. jemalloc does that by itself only while
/// the thread that took them allocates much.
void release_idle_pages();
/// Gives all free pages back. False: call it again, because many of them may be left. jemalloc
/// skips an arena while another thread gives some of its pages back.
[[nodiscard]] bool release_free_pages();

}  // namespace sluice::etcd::server
