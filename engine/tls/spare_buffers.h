// Buffers for encrypted bytes, which the connections of a thread share. An idle connection then
// holds none, and a busy one gets memory that has its pages and is likely to be in the cache.
#pragma once

#include <cstddef>
#include <vector>

namespace sluice::tls {

/// Returns an empty buffer with a capacity of at least `size_bytes`.
[[nodiscard]] std::vector<std::byte> take_spare_buffer(std::size_t size_bytes);
/// Keeps the buffer for this thread, or frees it if the thread has enough.
void keep_spare_buffer(std::vector<std::byte> buffer);

}  // namespace sluice::tls
