// Puts the heap of a node into huge pages. Both functions apply to memory that the process takes
// from then on. They return false if its allocator is not jemalloc 5.3, or if MALLOC_CONF says what
// to do with huge pages.
#pragma once

#include <cstdint>

namespace sluice::tools {

inline constexpr std::uint32_t kHugeHeapGroupsMin = 2048;

/// For a node with many groups. Each of its steps is about another group, and the processor spends
/// much of its time on the addresses of pages. Measured with 10,000 groups: 1.18 times the
/// entries/s. With few groups it gains nothing, and costs memory. Call it before other threads
/// allocate.
bool use_huge_heap();

/// For a store that grows by small objects. A thread keeps the next 4 MiB ready, in small pages if
/// the machine takes milliseconds to provide a huge one. It inherits the caller's blocked signals.
bool grow_heap_ahead();

}  // namespace sluice::tools
