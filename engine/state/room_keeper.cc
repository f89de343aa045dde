#include "engine/state/room_keeper.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/io/space_io.h"
#include "engine/net/frames.h"

namespace sluice::state {
namespace {

using group::Shortage;

/// No log grows faster. So a credit lasts until the next look.
constexpr std::uint64_t kBytesPerNsMax = 16;
/// A log counts as throttled for so many election time-outs, also between two of its pauses.
constexpr std::uint64_t kThrottledTimeouts = 20;
/// The shard asks once a second, and must not miss a shortage between two passes.
constexpr std::uint64_t kSpaceWantedNs = 2'000 * kNsPerMs;
constexpr std::uint64_t kNoticePauseNs = 600'000 * kNsPerMs;

bool is_accounted(const GroupSnapshots& snapshots) {
  return !snapshots.group.deleted && snapshots.shorten_log && group::has_state(snapshots.group);
}

bool leads(const group::Group& group) { return group.raft.role() == raft::Role::kLeader; }

/// The backlog has used more than half of what it may have.
bool is_short(std::uint64_t credit_bytes, const LogSizes& log) {
  return credit_bytes <= log.backlog_bytes;
}

/// A majority has a newer snapshot, for which this node has no room. Its backlog then stays until
/// its disk is full.
bool is_left_behind(const GroupSnapshots& snapshots) {
  if (snapshots.busy || !snapshots.room.lacks_next_file()) return false;
  const segments::Snapshot* const own = snapshots.usable();
  return group::snapshot_floor(snapshots.group) > (own != nullptr ? index_of(*own) : Index{});
}

}  // namespace

void RoomKeeper::tick() {
  const std::uint64_t now_ns = context_.io.now_ns();
  const auto is_stale = [](const auto& each) { return each.second.room.is_stale; };
  if (now_ns < next_look_ns_ && !(is_any_short_ && std::ranges::any_of(all_, is_stale))) return;
  add_up();
  const std::optional<Disk> disk = all_.empty() ? std::nullopt : measure();
  is_any_short_ = false;
  std::uint64_t least_bytes = kAnyBytes;
  for (auto& [id, snapshots] : all_) {
    std::erase_if(snapshots.room.heard, [&](const auto& heard) {
      return now_ns - heard.second.at_ns > context_.election_ns();
    });
    snapshots.room.free_bytes = disk ? disk->free_bytes : 0;
    const bool counts = is_accounted(snapshots);
    const std::uint64_t own = judge(snapshots, counts ? disk : std::nullopt);
    const bool is_hopeless = disk && (disk->is_hopeless || is_left_behind(snapshots));
    const std::uint64_t credit_bytes =
        counts ? group_credit(snapshots, own, is_hopeless) : kAnyBytes;
    limit(snapshots, credit_bytes);
    note_news(snapshots, leads(snapshots.group) ? credit_bytes : own);
    snapshots.room.is_stale = false;
    is_any_short_ |= snapshots.lacks_room();
    least_bytes = std::min({least_bytes, own, credit_bytes});
  }
  send_news();
  next_look_ns_ = now_ns + std::min(least_bytes / kBytesPerNsMax, context_.election_ns() / 4);
}

void RoomKeeper::add_up() {
  Sums sums;
  for (auto& [id, snapshots] : all_) {
    const LogSizes& log = snapshots.room.log = snapshots.sizes();
    if (!is_accounted(snapshots)) continue;
    const std::uint64_t log_bytes = snapshots.group.size_bytes();
    ++sums.logs;
    sums.owed_bytes += log.owed_bytes();
    sums.backlog_bytes += log.backlog_bytes;
    if (snapshots.held() != nullptr)
      sums.coming_bytes += log_bytes - std::min(log_bytes, log.backlog_bytes);
  }
  if (board_.owed_bytes > 0) sums.coming_bytes += context_.commit.reclaimable_bytes();
  // The differences wrap around if they are negative.
  board_.logs += sums.logs - sums_.logs;
  board_.owed_bytes += sums.owed_bytes - sums_.owed_bytes;
  board_.coming_bytes += sums.coming_bytes - sums_.coming_bytes;
  sums_ = sums;
}

/// Snapshots lie in the first data directory, and the shard's log may lie on another disk.
std::optional<RoomKeeper::Disk> RoomKeeper::measure() const {
  auto* const space = dynamic_cast<io::SpaceIo*>(&context_.io);
  const auto for_files =
      space != nullptr ? space->free_bytes(context_.config.data_dir.c_str()) : std::nullopt;
  // A disk can also be full by a quota that the filesystem does not show.
  const auto for_stream =
      context_.commit.full() ? std::optional<std::uint64_t>(0) : context_.commit.free_bytes();
  if (!for_stream) return std::nullopt;
  const std::uint32_t streams = context_.commit.scheduler().streams();
  const std::uint32_t elsewhere = board_.shards_elsewhere;
  const std::uint64_t segment_bytes = context_.commit.log().options().segment_bytes;
  Disk disk{
      .room = {.logs = std::max<std::uint64_t>(board_.logs, 1), .segment_bytes = segment_bytes},
      .free_bytes = std::min(for_files.value_or(kAnyBytes), kAnyBytes),
      .kept_bytes = (context_.shards - elsewhere) * segment_bytes};
  const auto difference = [](std::uint64_t bytes, std::uint64_t less_bytes) {
    return static_cast<std::int64_t>(bytes) - static_cast<std::int64_t>(less_bytes);
  };
  const std::int64_t files_bytes = difference(disk.free_bytes, disk.kept_bytes);
  const std::int64_t log_bytes =
      std::min(files_bytes, difference(*for_stream, segment_bytes) * streams);
  // Space that is not free yet can serve a later file, but no entry.
  const std::uint64_t owed_bytes = board_.owed_bytes;
  const std::uint64_t coming_bytes = elsewhere == 0 ? board_.coming_bytes.load() : 0;
  const auto open_bytes =
      static_cast<std::int64_t>(owed_bytes - std::min(owed_bytes, coming_bytes));
  disk.room.free_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(log_bytes, 0));
  disk.room.room_bytes = std::min(log_bytes, files_bytes - open_bytes);
  disk.lacks_owed_bytes = std::cmp_less(files_bytes, owed_bytes);
  disk.is_hopeless = std::cmp_greater_equal(-disk.room.room_bytes, 2 * sums_.backlog_bytes);
  return disk;
}

