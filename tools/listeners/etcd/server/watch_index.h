// Finds the watches of a key, in a time that does not grow with the number of other watches.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "tools/listeners/etcd/store/record.h"

namespace sluice::etcd::server {

/// It files each item under the prefix that all keys of its range() share.
template <class Item>
class WatchIndex {
 public:
  void add(Item& item) {
    const std::string_view prefix = prefix_of(item.range());
    by_prefix_[std::string(prefix)].insert(&item);
    ++sizes_[prefix.size()];
  }

  void remove(Item& item) {
    const std::string_view prefix = prefix_of(item.range());
    const auto found = by_prefix_.find(prefix);
    found->second.erase(&item);
    if (found->second.empty()) by_prefix_.erase(found);
    if (--sizes_[prefix.size()] == 0) sizes_.erase(prefix.size());
  }

  /// `visit` must not change the index. Returns the number of items that were compared.
  template <class Visit>
  std::size_t for_each_with(std::string_view key, Visit visit) const {
    std::size_t compared = 0;
    for (const auto& [size, count] : sizes_) {
      if (size > key.size()) break;
      const auto found = by_prefix_.find(key.substr(0, size));
      if (found == by_prefix_.end()) continue;
      compared += found->second.size();
      for (Item* const item : found->second)
        if (item->range().contains(key)) visit(*item);
    }
    return compared;
  }

 private:
  static constexpr std::size_t kPrefixBytesMax = 256;

  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  static std::string_view prefix_of(KeyRange range) {
    if (range.is_single()) return range.key.substr(0, kPrefixBytesMax);
    if (range.is_open()) return {};
    const auto [in_key, in_end] = std::ranges::mismatch(range.key, range.end);
    auto size = static_cast<std::size_t>(in_key - range.key.begin());
    // The range of the prefix "ab" ends at "ac".
    if (in_key != range.key.end() && size + 1 == range.end.size() &&
        static_cast<unsigned char>(*in_key) + 1 == static_cast<unsigned char>(*in_end))
      ++size;
    return range.key.substr(0, std::min(size, kPrefixBytesMax));
  }

  std::unordered_map<std::string, std::unordered_set<Item*>, Hash, std::equal_to<>> by_prefix_;
  std::map<std::size_t, std::size_t> sizes_;  // the number of items, by the size of their prefix
};

}  // namespace sluice::etcd::server
