#include "engine/storage/obstacles.h"

#include "engine/storage/read_window.h"
#include "wire/batch.h"

namespace sluice::storage {

bool Obstacles::is_clear(GroupId group, const Entry& entry) {
  if (entry.folded == 0) return !is_damaged(entry);
  want_unfolded(group, entry);
  return false;
}

std::span<const std::byte> Obstacles::verified(const ReadWindow& window, GroupId group,
                                               const Entry& entry) {
  const auto bytes = window.find(entry.location);
  if (bytes.empty() && !window.tried(entry.location)) return {};
  const auto batch = BatchView::parse_sealed(bytes, bytes.size());
  if (batch && batch->header_checksum() == entry.header_checksum) return bytes;
  damage_.try_emplace({entry.location.epoch, entry.location.offset}, Damaged{group, entry});
  return {};
}

Obstacles::Damaged& Obstacles::add_gap(GroupId group, const Entry& gap) {
  const Place place(gap.location.epoch, kFirstGap | gaps_added_++);
  return damage_.try_emplace(place, Damaged{group, gap}).first->second;
}

Obstacles::Damaged* Obstacles::find_gap(const Entry& gap) {
  if (!gap.is_gap()) return nullptr;
  for (auto& [place, damaged] : gaps_in(gap.location.epoch)) {
    if (damaged.entry.header_checksum == gap.header_checksum) return &damaged;
  }
  return nullptr;
}

}  // namespace sluice::storage
