#include "engine/upkeep/digest_keeper.h"

#include <algorithm>
#include <ranges>

#include "segments/names.h"
#include "wire/check.h"

namespace sluice::upkeep {
namespace {

constexpr std::uint64_t kPlanPauseNs = 200 * kMillisecondNs;
constexpr std::uint64_t kRestNsPerSegment = 250 * kMillisecondNs;
constexpr std::size_t kFirstFrontBytes = 16u << 10;
constexpr std::uint32_t kSummaryReadsMax = 3;
constexpr std::size_t kSpannedPerTick = 1u << 14;  // runs

}  // namespace

DigestKeeper::DigestKeeper(Context& context, FileQueue& files, IndexKeeper& keeper,
                           Scrubber& scrubber, std::span<const segments::DigestTable> on_disk)
    : context_(context),
      files_(files),
      keeper_(keeper),
      scrubber_(scrubber),
      log_(context.commit.log()),
      reader_(context, [this](std::span<const std::byte> bytes) { on_read(bytes); }) {
  for (const segments::DigestTable& table : on_disk) {
    stored_.emplace(table.last, Stored{table, table.segment_count});
  }
}

void DigestKeeper::stop() {
  stopping_ = true;
  reader_.stop();
}

void DigestKeeper::tick() {
  reader_.tick();
  review();
  fold();
  if (!job_ && !stores_ && !(made_ && made_->stored)) {
    if (std::vector<Part> parts = plan(); !parts.empty()) job_ = {std::move(parts)};
  }
  advance();
}

// --- for readers of spans ----------------------------------------------------------------------

DigestKeeper::Stored* DigestKeeper::stored_with(Epoch epoch) {
  const auto at = stored_.lower_bound(epoch);
  return at != stored_.end() && at->second.table.first <= epoch ? &at->second : nullptr;
}

std::optional<DigestKeeper::Source> DigestKeeper::source_of(Epoch epoch) {
  Stored* const digest = stored_with(epoch);
  SLUICE_CHECK(digest != nullptr);
  // While a new one is written, the file of its name is the old one or the new one.
  const bool is_made = made_ && made_->first <= epoch && epoch <= made_->last;
  if (is_made && (digest->damaged || stores_)) return Source{made_->table, made_->file};
  if (!digest->damaged) return Source{digest->table, std::nullopt};
  digest->awaited = true;
  return std::nullopt;
}

void DigestKeeper::note_damage(Epoch epoch) {
  if (Stored* const digest = stored_with(epoch)) digest->damaged = true;
}

void DigestKeeper::on_files_removed() {
  for (auto& [last, digest] : stored_) digest.damaged = true;
}

void DigestKeeper::discard(Epoch epoch) {
  if (const Stored* const digest = stored_with(epoch)) {
    files_.remove(files_.path_of(segments::digest_name(digest->table.last)));
  }
}

// --- which digest is next ----------------------------------------------------------------------

DigestKeeper::Part DigestKeeper::segments_of(const segments::DigestTable& digest) const {
  const segments::SegmentTable& table = log_.segments();
  const auto positions = std::views::iota(std::size_t{0}, table.size());
  const auto epoch_at = [&](std::size_t i) { return table.at(i).epoch; };
  Part epochs;
  for (auto i = std::ranges::lower_bound(positions, digest.first, {}, epoch_at);
       i != positions.end() && epoch_at(*i) <= digest.last; ++i) {
    if (table.at(*i).has_chunks()) epochs.push_back(epoch_at(*i));
  }
  return epochs;
}

/// Notes the segments that are gone, and removes the digests that have none left.
void DigestKeeper::review() {
  if (stores_ || std::exchange(segments_gone_, log_.segments_gone()) == log_.segments_gone())
    return;
  std::erase_if(unreadable_, [this](Epoch epoch) { return !log_.has_chunks(epoch); });
  for (auto at = stored_.begin(); at != stored_.end();) {
    Stored& digest = at->second;
    const std::size_t left = segments_of(digest.table).size();
    if (std::exchange(digest.segments_left, left) != left) digest.changed_ns = context_.io.now_ns();
    if (left == 0) discard(at->first);
    at = left == 0 ? stored_.erase(at) : std::next(at);
  }
  if (made_ && segments_of({made_->first, made_->last}).empty()) made_.reset();
}

/// While the cleaner works on the segments of a digest, the next one would be outdated at once.
std::uint64_t DigestKeeper::rest_ns() const {
  return log_.options().digest_segments * kRestNsPerSegment;
}

/// True if a start would not use it. Retention takes the oldest one apart all the time, so a start
/// reads its summaries instead.
bool DigestKeeper::is_due(const Stored& digest) const {
  return digest.damaged || (digest.segments_left != digest.table.segment_count &&
                            digest.table.last != stored_.begin()->first &&
                            context_.io.now_ns() - digest.changed_ns >= rest_ns());
}

/// Goes from the oldest segment on, and gathers parts until the next one does not fit. So digests
/// that have become short are joined.
std::vector<DigestKeeper::Part> DigestKeeper::plan() {
  for (auto& [last, digest] : stored_) {
    Part part = digest.awaited ? segments_of(digest.table) : Part{};
    if (!part.empty()) return {std::move(part)};
  }
  // On a full disk, each block that becomes free is for the reserve.
  if (context_.io.now_ns() < next_plan_ns_ || context_.commit.full()) return {};
  next_plan_ns_ = context_.io.now_ns() + kPlanPauseNs;

  const std::size_t segments_max = log_.options().digest_segments;
  std::vector<Part> parts;
  std::size_t count = 0;
  bool due = false;
  const segments::SegmentTable& table = log_.segments();
  for (std::size_t i = 0; i < table.size(); ++i) {
    const segments::SegmentInfo& segment = table.at(i);
    if (!segment.has_chunks() || (!parts.empty() && segment.epoch <= parts.back().back())) continue;
    const Stored* const digest = stored_with(segment.epoch);
    const bool has_no_summary = !segment.summarized && segment.damaged;
    if (!has_no_summary && (!segment.summarized || keeper_.folds(segment.epoch))) break;
    Part part = digest != nullptr ? segments_of(digest->table) : Part{segment.epoch};
    const auto unreadable = unreadable_.lower_bound(part.front());
    const bool stays =
        has_no_summary || (unreadable != unreadable_.end() && *unreadable <= part.back());
    const bool fills = stays || (digest != nullptr && digest->table.full);
    const std::size_t weight = fills ? segments_max : part.size();
    if (count + weight > segments_max) {
      if (due || parts.size() > 1) return parts;
      parts.clear();
      count = 0;
    }
    parts.push_back(std::move(part));
    count += weight;
    due |= !stays && digest != nullptr && is_due(*digest);
  }
  const bool is_complete = parts.size() > 1 && count == segments_max;
  return due || is_complete ? parts : std::vector<Part>{};
}

// --- making it ---------------------------------------------------------------------------------

void DigestKeeper::advance() {
  while (job_ && !job_->awaits_check && reader_.may_read()) {
    Job& job = *job_;
    if (job.next == job.parts[job.part].size()) {
      if (job.part + 1 == job.parts.size() || job.builder.full()) return finish();
      ++job.part;
      job.next = 0;
    }
    const Epoch epoch = job.parts[job.part][job.next];
    if (!log_.has_chunks(epoch)) {
      pass();
    } else if (job.failures < kSummaryReadsMax) {
      reader_.read(segments::summary_name(epoch), 0,
                   job.front_bytes != 0 ? job.front_bytes : kFirstFrontBytes);
    } else {
      job.awaits_check = true;
      scrubber_.check_now(epoch, [this](const auto* summary) { on_checked(summary); });
    }
  }
}

void DigestKeeper::on_read(std::span<const std::byte> bytes) {
  Job& job = *job_;
  const Epoch epoch = job.parts[job.part][job.next];
  const auto summary = segments::read_summary(bytes, log_.options(), epoch);
  const std::uint64_t front_bytes = segments::summary_front_bytes(bytes);
  // An item takes less than twice the bytes of its record.
  const bool is_longer = job.front_bytes == 0 && front_bytes > bytes.size() &&
                         log_.has_chunks(epoch) &&
                         front_bytes <= 2 * log_.segments().find(epoch)->file_bytes;
  if (is_longer) {
    job.front_bytes = front_bytes;
  } else if (!summary || !take(*summary)) {
    ++job.failures;
    job.front_bytes = 0;
    reader_.close();
  }
  advance();
}

/// False: this is not the final summary of the segment as the stream has it.
bool DigestKeeper::take(const segments::Summary& summary) {
  const segments::SegmentInfo* const segment = log_.segments().find(summary.epoch);
  if (segment == nullptr || !summary.sealed || summary.last_seq != segment->last_seq ||
      summary.last_checksum != segment->last_checksum) {
    return false;
  }
  job_->builder.add(summary);
  pass();
  return true;
}

void DigestKeeper::on_checked(const segments::SummaryBuilder* summary) {
  job_->awaits_check = false;
  const Epoch epoch = job_->parts[job_->part][job_->next];
  if (summary != nullptr && take(summary->build(log_.options(), /*sealed=*/true).summary)) return;
  if (log_.has_chunks(epoch)) {
    unreadable_.insert(epoch);
    job_->lacks_segment = true;
  }
  pass();
}

void DigestKeeper::pass() {
  ++job_->next;
  job_->failures = 0;
  job_->front_bytes = 0;
}

void DigestKeeper::finish() {
  const Job job = *std::exchange(job_, std::nullopt);
  Made& made = made_.emplace(Made{job.parts.front().front(), job.parts[job.part].back()});
  // A stored digest is replaced whole, also if its first or last segments are gone.
  if (const Stored* const digest = stored_with(made.first)) made.first = digest->table.first;
  if (const Stored* const digest = stored_with(made.last)) made.last = digest->table.last;
  for (auto& [last, digest] : stored_) digest.awaited &= last < made.first || last > made.last;
  context_.on_readable();
  if (job.builder.empty()) return;

  made.file = job.builder.build(log_.options());
  auto digest = segments::read_digest(made.file, log_.options(), job.builder.last());
  SLUICE_CHECK(digest.has_value());
  made.table = std::move(digest->table);
  if (job.lacks_segment || context_.commit.full()) return;
  made.spans = segments::spans_of(*digest);
  stores_ = true;
  files_.write(segments::digest_name(made.table.last), made.file,
               [this](bool succeeded) { on_stored(succeeded); });
}

void DigestKeeper::on_stored(bool succeeded) {
  stores_ = false;
  if (stopping_) return;
  next_plan_ns_ = succeeded ? 0 : context_.io.now_ns() + rest_ns();
  if (!succeeded) return;
  Made& made = *made_;
  made.stored = true;
  for (auto at = stored_.lower_bound(made.first); at != stored_.end() && at->first <= made.last;) {
    if (at->first != made.table.last) discard(at->first);
    at = stored_.erase(at);
  }
  stored_.emplace(made.table.last, Stored{made.table, made.table.segment_count});
  segments_gone_ = ~std::uint64_t{0};  // some may have gone since they were read
}

void DigestKeeper::fold() {
  if (!made_ || stores_) return;
  if (!made_->stored) {
    // Without a file, it serves only in the place of a damaged one.
    const auto is_replaced = [this](const auto& each) {
      return each.second.damaged && made_->first <= each.first && each.first <= made_->last;
    };
    if (std::ranges::none_of(stored_, is_replaced)) made_.reset();
    return;
  }
  for (std::size_t runs = 0; !made_->spans.empty(); made_->spans.pop_back()) {
    if (runs >= kSpannedPerTick) return;
    const auto& [id, span] = made_->spans.back();
    const segments::DigestSlot& slot = *made_->table.find(id);
    runs += slot.run_count();
    group::Group* const group = context_.groups.find(id);
    if (group == nullptr) continue;
    const auto found =
        segments::read_span(std::span(made_->file).subspan(slot.offset()), slot, span);
    if (found) (void)group->fold(span, *found);
  }
  made_.reset();
}

}  // namespace sluice::upkeep
