// Counts what a shard refuses, for its monitors.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "wire/result.h"

namespace sluice::group {

class Refusals {
 public:
  void count(Errc code) {
    if (const auto at = static_cast<std::size_t>(code); at < by_code_.size()) ++by_code_[at];
  }
  [[nodiscard]] std::span<const std::uint64_t> by_code() const { return by_code_; }

 private:
  std::array<std::uint64_t, 128> by_code_{};
};

}  // namespace sluice::group
