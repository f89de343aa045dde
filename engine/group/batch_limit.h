// The largest batch that a leader takes: the smallest --batch-bytes-max of the members. So an
// operator can raise or lower the limit node by node. Pure.
//
// A member that is down counts with the limit that this node has heard, from it or from another
// member. A member that cannot take a batch of this shard's logs does not count: it is refused.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>

#include "wire/ids.h"

namespace sluice::group {

class BatchLimit {
 public:
  void set_own(std::uint32_t bytes) { own_bytes_ = bytes_ = bytes; }
  /// A log of this shard has a batch of this size.
  void note_batch(std::uint32_t size_bytes) {
    largest_bytes_ = std::max(largest_bytes_, size_bytes);
  }
  [[nodiscard]] std::uint32_t largest_bytes() const { return largest_bytes_; }

  [[nodiscard]] std::uint32_t own_bytes() const { return own_bytes_; }

  /// `node` has named its own limit, and the largest batch that it takes from a log.
  void hear(NodeId node, std::uint32_t bytes, std::uint32_t stored_bytes = 0) {
    limits_[node] = {bytes, /*is_hearsay=*/false, stored_bytes};
  }
  /// Another member has named the limit of `node`. 0: it does not know.
  void hear_of(NodeId node, std::uint32_t bytes) {
    if (bytes == 0) return;
    Limit& known = limits_.try_emplace(node, Limit{bytes, /*is_hearsay=*/true}).first->second;
    if (known.is_hearsay) known.bytes = std::min(known.bytes, bytes);
  }
  /// Returns the limit of another node. 0: not known.
  [[nodiscard]] std::uint32_t of(NodeId node) const {
    const auto known = limits_.find(node);
    return known != limits_.end() ? known->second.bytes : 0;
  }

  /// Computes bytes() anew, from the nodes for which is_other_member(node) is true.
  template <class F>
  void update(F&& is_other_member) {
    bytes_ = own_bytes_;
    smallest_ = kNoNode;
    for (const auto& [node, limit] : limits_) {
      const bool is_refused = std::max(limit.bytes, limit.stored_bytes) < largest_bytes_;
      if (limit.bytes >= bytes_ || is_refused || !is_other_member(node)) continue;
      bytes_ = limit.bytes;
      smallest_ = node;
    }
  }
  [[nodiscard]] std::uint32_t bytes() const { return bytes_; }
  /// Returns the node with that limit. kNoNode: no member has a smaller one than this node.
  [[nodiscard]] NodeId smallest() const { return smallest_; }

 private:
  struct Limit {
    std::uint32_t bytes = 0;
    bool is_hearsay = false;
    std::uint32_t stored_bytes = 0;
  };

  std::uint32_t own_bytes_ = std::numeric_limits<std::uint32_t>::max();
  std::uint32_t bytes_ = own_bytes_;
  std::uint32_t largest_bytes_ = 0;
  NodeId smallest_;
  std::map<NodeId, Limit> limits_;
};

}  // namespace sluice::group
