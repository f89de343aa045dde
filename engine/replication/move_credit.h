// What one link may read beyond the pace of moves, because their logs grow. A move that falls
// behind would have all the more to copy.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "wire/ids.h"

namespace sluice::replication {

class MoveCredit {
 public:
  void note(GroupId group, std::uint64_t log_bytes) {
    constexpr std::size_t kSizesMax = 1024;
    constexpr std::uint64_t kCreditBytesMax = 16u << 20;
    if (sizes_.size() > kSizesMax) sizes_.clear();
    const std::uint64_t before =
        std::exchange(sizes_.try_emplace(group, log_bytes).first->second, log_bytes);
    bytes_ = std::min(bytes_ + 2 * (log_bytes - std::min(before, log_bytes)), kCreditBytesMax);
  }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  void spend(std::uint64_t bytes) { bytes_ -= std::min(bytes, bytes_); }

 private:
  std::map<GroupId, std::uint64_t> sizes_;
  std::uint64_t bytes_ = 0;
};

}  // namespace sluice::replication
