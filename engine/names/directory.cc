#include "engine/names/directory.h"

namespace sluice::names {

void Directory::apply(const Record& record) {
  Entry entry = record.entry;
  if (const auto old = entries_.find(record.name); old != entries_.end()) {
    if (old->second.is_like(entry)) entry.change = old->second.change;
    auto link = by_group_.lower_bound(old->second.group);
    while (link->second != &*old) ++link;
    by_group_.erase(link);
    reserved_.erase(record.name);
    entries_.erase(old);
    count(record.name, /*is_added=*/false);
  }
  if (entry.standing == Standing::kFree) return;
  by_group_.emplace(entry.group, &*entries_.emplace(record.name, entry).first);
  if (entry.standing == Standing::kReserved) reserved_.insert(record.name);
  count(record.name, /*is_added=*/true);
}

std::optional<Entry> Directory::find(std::string_view name) const {
  const auto found = entries_.find(name);
  return found == entries_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<Record> Directory::records_of(GroupId group) const {
  std::vector<Record> records;
  for (auto [link, end] = by_group_.equal_range(group); link != end; ++link)
    records.push_back({link->second->first, link->second->second});
  return records;
}

std::size_t Directory::count_under(const std::string& prefix) {
  constexpr std::size_t kCountsMax = 8192;  // more than there are grants at one time
  if (prefix.empty()) return entries_.size();
  if (const auto known = counts_.find(prefix); known != counts_.end()) return known->second;
  if (counts_.size() == kCountsMax) counts_.clear();
  std::size_t& found = counts_[prefix];
  for (auto at = entries_.lower_bound(prefix);
       at != entries_.end() && at->first.starts_with(prefix); ++at)
    ++found;
  return found;
}

void Directory::count(std::string_view name, bool is_added) {
  for (std::size_t end = name.find('/'); end != name.npos; end = name.find('/', end + 1)) {
    if (const auto known = counts_.find(name.substr(0, end + 1)); known != counts_.end())
      known->second = is_added ? known->second + 1 : known->second - 1;
  }
}

}  // namespace sluice::names
