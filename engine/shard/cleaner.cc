#include "engine/shard/cleaner.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace sluice::shard {
namespace {

constexpr std::uint64_t kPauseNs = 1'000'000'000;
constexpr std::size_t kWindowBytes = 256u << 10;
constexpr std::size_t kSearchedPerTick = 1u << 16;  // batches
constexpr std::size_t kMovesMax = 1u << 16;
constexpr std::uint64_t kLeastBytesPerS = 32u << 20;  // that are moved where nobody writes
constexpr std::int64_t kBudgetMax = 4 << 20;
/// A segment that is that dense, compared with what cleaning would make of it, stays.
constexpr std::uint64_t kDensePercent = 85;

}  // namespace

Cleaner::Cleaner(io::Io& io, storage::GroupCommit& commit, group::Groups& groups,
                 replication::PeerDirectories& peers,
                 std::function<void(const std::string&)> on_damage)
    : io_(io),
      commit_(commit),
      groups_(groups),
      peers_(peers),
      on_damage_(std::move(on_damage)),
      window_(io, commit.files(), kWindowBytes, *this) {}

bool Cleaner::is_chosen(const segments::Location& at) const {
  return at.seq != ChunkSeq{} && at.epoch >= chosen_.front() && at.epoch <= chosen_.back() &&
         std::ranges::binary_search(chosen_, at.epoch);
}

void Cleaner::tick() {
  renew_budget();
  if (stopping_ || window_.reading()) return;
  const segments::SegmentLog& log = commit_.log();
  const bool no_room =
      full_ && (!log.has_active() || log.active_bytes_left() < 2 * log.options().chunk_bytes_max);
  if (state_ != State::kIdle && (commit_.full() != full_ || no_room)) state_ = State::kIdle;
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
  group_ -= static_cast<std::size_t>(
      std::ranges::count_if(groups.first(group_), [](const auto& group) { return group->leaves; }));
}

void Cleaner::renew_budget() {
  const std::uint64_t now_ns = io_.now_ns();
  const std::uint64_t elapsed_ns = std::min(now_ns - last_tick_ns_, kPauseNs);
  last_tick_ns_ = now_ns;
  const std::uint64_t written = commit_.counters().bytes_written;
  const std::uint64_t bytes = written - std::exchange(written_seen_, written);
  const std::uint64_t own = std::min(bytes, moved_bytes_);
  moved_bytes_ -= own;
  const std::uint64_t others = bytes - own;
  const std::uint64_t least = elapsed_ns * kLeastBytesPerS / 1'000'000'000;
  const std::uint64_t more = least + std::min(3 * others, others / 2 + 2 * least);
  budget_bytes_ = std::min(budget_bytes_ + static_cast<std::int64_t>(more), kBudgetMax);
  allowed_bytes_ += more;
  others_bytes_ += others;
}

void Cleaner::choose() {
  if (io_.now_ns() < next_look_ns_) return;
  next_look_ns_ = io_.now_ns() + kPauseNs;
  const std::uint64_t allowed = std::exchange(allowed_bytes_, 0);
  const std::uint64_t all = std::max<std::uint64_t>(allowed + std::exchange(others_bytes_, 0), 1);
  full_ = commit_.full();
  chosen_ =
      commit_.log().sparse_segments(static_cast<std::uint32_t>(kDensePercent * allowed / all));
  if (!chosen_.empty()) state_ = State::kStates;
}

void Cleaner::move_states() {
  const auto chosen = [this](const segments::Location& at) { return is_chosen(at); };
  if (!groups_.move_states(chosen) || !peers_.move_records(chosen)) return;  // no room now
  group_ = 0;
  from_ = Index{};
  state_ = State::kSearch;
}

void Cleaner::search() {
  moves_.clear();
  next_ = read_to_ = 0;
  std::size_t left = kSearchedPerTick;
  const auto groups = groups_.all();
  for (; group_ < groups.size() && left > 0 && moves_.size() < kMovesMax; ++group_) {
    const group::Group& group = *groups[group_];
    const segments::GroupIndex& log = group.index;
    std::size_t i = log.position_of(from_).value_or(0);
    for (; i < log.batch_count() && left > 0 && moves_.size() < kMovesMax; ++i, --left) {
      const segments::GroupIndex::Entry& entry = log.batch(i);
      // What is not committed may leave the log by itself.
      if (entry.last_index() > group.raft.commit_index()) break;
      if (is_chosen(entry.location)) {
        moves_.push_back({entry.location, group.id, entry.first_index});
      }
    }
    from_ = i < log.batch_count() && (left == 0 || moves_.size() == kMovesMax)
                ? log.batch(i).first_index
                : Index{};
    if (from_ != Index{}) break;
  }
  std::ranges::sort(moves_, {},
                    [](const Move& move) { return std::pair(move.at.epoch, move.at.offset); });
  if (!moves_.empty()) {
    state_ = State::kMove;
  } else if (group_ == groups.size()) {
    state_ = State::kIdle;
  }
}

/// As far as there is room; the rest waits in the window.
void Cleaner::append() {
  while (next_ < read_to_ && append(moves_[next_])) ++next_;
  if (next_ == read_to_ && budget_bytes_ > 0) read();
}

void Cleaner::read() {
  if (next_ == moves_.size()) {
    state_ = group_ == groups_.all().size() ? State::kIdle : State::kSearch;
    return;
  }
  window_.plan(moves_[next_].at, commit_.log().written_seq());
  read_to_ = next_ + 1;
  while (read_to_ < moves_.size() && window_.add(moves_[read_to_].at)) ++read_to_;
  window_.start();
}

void Cleaner::on_read(storage::ReadWindow&, int error) {
  if (stopping_) return;
  if (storage::is_passing(error)) {
    read_to_ = next_;  // the next tick tries again (S51)
    return;
  }
  // The segment may have been retired meanwhile. What is still alive in it is missed by append().
  if (error == 0 || error == ENOENT) return append();
  on_damage_("reading a segment to clean it failed: " + std::string(std::strerror(error)));
  next_ = read_to_;
}

/// False: there is no room now.
bool Cleaner::append(const Move& move) {
  group::Group* const group = groups_.find(move.group);
  if (group == nullptr) return true;  // deleted
  const auto position = group->index.position_of(move.first);
  if (!position) return true;  // trimmed
  const segments::GroupIndex::Entry& entry = group->index.batch(*position);
  const bool same = entry.location.epoch == move.at.epoch &&
                    entry.location.offset == move.at.offset && entry.first_index == move.first;
  if (!same) return true;
  const auto bytes = window_.find(entry.location);
  const auto batch = BatchView::parse_sealed(bytes, bytes.size());
  if (!batch || batch->header_checksum() != entry.header_checksum) {
    on_damage_("group " + std::to_string(move.group.value()) + ": the batch at index " +
               std::to_string(move.first.value()) + " is damaged on disk");
    return true;
  }
  using Use = storage::GroupCommit::Use;
  const auto room = commit_.make_room(bytes.size(), full_ ? Use::kOwn : Use::kClients);
  if (room != storage::GroupCommit::Room::kYes) return false;
  const segments::Location old = entry.location;
  group->index.move(*position, commit_.append_moved(*batch).location);
  commit_.log().release(old, segments::RecordKind::kBatch);
  moved_bytes_ += bytes.size() + segments::kDescriptorBytes;
  budget_bytes_ -= static_cast<std::int64_t>(bytes.size() + segments::kDescriptorBytes);
  return true;
}

}  // namespace sluice::shard
