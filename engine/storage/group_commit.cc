#include "engine/storage/group_commit.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <utility>

#include "engine/io/page_io.h"
#include "engine/io/space_io.h"
#include "segments/full_disk.h"
#include "segments/reserve_budget.h"

namespace sluice::storage {
namespace {

constexpr std::uint64_t kRetrySpaceNs = 1'000'000'000;
constexpr std::uint32_t kIdleTicksBeforeMark = 10;
/// A stream without space says so once a second.
constexpr std::uint64_t kSpaceWantedNs = 2'000'000'000;
constexpr std::uint64_t kSpareRestNsMin = 10'000'000'000, kSpareRestNsMax = 600'000'000'000;

constexpr std::uint64_t kRetryWriteNs = 100'000'000, kRefusedNsMax = 3'000'000'000;

/// Two for starts and the node's own records. One more, if the reserve has it, for small writes and
/// the cleaner. A reserve of three cannot spare it: entries in flight need that room.
std::uint32_t kept_at_least(const segments::Options& options) {
  return options.reserve_segments > 3 ? 3 : 2;
}

/// Empty segments that ordinary entries leave, on a full disk.
std::uint32_t kept_for_own_records(const segments::Options& options) {
  return std::max(kept_at_least(options), options.reserve_segments / 2);
}

/// A small limit for batches does not make the writes small: a flush should serve all that wait.
std::size_t write_bytes_max(const GroupCommit::Options& options) {
  constexpr std::uint64_t kWantedBytes = 1u << 20;
  const auto bytes = std::min<std::uint64_t>(
      {kWantedBytes, options.segments.segment_bytes / 4, options.tail_bytes / 8});
  return std::max<std::size_t>(options.segments.chunk_bytes_max,
                               bytes - bytes % segments::kBlockBytes);
}

bool overwrites_need_space(io::Io& io, const std::string& directory) {
  io::MetadataIo* const metadata = io::MetadataIo::of(io);
  return (metadata != nullptr && metadata->needs_metadata_space(directory.c_str())) ||
         io.file_traits(directory.c_str()).copies_on_write;
}

}  // namespace

GroupCommit::GroupCommit(io::Io& io, Options options, segments::StreamEnd end, Events& events)
    : io_(io),
      options_(std::move(options)),
      events_(events),
      log_(options_.segments, std::move(end)),
      tail_(options_.tail_bytes, write_bytes_max(options_), dynamic_cast<io::PageIo*>(&io)),
      scheduler_(options_.disk, options_.catch_up_bytes_per_s),
      files_(io, options_.directory, options_.direct, log_, scheduler_, *this,
             options_.room_keepers),
      sync_(options_.fsync.kind) {
  for (std::uint32_t i = 0; i < options_.writes_inflight_max; ++i) {
    writes_.push_back(std::make_unique<Write>(this));
  }
}

void GroupCommit::tune(const Tuning& tuning) {
  options_.writes_inflight_max = tuning.writes_inflight_max;
  while (writes_.size() < tuning.writes_inflight_max)
    writes_.push_back(std::make_unique<Write>(this));
  policy_.change({tuning.writes_inflight_max, options_.deep_bytes, options_.small_writes,
                  tuning.commit_bytes, tuning.commit_wait_ns});
  scheduler_.set_catch_up_bytes_per_s(tuning.catch_up_bytes_per_s);
}

void GroupCommit::set_fsync(FsyncPolicy policy) {
  options_.fsync = policy;
  sync_.set_policy(policy.kind, log_.last_seq());
  io_.cancel(sync_timer_);  // it has the old interval
  if (!failed_ && !stopping_) sync_if_due();
}

ChunkSeq GroupCommit::stable_seq() const {
  return options_.fsync.kind == FsyncPolicy::Kind::kAlways ? log_.durable_seq()
                                                           : log_.written_seq();
}

GroupCommit::Room GroupCommit::make_room(std::size_t size_bytes, Use use) {
  // The watch is about the node's own records. Entries that have to wait for space block nothing.
  if (full() && !may_use_reserve(use, size_bytes)) return Room::kNoSpace;
  const Room room = find_room(size_bytes, use);
  switch (room) {
    case Room::kYes:
      stall_.on_room();
      break;
    case Room::kLater:
      stall_.on_no_room_yet();
      break;
    case Room::kNoSpace:
      if (use == Use::kOwn) stall_.on_disk_full();
      break;
  }
  return room;
}

/// Precondition: full().
bool GroupCommit::may_use_reserve(Use use, std::size_t size_bytes) const {
  if (use == Use::kOwn) return true;
  // Raft commits nothing new, no trim either, before the entries that leaders took until they knew
  // of the full disk.
  if (use == Use::kClients || !log_.has_active()) return false;
  const std::uint32_t empty = log_.empty_segments();
  if (cleaning_ && empty <= 2) return false;
  if (log_.can_use_spares() && empty > kept_segments(use)) return true;
  const std::uint64_t size = log_.options().segment_bytes;
  const segments::ReserveBudget budget = segments::reserve_budget(size);
  const std::uint64_t left = log_.active_bytes_left();
  if (empty < 2) {
    // The last empty segment is for a start, so the cleaner has only the rest of the active one.
    if (use != Use::kFollowing || left < size - budget.rewritten_bytes) return false;
    if (segments::frees_previous_segment(log_)) return false;
  }
  if (left < budget.rewritten_bytes) return false;
  if (use == Use::kFollowing && empty >= kept_at_least(log_.options())) return true;
  const std::uint64_t live_max = use == Use::kFollowing ? budget.followed_bytes
                                 : use == Use::kSmall   ? budget.small_bytes
                                                        : budget.followed_small_bytes;
  return log_.active_live_bytes() + size_bytes <= live_max;
}

/// A record begins a new segment only if so many empty ones are left.
std::uint32_t GroupCommit::kept_segments(Use use) const {
  if (use == Use::kOwn) return kept_for_next_start();
  if (!full()) return options_.segments.reserve_segments - 1;
  return use == Use::kFollowing ? kept_for_own_records(options_.segments) : 2;
}

/// A start needs an empty segment, and gives back the one before if little is alive in it. So a
/// node without room for its own records goes on after a restart, and one that cannot start never
/// does.
std::uint32_t GroupCommit::kept_for_next_start() const {
  return full() && log_.has_active() ? 1 : 0;
}

/// True if fewer segments are empty than entries of clients leave, although the disk is not full.
/// Three are all that starts and the cleaner need: the rest of a large reserve can take minutes.
bool GroupCommit::is_borrowed() const {
  return !full() && log_.empty_segments() + 1 < std::min(options_.segments.reserve_segments, 4u);
}

/// A record of the node does not wait for a slow spare, and begins a segment of the reserve. If
/// entries filled that one, the reserve would never become whole under load.
bool GroupCommit::awaits_reserve(Use use) {
  may_refuse_ = is_borrowed();
  if (!may_refuse_ || use == Use::kOwn) return false;
  files_.hurry(true);
  files_.skip_zeros();
  segment_wait_.on_no_segment(io_.now_ns());
  return true;
}

/// True if the open chunk should not take a record of this size. The reserve has no room for the
/// padding of many small chunks.
bool GroupCommit::ends_before(std::size_t size_bytes) const {
  const std::size_t used_bytes = log_.chunk_used_bytes();
  if (policy_.holds() && policy_.ends_before(size_bytes, used_bytes)) return true;
  return policy_.exceeds_target(size_bytes, used_bytes) && !log_.chunk_empty() && !full() &&
         !cleaning_;
}

GroupCommit::Room GroupCommit::find_room(std::size_t size_bytes, Use use) {
  if (may_refuse_ && (failed_ || awaits_reserve(use))) [[unlikely]]
    return Room::kLater;
  if (log_.chunk_open()) {
    if (log_.fits(size_bytes) && !ends_before(size_bytes)) return Room::kYes;
    if (writes_inflight_ >= options_.writes_inflight_max) return Room::kLater;
    close_and_write();
  }
  auto buffer = tail_.open(next_seq());
  if (buffer.empty()) return Room::kLater;
  // The rules for the reserve count closed chunks only.
  if (full()) buffer = buffer.first(options_.segments.chunk_bytes_max);
  const std::uint32_t kept = kept_segments(use);
  const std::uint32_t empty_segments = log_.empty_segments();
  if (const auto opened = log_.open_chunk(buffer, kept); !opened) {
    tail_.abandon();
    files_.hurry(true);
    const bool has_reserve =
        use != Use::kClients && log_.can_use_spares() && log_.empty_segments() > kept;
    if (log_.out_of_space() && !has_reserve) return Room::kNoSpace;
    segment_wait_.on_no_segment(io_.now_ns());
    return Room::kLater;
  }
  files_.hurry(false);
  if (log_.empty_segments() < empty_segments) {
    may_refuse_ |= rollover_ns_ != 0 && is_borrowed();  // the first segment is a start's own
    if (rollover_ns_ != 0) segment_ns_ = io_.now_ns() - rollover_ns_;
    rollover_ns_ = io_.now_ns();
    segment_wait_.on_segment(rollover_ns_);
  }
  SLUICE_CHECK(log_.fits(size_bytes));
  return Room::kYes;
}

segments::SegmentLog::Placed GroupCommit::append_batch(BatchView batch) {
  const auto placed = log_.append_batch(batch);
  SLUICE_CHECK(placed.has_value());
  tail_.placed(placed->location, placed->bytes);
  last_record_seq_ = placed->location.seq;
  policy_.on_batch(batch.size_bytes(), writes_inflight_, io_.now_ns());
  open_entries_ += batch.entry_count();
  return *placed;
}

segments::SegmentLog::Placed GroupCommit::append_moved(BatchView batch) {
  const auto placed = log_.append_moved(batch);
  SLUICE_CHECK(placed.has_value());
  tail_.placed(placed->location, placed->bytes);
  last_record_seq_ = placed->location.seq;
  open_moved_bytes_ += batch.size_bytes() + segments::kDescriptorBytes;
  return *placed;
}

segments::Location GroupCommit::append_hard_state(GroupId group, Term term, NodeId vote) {
  return appended(log_.append_hard_state(group, term, vote));
}

segments::Location GroupCommit::append_trim(GroupId group, const segments::TrimPoint& point) {
  return appended(log_.append_trim(group, point));
}

segments::Location GroupCommit::append_log_start(GroupId group, const segments::TrimPoint& point) {
  return appended(log_.append_log_start(group, point));
}

segments::Location GroupCommit::append_producers(GroupId group, std::span<const std::byte> bytes) {
  return appended(log_.append_producers(group, bytes));
}

segments::Location GroupCommit::append_deleted(GroupId first, const segments::DeletedPage& page) {
  return appended(log_.append_deleted(first, page));
}

segments::Location GroupCommit::append_peer(const segments::PeerDirectory& peer) {
  return appended(log_.append_peer(peer));
}

segments::Location GroupCommit::appended(const Result<segments::Location>& location) {
  SLUICE_CHECK(location.has_value());  // the caller's make_room() saw to it
  last_record_seq_ = location->seq;
  open_has_own_records_ = true;
  return *location;
}

void GroupCommit::pump() {
  files_.pump();
  const std::uint64_t write_ns = write_if_due();
  const std::uint64_t due_ns = std::min(write_ns, scheduler_.due_ns());
  if (due_ns == DiskScheduler::kNever || stopping_) return;
  if (!turn_timer_.pending()) {
    turn_ns_ = due_ns;
    io_.timer(turn_timer_, due_ns);
  } else if (due_ns < turn_ns_) {
    turn_ns_ = 0;  // the next round sets it again
    io_.cancel(turn_timer_);
  }
}

/// Returns when to ask again, unless a write ends or a record comes before.
std::uint64_t GroupCommit::write_if_due() {
  static_assert(WritePolicy::kAfterAWrite == DiskScheduler::kNever);
  if (failed_) return DiskScheduler::kNever;
  const bool marks = mark_wanted_ && make_room(0) == Room::kYes && writes_inflight_ == 0;
  if (marks) {
    mark_wanted_ = false;
  } else {
    if (!log_.chunk_open() || log_.chunk_empty()) return DiskScheduler::kNever;
    // A pass on a full disk has planned its room for full chunks, and padding would use the reserve
    // up.
    constexpr std::uint32_t kMoveTicksMax = 10;
    const bool has_only_moves =
        open_moved_bytes_ > 0 && open_entries_ == 0 && !open_has_own_records_;
    if (cleaning_ && has_only_moves && idle_ticks_ < kMoveTicksMax && !stopping_)
      return DiskScheduler::kNever;
    // Writes that pass a hung one would hide it from the watch for stalls.
    const bool is_held_up = log_.last_seq() - log_.written_seq() > 4 * options_.writes_inflight_max;
    const std::uint64_t start_ns = policy_.start_ns(
        {log_.chunk_used_bytes(), writes_inflight_, full() || is_held_up, open_has_own_records_},
        io_.now_ns());
    if (start_ns > io_.now_ns()) return start_ns;
  }
  close_and_write();
  return DiskScheduler::kNever;
}

/// A chunk that is due leaves at the end of this round.
void GroupCommit::on_turn_due(std::int32_t) {
  if (!stopping_) scheduler_.wake(io_.now_ns());
}

void GroupCommit::write_mark() { mark_wanted_ = true; }

void GroupCommit::close_and_write() {
  const auto free_write =
      std::ranges::find_if(writes_, [](const auto& w) { return w->chunk.bytes.empty(); });
  SLUICE_CHECK(free_write != writes_.end());
  Write& write = **free_write;
  write.chunk = log_.close_chunk();
  tail_.close(write.chunk.bytes.size());
  write.file = files_.files().use(write.chunk.epoch);
  SLUICE_CHECK(write.file);
  write.done_bytes = write.piece_bytes = write.refused_since_ns = 0;
  write.durable = options_.fsync.kind == FsyncPolicy::Kind::kAlways;
  if (!write.durable) sync_.on_write(write.chunk);
  ++writes_inflight_;
  idle_ticks_ = 0;
  write.submitted_ns = io_.now_ns();
  const std::uint64_t entries = std::exchange(open_entries_, 0);
  const std::uint64_t moved_bytes = std::exchange(open_moved_bytes_, 0);
  write.batches = policy_.on_start(write.submitted_ns);
  write.is_commit = std::exchange(open_has_own_records_, false) || entries > 0;
  const std::uint64_t size_bytes = write.chunk.bytes.size();
  const std::uint64_t clean_bytes = write.is_commit || moved_bytes == 0 ? moved_bytes : size_bytes;
  const std::uint64_t queue_ns = entries > 0 ? write.submitted_ns - write.batches.first_ns : 0;
  scheduler_.count(DiskWork::kClean, clean_bytes);
  scheduler_.count(DiskWork::kCommit, size_bytes - clean_bytes, queue_ns);
  if (write.is_commit) scheduler_.on_commit(size_bytes - clean_bytes, write.submitted_ns);
  if (entries > 0) {
    stages_.queue_ns.record(queue_ns);
    stages_.chunk_entries.record(entries);
    stages_.chunk_bytes.record(write.chunk.bytes.size());
  }
  submit(write);
  events_.on_chunk_closed(write.chunk);
}

void GroupCommit::submit(Write& write) {
  const auto rest = write.chunk.bytes.subspan(write.done_bytes);
  io_.write(write.completion, write.file.handle(),
            write.piece_bytes == 0 ? rest : rest.first(std::min(rest.size(), write.piece_bytes)),
            write.chunk.offset + write.done_bytes, write.durable);
}

void GroupCommit::on_write_done(Write& write, std::int32_t result) {
  if (result <= 0) {
    on_write_refused(write, result == 0 ? EIO : -result);
    return;
  }
  stall_.on_completed();
  // A short write is no error. The rest is written with the same durability, from a block's
  // beginning on since O_DIRECT demands that, and the chunk counts when it is whole (S37).
  write.done_bytes += static_cast<std::size_t>(result);
  if (write.done_bytes < write.chunk.bytes.size()) {
    write.done_bytes -= write.done_bytes % segments::kBlockBytes;
    write.refused_since_ns = 0;
    submit(write);
    return;
  }
  on_chunk_written(write);
}

/// btrfs needs space also to overwrite, and less for a smaller write. The chunk is still in memory,
/// so all that the failed write may have left is written again.
void GroupCommit::on_write_refused(Write& write, int error) {
  // A durable write through the page cache can report the error of another write's pages (S35).
  const bool is_own_error = files_.direct() || !write.durable;
  if ((error != ENOSPC && error != EDQUOT) || !is_own_error) return fail("write of a chunk", error);
  // Elsewhere an overwrite needs no space, so the error comes from a sync or from the device. An
  // earlier refusal has answered that question.
  if (refused_ns_ == 0 && !overwrites_need_space(io_, options_.directory)) {
    return fail("write of a chunk", error);
  }
  refused_ns_ = io_.now_ns();
  log_.set_writes_refused(true);
  if (failed_ || stopping_) return;
  const std::size_t rest = write.chunk.bytes.size() - write.done_bytes;
  const std::size_t blocks =
      (write.piece_bytes == 0 ? rest : std::min(rest, write.piece_bytes)) / segments::kBlockBytes;
  write.piece_bytes = std::max<std::size_t>(blocks / 4, 1) * segments::kBlockBytes;
  if (blocks > 1) return submit(write);
  if (write.refused_since_ns == 0) write.refused_since_ns = refused_ns_;
  files_.release_ballast();
  if (!retry_timer_.pending()) io_.timer(retry_timer_, refused_ns_ + kRetryWriteNs);
}

void GroupCommit::on_retry_due(std::int32_t) {
  if (failed_ || stopping_) return;
  for (const auto& write : writes_) {
    if (!write->chunk.bytes.empty() && !write->completion.pending()) submit(*write);
  }
}

std::uint64_t GroupCommit::write_wait_ns() const {
  std::uint64_t longest_ns = segment_wait_.current_ns();
  for (const auto& write : writes_) {
    if (!write->chunk.bytes.empty()) {
      longest_ns = std::max(longest_ns, io_.now_ns() - write->submitted_ns);
    }
  }
  return longest_ns;
}

DiskTimes GroupCommit::disk_times() const {
  const std::uint64_t sync_ns = sync_done_.pending() ? io_.now_ns() - sync_began_ns_ : 0;
  return {.flush_ns = flush_time_.expected_ns(),
          .write_ns = write_time_.mean_ns(io_.now_ns()),
          .wait_ns = std::max(write_wait_ns(), sync_ns)};
}

std::uint32_t GroupCommit::write_us() const {
  const std::uint64_t longest_ns = std::max(write_time_.mean_ns(io_.now_ns()), write_wait_ns());
  constexpr std::uint64_t kMost = std::numeric_limits<std::uint32_t>::max();
  return static_cast<std::uint32_t>(std::min((longest_ns + 999) / 1'000, kMost));
}

void GroupCommit::on_chunk_written(Write& write) {
  const std::uint64_t now_ns = io_.now_ns();
  write_time_.record(write.submitted_ns, now_ns);
  counters_.write_ns += now_ns - write.submitted_ns;
  counters_.bytes_written += write.chunk.bytes.size();
  files_.on_chunk_written(write.chunk.bytes.size(), write.submitted_ns, now_ns);
  policy_.on_written(write.batches, write.chunk.bytes.size(), write.submitted_ns, now_ns);
  if (write.is_commit) scheduler_.on_commit(0, now_ns);
  ++counters_.chunks_written;
  if (write.durable) {
    on_flushed(write.submitted_ns);
    if (const std::uint64_t slow_ns = flush_time_.slow_ns(); slow_ns != 0) [[unlikely]] {
      policy_.gather_after(write.submitted_ns, now_ns, flush_time_);
      mark_after_ns_ = now_ns + slow_ns;
    }
  }
  if (write.batches.count > 0) stages_.disk_ns.record(now_ns - write.submitted_ns);
  const ChunkSeq seq = write.chunk.seq;
  write.chunk = {};
  write.file.end();
  --writes_inflight_;
  idle_ticks_ = 0;  // here too: a write may take longer than a tick
  tail_.on_written(seq);
  log_.on_written(seq);
  if (sync_.all_synced()) log_.on_durable(log_.written_seq());
  if (options_.fsync.kind == FsyncPolicy::Kind::kInterval && !sync_timer_.pending() && !stopping_) {
    io_.timer(sync_timer_, io_.now_ns() + options_.fsync.interval_ns);
  }
  sync_if_due();
  events_.on_chunks_stable(stable_seq());
}

void GroupCommit::on_flushed(std::uint64_t submitted_ns) {
  ++counters_.flushes;
  counters_.flush_ns += io_.now_ns() - submitted_ns;
  flush_time_.record(submitted_ns, io_.now_ns());
}

void GroupCommit::on_interval_over(std::int32_t) {
  sync_.on_interval_over();
  if (!failed_ && !stopping_) sync_if_due();
}

void GroupCommit::sync_if_due() {
  if (sync_.due(log_.written_seq())) begin_sync();
}

void GroupCommit::tick() {
  if (failed_) return;
  stall_.tick({.write_inflight = writes_inflight_ > 0,
               .step_inflight = files_.in_flight() || files_.open_refused(),
               .steps_completed = files_.completions()});
  files_.tick();
  const auto commits = [](const auto& write) {
    return write->is_commit && write->completion.pending();
  };
  if (std::ranges::any_of(writes_, commits)) scheduler_.on_commit(0, io_.now_ns());
  count_stalls();
  if (refused_ns_ != 0 && io_.now_ns() >= refused_ns_ + kSpaceWantedNs) {
    refused_ns_ = 0;
    log_.set_writes_refused(false);
  }
  if (log_.out_of_space() && io_.now_ns() >= next_retry_ns_) {
    next_retry_ns_ = io_.now_ns() + kRetrySpaceNs;
    log_.retry_steps();
    files_.pump();
  }
  if (io_.now_ns() >= space_wanted_ns_) log_.set_other_is_full(false);
  give_back_files();
  scheduler_.tick(io_.now_ns());
  // Perhaps nobody else asks: other nodes lead, and get the appends, while this disk is full.
  if (stall_.full()) (void)make_room(1);
  sync_if_due();
  if (needs_sync_for_space()) sync_written();
  // Recovery cuts a damaged last chunk as a torn write, unless a later chunk says that it was
  // durable. So an idle node writes an empty chunk behind its last records (S29).
  ++idle_ticks_;
  const bool unmarked = last_record_seq_ > log_.marked_seq() &&
                        log_.durable_seq() >= last_record_seq_ && writes_inflight_ == 0;
  if (unmarked && idle_ticks_ >= kIdleTicksBeforeMark && io_.now_ns() >= mark_after_ns_)
    mark_wanted_ = true;
}

void GroupCommit::count_stalls() {
  segment_wait_.tick(io_.now_ns());
  const auto calls = metadata_ != nullptr ? metadata_->slow_calls() : io::MetadataIo::SlowCalls{};
  counters_.stalled_ns = segment_wait_.sum_ns() + calls.sum_ns;
  counters_.file_operations_us2 = files_.busy_us2() + calls.sum_us2;
  counters_.file_operations_ns = files_.busy_ns() + calls.sum_ns;
}

/// A weak policy may sync only with the next segment, which a full or quiet log does not begin.
bool GroupCommit::needs_sync_for_space() const {
  if (stopping_ || log_.durable_seq() >= log_.written_seq()) return false;
  const bool is_time = idle_ticks_ >= kIdleTicksBeforeMark || io_.now_ns() < space_wanted_ns_;
  return full() || (is_time && log_.frees_when_durable());
}

void GroupCommit::give_back_spares() {
  space_wanted_ns_ = io_.now_ns() + kSpaceWantedNs;
  if (!full()) log_.set_other_is_full(true);  // a full stream also hears itself
  give_back_files();
}

/// The files of a large trim, and spares. A trim leaves more of those than a quiet log needs soon.
/// A slow one still needs them.
void GroupCommit::give_back_files() {
  const std::uint64_t now_ns = io_.now_ns();
  if (stall_.full() || log_.out_of_space()) short_of_space_ns_ = now_ns + kSpaceWantedNs;
  if (now_ns >= next_space_look_ns_) {
    next_space_look_ns_ = now_ns + kRetrySpaceNs;
    // A full disk has shown that the cleaner cannot free them, or not yet.
    scheduler_.set_reclaimable(full() ? 0 : reclaimable_bytes());
    const std::uint64_t dead_bytes = log_.reclaimable_bytes();
    const auto part_bytes = dead_bytes > 0 ? free_bytes() : std::nullopt;
    is_nearly_full_ = part_bytes && *part_bytes * scheduler_.streams() < dead_bytes;
  }
  scheduler_.set_short_of_space(full() || is_nearly_full_ ||
                                now_ns < std::max(space_wanted_ns_, short_of_space_ns_));
  const bool keeps_spares =
      now_ns >= space_wanted_ns_ &&
      now_ns - rollover_ns_ < std::clamp(4 * segment_ns_, kSpareRestNsMin, kSpareRestNsMax);
  files_.give_back_files(!keeps_spares);
}

std::optional<std::uint64_t> GroupCommit::free_bytes() {
  auto* const space = dynamic_cast<io::SpaceIo*>(&io_);
  const auto bytes =
      space != nullptr ? space->free_bytes(options_.directory.c_str()) : std::nullopt;
  return bytes ? std::optional(*bytes / scheduler_.streams()) : std::nullopt;
}

std::uint64_t GroupCommit::reclaimable_bytes() const {
  return log_.reclaimable_bytes() + log_.surplus_spares() * log_.options().segment_bytes;
}

bool GroupCommit::quiet() const {
  return !sync_done_.pending() && !sync_timer_.pending() && !retry_timer_.pending() &&
         !turn_timer_.pending() && files_.quiet() &&
         std::ranges::none_of(writes_, [](const auto& w) { return w->completion.pending(); });
}

void GroupCommit::stop() {
  stopping_ = true;
  io_.cancel(sync_timer_);
  io_.cancel(retry_timer_);
  io_.cancel(turn_timer_);
  files_.stop();
}

void GroupCommit::sync_now() {
  const auto is_stuck = [this](const auto& write) {
    return !write->chunk.bytes.empty() && write->refused_since_ns != 0 &&
           io_.now_ns() >= write->refused_since_ns + kRefusedNsMax;
  };
  if (std::ranges::any_of(writes_, is_stuck)) fail("write of a chunk", ENOSPC);
  if (!failed_ && sync_.may_begin() && writes_inflight_ == 0) begin_sync();
}

void GroupCommit::begin_sync() {
  sync_.begin(log_.written_seq());
  for (const auto& write : writes_) {
    if (!write->chunk.bytes.empty() && !write->durable) sync_.on_write(write->chunk);
  }
  sync_next_segment();
}

void GroupCommit::sync_next_segment() {
  while (sync_.syncing()) {
    synced_file_ = files_.files().use(sync_.segment());
    if (synced_file_) {
      sync_began_ns_ = io_.now_ns();
      io_.sync(sync_done_, synced_file_.handle());
      return;
    }
    SLUICE_CHECK(!log_.writes_to(sync_.segment()));  // it was retired meanwhile
    sync_.on_segment_synced();
  }
  // Without further chunks to sync, those since its beginning were durable writes.
  log_.on_durable(sync_.all_synced() ? log_.written_seq() : sync_.target_seq());
  files_.pump();
  events_.on_chunks_stable(stable_seq());
  if (!stopping_) sync_if_due();
}

void GroupCommit::on_synced(std::int32_t result) {
  stall_.on_completed();
  synced_file_.end();
  if (result < 0) {
    fail("sync of a segment", -result);
    return;
  }
  on_flushed(sync_began_ns_);
  sync_.on_segment_synced();
  if (!stopping_) sync_next_segment();
}

void GroupCommit::fail(const std::string& what, int error) {
  // After a failed write or sync nobody knows what the disk holds. A second attempt may report
  // success although pages were dropped (Rebello et al., ATC '20). So the node stops (S35).
  if (std::exchange(failed_, true)) return;
  may_refuse_ = true;
  events_.on_commit_failed(what + " in " + options_.directory + " failed: " + std::strerror(error));
}

void GroupCommit::on_step_done() {
  events_.on_chunks_stable(stable_seq());  // records that wait for a segment may find room now
}

void GroupCommit::on_step_failed(const std::string& what, int error) {
  fail("preparing " + what, error);
}

}  // namespace sluice::storage
