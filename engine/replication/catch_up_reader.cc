#include "engine/replication/catch_up_reader.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace sluice::replication {
namespace {

constexpr std::size_t kWindowBytes = 1u << 20;
constexpr std::size_t kDenseBytesMin = kWindowBytes * 2 / 3;
constexpr std::uint64_t kTurnEvery = 8;         // reads; see choose()
constexpr std::size_t kMovesLookedAtMax = 256;  // groups, for each read

/// True if `a` was written before `b`.
bool is_before(const segments::Location& a, const segments::Location& b) {
  return std::pair(a.epoch, a.offset) < std::pair(b.epoch, b.offset);
}

}  // namespace

CatchUpReader::CatchUpReader(io::Io& io, const Options& options, storage::GroupCommit& commit,
                             Events& events)
    : io_(io),
      options_(options),
      commit_(commit),
      events_(events),
      slots_{{{.window{io, commit.files(), kWindowBytes, *this}},
              {.window{io, commit.files(), kWindowBytes, *this}}}},
      flow_(
          commit.scheduler(), DiskWork::kCatchUp, [this] { on_turn(); }, options.peer),
      move_flow_(commit.scheduler(), DiskWork::kMove, [this] { on_turn(); }) {}

CatchUpReader::Found CatchUpReader::find(const group::Group& group, std::size_t position) {
  const auto& entry = group.index.batch(position);
  for (Slot& slot : slots_) {
    const auto bytes = commit_.obstacles().verified(slot.window, group.id, entry);
    if (bytes.empty()) continue;
    slot.in_frame = true;
    return {bytes, &slot.window.references};
  }
  return {};
}

void CatchUpReader::fail(const std::string& what) {
  stopping_ = true;
  events_.on_log_damaged(what);
}

// --- reading ---------------------------------------------------------------------------------

void CatchUpReader::read(group::Group& asking, std::size_t position,
                         const Ring<group::Group*>& waiting) {
  if (!commit_.obstacles().is_clear(asking.id, asking.index.batch(position))) return;
  if (std::exchange(asked_, true) || state_ == State::kReading || stopping_) return;
  only_moves_ = has_only_moves({&asking, position}, waiting) && move_credit_.bytes() < kWindowBytes;
  if (!(only_moves_ ? move_flow_ : flow_).may_begin(io_.now_ns())) return;
  for (Slot& slot : slots_) slot.awaited = false;
  if (std::ranges::none_of(slots_, &Slot::is_free)) return;
  const BatchPlace first = choose({&asking, position}, waiting);
  const auto slot = std::ranges::find_if(slots_, &Slot::is_free);
  if (slot == slots_.end()) return;
  ++reads_;
  start(slot->window, first);
}

/// True for a batch from before the move, while the group has all its copies. Later batches get the
/// pace of a follower, so a move ends under any load.
bool CatchUpReader::is_moved(const BatchPlace& place) const {
  const raft::Raft& raft = place.group->raft;
  const auto& [since, members] = raft.configuration();
  const auto is_up = [&](NodeId voter) {
    const raft::Progress* const progress = raft.progress(voter);
    return voter == raft.leader() ||
           (progress != nullptr && progress->link_up() && !progress->disk_full());
  };
  return members.wish && !members.has_voter(options_.peer) && members.voters.size() >= 3 &&
         place.group->index.batch(place.position).last_index() < since &&
         std::ranges::all_of(members.voters, is_up);
}

bool CatchUpReader::has_only_moves(const BatchPlace& asking, const Ring<group::Group*>& waiting) {
  if (!is_moved(asking)) return false;
  move_credit_.note(asking.group->id, asking.group->index.size_bytes());
  for (std::size_t i = 0; i < std::min(waiting.size(), kMovesLookedAtMax); ++i) {
    const auto next = next_on_disk(*waiting[i]);
    if (!next) continue;
    if (!is_moved(*next)) return false;
    move_credit_.note(next->group->id, next->group->index.size_bytes());
  }
  return true;
}

void CatchUpReader::charge(std::uint64_t size_bytes) {
  if (!only_moves_) move_credit_.spend(size_bytes);
  (only_moves_ ? move_flow_ : flow_).charge(size_bytes);
}

/// Chooses where the next read begins, and marks the windows that waiting groups still need.
///
/// Reads walk through the segments: each begins at the oldest batch that any group lacks, and
/// serves all groups that have batches there. But every kTurnEvery-th read is for `asking`, if that
/// is far ahead. It would otherwise wait until the others have come to where it is (S25).
CatchUpReader::BatchPlace CatchUpReader::choose(const BatchPlace& asking,
                                                const Ring<group::Group*>& waiting) {
  BatchPlace oldest = asking;
  wanted_.assign(1, asking);
  for (std::size_t i = 0; i < waiting.size(); ++i) {
    auto next = next_on_disk(*waiting[i]);
    if (next) next = first_unread(*next);
    if (!next) continue;
    wanted_.push_back(*next);
    if (is_before(next->location(), oldest.location())) oldest = *next;
  }
  const bool is_near = asking.location().epoch == oldest.location().epoch &&
                       asking.location().offset < oldest.location().offset + kWindowBytes;
  return reads_ % kTurnEvery == kTurnEvery - 1 && !is_near ? asking : oldest;
}

