#include "engine/raft/quorum.h"

#include <algorithm>
#include <functional>

#include "wire/check.h"

namespace sluice::raft {

Index quorum_index(std::span<Index> positions) {
  SLUICE_CHECK(!positions.empty() && positions.size() <= kVotersMax);
  if (positions.size() == 3) {  // the usual case, several times for each batch
    const auto [low, high] = std::minmax(positions[0], positions[1]);
    return std::clamp(positions[2], low, high);
  }
  std::sort(positions.begin(), positions.end(), std::greater<>{});
  return positions[quorum_size(positions.size()) - 1];
}

}  // namespace sluice::raft
