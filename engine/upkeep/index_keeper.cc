#include "engine/upkeep/index_keeper.h"

#include <algorithm>

#include "engine/storage/index_files.h"
#include "segments/names.h"
#include "segments/number_file.h"

namespace sluice::upkeep {
namespace {

/// Summaries of so much log may wait in memory. Older ones are made from the disk (scrubber.h).
constexpr std::uint64_t kSealedLogBytesMax = 256u << 20;
constexpr std::size_t kFoldedPerTick = 1u << 15;  // batches

/// The summary of the active segment is written when the log has been quiet for a moment, or after
/// a long time. The pauses keep the writes below kActiveBytesPerS.
constexpr std::uint64_t kQuietNs = kSecondNs, kQuietPauseNs = 3 * kSecondNs;
constexpr std::uint64_t kBusyPauseNs = 30 * kSecondNs;
constexpr std::uint64_t kSummariesPerPeriod = 64;
constexpr std::uint64_t kActiveBytesPerS = 256u << 10;

/// So many bytes of log are written for each byte of a checkpoint.
constexpr std::uint64_t kLogPerCheckpoint = 32;
constexpr std::uint64_t kRetryPauseNsMax = 30 * kSecondNs;
constexpr std::uint64_t kUncheckedBytesAtStopMax = 64u << 10;
constexpr std::size_t kCheckpointBytesPerTick = 256u << 10;

}  // namespace

IndexKeeper::IndexKeeper(Context& context, FileQueue& files, std::set<Epoch> summaries,
                         std::uint64_t unchecked_bytes)
    : context_(context),
      files_(files),
      log_(context.commit.log()),
      on_disk_(std::move(summaries)),
      unchecked_bytes_(unchecked_bytes) {}

void IndexKeeper::on_chunk_closed(const segments::ChunkWrite& chunk) {
  if (!active_ || active_->epoch() != chunk.epoch) {
    if (active_) sealed_.push_back(std::move(*active_));
    const segments::SegmentInfo& segment = *log_.segments().find(chunk.epoch);
    if (sealed_.size() > std::max<std::uint64_t>(2, kSealedLogBytesMax / segment.file_bytes)) {
      sealed_.pop_front();
    }
    active_.emplace(chunk.epoch, segment.base, segment.file_bytes);
    snapshot_.reset();
    snapshot_ns_ = context_.io.now_ns();
  }
  active_->add(chunk.bytes);
  unchecked_bytes_ += chunk.bytes.size();
}

void IndexKeeper::tick() {
  remove_summaries();
  fold();
  // On a full disk, each block that becomes free is for the reserve.
  if (context_.commit.full()) return;
  write_sealed();
  write_active();
  write_checkpoint();
}

bool IndexKeeper::builds(Epoch epoch) const {
  const segments::SummaryBuilder* const oldest = !sealed_.empty() ? &sealed_.front()
                                                 : active_        ? &*active_
                                                                  : nullptr;
  return oldest != nullptr && epoch >= oldest->epoch();
}

bool IndexKeeper::folds(Epoch epoch) const {
  return std::ranges::find(folds_, epoch, &Folds::epoch) != folds_.end();
}

void IndexKeeper::write_sealed() {
  while (!sealed_.empty() && !log_.has_chunks(sealed_.front().epoch())) sealed_.pop_front();
  if (stopping_ || writes_sealed_ || sealed_.empty() || context_.commit.full() ||
      sealed_.front().last_seq() > log_.durable_seq() || context_.io.now_ns() < next_sealed_ns_) {
    return;
  }
  writes_sealed_ = true;
  store(sealed_.front(), [this, epoch = sealed_.front().epoch()](bool succeeded) {
    writes_sealed_ = false;
    if (!succeeded) next_sealed_ns_ = context_.io.now_ns() + kSecondNs;
    if (succeeded && !sealed_.empty() && sealed_.front().epoch() == epoch) sealed_.pop_front();
    write_sealed();
  });
}

void IndexKeeper::store(const segments::SummaryBuilder& builder, FileQueue::Done done) {
  auto built = builder.build(log_.options(), /*sealed=*/true);
  const Epoch epoch = builder.epoch();
  Folds folds{epoch, builder.last_seq(), {}};
  for (const segments::SummaryItem& item : built.summary.items) {
    if (item.batch_count() == 0) continue;
    folds.runs.emplace_back(GroupId(item.group()), segments::folded_entry(epoch, item));
  }
  on_disk_.insert(epoch);
  files_.write(segments::summary_name(epoch), std::move(built.file),
               [this, epoch, folds = std::move(folds), done = std::move(done)](bool ok) mutable {
                 if (ok && log_.has_chunks(epoch) && !log_.segments().find(epoch)->summarized) {
                   log_.note_summary(epoch);
                   folds_.push_back(std::move(folds));
                 }
                 if (done) done(ok);
               });
}

void IndexKeeper::write_active() {
  if (!active_ || !files_.idle()) return;
  const std::uint64_t now_ns = context_.io.now_ns();
  if (std::exchange(chunk_seen_, active_->last_seq()) != active_->last_seq()) chunk_ns_ = now_ns;
  if (!snapshot_ && active_->last_record_seq() > snapshot_seq_) {
    std::uint64_t least_ns = now_ns - chunk_ns_ >= kQuietNs ? kQuietPauseNs : kBusyPauseNs;
    // Whoever scrubs within minutes expects damage within seconds.
    if (const std::uint64_t period_ns = context_.config.scrub_period_ns; period_ns != 0) {
      least_ns = std::min(least_ns, period_ns / kSummariesPerPeriod);
    }
    if (now_ns - snapshot_ns_ < std::max(least_ns, snapshot_pause_ns_)) return;
    snapshot_ = active_->build(log_.options(), /*sealed=*/false);
    snapshot_ns_ = now_ns;
    snapshot_pause_ns_ = snapshot_->file.size() * kSecondNs / kActiveBytesPerS;
    snapshot_seq_ = active_->last_seq();
  }
  if (!snapshot_ || snapshot_seq_ > log_.durable_seq()) return;
  on_disk_.insert(active_->epoch());
  files_.write(segments::summary_name(active_->epoch()), std::move(snapshot_->file),
               [this](bool succeeded) { snapshot_seq_ = succeeded ? snapshot_seq_ : ChunkSeq{}; });
  snapshot_.reset();
}

void IndexKeeper::write_checkpoint() {
  if (!checkpoint_) {
    const std::uint64_t due_bytes =
        std::max(log_.options().segment_bytes, kLogPerCheckpoint * checkpoint_bytes_);
    const bool waits = !files_.idle() || context_.io.now_ns() < next_checkpoint_ns_;
    if ((unchecked_bytes_ < due_bytes && !checkpoint_is_missing_) || waits) return;
  }
  continue_checkpoint();
}

void IndexKeeper::continue_checkpoint() {
  if (!checkpoint_) {
    checkpoint_is_missing_ = false;
    unchecked_bytes_ = unsettled_bytes_ = 0;
    checkpoint_.emplace();
    checkpoint_next_ = GroupId{};
    checkpoint_has_tables_ = false;
  }
  const std::size_t enough = checkpoint_->size_bytes() + kCheckpointBytesPerTick;
  constexpr std::size_t kGroupsPerTick = 1024;
  std::size_t visited = 0;
  const auto groups = context_.groups.all();
  for (auto at = std::ranges::lower_bound(groups, checkpoint_next_, {},
                                          [](const auto& group) { return group->id; });
       at != groups.end(); ++at) {
    const group::Group& group = **at;
    checkpoint_next_ = group.id;
    if (checkpoint_->size_bytes() >= enough || ++visited > kGroupsPerTick) return;
    if (group.producers.producer_count() == 0) continue;
    const Index index = std::max(group.raft.commit_index(), group.producers_settled);
    if (!group.raft.log().has(group.raft.commit_index(), group.raft.term())) {
      unsettled_bytes_ += group.index.size_bytes();
    }
    const auto* const entry = group.index.find(index);
    if (entry == nullptr || (entry->folded == 0 && entry->last_index() != index)) continue;
    checkpoint_->add(group.id, index, entry->term, group.producers);
    checkpoint_has_tables_ = true;
  }
  checkpoint_bytes_ = checkpoint_->size_bytes();
  if (checkpoint_has_tables_) {
    files_.write(storage::kProducersFileName, std::move(*checkpoint_).finish(log_.options()),
                 [this](bool succeeded) {
                   if (succeeded) return;
                   checkpoint_is_missing_ = true;
                   next_checkpoint_ns_ = context_.io.now_ns() + kRetryPauseNsMax / 8;
                 });
  }
  checkpoint_.reset();
  // Groups without a leader, as just after a start, have their tables of an old place.
  unchecked_bytes_ += unsettled_bytes_;
  checkpoint_pause_ns_ =
      unsettled_bytes_ == 0 ? 0 : std::clamp(2 * checkpoint_pause_ns_, kSecondNs, kRetryPauseNsMax);
  next_checkpoint_ns_ = context_.io.now_ns() + checkpoint_pause_ns_;
}

/// Not while the batches are in the tail: readers find them there at once.
void IndexKeeper::fold() {
  std::size_t batches = 0;
  while (!folds_.empty() && folds_.front().last_seq < context_.commit.tail().oldest()) {
    Folds& next = folds_.front();
    for (; next.done < next.runs.size(); ++next.done) {
      if (batches >= kFoldedPerTick) return;
      const auto& [id, run] = next.runs[next.done];
      if (group::Group* const group = context_.groups.find(id)) (void)group->fold(run);
      batches += run.folded;
    }
    folds_.pop_front();
  }
}

void IndexKeeper::remove_summaries() {
  if (std::exchange(segments_gone_, log_.segments_gone()) == log_.segments_gone()) return;
  for (auto at = on_disk_.begin(); at != on_disk_.end();) {
    const Epoch epoch = *at++;
    if (!log_.has_chunks(epoch)) discard(epoch);
  }
}

void IndexKeeper::discard(Epoch epoch) {
  on_disk_.erase(epoch);
  files_.remove(files_.path_of(segments::summary_name(epoch)));
}

void IndexKeeper::on_files_removed() {
  snapshot_.reset();
  snapshot_seq_ = ChunkSeq{};
  checkpoint_is_missing_ = true;
}

void IndexKeeper::finish() {
  remove_summaries();
  if (context_.commit.full()) return;
  files_.make_directory();
  if (active_ && active_->last_seq() <= log_.durable_seq()) {
    const Epoch first_epoch = log_.segments().find(active_->epoch())->base.first_epoch;
    files_.write(storage::kCleanStopFileName,
                 segments::write_clean_stop(log_.options(),
                                            {first_epoch, active_->epoch(), active_->last_seq()}));
  }
  // The next start tolerates a gap only if it needs none of its producers.
  if (checkpoint_ || unchecked_bytes_ > kUncheckedBytesAtStopMax) {
    checkpoint_.reset();
    do {
      continue_checkpoint();
    } while (checkpoint_);
  }
  if (active_) sealed_.push_back(std::move(*std::exchange(active_, std::nullopt)));
  for (const segments::SummaryBuilder& builder : sealed_) {
    if (log_.has_chunks(builder.epoch()) && builder.last_seq() <= log_.durable_seq()) {
      store(builder, {});
    }
  }
}

}  // namespace sluice::upkeep
