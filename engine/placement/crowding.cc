#include "engine/placement/crowding.h"

#include <algorithm>
#include <array>

namespace sluice::placement {
namespace {

/// The weight of a distance is the sum of these triangles, which have equal heights. Their widths
/// are multiples of the number of hosts. The narrow ones see small topics, and the wide ones large.
constexpr std::array<std::size_t, 3> kTriangleWidths{1, 2, 4};

}  // namespace

/// A triangle has only three bends. Summing the bends twice gives all sums in linear time.
Crowding::Crowding(std::size_t hosts, std::span<const std::uint64_t> wishes)
    : groups_(wishes.size()), weights_(kTriangleWidths.back() * hosts), sums_(hosts * groups_) {
  if (sums_.empty()) return;
  const std::size_t reach = weights_.size();
  for (const std::size_t factor : kTriangleWidths) {
    const std::size_t width = factor * hosts;
    for (std::size_t distance = 0; distance < width; ++distance)
      weights_[distance] += static_cast<std::int32_t>((width - distance) * (reach / width));
  }
  unit_ = 1.0 / weights_.front();
  std::vector<std::int32_t> bends;  // position p is at reach + p
  for (std::size_t host = 0; host < hosts; ++host) {
    bends.assign(groups_ + 2 * reach, 0);
    for (std::size_t position = 0; position < groups_; ++position) {
      if ((wishes[position] >> host & 1) == 0) continue;
      for (const std::size_t factor : kTriangleWidths) {
        const auto slope = static_cast<std::int32_t>(kTriangleWidths.back() / factor);
        bends[reach + position - factor * hosts] += slope;
        bends[reach + position] -= 2 * slope;
        bends[reach + position + factor * hosts] += slope;
      }
    }
    std::int32_t slope = 0, sum = 0;
    for (std::size_t at = 0; at < reach + groups_; ++at) {
      if (at >= reach) sums_[host * groups_ + at - reach] = sum;
      sum += slope += bends[at];
    }
  }
}

void Crowding::add(std::size_t position, std::size_t host, int copies) {
  const std::size_t end = std::min(groups_, position + weights_.size());
  for (std::size_t at = position - std::min(position, weights_.size() - 1); at < end; ++at)
    sums_[host * groups_ + at] += copies * weights_[at < position ? position - at : at - position];
}

}  // namespace sluice::placement
