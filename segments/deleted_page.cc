#include "segments/deleted_page.h"

#include <cstring>

namespace sluice::segments {

static_assert(sizeof(DeletedPage::Range) == 8 && kGroupNumbersMax % DeletedPage::kGroups == 0);

bool DeletedPage::is_record(GroupId first, std::span<const std::byte> bytes) {
  if (first.value() % kGroups != 0 || first.value() >= kGroupNumbersMax) return false;
  if (bytes.size() != sizeof(Range)) return bytes.size() == kBytes;
  const Range read_range = read(bytes).range;
  // Group 0 is never deleted.
  return read_range.shard < read_range.shards && (first != GroupId(0) || read_range.shard != 0) &&
         read_range.pages != 0 && read_range.pages <= (kGroupNumbersMax - first.value()) / kGroups;
}

DeletedPage DeletedPage::read(std::span<const std::byte> bytes) {
  DeletedPage page;
  if (bytes.size() == kBytes) {
    std::memcpy(page.bits.data(), bytes.data(), kBytes);
  } else {
    std::memcpy(static_cast<void*>(&page.range), bytes.data(), sizeof(Range));
  }
  return page;
}

/// Ranges only grow, so two records are apart, or one lies within the other.
void put_newest(DeletedPages& pages, GroupId first, const DeletedPage& page) {
  const GroupId end = page.end(first);
  const auto old = find_page(pages, first);
  if (old != pages.end() && old->second.is_range() &&
      (!page.is_range() || old->first < first || old->second.end(old->first) > end))
    return;
  pages.erase(pages.lower_bound(first), pages.lower_bound(end));
  pages.emplace(first, page);
}

void add_bits(DeletedPages& pages, GroupId first, const DeletedPage& page) {
  if (!page.is_range()) {
    auto& bits = pages[first].bits;
    for (std::size_t i = 0; i < bits.size(); ++i) bits[i] |= page.bits[i];
    return;
  }
  const std::uint32_t shards = page.range.shards;
  for (std::uint32_t at = first.value(); at < page.end(first).value(); at += DeletedPage::kGroups) {
    DeletedPage& one = pages[GroupId(at)];
    for (std::uint32_t offset = (page.range.shard + shards - at % shards) % shards;
         offset < DeletedPage::kGroups; offset += shards)
      one.add(GroupId(at + offset));
  }
}

}  // namespace sluice::segments
