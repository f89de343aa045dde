// Puts the heap of a node with many groups into huge pages.
//
// Each step of such a node is about another group, and the processor spends much of its time on the
// addresses of pages. Measured with 10,000 groups: 1.18 times the entries/s. With few groups it
// gains nothing, and costs memory.
#pragma once

#include <cstdint>

namespace sluice::tools {

inline constexpr std::uint32_t kHugeHeapGroupsMin = 2048;

/// For memory that the process takes from now on. False: its allocator is not jemalloc 5.3, or
/// MALLOC_CONF says what to do with huge pages. Call it before other threads allocate.
bool use_huge_heap();

}  // namespace sluice::tools
