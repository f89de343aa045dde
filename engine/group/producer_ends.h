// Producers without epochs that have no place in the table any more: where each one ended.
//
// A producer that is forgotten cannot go on, because its entries could be retries (S72). The end is
// little to remember, so it is remembered of many more producers than the table has.
//
// At least kEndsRemembered producers, those that were pushed out last, are here. Two halves make
// room in O(1): when the newer one is full, the older one is dropped.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "wire/ids.h"

namespace sluice::group {

inline constexpr std::size_t kEndsRemembered = 4096;

struct ProducerEnd {
  ProducerId id{};
  Sequence start{};    // every sequence from here on landed
  Sequence last{};     // the newest one
  Index last_index{};  // where that is, committed
  Term term{};
  Index begun_at{};  // its first batch
  /// From a snapshot, and the log behind it has more of this producer. `last` is not known yet.
  bool goes_on = false;

  [[nodiscard]] bool ends_below(Index first) const { return !goes_on && last_index < first; }
};

class ProducerEnds {
 public:
  void add(const ProducerEnd& end) {
    if (newer_.size() >= kEndsRemembered) {
      has_dropped_ |= !older_.empty();
      older_ = std::exchange(newer_, {});
    }
    newer_.insert_or_assign(end.id.value(), end);
  }

  /// The table of a snapshot had dropped an end, or the snapshot had no room for it.
  void note_dropped() { has_dropped_ = true; }
  [[nodiscard]] bool has_dropped() const { return has_dropped_; }
  [[nodiscard]] std::size_t size() const { return newer_.size() + older_.size(); }

  [[nodiscard]] const ProducerEnd* find(ProducerId id) const {
    for (const Half* half : {&newer_, &older_}) {
      if (const auto found = half->find(id.value()); found != half->end()) return &found->second;
    }
    return nullptr;
  }

  /// The producer has a place in the table again.
  std::optional<ProducerEnd> take_end(ProducerId id) {
    const ProducerEnd* const found = find(id);
    if (found == nullptr) return std::nullopt;
    const ProducerEnd end = *found;
    newer_.erase(id.value());
    older_.erase(id.value());
    return end;
  }

  /// Entries from `from` on left the log.
  void truncate_from(Index from) {
    for (Half* half : {&newer_, &older_}) {
      std::erase_if(*half, [&](const auto& each) { return each.second.last_index >= from; });
    }
  }

  /// Those that began below `first`, by age.
  [[nodiscard]] std::vector<ProducerEnd> all_below(Index first) const {
    std::vector<ProducerEnd> ends;
    for (const Half* half : {&older_, &newer_}) {
      for (const auto& [id, end] : *half) {
        if (end.begun_at < first && (half == &newer_ || !newer_.contains(id))) {
          ends.push_back(end);
        }
      }
    }
    std::ranges::sort(ends, {}, &ProducerEnd::last_index);
    return ends;
  }

 private:
  using Half = std::unordered_map<std::uint64_t, ProducerEnd>;
  Half newer_, older_;
  bool has_dropped_ = false;
};

}  // namespace sluice::group
