#include "engine/shard/cluster/founding.h"

#include <algorithm>

namespace sluice::shard {

void Founding::hear(NodeId founder, std::uint64_t own, replication::FoundingWord said) {
  if (own == 0 || said.directories != own) return;
  if (std::ranges::find(knowing_, founder) == knowing_.end()) knowing_.push_back(founder);
  if (said.takes_part) takes_part_ = true;
}

std::vector<NodeId> Founding::missing(std::span<const NodeId> founders) const {
  std::vector<NodeId> missing;
  for (const NodeId node : founders) {
    const bool knows = std::ranges::find(knowing_, node) != knowing_.end();
    if (node != self_ && !knows) missing.push_back(node);
  }
  return missing;
}

bool Founding::begin_if_all_know(std::uint64_t own, std::span<const NodeId> founders) {
  takes_part_ |= own != 0 && missing(founders).empty();
  return takes_part_;
}

}  // namespace sluice::shard
