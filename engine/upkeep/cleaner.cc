#include "engine/upkeep/cleaner.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "wire/check.h"

namespace sluice::upkeep {
namespace {

constexpr std::uint64_t kPauseNs = 1'000'000'000;
constexpr std::uint64_t kPauseOnFullDiskNs = 50'000'000;  // while passes free segments
constexpr std::size_t kWindowBytes = 256u << 10;
constexpr std::size_t kSearchedPerTick = 1u << 16;  // batches
constexpr std::size_t kMovesMax = 1u << 16;
constexpr std::size_t kRunsAhead = 64;
/// No more damage is looked for while so many batches wait for their repair.
constexpr std::size_t kDamagedMax = 1u << 16;
/// A segment that is that dense, compared with what cleaning would make of it, stays.
constexpr double kDensePercent = 85;

}  // namespace

Cleaner::Cleaner(io::Io& io, storage::GroupCommit& commit, group::Groups& groups,
                 replication::PeerDirectories& peers,
                 std::function<void(const std::string&)> on_failure)
    : io_(io),
      commit_(commit),
      groups_(groups),
      peers_(peers),
      on_failure_(std::move(on_failure)),
      window_(io, commit.files(), kWindowBytes, *this) {}

bool Cleaner::is_chosen(Epoch epoch) const {
  return epoch >= chosen_.front() && epoch <= chosen_.back() &&
         std::ranges::binary_search(chosen_, epoch);
}

bool Cleaner::is_chosen(const segments::GroupIndex::Entry& entry) const {
  if (entry.folded == 0) return is_chosen(entry.location.epoch);
  const auto chosen = std::ranges::lower_bound(chosen_, entry.location.epoch);
  return chosen != chosen_.end() && *chosen <= entry.last_epoch() &&
         !commit_.obstacles().is_lost(entry);
}

void Cleaner::tick() {
  if (stopping_ || window_.reading()) return;
  const segments::SegmentLog& log = commit_.log();
  const bool has_spares = log.empty_segments() >= 2 && log.can_use_spares();
  const bool no_room =
      full_ && !has_spares && log.active_bytes_left() < 2 * log.options().chunk_bytes_max;
  if (state_ != State::kIdle && (commit_.full() != full_ || no_room)) state_ = State::kIdle;
  if (state_ == State::kIdle) commit_.set_cleaning(false);
  switch (state_) {
    case State::kIdle:
      return choose();
    case State::kStates:
      return move_states();
    case State::kSearch:
      return search();
    case State::kMove:
      return append();
  }
}

void Cleaner::let_groups_go() {
  const auto groups = groups_.all();
  if (group_ < groups.size() && groups[group_]->leaves) from_ = Index{};
  group_ -= static_cast<std::size_t>(std::ranges::count_if(
      groups_.leaving(), [this](const group::Group* group) { return group->position < group_; }));
}

void Cleaner::choose() {
  if (io_.now_ns() < next_look_ns_) return;
  // A pass that moves nothing, such as one over damaged batches, is not repeated at once.
  const bool hurries = commit_.log().space_is_wanted() && (has_moved_ || chosen_.empty());
  next_look_ns_ = io_.now_ns() + (hurries ? kPauseOnFullDiskNs : kPauseNs);
  has_moved_ = false;
  const double own_per_s = flow_.bytes_per_s(io_.now_ns());
  const double own_share = own_per_s / (own_per_s + commit_.scheduler().commit_bytes_per_s());
  full_ = commit_.full();
  // The two kinds take turns: a batch that nobody can repair keeps its segment for ever.
  std::vector<Epoch> condemned = commit_.log().condemned_segments();
  chosen_ = commit_.log().sparse_segments(static_cast<std::uint32_t>(kDensePercent * own_share),
                                          commit_.free_bytes().value_or(0));
  if (!chosen_.empty() && awaits_trims()) chosen_.clear();
  // Batches that are known as damaged leave by their repair. A search for others reads all indexes.
  std::erase_if(condemned, [this](Epoch epoch) {
    const segments::SegmentInfo& segment = *commit_.log().segments().find(epoch);
    const auto& damage = commit_.obstacles().damage();
    const auto known =
        std::distance(damage.lower_bound({epoch, 0}), damage.lower_bound({epoch.next(), 0}));
    return segment.live_others == 0 && segment.live_batches <= static_cast<std::uint64_t>(known);
  });
  if (commit_.obstacles().damage().size() >= kDamagedMax) condemned.clear();
  evacuates_ = !condemned.empty() && (chosen_.empty() || !evacuates_);
  if (evacuates_) chosen_ = std::move(condemned);
  if (!chosen_.empty()) {
    SLUICE_CHECK(std::ranges::is_sorted(chosen_));
    state_ = State::kStates;
    commit_.set_cleaning(full_);
  } else if (commit_.log().leave_sparse_active()) {
    commit_.write_mark();
  }
}

/// Logs that are compacted in turn leave about half of their segments dead. To move the other half
/// would take the disk from the passes that free it.
bool Cleaner::awaits_trims() const {
  if (expected_bytes_ == 0 || commit_.log().space_is_wanted()) return false;
  const auto& segments = commit_.log().segments();
  std::uint64_t dead_bytes = 0;
  for (std::size_t i = 0; i < segments.size(); ++i) {
    if (segments.at(i).live_bytes != 0) dead_bytes += segments.at(i).dead_bytes();
  }
  return dead_bytes <= 2 * expected_bytes_;
}

void Cleaner::move_states() {
  const auto chosen = [this](const segments::Location& at) {
    return at.seq != ChunkSeq{} && is_chosen(at.epoch);
  };
  if (!groups_.move_states(chosen) || !peers_.move_records(chosen)) return;  // no room now
  group_ = 0;
  from_ = Index{};
  state_ = State::kSearch;
}

void Cleaner::search() {
  moves_.clear();
  next_ = read_to_ = 0;
  if (evacuates_ && commit_.obstacles().damage().size() >= kDamagedMax) {
    state_ = State::kIdle;
    return;
  }
  std::size_t left = kSearchedPerTick;
  // What is not committed may leave the log by itself. A full disk cannot wait for that.
  const bool moves_uncommitted = evacuates_ || commit_.log().space_is_wanted();
  const auto groups = groups_.all();
  for (; group_ < groups.size() && left > 0 && moves_.size() < kMovesMax; ++group_) {
    const group::Group& group = *groups[group_];
    const segments::GroupIndex& log = group.index;
    std::size_t i = log.position_of(from_).value_or(0);
    for (; i < log.batch_count() && left > 0 && moves_.size() < kMovesMax; ++i, --left) {
      const segments::GroupIndex::Entry& entry = log.batch(i);
      if (entry.first_index > group.raft.commit_index() && !moves_uncommitted) break;
      if (!is_chosen(entry)) continue;
      if (entry.folded != 0) {
        unfold_ahead(i);
        left = 0;
        break;
      }
      if (!commit_.obstacles().is_damaged(entry)) {
        moves_.push_back({entry.location, group.id, entry.first_index});
      }
    }
    from_ = i < log.batch_count() && (left == 0 || moves_.size() == kMovesMax)
                ? log.batch(i).first_index
                : Index{};
    if (from_ != Index{}) break;
    if (left > 0) --left;  // an empty log takes time too
  }
  std::ranges::sort(moves_, {},
                    [](const Move& move) { return std::pair(move.at.epoch, move.at.offset); });
  if (!moves_.empty()) {
    state_ = State::kMove;
  } else if (group_ == groups.size()) {
    state_ = State::kIdle;
  }
}

/// The search has to wait at this entry of group_. It should not wait again at each of the next.
void Cleaner::unfold_ahead(std::size_t position) {
  const auto groups = groups_.all();
  std::size_t runs = 0, batches = 0, looked_at = 0;
  for (std::size_t g = group_; g < groups.size(); ++g, position = 0) {
    const segments::GroupIndex& log = groups[g]->index;
    for (; position < log.recent_position(); ++position) {
      if (runs == kRunsAhead || batches >= kMovesMax || ++looked_at > kSearchedPerTick) return;
      const segments::GroupIndex::Entry& entry = log.batch(position);
      if (entry.folded == 0 || !is_chosen(entry)) continue;
      commit_.obstacles().want_unfolded(groups[g]->id, entry);
      ++runs;
      batches += entry.folded;
    }
  }
}

/// As far as there is room; the rest waits in the window.
void Cleaner::append() {
  while (next_ < read_to_ && append(moves_[next_])) ++next_;
  if (next_ == read_to_) read();
}

/// The next tick decides if a pass goes on when the disk has become full, or has room again.
void Cleaner::on_turn() {
  if (!stopping_ && state_ == State::kMove && !window_.reading() && commit_.full() == full_)
    append();
}

void Cleaner::read() {
  SLUICE_CHECK(!window_.reading());
  SLUICE_CHECK(next_ == read_to_);
  if (next_ == moves_.size()) {
    state_ = group_ == groups_.all().size() ? State::kIdle : State::kSearch;
    return;
  }
  if (!flow_.may_begin(io_.now_ns())) return;
  window_.plan(moves_[next_].at, commit_.log().written_seq());
  read_to_ = next_ + 1;
  while (read_to_ < moves_.size() && window_.add(moves_[read_to_].at)) ++read_to_;
  window_.start(DiskWork::kClean);
}

void Cleaner::on_read(storage::ReadWindow&, int error) {
  if (stopping_) return;
  if (storage::is_passing(error)) {
    read_to_ = next_;  // the next tick tries again (S51)
    return;
  }
  // The segment may have been retired meanwhile. What is still alive in it is missed by append().
  if (error == 0 || error == ENOENT) return append();
  on_failure_("reading a segment to clean it failed: " + std::string(std::strerror(error)));
  next_ = read_to_;
}

/// False: there is no room now, or the batch has to be read again.
bool Cleaner::append(const Move& move) {
  group::Group* const group = groups_.find(move.group);
  if (group == nullptr) return true;  // deleted
  const auto position = group->index.position_of(move.first);
  if (!position) return true;  // trimmed
  const segments::GroupIndex::Entry& entry = group->index.batch(*position);
  const bool same = entry.location.epoch == move.at.epoch &&
                    entry.location.offset == move.at.offset && entry.first_index == move.first;
  if (!same || entry.folded != 0) return true;
  const auto bytes = commit_.obstacles().verified(window_, move.group, entry);
  if (bytes.empty()) {
    if (commit_.obstacles().is_damaged(entry)) return true;
    read_to_ = next_;  // the read ended before it
    return false;
  }
  using Use = storage::GroupCommit::Use;
  const auto room = commit_.make_room(bytes.size(), full_ ? Use::kOwn : Use::kClients);
  if (room != storage::GroupCommit::Room::kYes) return false;
  has_moved_ = true;
  const segments::Location old = entry.location;
  group->index.move(*position, commit_.append_moved(BatchView::trusted(bytes)).location);
  commit_.log().release(old, segments::RecordKind::kBatch);
  flow_.charge(bytes.size() + segments::kDescriptorBytes);
  return true;
}

}  // namespace sluice::upkeep
