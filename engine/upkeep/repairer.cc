#include "engine/upkeep/repairer.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "engine/upkeep/run_finder.h"

namespace sluice::upkeep {
namespace {

/// A large batch on a slow link takes longer.
constexpr std::uint64_t kRepairAnswerNs = 2 * kSecondNs;
constexpr std::uint32_t kAnswerDoublingsMax = 5;
constexpr std::uint64_t kRoundPauseNsMin = 50 * kMillisecondNs, kRoundPauseNsMax = 2 * kSecondNs;
/// A group waits so long for a node that may have the only intact copy of a batch.
constexpr std::uint64_t kAbsentNs = 10 * kSecondNs;
constexpr std::uint32_t kSourceTriesMax = 20;
constexpr std::size_t kGroupsToldMax = 20;

void lower_to(std::map<GroupId, Index>& holes, GroupId group, Index first) {
  Index& lowest = holes.try_emplace(group, first).first->second;
  lowest = std::min(lowest, first);
}

/// On a full disk, the repair of the last batches of a segment frees it. So it gets the room of the
/// cleaner, which may have moved the others already.
bool make_room_for_repair(storage::GroupCommit& commit, const segments::GroupIndex::Entry& damaged,
                          BatchView batch) {
  using Use = storage::GroupCommit::Use;
  const segments::SegmentInfo* const segment = commit.log().segments().find(damaged.location.epoch);
  const bool frees = commit.full() && segment != nullptr &&
                     segment->live_bytes <= commit.log().options().segment_bytes / 16;
  return commit.make_room(batch.size_bytes(), frees ? Use::kOwn : Use::kFollowing) ==
         storage::GroupCommit::Room::kYes;
}

}  // namespace

void Repairer::Range::add(const segments::GroupIndex::Entry& entry) {
  first = batches == 0 ? entry.first_index : std::min(first, entry.first_index);
  last = std::max(last, entry.last_index());
  ++batches;
}

void Repairer::expect(GroupId group, const segments::GroupIndex::Entry& gap) {
  context_.commit.obstacles().want_unfolded(group, gap);
  expected_.push_back({group, gap});
}

void Repairer::tick() {
  const std::size_t count = context_.commit.obstacles().damage().size();
  if (count == 0 && reviewed_count_ == 0 && repaired_.empty() && holes_.empty() &&
      expected_.empty()) {
    return;
  }
  const std::uint64_t now_ns = context_.io.now_ns();
  const bool is_news = count != reviewed_count_ && now_ns - reviewed_ns_ >= 100 * kMillisecondNs;
  if (is_news || now_ns >= next_review_ns_) review();
  if (now_ns < next_ask_ns_) return;
  if (std::exchange(awaited_, kNoNode) != kNoNode) {
    ++source_;
    timeouts_ = std::min(timeouts_ + 1, kAnswerDoublingsMax);
  }
  ask();
}

// --- what is damaged ---------------------------------------------------------------------------

bool Repairer::is_in_log(const Damaged& damaged) const {
  const group::Group* const group = context_.groups.find(damaged.group);
  const auto* const entry =
      group != nullptr ? group->index.find(damaged.entry.first_index) : nullptr;
  const segments::Location& at = damaged.entry.location;
  if (damaged.entry.is_gap()) {
    return entry != nullptr && entry->is_gap() && entry->location.epoch == at.epoch &&
           entry->header_checksum == damaged.entry.header_checksum;
  }
  // A gap that has taken the batch in is repaired in its place. If the gap is lost, the batch
  // would else be fetched again and again, and stay a hole.
  if (entry != nullptr && entry->is_gap() &&
      context_.commit.obstacles().find_gap(*entry) != nullptr) {
    return false;
  }
  return entry != nullptr && entry->location.epoch <= at.epoch && at.epoch <= entry->last_epoch() &&
         (entry->folded != 0 || entry->location.offset == at.offset);
}

std::map<GroupId, Index> Repairer::expected_holes() {
  std::erase_if(expected_, [this](const Damaged& gap) {
    return !is_in_log(gap) || context_.commit.obstacles().find_gap(gap.entry) != nullptr;
  });
  std::map<GroupId, Index> holes;
  for (const Damaged& gap : expected_) {
    if (gap.entry.last_index() <= context_.groups.find(gap.group)->raft.commit_index()) continue;
    lower_to(holes, gap.group, gap.entry.first_index);
    next_review_ns_ = reviewed_ns_ + 100 * kMillisecondNs;
  }
  return holes;
}

/// The log and the report may each be behind.
bool Repairer::may_have_copy(NodeId node, GroupId id) const {
  const group::Group* const group = context_.groups.find(id);
  const group::Whereabouts& known = context_.groups.whereabouts();
  return group == nullptr || !known.is_placed(*group) ||
         group->raft.configuration().configuration.has_member(node) ||
         known.report_of(id).names(node);
}

Repairer::Sources Repairer::sources_of(GroupId id) const {
  const raft::Configuration& own = context_.groups.find(id)->raft.configuration().configuration;
  const auto voting =
      own.is_placed() ? own.voters : context_.members().with(catalogue::State::kVoter);
  Sources sources{.voter_count = std::ssize(voting)};
  for (const auto& link : context_.links()) {
    if (may_have_copy(link->peer(), id)) sources.others |= link->bit();
    if (std::ranges::find(voting, link->peer()) == voting.end()) continue;
    sources.voters |= link->bit();
  }
  return sources;
}

void Repairer::review() {
  auto& all = context_.commit.obstacles().damage();
  std::erase_if(all, [this](const auto& each) { return !is_in_log(each.second); });
  reviewed_ns_ = context_.io.now_ns();
  next_review_ns_ = reviewed_ns_ + kSecondNs;
  reviewed_count_ = all.size();
  if (all.empty()) timeouts_ = 0;
  const std::uint64_t absent = absent_peers();
  if (all.empty()) seen_ns_.clear();

  std::map<GroupId, Sources> sources;
  std::map<GroupId, Range> found, lost;
  std::map<GroupId, Index> holes = expected_holes();
  const std::set<GroupId> held_before = std::exchange(held_back_, {});
  damaged_.clear();
  lost_count_ = 0;
  for (auto& [place, damaged] : all) {
    damaged_[damaged.group].add(damaged.entry);
    if (!std::exchange(damaged.told, true)) {
      found[damaged.group].add(damaged.entry);
      context_.commit.log().condemn(place.first);
    }
    if (!sources.contains(damaged.group)) sources[damaged.group] = sources_of(damaged.group);
    const auto [others, voters, voter_count] = sources[damaged.group];
    const std::uint64_t may_have_it = others & ~(damaged.damaged_at | damaged.lacked_at);
    if (damaged.read_again && may_have_it == 0) {
      ++lost_count_;
      if (!std::exchange(damaged.told_lost, true)) lost[damaged.group].add(damaged.entry);
    }
    const Index committed = context_.groups.find(damaged.group)->raft.commit_index();
    // Only while a repair can come. Else the group could never commit the trim that removes it.
    const bool may_come = !damaged.read_again || (may_have_it & ~absent) != 0;
    if (damaged.entry.last_index() > committed && may_come) {
      lower_to(holes, damaged.group, damaged.entry.first_index);
    }
    // Readers and trims wait for a gap only while it shrinks.
    if (damaged.entry.is_gap() && (!may_come || reviewed_ns_ - damaged.shrunk_ns >= kAbsentNs)) {
      context_.commit.obstacles().give_up(damaged.entry);
    }
    // If a majority has it damaged, another leader would do no better.
    const bool may_block = damaged.entry.last_index() > committed &&
                           2 * (std::popcount(damaged.damaged_at & voters) + 1) <= voter_count;
    if (may_block) held_back_.insert(damaged.group);
  }
  tell_raft(std::move(holes));
  // A group at rest has to hear of it.
  for (const std::set<GroupId>* ids : {&held_before, &std::as_const(held_back_)}) {
    for (const GroupId id : *ids) {
      if (group::Group* const group = context_.groups.find(id)) context_.groups.note_awake(*group);
    }
  }
  tell(found, Notice::Level::kWarning, "entries_damaged",
       "damaged on this node's disk; it asks the other nodes for them");
  tell(std::exchange(repaired_, {}), Notice::Level::kInfo, "entries_repaired", "repaired");
  tell(lost, Notice::Level::kError, "entries_unrepairable",
       "damaged, and no other node has them; reads of them fail until they are trimmed");
}

/// Their bits.
std::uint64_t Repairer::absent_peers() {
  std::uint64_t absent = 0;
  for (const auto& link : context_.links()) {
    std::uint64_t& seen_ns = seen_ns_.try_emplace(link->peer(), reviewed_ns_).first->second;
    if (link->up()) seen_ns = reviewed_ns_;
    if (link->is_first() && reviewed_ns_ - seen_ns >= kAbsentNs) absent |= link->bit();
  }
  return absent;
}

void Repairer::tell_raft(std::map<GroupId, Index> holes) {
  // A crash would still take the last repairs back.
  if (context_.commit.log().durable_seq() < repaired_seq_ && !holes_.empty()) {
    context_.commit.sync_written();
    for (const auto& [id, first] : holes_) lower_to(holes, id, first);
    next_review_ns_ = reviewed_ns_ + 100 * kMillisecondNs;
  }
  const auto say = [this](GroupId id, Index first) {
    group::Group* const group = context_.groups.find(id);
    if (group == nullptr) return;
    group->raft.on_hole(first);
    context_.groups.mark_dirty(*group);
  };
  for (const auto& [id, first] : holes_) {
    if (!holes.contains(id)) say(id, Index{});
  }
  for (const auto& [id, first] : holes) say(id, first);
  holes_ = std::move(holes);
}

void Repairer::tell(const std::map<GroupId, Range>& ranges, Notice::Level level,
                    std::string_view event, const char* what) const {
  std::vector<GroupId> untold;
  std::size_t told = 0;
  for (const auto& [group, range] : ranges) {
    if (++told > kGroupsToldMax) {
      untold.push_back(group);
      continue;
    }
    Notice notice(level, event,
                  "entries " + std::to_string(range.first.value()) + " to " +
                      std::to_string(range.last.value()) + " (" + std::to_string(range.batches) +
                      (range.batches == 1 ? " batch" : " batches of them") + ") are " + what);
    notice.groups = std::to_string(group.value());
    notice.numbers = {
        {"first", range.first.value()}, {"last", range.last.value()}, {"batches", range.batches}};
    context_.tell(std::move(notice));
  }
  if (untold.empty()) return;
  Notice notice(level, event, std::string("entries are ") + what);
  notice.groups = ranges_of(untold, context_.shards);
  context_.tell(std::move(notice));
}

void Repairer::read(Figures& figures) const {
  figures.add(Figure::kBatchesRepaired, repaired_count_);
  figures.add(Figure::kBatchesDamaged, reviewed_count_);
  figures.add(Figure::kBatchesLost, lost_count_);
  std::size_t named = 0;
  for (auto at = damaged_.begin(); at != damaged_.end() && named++ < kLargestGroups; ++at) {
    figures.add(Figure::kDamagedFirst, at->second.first.value(), at->first.value());
    figures.add(Figure::kDamagedLast, at->second.last.value(), at->first.value());
  }
}

// --- asking ------------------------------------------------------------------------------------

/// The next batches of this round. False: it has ended.
bool Repairer::choose() {
  const auto& all = context_.commit.obstacles().damage();
  asked_.clear();
  source_ = tries_ = 0;
  std::uint64_t bytes = 0;
  for (auto at = all.lower_bound(next_); at != all.end(); ++at) {
    if (!at->second.told) break;  // the next review names it first
    if (asked_.size() == wire::kRepairItemsMax || bytes >= context_.config.batch_bytes_max) break;
    asked_.push_back(at->first);
    const segments::GroupIndex::Entry& entry = at->second.entry;
    bytes += entry.location.size_bytes / (entry.is_gap() ? entry.entry_count : 1);
    next_ = {at->first.first, at->first.second + 1};
  }
  if (!asked_.empty()) return true;
  next_ = {};
  pause_ns_ = all.empty() ? 0 : std::clamp(2 * pause_ns_, kRoundPauseNsMin, kRoundPauseNsMax);
  next_ask_ns_ = context_.io.now_ns() + pause_ns_;
  return false;
}

void Repairer::ask() {
  const auto& all = context_.commit.obstacles().damage();
  const auto links = context_.links();
  std::erase_if(asked_, [&](const Place& place) { return !all.contains(place); });
  if ((asked_.empty() || source_ > links.size()) && !choose()) return;
  std::vector<wire::RepairItem> items;
  for (const Place& place : asked_) {
    const Damaged& damaged = all.at(place);
    const bool is_gap = damaged.entry.is_gap();
    const Index index = is_gap ? damaged.entry.last_index() : damaged.entry.first_index;
    items.emplace_back(index.value(), damaged.entry.header_checksum, damaged.group.value(),
                       wire::Finding::Asked, 0, 0);
    if (is_gap) continue;
    // It has to be unfolded when the answer is here.
    if (const group::Group* const group = context_.groups.find(damaged.group)) {
      if (const auto* const entry = group->index.find(damaged.entry.first_index)) {
        (void)context_.commit.obstacles().is_clear(damaged.group, *entry);
      }
    }
  }
  Message question{++number_, wire::RepairTopic::Batches, false, items};
  for (; source_ > 0 && source_ <= links.size(); ++source_) {
    const replication::PeerLink& link = *links[source_ - 1];
    question.lane = link.lane();
    const auto is_there = [&](const auto& item) {
      return link.lane().carries(GroupId(item.group())) &&
             may_have_copy(link.peer(), GroupId(item.group()));
    };
    if (std::ranges::any_of(items, is_there) && context_.send(link.peer(), question)) break;
  }
  if (source_ > links.size()) return;
  if (source_ == 0) own_source_.ask(context_.self, question);
  awaited_ = source_ == 0 ? context_.self : links[source_ - 1]->peer();
  next_ask_ns_ = context_.io.now_ns() + (kRepairAnswerNs << timeouts_);
}

bool Repairer::on_answer(NodeId from, const Message& answer) {
  if (from != awaited_ || answer.number != number_ || answer.items.size() != asked_.size()) {
    return true;  // late
  }
  std::uint64_t bit = 0;
  for (const auto& link : context_.links()) bit |= link->peer() == from ? link->bit() : 0;
  auto& all = context_.commit.obstacles().damage();
  auto rest = answer.batches;
  bool repaired = false, waits = false;
  std::set<Place> untaken;
  for (std::size_t i = 0; i < asked_.size(); ++i) {
    const wire::Finding finding = answer.items[i].finding();
    const auto batch = BatchView::parse_sealed(
        finding == wire::Finding::Found ? rest : rest.first(0), context_.config.batch_bytes_max);
    if (finding == wire::Finding::Found && !batch) return false;
    if (batch) rest = rest.subspan(batch->size_bytes());
    const auto at = all.find(asked_[i]);
    if (at == all.end() || !answer.lane.carries(at->second.group)) continue;
    Damaged& damaged = at->second;
    damaged.read_again |= from == context_.self;
    damaged.damaged_at =
        (damaged.damaged_at & ~bit) | (finding == wire::Finding::Damaged ? bit : 0);
    damaged.lacked_at = (damaged.lacked_at & ~bit) | (finding == wire::Finding::Lacked ? bit : 0);
    waits |= finding == wire::Finding::Later && from != context_.self;
    if (!batch) continue;
    const Taken taken = take(damaged, *batch);
    waits |= taken == Taken::kLater;
    if (taken != Taken::kRepaired && taken != Taken::kShrunk) {
      untaken.insert(asked_[i]);
      continue;
    }
    repaired = true;
    const segments::GroupIndex& log = context_.groups.find(damaged.group)->index;
    repaired_[damaged.group].add(*log.find(batch->first_index()));
    ++repaired_count_;
    if (taken == Taken::kRepaired) all.erase(at);
  }
  // The source fills its answer in the order of the question. A batch that cannot be taken yet must
  // leave room for the others: on a full disk, their repair may free a segment.
  std::ranges::stable_partition(asked_, [&](const Place& each) { return !untaken.contains(each); });
  awaited_ = kNoNode;
  next_ask_ns_ = 0;
  if (repaired) {
    pause_ns_ = tries_ = 0;
    context_.on_readable();
  } else if (waits && ++tries_ < kSourceTriesMax) {
    return true;  // the same source, at the next tick
  } else {
    ++source_;
    tries_ = 0;
  }
  ask();
  return true;
}

Repairer::Taken Repairer::take(Damaged& damaged, BatchView batch) {
  if (!is_in_log(damaged) || batch.header_checksum() != damaged.entry.header_checksum) {
    return Taken::kObsolete;
  }
  if (damaged.entry.is_gap()) return take_end_of_gap(damaged, batch);
  segments::GroupIndex& index = context_.groups.find(damaged.group)->index;
  const std::size_t position = *index.position_of(damaged.entry.first_index);
  const segments::GroupIndex::Entry entry = index.batch(position);
  storage::GroupCommit& commit = context_.commit;
  if (entry.folded != 0 || !make_room_for_repair(commit, entry, batch)) {
    return Taken::kLater;
  }
  const segments::Location location = commit.append_moved(batch).location;
  index.move(position, location);
  repaired_seq_ = location.seq;
  commit.log().release(damaged.group, entry);
  return Taken::kRepaired;
}

Repairer::Taken Repairer::take_end_of_gap(Damaged& damaged, BatchView batch) {
  group::Group& group = *context_.groups.find(damaged.group);
  const segments::GroupIndex::Entry gap = *group.index.find(damaged.entry.first_index);
  storage::GroupCommit& commit = context_.commit;
  if (!make_room_for_repair(commit, gap, batch)) return Taken::kLater;
  std::vector<segments::GroupIndex::Entry> parts;
  if (batch.first_index() > gap.first_index) {
    parts.push_back(segments::gap_in(gap, gap.first_index, batch.first_index().prev(),
                                     batch.previous_checksum()));
  }
  parts.push_back({batch.first_index(), batch.header_checksum(), batch.term(),
                   commit.append_moved(batch).location, batch.entry_count(), batch.kind(),
                   /*moved=*/true});
  repaired_seq_ = parts.back().location.seq;
  const auto rest = replace_run(context_, group, gap, parts);
  if (!rest) return Taken::kRepaired;
  damaged.shrink_to(*rest, context_.io.now_ns());
  return Taken::kShrunk;
}

}  // namespace sluice::upkeep
