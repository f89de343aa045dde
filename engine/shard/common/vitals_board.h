// The vitals of a node, from those of its shards. Any thread may call the functions.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <vector>

#include "wire/fitness.h"
#include "wire/ids.h"

namespace sluice::shard {

class VitalsBoard {
 public:
  explicit VitalsBoard(std::uint32_t shards) : shards_(shards) {}

  void put(ShardId shard, const Vitals& vitals) {
    std::atomic<std::uint32_t>& known = shards_[shard.value()].bits;
    if (const std::uint32_t bits = bits_of(vitals); known != bits) known = bits;
  }
  /// A node has each flaw of one of its shards. The result has no sizes.
  [[nodiscard]] Vitals of_node() const {
    std::uint32_t bits = 0;
    for (const OfShard& shard : shards_) bits |= shard.bits;
    Vitals node = vitals_of(bits);
    node.is_new = is_new_;
    return node;
  }

  void set_new(bool is_new) { is_new_ = is_new; }
  [[nodiscard]] bool is_new() const { return is_new_; }
  /// The groups of the shard give a new node no reason to wait, or do so again.
  void set_arrived(ShardId shard, bool has_arrived) {
    shards_[shard.value()].has_arrived = has_arrived;
  }
  [[nodiscard]] bool have_all_arrived() const {
    return std::ranges::all_of(shards_, [](const OfShard& one) { return one.has_arrived.load(); });
  }

  void set_asked_to_stop() { is_asked_to_stop_ = true; }
  [[nodiscard]] bool is_asked_to_stop() const { return is_asked_to_stop_; }
  void allow_stop() { may_stop_ = true; }
  [[nodiscard]] bool may_stop() const { return may_stop_; }
  /// The groups of the shard give the node no reason to delay its stop, or do so again.
  void set_relieved(ShardId shard, bool is_relieved) {
    shards_[shard.value()].is_relieved = is_relieved;
  }
  [[nodiscard]] bool are_all_relieved() const {
    return std::ranges::all_of(shards_, [](const OfShard& one) { return one.is_relieved.load(); });
  }

 private:
  struct OfShard {
    std::atomic<std::uint32_t> bits = 0;
    std::atomic<bool> has_arrived = false;
    std::atomic<bool> is_relieved = false;
  };

  std::vector<OfShard> shards_;
  std::atomic<bool> is_new_ = false;
  std::atomic<bool> is_asked_to_stop_ = false, may_stop_ = false;
};

}  // namespace sluice::shard
