// What a client keeps for each group that it uses. The numbers of groups are too many for a vector.
#pragma once

#include <algorithm>
#include <cstddef>
#include <unordered_map>

#include "wire/ids.h"

namespace sluice {

/// T has is_unused().
template <class T>
class GroupMap {
 public:
  /// So many values stay, also if they are unused.
  static constexpr std::size_t kKept = 65'536;

  GroupMap() = default;
  GroupMap(const GroupMap&) = delete;
  GroupMap& operator=(const GroupMap&) = delete;

  /// Makes the value if there is none. Most calls name the group of the last one.
  [[nodiscard]] T& operator[](GroupId group) {
    if (group != last_group_) [[unlikely]]
      find(group);
    return *last_;
  }
  [[nodiscard]] const T& at(GroupId group) const { return values_.at(group); }

  /// Cheap, unless their number has doubled.
  void forget_unused() {
    if (values_.size() <= size_max_) return;
    std::erase_if(values_, [](const auto& each) { return each.second.is_unused(); });
    size_max_ = std::max(kKept, 2 * values_.size());
    find(GroupId(0));
  }

 private:
  [[gnu::noinline]] void find(GroupId group) {
    last_ = &values_[group];
    last_group_ = group;
  }

  std::unordered_map<GroupId, T> values_;
  GroupId last_group_;
  T* last_ = &values_[last_group_];
  std::size_t size_max_ = kKept;
};

}  // namespace sluice
