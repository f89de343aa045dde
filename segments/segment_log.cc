#include "segments/segment_log.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "segments/file_plan.h"
#include "segments/full_disk.h"
#include "segments/names.h"
#include "wire/check.h"

namespace sluice::segments {
namespace {

void check_options(const Options& options) {
  SLUICE_CHECK(options.segment_bytes % kBlockBytes == 0);
  SLUICE_CHECK(options.chunk_bytes_max % kBlockBytes == 0);
  SLUICE_CHECK(options.chunk_bytes_max >= 2 * kBlockBytes);
  SLUICE_CHECK(options.segment_bytes >= 4 * std::uint64_t{options.chunk_bytes_max});
  SLUICE_CHECK(options.segment_bytes <= std::numeric_limits<std::uint32_t>::max());
  SLUICE_CHECK(options.reserve_segments >= 1);
}

/// The manifest that fits what was found: segments behind the last live chunk are let go.
Manifest manifest_of(const StreamEnd& end) {
  Manifest manifest = end.manifest;
  manifest.last = end.segments.empty() ? manifest.first.prev() : end.segments.back().epoch;
  manifest.durable_seq = std::max(manifest.durable_seq, end.durable_seq);
  return manifest;
}

Epoch last_kept(const StreamEnd& end) {
  if (end.rewrite_from != Epoch{}) return end.rewrite_from.prev();
  return end.segments.empty() ? Epoch{} : end.segments.back().epoch;
}

/// The segments whose chunks lie above the durable mark.
std::vector<Epoch> segments_to_sync(const StreamEnd& end) {
  std::vector<Epoch> result;
  ChunkSeq after = end.last_seq.next();  // first seq behind the segment looked at
  for (auto at = end.segments.rbegin(); at != end.segments.rend(); ++at) {
    const bool written_again = end.rewrite_from != Epoch{} && at->epoch >= end.rewrite_from;
    if (at->first_seq == ChunkSeq{} || written_again) continue;
    if (after <= end.durable_seq.next()) break;
    result.push_back(at->epoch);
    after = at->first_seq;
  }
  std::ranges::reverse(result);
  return result;
}

}  // namespace

SegmentLog::SegmentLog(Options options, StreamEnd end)
    : options_(options),
      last_seq_(end.last_seq),
      written_seq_(end.last_seq),
      durable_seq_(end.durable_seq),
      marked_seq_(end.durable_seq),
      last_checksum_(end.last_chunk_checksum),
      held_to_(end.held_to),
      next_epoch_(end.last_epoch.next()),
      base_{end.last_seq, end.last_chunk_checksum, next_epoch_},
      rewrite_from_(end.rewrite_from),
      kept_epoch_(last_kept(end)),
      rewrite_due_(end.rewrite_from != Epoch{}),
      complete_seq_(end.last_seq.next()) {
  check_options(options_);
  SLUICE_CHECK(end.durable_seq <= end.last_seq);
  dead_spans_ = std::move(end.dead_spans);
  for (const SegmentInfo& segment : end.segments) {
    if (segment.epoch < end.oldest_epoch) {
      stale_.push_back(segment);
      continue;
    }
    table_.add(segment);
  }
  const bool any = !end.segments.empty() || !end.spares.empty() || !end.unused.empty();
  files_ = std::make_unique<FilePlan>(
      options_, base_,
      FilePlan::Found{std::move(end.rubbish), std::move(end.spares), std::move(end.unfinished),
                      std::move(end.unused), segments_to_sync(end), any, end.manifest,
                      manifest_of(end)});
  // The stream goes on in a new segment: what was found is never written to again.
  files_->prepare(next_epoch_);
  files_->hurry();
  count_empty_segments();
  if (durable_seq_ == last_seq_) on_durable(durable_seq_);
}

SegmentLog::~SegmentLog() = default;

// --- chunks ------------------------------------------------------------------------------------

Result<void> SegmentLog::open_chunk(std::span<std::byte> buffer, std::uint32_t kept_segments) {
  SLUICE_CHECK(!chunk_open_);
  SLUICE_CHECK(buffer.size() >= options_.chunk_bytes_max);
  SLUICE_CHECK(reinterpret_cast<std::uintptr_t>(buffer.data()) % kBlockBytes == 0);
  const bool fits_active =
      active_ && active_->end_offset + options_.chunk_bytes_max <= options_.segment_bytes;
  const bool leaves = active_ && (active_->is_left || (active_->damaged && !reserve_is_short_)) &&
                      prepared_ && empty_segments_ > kept_segments;
  if (!fits_active || leaves) {
    if (empty_segments_ <= kept_segments) return fail(Errc::kNoSegment);
    if (!prepared_) {
      files_->hurry();
      return fail(Errc::kNoSegment);
    }
    // The rest of a segment that is left early is dead space, which cleaning gives back.
    if (active_ && !fits_active)
      table_.segment(active_->epoch).padding_bytes += active_bytes_left();
    active_ = Active{*std::exchange(prepared_, std::nullopt), kBlockBytes, false};
    files_->prepare(next_epoch_);
    count_empty_segments();
  }
  builder_.open(buffer.first(std::min<std::uint64_t>(buffer.size(), active_bytes_left())));
  chunk_open_ = true;
  chunk_durable_at_once_ = false;
  return {};
}

bool SegmentLog::fits(std::size_t size_bytes) const {
  return chunk_open_ && builder_.fits(size_bytes);
}

bool SegmentLog::chunk_empty() const { return builder_.record_count() == 0; }

std::size_t SegmentLog::chunk_bytes() const { return builder_.size_bytes(); }

std::size_t SegmentLog::chunk_used_bytes() const { return builder_.used_bytes(); }

ChunkSeq SegmentLog::last_seq() const { return last_seq_; }

Result<SegmentLog::Placed> SegmentLog::append(const ChunkBuilder::Identity& identity,
                                              std::span<const std::byte> bytes) {
  SLUICE_CHECK(chunk_open_);
  if (!builder_.fits(bytes.size())) return fail(Errc::kChunkFull);
  const auto offset = static_cast<std::uint32_t>(active_->end_offset + builder_.next_offset());
  const auto placed = builder_.add(identity, bytes);
  table_.count_in(active_->epoch, identity.kind, placed.size());
  chunk_records_bytes_ += placed.size() + kDescriptorBytes;
  if (identity.kind == RecordKind::kMoved) chunk_moved_bytes_ += placed.size() + kDescriptorBytes;
  return Placed{
      {last_seq_.next(), active_->epoch, offset, static_cast<std::uint32_t>(placed.size())},
      placed};
}

Result<SegmentLog::Placed> SegmentLog::append_batch(BatchView batch) {
  return append({RecordKind::kBatch, batch.group(), batch.term(), batch.first_index(),
                 batch.entry_count(), batch.header_checksum()},
                batch.bytes());
}

Result<SegmentLog::Placed> SegmentLog::append_moved(BatchView batch) {
  return append({RecordKind::kMoved, batch.group(), batch.term(), batch.first_index(),
                 batch.entry_count(), batch.header_checksum()},
                batch.bytes());
}

Result<Location> SegmentLog::append_own(GroupId group, RecordKind kind,
                                        std::span<const std::byte> bytes) {
  const auto placed = append({.kind = kind, .group = group}, bytes);
  if (!placed) return fail(placed.error());
  return placed->location;
}

Result<Location> SegmentLog::append_hard_state(GroupId group, Term term, NodeId vote) {
  const HardStateRecord record(term.value(), vote.value(), 0);
  const auto location =
      append_own(group, RecordKind::kHardState, std::as_bytes(std::span(&record, 1)));
  if (location) chunk_durable_at_once_ = true;
  return location;
}

Result<Location> SegmentLog::append_trim(GroupId group, const TrimPoint& point) {
  const TrimRecord record(point.prev_index.value(), point.prev_term.value(), point.prev_checksum);
  return append_own(group, RecordKind::kTrim, std::as_bytes(std::span(&record, 1)));
}

Result<Location> SegmentLog::append_log_start(GroupId group, const TrimPoint& point) {
  const TrimRecord record(point.prev_index.value(), point.prev_term.value(), point.prev_checksum);
  return append_own(group, RecordKind::kLogStart, std::as_bytes(std::span(&record, 1)));
}

Result<Location> SegmentLog::append_producers(GroupId group, std::span<const std::byte> bytes) {
  return append_own(group, RecordKind::kProducers, bytes);
}

Result<Location> SegmentLog::append_peer(const PeerDirectory& peer) {
  const PeerRecord record(peer.directory.high, peer.directory.low, peer.node.value(),
                          peer.version == 1 ? 0 : peer.version);
  const auto location =
      append_own(GroupId{}, RecordKind::kPeer, std::as_bytes(std::span(&record, 1)));
  if (location) chunk_durable_at_once_ = true;
  return location;
}

Result<Location> SegmentLog::append_deleted(GroupId first, const DeletedPage& page) {
  return append_own(first, RecordKind::kDeleted, page.record());
}

ChunkWrite SegmentLog::close_chunk() {
  SLUICE_CHECK(chunk_open_);
  chunk_open_ = false;
  const ChunkSeq seq = last_seq_.next();
  const Epoch oldest = oldest_epoch();
  const std::uint64_t offset = active_->end_offset;
  const auto closed = builder_.close({.directory = options_.directory,
                                      .shard = options_.shard,
                                      .epoch = active_->epoch,
                                      .seq = seq,
                                      .durable_seq = durable_seq_,
                                      .oldest_epoch = oldest,
                                      .previous_checksum = last_checksum_,
                                      .offset = static_cast<std::uint32_t>(offset)});
  SegmentInfo& segment = table_.segment(active_->epoch);
  if (!std::exchange(active_->has_chunks, true)) {
    segment.first_seq = seq;
    segment.previous_checksum = last_checksum_;
  }
  segment.last_seq = seq;
  segment.last_checksum = closed.checksum;
  segment.count_chunk(closed.bytes.size(), std::exchange(chunk_records_bytes_, 0),
                      std::exchange(chunk_moved_bytes_, 0));
  active_->end_offset += closed.bytes.size();
  last_seq_ = seq;
  last_checksum_ = closed.checksum;
  marked_seq_ = std::max(marked_seq_, durable_seq_);
  if (statements_.empty() ? oldest > table_.front().epoch : oldest > statements_.back().oldest) {
    statements_.push_back({seq, oldest});
  }
  inflight_.push_back({seq, false});
  return {seq, active_->epoch, offset, closed.bytes, chunk_durable_at_once_};
}

void SegmentLog::on_written(ChunkSeq seq) {
  SLUICE_CHECK(seq > written_seq_ && seq <= last_seq_);
  inflight_[seq - inflight_.front().seq].written = true;
  // Only the contiguous prefix counts: what lies behind a missing chunk would be cut (S38).
  const auto end = std::ranges::find(inflight_, false, &Inflight::written);
  if (end == inflight_.begin()) return;
  written_seq_ = std::prev(end)->seq;
  inflight_.erase(inflight_.begin(), end);
}

void SegmentLog::rewritten() {
  SLUICE_CHECK(rewrite_due_);
  rewrite_due_ = false;
  complete_seq_ = std::max(complete_seq_, chunk_open_ ? last_seq_.next() : last_seq_);
  take_over_if_due();
}

void SegmentLog::take_over_if_due() {
  if (rewrite_due_ || take_over_asked_ || stored_seq_ < complete_seq_) return;
  take_over_asked_ = true;
  files_->take_over(kept_epoch_, stored_seq_);
}

/// The manifest names this process's segments, and no longer those that it wrote again.
void SegmentLog::taken_over() {
  taken_over_ = true;
  for (std::size_t i = 0; rewrite_from_ != Epoch{} && i < table_.size();) {
    const SegmentInfo segment = table_.at(i);
    if (segment.epoch < rewrite_from_ || segment.epoch >= base_.first_epoch) {
      ++i;
      continue;
    }
    table_.forget_file(segment.epoch);
    ++segments_gone_;
    files_->retire(segment);
  }
  on_durable(stored_seq_);
}

void SegmentLog::on_durable(ChunkSeq seq) {
  SLUICE_CHECK(seq <= written_seq_);
  if (!taken_over_ && seq > base_.seq) {
    stored_seq_ = std::max(stored_seq_, seq);
    take_over_if_due();
    return;
  }
  durable_seq_ = std::max(durable_seq_, seq);
  files_->note_durable(durable_seq_);
  // Why the files may go now, and not before: recovery demands every segment from the one that the
  // last live chunk states as oldest. Chunk `seq` is durable and states an epoch above theirs, so
  // from now on the last live chunk, this one or a later one, does too: a crash that leaves any
  // subset of them behind leaves files that recovery does not ask for. A crash before that
  // would leave a stream whose last chunk still names a file that is gone.
  Epoch oldest = table_.empty() ? Epoch{} : table_.front().epoch;
  auto statement = statements_.begin();
  while (statement != statements_.end() && statement->seq <= durable_seq_) {
    oldest = statement->oldest;
    ++statement;
  }
  statements_.erase(statements_.begin(), statement);
  // What is written again may not be durable at its old place, and it may be what states that older
  // segments are not needed.
  if (taken_over_ || rewrite_from_ == Epoch{}) retire_below(oldest);
  if (last_death_ != ChunkSeq{} && last_death_ <= durable_seq_) {
    last_death_ = ChunkSeq{};
    some_died_ = true;
  }
}

void SegmentLog::retire_below(Epoch oldest) {
  // The found chunk that made them stale was read at the start; by now it is durable as well.
  for (const SegmentInfo& segment : stale_) files_->retire(segment);
  stale_.clear();
  while (!table_.empty() && table_.front().epoch < oldest) {
    const SegmentInfo& segment = table_.front();
    if (stub_ && stub_->epoch == segment.epoch && files_->cancel_stub()) stub_.reset();
    files_->retire(segment);
    table_.pop_front();
    ++segments_gone_;
    some_died_ = true;  // what it had may have been cut by one that is dead
  }
  files_->note_log_size(table_.size());
}

// --- what is alive -----------------------------------------------------------------------------

void SegmentLog::release(const Location& at, RecordKind kind, std::uint32_t records) {
  SegmentInfo& segment = table_.count_out(at.epoch, kind, at.size_bytes, records);
  if (!segment.dead()) return;
  segment.died_in = chunk_open_ ? last_seq_.next() : last_seq_;
  if (segment.died_in > durable_seq_) {
    last_death_ = segment.died_in;
  } else {
    some_died_ = true;
  }
}

void SegmentLog::cuts_again(Epoch epoch) { table_.segment(active_->epoch).note_cut(epoch); }

void SegmentLog::release_cut(GroupId group, const GroupIndex::Entry& batch) {
  // The place from which it moved may be there yet.
  cuts_again(batch.moved ? table_.front().epoch : batch.location.epoch);
  release(group, batch);
}

Epoch SegmentLog::oldest_epoch() const {
  if (holds_segments() && !table_.empty() && table_.front().epoch <= held_to_) {
    return table_.front().epoch;
  }
  const Epoch oldest =
      table_.oldest_alive(active_ ? active_->epoch : prepared_.value_or(next_epoch_));
  // What is written again lies in the first segment of this process when the chunk counts.
  const bool moves = !taken_over_ && rewrite_from_ != Epoch{} && oldest >= rewrite_from_;
  return moves ? base_.first_epoch : oldest;
}

std::optional<Epoch> SegmentLog::blocked_by_states() const {
  if (!active_) return std::nullopt;
  return table_.held_by_others(active_->epoch);
}

std::vector<Epoch> SegmentLog::sparse_segments(std::uint32_t alive_percent,
                                               std::uint64_t free_bytes) const {
  if (!taken_over_ || !active_) return {};
  if (space_is_wanted()) return segments_for_full_disk();
  std::vector<Epoch> sparse;
  std::uint64_t live_bytes = 0, dead_bytes = 0;
  for (std::size_t i = 0; i < table_.size(); ++i) {
    const SegmentInfo& segment = table_.at(i);
    if (segment.epoch >= active_->epoch) break;
    if (segment.dead()) continue;
    live_bytes += segment.live_bytes;
    dead_bytes += segment.dead_bytes();
    const bool is_sparse = segment.dead_bytes() >= segment.file_bytes / 100 * (100 - alive_percent);
    // What is not durable yet cannot be read back.
    if (is_sparse && segment.last_seq <= durable_seq_) sparse.push_back(segment.epoch);
  }
  if (dead_bytes <= dead_bytes_allowed(live_bytes / 8)) return {};
  // Most entries are trimmed in the end, and each move before that is a wasted write. So while
  // there is room, only nearly empty segments are cleaned. Beyond that, the sparsest go first.
  const std::uint64_t allowed_bytes = std::min(free_bytes / 2, live_bytes / 2 * 3);
  // A pass goes well below the limit, because it searches all indexes.
  const std::uint64_t wanted_bytes =
      dead_bytes > allowed_bytes ? allowed_bytes / 4 * 3 : dead_bytes;
  std::ranges::stable_sort(sparse, {},
                           [this](Epoch epoch) { return table_.find(epoch)->live_bytes; });
  std::size_t count = 0;
  for (; count < sparse.size(); ++count) {
    const SegmentInfo& segment = *table_.find(sparse[count]);
    if (dead_bytes <= wanted_bytes && segment.live_bytes > segment.file_bytes / 8) break;
    dead_bytes -= segment.dead_bytes();
  }
  sparse.resize(count);
  std::ranges::sort(sparse);
  return sparse;
}

std::uint64_t SegmentLog::reclaimable_bytes() const {
  std::uint64_t dead_bytes = 0, live_bytes = 0;
  for (std::size_t i = 0; active_ && i < table_.size(); ++i) {
    if (table_.at(i).epoch >= active_->epoch) break;
    dead_bytes += table_.at(i).dead_bytes();
    live_bytes += table_.at(i).live_bytes;
  }
  return files_->reusable_count() * options_.segment_bytes + dead_bytes -
         std::min(dead_bytes, live_bytes / 8);  // these stay in any case
}

std::uint64_t SegmentLog::dead_bytes_allowed(std::uint64_t share) const {
  return std::max(options_.dead_segments_max * options_.segment_bytes, share);
}

bool SegmentLog::has_chunks(Epoch epoch) const {
  const SegmentInfo* const segment = table_.find(epoch);
  return segment != nullptr && segment->has_chunks();
}

void SegmentLog::end_hold() {
  held_to_ = Epoch{};
  some_died_ = true;
}

void SegmentLog::condemn(Epoch epoch) {
  const SegmentInfo* const segment = table_.find(epoch);
  if (segment == nullptr || segment->first_seq == ChunkSeq{}) return;
  if (active_ && active_->epoch == epoch) active_->damaged = true;
  some_died_ |= !std::exchange(table_.segment(epoch).damaged, true);
}

std::vector<Epoch> SegmentLog::condemned_segments() const {
  std::vector<Epoch> epochs;
  if (!taken_over_ || !active_ || reserve_is_short_) return epochs;
  for (std::size_t i = 0; i < table_.size(); ++i) {
    const SegmentInfo& segment = table_.at(i);
    const bool sealed = segment.epoch < active_->epoch && segment.last_seq <= durable_seq_;
    // A few at a time, because their copies need space until they are gone.
    constexpr std::size_t kErasedAtOnce = 4;
    const bool erases = erasure_presses_ && segment.epoch <= erase_to_ &&
                        active_->epoch > erase_to_ && epochs.size() < kErasedAtOnce;
    if ((segment.damaged || erases) && sealed && !segment.dead()) epochs.push_back(segment.epoch);
  }
  return epochs;
}

void SegmentLog::note_summary(Epoch epoch) {
  if (has_chunks(epoch)) table_.segment(epoch).summarized = true;
}

// --- files -------------------------------------------------------------------------------------

bool SegmentLog::writes_to(Epoch epoch) const {
  if (epoch >= (active_ ? active_->epoch : prepared_.value_or(next_epoch_))) return true;
  const SegmentInfo* const segment = table_.find(epoch);
  return segment != nullptr && segment->last_seq > durable_seq_;
}

bool SegmentLog::has_records(Epoch epoch) const {
  const SegmentInfo* const segment = table_.find(epoch);
  return segment != nullptr && !segment->dead();
}

std::optional<FileStep> SegmentLog::next_step() {
  leave_stub_if_due();
  return files_->next_step();
}

// --- stubs -------------------------------------------------------------------------------------

/// Not for every segment that dies a little before those in front of it: a stub costs some file
/// operations.
void SegmentLog::leave_stub_if_due() {
  if (!taken_over_ || stub_ || !active_ || !std::exchange(some_died_, false)) return;
  const Epoch oldest = table_.oldest_alive(active_->epoch);
  std::uint64_t bytes = 0, dead_bytes = 0;
  const SegmentInfo* before = nullptr;  // the last one that has a file
  // Best is a segment that the stub before it can stand for: it needs no further file.
  std::pair<const SegmentInfo*, const SegmentInfo*> longer, fresh;
  for (std::size_t i = 0; i < table_.size() && table_.at(i).epoch < active_->epoch; ++i) {
    const SegmentInfo& segment = table_.at(i);
    if (segment.epoch < oldest) continue;
    bytes += segment.file_bytes;
    if (may_lose_records(segment)) {
      // A start would need the summary of a damaged one for as long as it is there.
      if (segment.damaged && (segment.stands_to == Epoch{} || !reserve_is_short_))
        return plan_stub(segment, segment);
      if (erasure_presses_ && segment.epoch <= erase_to_ && segment.stands_to == Epoch{})
        return plan_stub(segment, segment);
      dead_bytes += segment.file_bytes;
      const bool follows =
          before != nullptr && before->stands_to != Epoch{} && before->base == segment.base;
      if (follows && longer.first == nullptr) longer = {before, &segment};
      if (segment.stands_to == Epoch{} && fresh.first == nullptr) fresh = {&segment, &segment};
    }
    before = &segment;
  }
  stubbable_bytes_ = dead_bytes;
  if (!space_is_wanted() && dead_bytes <= dead_bytes_allowed(bytes / 32)) return;
  const auto& [first, last] = longer.first != nullptr ? longer : fresh;
  if (first != nullptr) plan_stub(*first, *last);
}

bool SegmentLog::may_lose_records(const SegmentInfo& segment) const {
  if (!segment.dead() || segment.first_seq == ChunkSeq{} || segment.epoch <= held_to_) return false;
  if (segment.last_seq > durable_seq_ || segment.died_in > durable_seq_) return false;
  if (segment.cut_from == Epoch{}) return true;
  return !is_needed_for_cut(table_, segment);
}

/// `first` is `last`, or a stub that is to stand for it, too.
void SegmentLog::plan_stub(const SegmentInfo& first, const SegmentInfo& last) {
  stub_ = Stub{first.epoch, last.epoch};
  const Epoch to = std::max(last.epoch, last.stands_to);
  const StubRecord record(first.first_seq.value(), last.last_checksum, to.value());
  // On a full disk, too: another program could take the blocks of a file that is removed.
  files_->leave_stub(first, last.last_seq, table_.front().epoch,
                     std::as_bytes(std::span(&record, 1)), /*keeps_file=*/true);
}

void SegmentLog::stub_left() {
  const Stub stub = *std::exchange(stub_, std::nullopt);
  ++segments_gone_;
  some_died_ = true;                              // there may be more
  if (table_.front().epoch > stub.epoch) return;  // retired meanwhile
  SegmentInfo& first = table_.segment(stub.epoch);
  SegmentInfo& last = table_.segment(stub.last);
  first.stands_to = std::max(last.epoch, last.stands_to);
  first.last_seq = last.last_seq;
  first.last_checksum = last.last_checksum;
  first.file_bytes = 2 * kBlockBytes;
  first.cut_from = Epoch{};
  first.damaged = false;
  if (stub.last == stub.epoch) return;
  files_->retire(last);
  table_.forget_file(stub.last);
}

bool SegmentLog::skip_zeros() { return files_->skip_zeros(); }

std::span<const std::byte> SegmentLog::header_bytes() const { return files_->header_bytes(); }

void SegmentLog::step_done() {
  switch (files_->step_done()) {
    case FilePlan::Event::kNone:
      break;
    case FilePlan::Event::kSynced:
      on_durable(last_seq_);
      break;
    case FilePlan::Event::kTakenOver:
      taken_over();
      break;
    case FilePlan::Event::kStubLeft:
      stub_left();
      break;
    case FilePlan::Event::kPrepared:
      prepared_ = next_epoch_;
      table_.add({.epoch = next_epoch_, .base = base_, .file_bytes = options_.segment_bytes});
      next_epoch_ = next_epoch_.next();
      break;
  }
  count_empty_segments();
}

void SegmentLog::count_empty_segments() {
  empty_segments_ = static_cast<std::uint32_t>(files_->spare_count()) + (prepared_ ? 1 : 0);
  if (empty_segments_ >= options_.reserve_segments && can_use_spares() && !writes_refused_) {
    reserve_is_short_ = false;
  }
  // No spare is even tried until retry_steps(). Entries would use up the reserve meanwhile.
  reserve_is_short_ |= empty_segments_ < options_.reserve_segments && files_->out_of_space();
}

void SegmentLog::set_writes_refused(bool refused) {
  writes_refused_ = refused;
  reserve_is_short_ |= refused;
  count_empty_segments();
}

void SegmentLog::set_other_is_full(bool is_full) {
  some_died_ |= is_full && !other_is_full_;
  other_is_full_ = is_full;
  files_->set_other_is_full(is_full);
}

void SegmentLog::step_failed_no_space() {
  // A stub that was given up is made with the space of a spare, if there was one.
  some_died_ |= files_->step_failed_no_space();
  if (!files_->leaves_stub()) stub_.reset();
  reserve_is_short_ = true;
  count_empty_segments();
}

void SegmentLog::exchange_failed() { files_->exchange_failed(); }

bool SegmentLog::cannot_begin() const {
  return !taken_over_ && files_->out_of_space() &&
         (files_->stalled() || (!active_ && empty_segments_ == 0));
}

void SegmentLog::retry_steps() {
  files_->retry_steps();
  some_died_ = true;
}
bool SegmentLog::out_of_space() const { return files_->out_of_space(); }
bool SegmentLog::keeps_room_for_stub() const { return files_->keeps_room_for_stub(); }
bool SegmentLog::can_use_spares() const { return !files_->held_up(); }

std::size_t SegmentLog::give_back_spares(std::size_t count_max) {
  const std::size_t count = files_->give_back_spares(count_max);
  count_empty_segments();
  return count;
}

void SegmentLog::allow_unlinks(std::size_t count) { files_->allow_unlinks(count); }
std::size_t SegmentLog::retiring_count() const { return files_->retiring_count(); }
std::size_t SegmentLog::awaiting_stubs() const {
  return stub_ ? std::max<std::size_t>(stubbable_bytes_ / options_.segment_bytes, 1) : 0;
}
std::size_t SegmentLog::surplus_spares() const { return files_->surplus_spares(); }

SpaceUse SegmentLog::space_use() const {
  SpaceUse use;
  for (std::size_t i = 0; i < table_.size(); ++i) {
    use.retained_bytes += table_.at(i).file_bytes;
  }
  if (prepared_) use.prepared_bytes = options_.segment_bytes;
  use.retained_bytes -= use.prepared_bytes;
  use.reserve_bytes = (files_->spare_count() + files_->reusable_count()) * options_.segment_bytes;
  return use;
}

std::string SegmentLog::segment_name(Epoch epoch) { return segments::segment_name(epoch); }

}  // namespace sluice::segments
