// Asking for memory before it is needed.
#pragma once

#include <cstddef>

namespace sluice {

/// gcc takes a function that has only __builtin_prefetch() for one without effect, and removes its
/// calls. The empty statement prevents that.
inline void prefetch_line(const void* at) {
  __builtin_prefetch(at);
  asm volatile("");
}

/// Fetches every cache line of an object.
template <class T>
void prefetch_object(const T& object) {
  constexpr std::size_t kLineBytes = 64;
  const auto* const bytes = reinterpret_cast<const std::byte*>(&object);
#pragma GCC unroll 32
  for (std::size_t at = 0; at < sizeof object; at += kLineBytes) prefetch_line(bytes + at);
  prefetch_line(bytes + sizeof object - 1);  // it need not begin with a line
}

}  // namespace sluice