/// Passes the batches that the windows have. Filled again now, those would have to be read again.
std::optional<CatchUpReader::BatchPlace> CatchUpReader::first_unread(BatchPlace place) {
  const auto holds = [&](const Slot& slot) { return !slot.window.find(place.location()).empty(); };
  for (;;) {
    const auto slot = std::ranges::find_if(slots_, holds);
    if (slot == slots_.end()) return place;
    slot->awaited = true;
    ++place.position;
    if (!needs_read(place)) return std::nullopt;
  }
}

/// False also if the batch cannot be read now.
bool CatchUpReader::needs_read(const BatchPlace& place) const {
  const group::Group& group = *place.group;
  return place.position < group.index.batch_count() &&
         commit_.obstacles().is_clear(group.id, group.index.batch(place.position)) &&
         commit_.tail().find(place.location()).empty();
}

/// The next batch that the follower needs of this group, if that is not in memory.
std::optional<CatchUpReader::BatchPlace> CatchUpReader::next_on_disk(group::Group& group) const {
  const auto plan = group.raft.plan_append(options_.peer);
  if (!plan || plan->last_index < plan->next_index) return std::nullopt;
  const auto position = group.index.position_of(plan->next_index);
  if (!position || !needs_read({&group, *position})) return std::nullopt;
  return BatchPlace{&group, *position};
}

void CatchUpReader::start(storage::ReadWindow& window, const BatchPlace& first) {
  if (plan_wanted(window, first)) {
    charge(window.planned_bytes());
    last_read_ = {};
  } else {
    plan_whole(window, first);
  }
  state_ = State::kReading;
  group_ = first.group;
  window.start(only_moves_ ? DiskWork::kMove : DiskWork::kCatchUp);
}

/// Plans the batches of the waiting groups, in the order of the segment. False: they fill most of
/// it, so one plain read is cheaper.
bool CatchUpReader::plan_wanted(storage::ReadWindow& window, const BatchPlace& first) {
  const segments::Location& begin = first.location();
  window.plan(begin, commit_.log().written_seq());
  const auto is_later = [](const BatchPlace& a, const BatchPlace& b) {
    return is_before(b.location(), a.location());
  };
  // A group that is further behind comes here with a later read.
  std::erase_if(wanted_, [&](const BatchPlace& place) {
    return place.location().epoch != begin.epoch || place.location().offset < begin.offset;
  });
  std::ranges::make_heap(wanted_, is_later);
  while (!wanted_.empty()) {
    std::ranges::pop_heap(wanted_, is_later);
    BatchPlace& next = wanted_.back();
    const segments::Location& location = next.location();
    if (!window.add(location)) break;
    const std::size_t span_bytes = location.offset - begin.offset + location.size_bytes;
    if (span_bytes <= kWindowBytes && window.planned_bytes() >= kDenseBytesMin) return false;
    const segments::GroupIndex& index = next.group->index;
    const bool goes_on = ++next.position < index.batch_count() &&
                         index.batch(next.position).folded == 0 &&
                         is_before(location, next.location());
    if (goes_on) {
      std::ranges::push_heap(wanted_, is_later);
    } else {
      wanted_.pop_back();
    }
  }
  return true;
}

void CatchUpReader::plan_whole(storage::ReadWindow& window, const BatchPlace& first) {
  const segments::Location& location = first.location();
  window.plan(location, commit_.log().written_seq());
  // If all groups are behind, what they need lies side by side.
  window.add_what_follows();
  const segments::GroupIndex& index = first.group->index;
  for (std::size_t i = first.position + 1; i < index.batch_count(); ++i) {
    if (!window.complete(index.batch(i).location)) break;
  }
  std::uint64_t end = location.offset + window.planned_bytes();
  if (const auto* const segment = commit_.log().segments().find(location.epoch))
    end = std::min(end, segment->file_bytes);
  account({location.epoch, location.offset, end});
}

/// Tells the pace how many bytes the read adds. Those that the last read had, too, do not count:
/// they bring the follower no further.
void CatchUpReader::account(const Range& range) {
  const bool overlaps = range.epoch == last_read_.epoch && range.begin >= last_read_.begin;
  const std::uint64_t known_to = overlaps ? std::max(range.begin, last_read_.end) : range.begin;
  charge(range.end - std::min(range.end, known_to));
  last_read_ = range;
}

void CatchUpReader::on_turn() {
  if (!stopping_) events_.on_catch_up_due();
}

void CatchUpReader::on_read(storage::ReadWindow&, int error) {
  state_ = State::kIdle;
  if (storage::is_passing(error)) {
    if (group_ != nullptr) events_.on_read_postponed(*group_);
    return;
  }
  // The segment was retired, so the group was trimmed meanwhile.
  if (error == ENOENT && group_ == nullptr) return events_.on_catch_up_due();  // or deleted
  if (error == ENOENT) return events_.on_trimmed(*group_);
  if (error != 0) return fail("reading a segment failed with error " + std::to_string(error));
  state_ = State::kReady;
  events_.on_catch_up_due();
}

}  // namespace sluice::replication
