#include "engine/upkeep/run_finder.h"

#include <algorithm>
#include <vector>

#include "segments/names.h"

namespace sluice::upkeep {
namespace {

constexpr std::size_t kSearchPieceBytes = 256u << 10;
constexpr std::uint32_t kBlockErrorsMax = 3;
constexpr std::uint64_t kSearchPauseNsMin = 2 * kSecondNs, kSearchPauseNsMax = 600 * kSecondNs;

std::uint64_t block_with(std::uint64_t offset) { return offset - offset % segments::kBlockBytes; }

}  // namespace

std::optional<segments::GroupIndex::Entry> replace_run(
    Context& context, group::Group& group, segments::GroupIndex::Entry run,
    std::span<const segments::GroupIndex::Entry> parts) {
  segments::SegmentLog& log = context.commit.log();
  std::optional<segments::GroupIndex::Entry> gap;
  for (const segments::GroupIndex::Entry& part : parts) {
    if (part.location.epoch == run.location.epoch) log.count_part(part);
    if (part.is_gap()) gap = part;
  }
  group.index.replace(*group.index.position_of(run.first_index), parts);
  log.release(group.id, run);
  context.commit.obstacles().take_up(run);
  context.groups.on_unfolded(group);
  context.on_readable();
  return gap;
}

void RunFinder::want(GroupId group, const Entry& run, std::uint64_t intact_to) {
  const segments::SegmentInfo& info = *context_.commit.log().segments().find(run.location.epoch);
  Segment& segment =
      segments_.try_emplace(info.epoch, Segment{{info.first_seq, intact_to}}).first->second;
  const std::pair key(group, run.last_index());
  if (job_ && job_->epoch == info.epoch && job_->runs.contains(key)) return;
  segment.wanted.emplace(key, run.first_index);
}

void RunFinder::tick() {
  for (auto at = segments_.begin(); at != segments_.end();) {
    auto& [epoch, segment] = *at;
    const bool stays = (job_ && job_->epoch == epoch) ||
                       (context_.commit.log().has_records(epoch) &&
                        (look_at_gaps(epoch, segment) || !segment.wanted.empty()));
    if (stays && !job_ && !segment.wanted.empty()) {
      job_ = {.epoch = epoch,
              .runs = std::exchange(segment.wanted, {}),
              .file_bytes = context_.commit.log().segments().find(epoch)->file_bytes,
              .piece_bytes = kSearchPieceBytes};
    }
    at = stays ? std::next(at) : segments_.erase(at);
  }
  advance();
}

/// The batch before a repaired one may be in the segment again.
bool RunFinder::look_at_gaps(Epoch epoch, Segment& segment) {
  const bool reads_again = context_.io.now_ns() >= segment.next_read_ns;
  bool any = false;
  for (auto& [place, damaged] : context_.commit.obstacles().gaps_in(epoch)) {
    group::Group* const group = context_.groups.find(damaged.group);
    const Entry* const gap =
        group != nullptr ? group->index.find(damaged.entry.first_index) : nullptr;
    if (gap == nullptr || !gap->is_gap() || gap->location.epoch != epoch) continue;
    any = true;
    if (reads_again)
      segment.wanted.emplace(std::pair(group->id, gap->last_index()), gap->first_index);
    if (segment.found.has(gap->header_checksum)) resolve(*group, Entry(*gap), segment);
  }
  return any;
}

void RunFinder::resolve(group::Group& group, const Entry& run, const Segment& segment) {
  const segments::GroupIndex& log = group.index;
  const std::size_t position = *log.position_of(run.first_index);
  const std::uint64_t previous_checksum =
      position == 0 ? log.start().prev_checksum : log.batch(position - 1).header_checksum;
  const std::vector<Entry> parts = segment.found.parts_of(run, group.id, previous_checksum).entries;
  storage::Obstacles& obstacles = context_.commit.obstacles();
  storage::Obstacles::Damaged* const known = obstacles.find_gap(run);
  if (known != nullptr && parts.size() == 1 && parts.front().is_gap()) return;
  const auto gap = replace_run(context_, group, run, parts);
  if (!gap) return;
  (known != nullptr ? *known : obstacles.add_gap(group.id, *gap))
      .shrink_to(*gap, context_.io.now_ns());
}

void RunFinder::advance() {
  if (!job_ || stopping_ || !gone()) return;
  if (job_->offset + kBatchHeaderBytes > job_->file_bytes) return finish();
  if (file_ == io::Handle::kNone) {
    storage::SegmentPreparer& files = context_.commit.files();
    path_ = files.path(segments::segment_name(job_->epoch));
    return context_.io.open(opened_, path_.c_str(), {.read_only = true, .direct = files.direct()});
  }
  if (buffer_.size_bytes() == 0) buffer_ = io::AlignedBuffer(kSearchPieceBytes);
  context_.io.read(read_, file_, buffer_.span().first(job_->piece_bytes), block_with(job_->offset));
}

void RunFinder::on_opened(std::int32_t result) {
  if (storage::is_passing(-result)) return;  // the next tick tries again
  if (result >= 0) {
    file_ = static_cast<io::Handle>(result);
  } else {
    job_->offset = job_->file_bytes;
  }
  advance();
}

/// After an error it reads less, so that a bad block costs no batch beside it.
void RunFinder::on_read(std::int32_t result) {
  if (storage::is_passing(-result)) return;
  Job& job = *job_;
  const std::uint64_t begin = block_with(job.offset);
  if (result < 0) {
    if (job.piece_bytes == segments::kBlockBytes && ++job.errors == kBlockErrorsMax) {
      job.offset = begin + segments::kBlockBytes;
      job.errors = 0;
    }
    job.piece_bytes = std::max<std::size_t>(job.piece_bytes / 2, segments::kBlockBytes);
    return advance();
  }
  const segments::SegmentBytes bytes{job.epoch,
                                     buffer_.span().first(static_cast<std::size_t>(result)), begin};
  segments::BatchSearch& found = segments_.at(job.epoch).found;
  const std::uint64_t next = segments::find_batches(
      context_.commit.log().options(), bytes, job.offset, [&](const segments::FoundBatch& batch) {
        const auto run = job.runs.lower_bound({batch.group, batch.entry.last_index()});
        const bool is_wanted = run != job.runs.end() && run->first.first == batch.group &&
                               run->second <= batch.entry.first_index;
        if (is_wanted) found.add(batch);
      });
  job.offset = result == 0         ? job.file_bytes
               : next > job.offset ? next
                                   : begin + segments::kBlockBytes;
  job.piece_bytes = std::min(2 * job.piece_bytes, kSearchPieceBytes);
  job.errors = 0;
  advance();
}

void RunFinder::finish() {
  close();
  const Job job = *std::exchange(job_, std::nullopt);
  Segment& segment = segments_.at(job.epoch);
  segment.pause_ns = std::clamp(2 * segment.pause_ns, kSearchPauseNsMin, kSearchPauseNsMax);
  segment.next_read_ns = context_.io.now_ns() + segment.pause_ns;
  for (const auto& [key, first] : job.runs) {
    // The log may have been trimmed or cut during the read.
    group::Group* const group = context_.groups.find(key.first);
    const Entry* const run = group != nullptr ? group->index.find(first) : nullptr;
    if (run == nullptr || run->folded == 0 || run->spans || run->location.epoch != job.epoch ||
        run->last_index() > key.second) {
      continue;
    }
    resolve(*group, Entry(*run), segment);
  }
}

void RunFinder::close() {
  if (file_ != io::Handle::kNone) context_.io.close(std::exchange(file_, io::Handle::kNone));
  buffer_ = io::AlignedBuffer();
}

}  // namespace sluice::upkeep
