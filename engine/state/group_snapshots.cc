#include "engine/state/group_snapshots.h"

#include <algorithm>

namespace sluice::state {
namespace {

using State = GroupSnapshots::Stored::State;

/// Nodes repeat their news in each election time-out.
constexpr std::uint64_t kOfferTimeouts = 3;

/// Returns the end of the batch with this index. Precondition: the log has it, or begins behind it.
segments::TrimPoint end_at(const segments::GroupIndex& log, Index index) {
  const auto* const batch = log.find(index);
  if (batch == nullptr) return log.start();
  return {batch->last_index(), batch->term, batch->header_checksum};
}

}  // namespace

Place place_of(const segments::TrimPoint& position, const group::Group& group) {
  if (position.prev_index < group.first_index().prev()) return Place::kTrimmed;
  const Index commit = group.raft.commit_index();
  if (position.prev_index <= commit) {
    const auto* const run = group.index.find(position.prev_index);
    if (run != nullptr && run->folded != 0 && run->last_index() != position.prev_index) {
      return run->term == position.prev_term ? Place::kFolded : Place::kForeign;
    }
    return end_at(group.index, position.prev_index) == position ? Place::kInLog : Place::kForeign;
  }
  // Terms never fall along a log.
  return end_at(group.index, commit).prev_term > position.prev_term ? Place::kForeign
                                                                    : Place::kAhead;
}

Place look_up(const segments::TrimPoint& position, const group::Group& group,
              storage::Obstacles& obstacles) {
  const Place place = place_of(position, group);
  if (place == Place::kFolded) {
    obstacles.want_unfolded(group.id, *group.index.find(position.prev_index));
  }
  return place;
}

GroupSnapshots::GroupSnapshots(Context& context, group::Group& of)
    : group(of),
      paths{context.config.data_dir, of.id},
      replicas(context, of),
      context_(context),
      no_offers_ns_(context.io.now_ns()) {
  group::state_of(group);
  context.groups.use(group);
  // After a start, the headers of all groups come first.
  wipe_at_ns = context.io.now_ns() +
               std::min(20 * context.election_ns(), context.config.erase_period_ns / 2);
}

void GroupSnapshots::review() {
  if (group.deleted) return;
  if (replicas.review()) {
    // An older snapshot that was never compared can be wrong too. The majority has a newer one.
    for (const auto& [index, file] : stored) reject(index, "the replica differs from a majority");
  }
  for (auto& [index, file] : stored) {
    if (file.state == State::kWhole) confirm(file);
    if (file.is_damaged && has_other_source()) reject(index, "it is damaged");
    std::erase_if(file.wanted_until_ns,
                  [this](const auto& until) { return until.second < context_.io.now_ns(); });
  }
  std::erase_if(offers, [&](const auto& offer) {
    if (group.raft.role() == raft::Role::kLeader && !concerns(offer.first)) return true;
    return context_.io.now_ns() - offer.second.heard_ns > kOfferTimeouts * context_.election_ns() ||
           group::is_void_base(group, index_of(offer.second.snapshot)) ||
           place_of(offer.second.snapshot.position, group) == Place::kForeign;
  });
  if (offers.empty()) no_offers_ns_ = context_.io.now_ns();
  group::StateFacts& facts = *group.state;
  facts.held.clear();
  for (const auto& [node, offer] : offers) facts.held.push_back({node, index_of(offer.snapshot)});
  const segments::Snapshot* const own = held();
  if (own != nullptr) facts.held.push_back({context_.self, index_of(*own)});

  // Without the delay, a snapshot that takes long to fetch would be too old when it is here.
  facts.keep_from = std::min(own != nullptr ? index_of(*own).next() : Index{}, needs.log_from);
  std::uint64_t lag_bytes_max = needs.lag_bytes_max;
  choose_base();
  const bool is_compacted = group::is_compacted(group);
  if (is_compacted) {
    facts.keep_from = group::first_uncompacted(group);
    // A pass needs the log up to its mark, however long that is.
    lag_bytes_max = busy ? ~std::uint64_t{0} : lag_bytes_max + 4 * facts.compaction.base.size_bytes;
  }
  if (context_.commit.full() || group.size_bytes() > lag_bytes_max) {
    facts.keep_from = group::kWholeLog;
  }
  // A log that waits for the space of a trim does not grow, so it would reach no other limit.
  const bool is_stuck = facts.shortage == group::Shortage::kNoRoom ||
                        (facts.shortage != group::Shortage::kNone && room.lacks_next_file());
  facts.has_room =
      facts.keep_from != group::kWholeLog && group.raft.full_node() == kNoNode && !is_stuck;
  context_.groups.resume_trim(group);
  const std::uint64_t before = growth.bytes();
  if (is_compacted) {
    growth.count(group, std::max(group::first_uncompacted(group), group.first_index()).prev());
  } else if (own != nullptr) {
    growth.count(group, index_of(*own));
  }
  room.is_stale |= growth.bytes() < before;
}

void GroupSnapshots::choose_base() {
  group::Base base;
  for (const auto& [index, file] : stored) {
    if (file.state != State::kConfirmed || !file.trailer) continue;
    base = {index, file.snapshot.content_checksum,
            file.snapshot.size_bytes - sizeof(segments::BaseTrailer), *file.trailer};
  }
  // The visit tells the clients that watch the group.
  if (std::exchange(group.state->compaction.base, base) != base && !group.deleted)
    context_.groups.mark_dirty(group);
}

bool GroupSnapshots::has_other_source() const {
  const auto is_continued = [this](const auto& offer) {
    return index_of(offer.second.snapshot) >= group.first_index().prev();
  };
  return needs.follows || std::ranges::any_of(offers, is_continued) ||
         group.first_index() <= std::max(Index(1), group::compacted_from(group));
}

void GroupSnapshots::on_damage(Index index) {
  constexpr std::uint64_t kRecheckTimeouts = 120;  // the fault may pass
  const auto file = stored.find(index);
  if (file == stored.end()) return;
  const auto can_replace = [&](const auto& other) {
    return other.first != index && other.first >= group.first_index().prev() &&
           other.second.state == State::kConfirmed && !other.second.is_damaged;
  };
  if (has_other_source() || std::ranges::any_of(stored, can_replace))
    return reject(index, "it is damaged");
  const std::uint64_t now_ns = context_.io.now_ns();
  const bool is_news = !std::exchange(file->second.is_damaged, true);
  if (is_news || file->second.scrub_at_ns <= now_ns) {
    file->second.scrub_at_ns = now_ns + std::min(context_.config.scrub_period_ns,
                                                 kRecheckTimeouts * context_.election_ns());
  }
  if (!is_news) return;
  context_.tell(
      Notice::Level::kError, "snapshot_damaged", group.id,
      paths.whole(index) +
          " is damaged, and no node offers another. Start the other nodes, or restore a backup");
}

std::uint64_t GroupSnapshots::interval_bytes() const {
  // Below the maximum, the snapshots of a steady state are a fifth of the bytes written.
  constexpr std::uint64_t kLogBytesPerSnapshotByte = 4;
  // The spare file, and the log during the next snapshot, can each take another interval. That
  // must fit, also if three nodes share the disk.
  constexpr std::uint64_t kFreeBytesPerLogByte = 8;
  const segments::Snapshot* const own = usable();
  const std::uint64_t wanted = own != nullptr ? kLogBytesPerSnapshotByte * own->size_bytes : 0;
  return std::max(needs.snapshot_every, std::min({wanted, needs.snapshot_every_max,
                                                  room.free_bytes / kFreeBytesPerLogByte}));
}

LogSizes GroupSnapshots::sizes() const {
  const segments::Snapshot* const own = held();
  LogSizes log{.snapshot_bytes = own != nullptr ? own->size_bytes : 0,
               .backlog_bytes = growth.bytes() + group.raft.uncommitted_bytes(),
               .file_bytes = std::max(spare_bytes.value_or(0), writing_bytes)};
  // Each other file is the next one, or becomes the spare one.
  for (const auto& [index, file] : stored) {
    if (&file.snapshot != own) log.file_bytes = std::max(log.file_bytes, file.file_bytes);
  }
  log.file_bytes += -log.file_bytes % segments::kBlockBytes;
  if (own != nullptr) return log;
  for (const auto& [node, offer] : offers)
    log.snapshot_bytes = std::max(log.snapshot_bytes, offer.snapshot.size_bytes);
  return log;
}

bool GroupSnapshots::lacks_room() const {
  return room.is_short_here || group.state->shortage != group::Shortage::kNone;
}

/// All nodes follow a mark. So a node whose disk stays short must not ask for one after the other,
/// unless the group's writers depend on it.
bool GroupSnapshots::needs_early_one(bool has_paused) const {
  const group::Shortage shortage = group.state->shortage;
  if (!lacks_room() || growth.bytes() == 0) return false;
  const LogSizes log{.snapshot_bytes = room.log.snapshot_bytes, .backlog_bytes = growth.bytes()};
  constexpr std::uint64_t kHurriedBytesMin = 8u << 10;
  const bool hurries = shortage != group::Shortage::kNone && growth.bytes() >= kHurriedBytesMin;
  if (log.is_worth_a_snapshot()) return has_paused || hurries;
  return has_paused && shortage >= group::Shortage::kThrottled;
}

void Growth::count(const group::Group& group, Index from) {
  if (from_ != from) {
    from_ = to_ = from;
    bytes_ = 0;
  }
  const segments::GroupIndex& log = group.index;
  for (std::size_t i = log.position_of(to_.next()).value_or(log.batch_count());
       i < log.batch_count() && log.batch(i).last_index() <= group.raft.commit_index(); ++i) {
    if (log.batch(i).kind == BatchKind::kData) bytes_ += log.batch(i).location.size_bytes;
    to_ = log.batch(i).last_index();
  }
}

/// Under a weak fsync policy, a snapshot can be durable before its entries are. If a power failure
/// took them on all nodes, no log would continue it, so it must not replace an older one yet.
void GroupSnapshots::confirm(Stored& file) {
  const Index index = index_of(file.snapshot);
  const Place place = look_up(file.snapshot.position, group, context_.commit.obstacles());
  if (place == Place::kForeign) reject(index, "the log has another history");
  if (place == Place::kInLog && is_durable(index)) file.state = State::kConfirmed;
}

bool GroupSnapshots::is_durable(Index index) const {
  const auto* const batch = group.index.find(index);
  const ChunkSeq chunk = batch != nullptr ? batch->location.seq : group.trim_at.seq;
  if (chunk <= context_.commit.log().durable_seq()) return true;
  context_.commit.sync_written();
  return false;
}

void GroupSnapshots::add(const segments::Snapshot& snapshot, NodeId source) {
  int error = 0;
  const auto file_bytes = context_.io.file_size(paths.whole(index_of(snapshot)).c_str(), error);
  stored[index_of(snapshot)] = {
      .snapshot = snapshot,
      .file_bytes = file_bytes.value_or(segments::snapshot_file_bytes(snapshot.size_bytes)),
      .state = State::kWhole,
      .source = source,
      .scrub_at_ns = context_.io.now_ns() + context_.config.scrub_period_ns};
}

void GroupSnapshots::reject(Index index, const std::string& why) {
  const auto file = stored.find(index);
  if (file == stored.end() || file->second.state == State::kRejected) return;
  file->second.state = State::kRejected;
  context_.tell(Notice::Level::kWarning, "snapshot_rejected", group.id,
                paths.whole(index) + " is set aside: " + why);
}

bool GroupSnapshots::is_known() const {
  return std::ranges::none_of(stored,
                              [](const auto& file) { return file.second.state == State::kUnread; });
}

const segments::Snapshot* GroupSnapshots::newest(State least) const {
  const segments::Snapshot* found = nullptr;
  for (const auto& [index, file] : stored) {
    if (file.state < least || file.state == State::kRejected || group.deleted) continue;
    if (group::is_void_base(group, index)) continue;
    const Place place = place_of(file.snapshot.position, group);
    if (place == Place::kInLog || place == Place::kFolded) found = &file.snapshot;
  }
  return found;
}

const segments::Snapshot* GroupSnapshots::usable() const { return newest(State::kWhole); }
const segments::Snapshot* GroupSnapshots::held() const { return newest(State::kConfirmed); }

/// The oldest snapshot that the log continues stays until a majority has newer ones. Only
/// then is there a newer one whose history no power failure can take.
std::optional<Index> GroupSnapshots::obsolete() const {
  const segments::Snapshot* const own = held();
  const Index floor = group::snapshot_floor(group);
  const auto& switches = group.state->compaction.switches;
  const Index switched_at = switches.empty() ? Index{} : switches.back().index;
  Index base;
  for (const auto& [index, file] : stored) {
    if (file.state != State::kConfirmed || index < group.first_index().prev()) continue;
    if (base == Index{} && index >= floor) base = index;
  }
  for (const auto& [index, file] : stored) {
    if (file.state == State::kRejected || group.deleted) return index;
    if (group::is_void_base(group, index) && is_durable(switched_at)) return index;
    if (!file.wanted_until_ns.empty()) continue;
    if (own != nullptr && index < index_of(*own) && index != base) return index;
  }
  return std::nullopt;
}

bool GroupSnapshots::concerns(NodeId node) const {
  const raft::Configuration& now = group.raft.configuration().configuration;
  return !now.is_placed() || now.has_member(node);
}

bool GroupSnapshots::expects_offers() const {
  const raft::Configuration& now = group.raft.configuration().configuration;
  const std::size_t peers =
      now.is_placed() ? now.voters.size() + now.learners.size() - 1 : context_.peer_count();
  return offers.size() < peers &&
         context_.io.now_ns() - no_offers_ns_ < kOfferTimeouts * context_.election_ns();
}

NodeId GroupSnapshots::source() const {
  if (!needs.fetches || group.deleted || !is_known()) return kNoNode;
  Index least = group.first_index().prev();
  for (const auto& [index, file] : stored) {
    // One that the log has not reached is enough for now.
    if (file.state == State::kRejected || index > group.raft.commit_index()) return kNoNode;
    least = std::max(least, index.next());
  }
  if (needs.only_from != kNoNode) {
    const auto offer = offers.find(needs.only_from);
    const bool fits = offer != offers.end() &&
                      index_of(offer->second.snapshot) >= std::max(least, needs.index_min);
    return fits ? needs.only_from : kNoNode;
  }
  // A replica that was late has another snapshot for the same mark. It would take the reserved
  // room.
  const Index needed =
      std::max({group.state->mark, group.state->compaction.mark, group::snapshot_floor(group)});
  if (const auto* const own = usable(); own != nullptr && index_of(*own) >= needed) return kNoNode;
  for (const auto& [node, offer] : offers) {
    const Index index = index_of(offer.snapshot);
    if (index >= least && part == paths.part(index, offer.snapshot.content_checksum)) return node;
  }
  // Machines can write one state in different bytes, so only one node may have the rest of the
  // part.
  if (!part.empty() && expects_offers()) return kNoNode;
  NodeId best;
  for (const auto& [node, offer] : offers) {
    const Index index = index_of(offer.snapshot);
    if (index < least) continue;
    // The leader has the most other work.
    if (best == kNoNode || index > least || best == group.raft.leader()) best = node;
    least = index;
  }
  return best;
}

}  // namespace sluice::state