std::uint64_t RoomKeeper::judge(GroupSnapshots& snapshots, const std::optional<Disk>& disk) {
  GroupSnapshots::Room& room = snapshots.room;
  const LogSizes& log = room.log;
  room.extra_bytes_max = room.file_bytes_max = room.spare_bytes_max = kAnyBytes;
  room.is_short_here = false;
  if (!disk) return kAnyBytes;
  const std::uint64_t credit_bytes = credit_of(log, disk->room);
  const bool is_full = context_.commit.full();
  const bool lacks_file = disk->lacks_owed_bytes && log.owed_bytes() > 0;
  room.is_short_here = is_full || lacks_file || is_short(credit_bytes, log);
  if (credit_bytes == 0 || lacks_file || (room.is_short_here && log.is_worth_a_snapshot()))
    wants_space_until_ns_ = context_.io.now_ns() + kSpaceWantedNs;
  room.extra_bytes_max = disk->room.extra_bytes_max();
  // A file that may not fit must not fill the disk for the other logs.
  if (!is_full) room.spare_bytes_max = log.file_bytes + disk->room.free_bytes;
  if (!is_full && log.owed_bytes() + disk->kept_bytes > disk->free_bytes) {
    room.file_bytes_max =
        log.file_bytes + disk->free_bytes - std::min(disk->kept_bytes, disk->free_bytes / 2);
  }
  return credit_bytes;
}

/// As with full disks, a minority stops no log. If the leader's lack of room is not for backlogs to
/// mend, it takes entries until its disk is full, and then hands over.
std::uint64_t RoomKeeper::group_credit(const GroupSnapshots& snapshots, std::uint64_t own,
                                       bool is_hopeless) const {
  const raft::Raft& raft = snapshots.group.raft;
  const auto credit_at = [&](NodeId node) {
    const auto heard = snapshots.room.heard.find(node);
    return heard != snapshots.room.heard.end() ? heard->second.credit_bytes : kAnyBytes;
  };
  if (!leads(snapshots.group)) return credit_at(raft.leader());
  if (snapshots.room.heard.empty() && !is_hopeless) return own;
  const std::vector<NodeId>& voters = raft.configuration().configuration.voters;
  std::vector<std::uint64_t> credits;
  for (const NodeId node : voters) {
    const raft::Progress* const progress = raft.progress(node);
    if (node == context_.self) credits.push_back(own);
    if (node != context_.self && progress != nullptr && progress->link_up())
      credits.push_back(credit_at(node));
  }
  return std::min(is_hopeless ? kAnyBytes : own,
                  credit_of_majority(credits, voters.size() / 2 + 1));
}

