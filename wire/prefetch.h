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

/// Fetches every cache line from `begin` to before `end`, which lie in one object.
[[gnu::always_inline]] inline void prefetch_range(const void* begin, const void* end) {
  constexpr std::ptrdiff_t kLineBytes = 64;
  const auto* const bytes = static_cast<const std::byte*>(begin);
  const std::ptrdiff_t size = static_cast<const std::byte*>(end) - bytes;
#pragma GCC unroll 32
  for (std::ptrdiff_t at = 0; at < size; at += kLineBytes) prefetch_line(bytes + at);
  prefetch_line(bytes + size - 1);  // it need not begin with a line
}

template <class T>
void prefetch_object(const T& object) {
  prefetch_range(&object, &object + 1);
}

}  // namespace sluice
