#include "engine/shard/cluster/deletions.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "engine/net/frames.h"
#include "wire/feature_set.h"

namespace sluice::shard {

using segments::DeletedPage;

Deletions::Deletions(io::Io& io, const ShardOptions& options, const Members& members,
                     group::Groups& groups, replication::PeerSessions& sessions)
    : io_(io),
      options_(options),
      members_(members),
      groups_(groups),
      sessions_(sessions),
      file_(io, directory_of(options), [this](std::int32_t result) { on_stored(result); }) {
  groups.deleted().on_added = [&options](GroupId first, std::uint32_t count) {
    options.node->deleted.add(first, count, options.identity.shards);
  };
  groups.deleted().has_name = [&members](GroupId id) {
    return members.catalogue()->names.contains(id);
  };
}

void Deletions::restore(std::span<const storage::DeletedEnd> ends) {
  for (const storage::DeletedEnd& end : ends) groups_.deleted().note_end(end);
  ends_stored_ = groups_.deleted().ends_noted();
}

bool Deletions::hear(const wire::PeerMessages& messages) {
  const GroupId first(messages.deleted_from());
  const auto bytes =
      std::as_bytes(std::span(messages.deleted()->data(), messages.deleted()->size()));
  if (!DeletedPage::is_record(first, bytes)) return false;
  const DeletedPage page = DeletedPage::read(bytes);
  Heard& heard = heard_[{first, page.range.shards, page.range.shard}];
  for (std::size_t i = 0; i < DeletedPage::kBytes; ++i) heard.page.bits[i] |= page.bits[i];
  if (page.range.pages > heard.page.range.pages) heard.page.range = page.range;
  if (!page.is_range()) heard.next = first;
  return true;
}

/// Only the groups that a restart will know of. `sluice recover` would give a higher number to a
/// new group.
void Deletions::take_heard() {
  constexpr std::uint32_t kNumbersPerTick = 65'536;
  group::DeletedGroups& deleted = groups_.deleted();
  std::uint32_t left = kNumbersPerTick;
  for (auto at = heard_.begin(); at != heard_.end() && left > 0;) {
    auto& [page, next] = at->second;
    const GroupId first = std::get<0>(at->first), end = page.end(first);
    for (next = deleted.next_kept(std::max({next, first, GroupId(1)})); next < end && left > 0;
         next = deleted.next_kept(GroupId(next.value() + 1)), --left) {
      if (!page.has(next)) continue;
      if (next.value() >= options_.config.groups) break;
      deleted.add(next);
    }
    at = next < end ? std::next(at) : heard_.erase(at);
  }
}

bool Deletions::tick() {
  constexpr std::uint64_t kFileWaitNs = 1'000'000'000;
  take_heard();
  const bool is_stored = ends_stored_ == groups_.deleted().ends_noted();
  if (is_stored) next_leave_ns_ = std::max(next_leave_ns_, io_.now_ns());
  const std::uint32_t count = groups_.deleted().count();
  if (count == 0) return false;
  if (groups_.is_active(kGroupConfig)) groups_.deleted().make_ranges();
  options_.node->forgotten[options_.shard.value()] = count;
  for (const auto& link : members_.links().all()) {
    if (auto* const session = sessions_.session_of(link->peer(), link->lane().first_group()))
      tell(*session);
  }
  // Until a group's bit is written, a start finds its end in the log. So the bits wait for the
  // file, but not for ever: a stream of deletions or a full disk must not keep the groups.
  const bool is_late = io_.now_ns() >= next_leave_ns_ + kFileWaitNs;
  const bool has_tried = (std::exchange(has_tried_file_, false) && is_late) || is_file_failing_;
  if (!is_stored) store_ends();
  // The later groups change their positions, so among many groups the deleted ones leave together.
  if (io_.now_ns() < next_leave_ns_ || !(is_stored || has_tried) || !groups_.mark_leaving())
    return false;
  next_leave_ns_ = io_.now_ns() + groups_.pause_of_scan_ns(0);
  return true;
}

void Deletions::store_ends() {
  constexpr std::uint64_t kPauseNsPerByte = 1000;
  if (file_.busy() || io_.now_ns() < next_file_ns_) return;
  std::vector<std::byte> bytes = storage::encode_deleted_ends(groups_.deleted().ends());
  ends_writing_ = groups_.deleted().ends_noted();
  next_file_ns_ = io_.now_ns() + bytes.size() * kPauseNsPerByte;
  file_.write(storage::kDeletedEndsName, std::move(bytes));
}

void Deletions::on_stored(std::int32_t result) {
  constexpr std::uint64_t kRetryNs = 5'000'000'000;
  has_tried_file_ = true;
  is_file_failing_ = result < 0;
  if (is_file_failing_) {
    next_file_ns_ = io_.now_ns() + kRetryNs;
  } else {
    ends_stored_ = ends_writing_;
  }
}

void Deletions::tell(replication::PeerSession& to) const {
  const group::DeletedGroups& deleted = groups_.deleted();
  if (to.deletions_told == deleted.count()) return;
  const std::uint32_t told = std::exchange(to.deletions_told, deleted.count());
  for (const auto& [first, page] : deleted.pages()) {
    if (page.news <= told) continue;
    flatbuffers::FlatBufferBuilder envelope;
    const std::span<const std::byte> record = page.record();
    const auto bits =
        envelope.CreateVector(reinterpret_cast<const std::uint8_t*>(record.data()), record.size());
    wire::PeerMessagesBuilder messages(envelope);
    messages.add_deleted_from(first.value());
    messages.add_deleted(bits);
    envelope.Finish(messages.Finish());
    net::stage_frame(to.connection.out(), FrameKind::kPeerMessages, envelope, 0);
  }
}

}  // namespace sluice::shard