void RoomKeeper::limit(GroupSnapshots& snapshots, std::uint64_t credit_bytes) {
  group::Group& group = snapshots.group;
  group::StateFacts& facts = *group.state;
  GroupSnapshots::Room& room = snapshots.room;
  const std::uint64_t now_ns = context_.io.now_ns();
  const Shortage before = facts.shortage;
  if (is_short(credit_bytes, room.log)) {
    const segments::Snapshot* const own = snapshots.held();
    facts.credit_bytes = room.pace.grant(credit_bytes, facts.credit_bytes,
                                         own != nullptr ? index_of(*own).value() : 0, now_ns);
    facts.shortage = credit_bytes == 0                                      ? Shortage::kNoRoom
                     : CreditPace::is_low(credit_bytes, facts.credit_bytes) ? Shortage::kThrottled
                                                                            : Shortage::kNear;
  } else {
    room.pace.end();
    facts.credit_bytes = static_cast<std::int64_t>(credit_bytes);
    facts.shortage = Shortage::kNone;
  }
  const bool throttles = facts.shortage >= Shortage::kThrottled && leads(group);
  // Some time after the last backlog, no snapshot and no trim will end the wait.
  if (room.log.backlog_bytes > 0)
    room.hope_until_ns = now_ns + kThrottledTimeouts * context_.election_ns();
  // A short wait at the beginning warns writers before their next burst is refused.
  const bool warns = before == Shortage::kNone && facts.shortage != before && leads(group);
  const bool waits = warns || (throttles && now_ns < room.hope_until_ns);
  if (std::exchange(facts.writers_wait, waits) != waits && !group.deleted)
    context_.groups.mark_dirty(group);
  if (!throttles) return;
  room.throttled_until_ns = now_ns + kThrottledTimeouts * context_.election_ns();
  if (now_ns < next_notice_ns_) return;
  next_notice_ns_ = now_ns + kNoticePauseNs;
  context_.tell(Notice::Level::kWarning, "throttled", group.id,
                std::string("appends are slowed down, to leave room for the next ") +
                    (group::is_compacted(group) ? "pass of compaction" : "snapshot") +
                    ". If that lasts, enlarge the disks or delete data");
}

/// A credit that is far from its end is no news.
void RoomKeeper::note_news(GroupSnapshots& snapshots, std::uint64_t credit_bytes) {
  GroupSnapshots::Room& room = snapshots.room;
  if (credit_bytes >
      std::max(room.log.backlog_bytes, context_.commit.log().options().segment_bytes))
    credit_bytes = kAnyBytes;
  const std::uint64_t now_ns = context_.io.now_ns();
  const bool repeats =
      credit_bytes != kAnyBytes && now_ns - room.told.at_ns >= context_.election_ns() / 4;
  if (credit_bytes == room.told.credit_bytes && !repeats) return;
  room.told = {credit_bytes, now_ns};
  news_.emplace_back(credit_bytes, snapshots.group.id.value(), 0);
}

void RoomKeeper::send_news() {
  if (news_.empty()) return;
  for (const auto& link : context_.links()) {
    std::vector<wire::RoomNews> carried;
    for (const wire::RoomNews& each : news_) {
      const GroupSnapshots& snapshots = all_.at(GroupId(each.group()));
      const group::Group& group = snapshots.group;
      const bool is_addressed =
          leads(group) ? snapshots.concerns(link->peer()) : link->peer() == group.raft.leader();
      if (is_addressed && link->lane().carries(group.id)) carried.push_back(each);
    }
    net::for_each_page(carried, [&](const auto* items, std::size_t count) {
      flatbuffers::FlatBufferBuilder envelope;
      const auto list = envelope.CreateVectorOfStructs(items, count);
      envelope.Finish(wire::CreatePeerStates(envelope, 0, nullptr, 0, 0, list));
      link->queue_frame(kPeerStates, envelope, {});
    });
  }
  news_.clear();
}

void RoomKeeper::hear(NodeId from, const wire::RoomNews& news) {
  const auto found = all_.find(GroupId(news.group()));
  if (found == all_.end()) return;
  found->second.room.heard[from] = {std::min(news.credit_bytes(), kAnyBytes), context_.io.now_ns()};
  next_look_ns_ = 0;
}

void RoomKeeper::read(Figures& figures) const {
  const auto is_throttled = [this](const auto& each) {
    return !each.second.group.deleted && leads(each.second.group) &&
           context_.io.now_ns() < each.second.room.throttled_until_ns;
  };
  figures.add(Figure::kGroupsThrottled,
              static_cast<std::uint64_t>(std::ranges::count_if(all_, is_throttled)));
}

}  // namespace sluice::state
