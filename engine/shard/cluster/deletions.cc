#include "engine/shard/cluster/deletions.h"

#include <algorithm>
#include <utility>

#include "engine/net/frames.h"

namespace sluice::shard {

using segments::DeletedPage;

bool Deletions::hear(const wire::PeerMessages& messages) {
  const std::uint32_t first = messages.deleted_from();
  if (messages.deleted()->size() != DeletedPage::kBytes || first % DeletedPage::kGroups != 0 ||
      first >= kGroupNumbersMax)
    return false;
  DeletedPage& page = heard_[first];
  for (flatbuffers::uoffset_t i = 0; i < DeletedPage::kBytes; ++i)
    page.bits[i] |= messages.deleted()->Get(i);
  return true;
}

/// Only the groups that a restart will know of. `sluice recover` would give a higher number to a
/// new group.
void Deletions::take_heard() {
  std::erase_if(heard_, [this](const auto& heard) {
    const auto& [first, page] = heard;
    for (std::uint32_t id = std::max(first, 1u); id < first + DeletedPage::kGroups; ++id) {
      if (!page.has(GroupId(id)) || id % options_.identity.shards != options_.shard.value())
        continue;
      if (id >= options_.config.groups) return false;
      groups_.deleted().add(GroupId(id));
    }
    return true;
  });
}

bool Deletions::tick() {
  take_heard();
  const std::uint32_t count = groups_.deleted().count();
  if (count == 0) return false;
  options_.node->forgotten[options_.shard.value()] = count;
  for (const auto& link : members_.links().all()) {
    if (auto* const session = sessions_.session_of(link->peer(), link->lane().first_group()))
      tell(*session);
  }
  return groups_.mark_leaving();
}

void Deletions::tell(replication::PeerSession& to) const {
  const group::DeletedGroups& deleted = groups_.deleted();
  if (to.deletions_told == deleted.count()) return;
  const std::uint32_t told = std::exchange(to.deletions_told, deleted.count());
  for (const auto& [first, page] : deleted.pages()) {
    if (page.news <= told) continue;
    flatbuffers::FlatBufferBuilder envelope;
    const auto bits = envelope.CreateVector(page.bits.data(), page.bits.size());
    wire::PeerMessagesBuilder messages(envelope);
    messages.add_deleted_from(first.value());
    messages.add_deleted(bits);
    envelope.Finish(messages.Finish());
    net::stage_frame(to.connection.out(), FrameKind::kPeerMessages, envelope, 0);
  }
}

}  // namespace sluice::shard
