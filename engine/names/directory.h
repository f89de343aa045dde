// The names of a cluster in the keeper's memory. It does no IO.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/names/page.h"

namespace sluice::names {

class Directory {
 public:
  using Entries = std::map<std::string, Entry, std::less<>>;

  void apply(const Record& record);

  [[nodiscard]] const Entries& entries() const { return entries_; }
  [[nodiscard]] std::optional<Entry> find(std::string_view name) const;
  /// A group has two while it is renamed.
  [[nodiscard]] std::vector<Record> records_of(GroupId group) const;
  /// The names with Standing::kReserved.
  [[nodiscard]] const std::set<std::string, std::less<>>& reserved() const { return reserved_; }
  /// Only the first call for a prefix visits its names. Precondition: is_name_prefix(prefix).
  [[nodiscard]] std::size_t count_under(const std::string& prefix);

 private:
  void count(std::string_view name, bool is_added);

  Entries entries_;
  std::multimap<GroupId, const Entries::value_type*> by_group_;
  std::set<std::string, std::less<>> reserved_;
  std::map<std::string, std::size_t, std::less<>> counts_;  // of the prefixes that were asked for
};

}  // namespace sluice::names
