#include "engine/upkeep/span_reader.h"

#include <string>

#include "segments/names.h"

namespace sluice::upkeep {
namespace {

/// A span stays unfolded for the longer time, or for the shorter one if there are too many runs.
constexpr std::uint64_t kSpanUnfoldedNs = 10 * kSecondNs, kSpanCrowdedNs = 2 * kSecondNs;
constexpr std::size_t kUnfoldedRunsMax = 1u << 18;
constexpr std::size_t kRefoldedRunsPerTick = 1u << 15;
constexpr std::uint32_t kSpanReadsMax = 3;

}  // namespace

SpanReader::SpanReader(Context& context, DigestKeeper& digests)
    : context_(context),
      digests_(digests),
      reader_(context, [this](std::span<const std::byte> bytes) { on_read(bytes); }) {}

void SpanReader::pump() {
  while (reader_.may_read() && (job_ || choose())) {
    // The digest of a span that has left the log may be gone.
    const bool is_needed = job_->dead || position_of(*job_);
    const auto source = is_needed ? digests_.source_of(job_->span.location.epoch) : std::nullopt;
    if (!source) {
      const Job job = *std::exchange(job_, std::nullopt);
      if (!job.dead) continue;  // its readers ask again
      dead_.emplace(job.span.location.epoch, segments::DeadSpan{job.group, job.span});
      dead_waits_ = true;
      continue;
    }
    const segments::DigestSlot* const slot = source->table.find(job_->group);
    if (slot != nullptr && !source->made) {
      slot_ = *slot;
      return reader_.read(segments::digest_name(source->table.last), slot->offset(),
                          segments::slot_bytes(*slot));
    }
    auto runs = slot != nullptr
                    ? segments::read_span(source->made->subspan(slot->offset()), *slot, job_->span)
                    : fail(Errc::kBadContent);
    runs ? finish(std::move(*runs)) : give_up();
  }
}

/// Readers and dead spans take turns.
bool SpanReader::choose() {
  dead_is_next_ = !dead_is_next_;
  return dead_is_next_ ? choose_dead() || choose_wanted() : choose_wanted() || choose_dead();
}

bool SpanReader::choose_wanted() {
  while (!wanted_.empty() && unfolded_runs_ < 2 * kUnfoldedRunsMax) {
    const auto next = wanted_.upper_bound(last_wanted_);
    last_wanted_ = wanted_.extract(next == wanted_.end() ? wanted_.begin() : next).value();
    const auto [id, first] = last_wanted_;
    const group::Group* const group = context_.groups.find(id);
    const Entry* const entry = group != nullptr ? group->index.find(first) : nullptr;
    if (entry == nullptr || !entry->spans || context_.commit.obstacles().is_lost(*entry)) continue;
    job_ = {id, *entry};
    return true;
  }
  return false;
}

bool SpanReader::choose_dead() {
  if (dead_.empty() || dead_waits_) return false;
  const segments::DeadSpan dead = dead_.extract(dead_.begin()).mapped();
  job_ = {dead.group, dead.span, /*dead=*/true};
  return true;
}

std::optional<std::size_t> SpanReader::position_of(const Job& job) const {
  const group::Group* const group = context_.groups.find(job.group);
  const auto position =
      group != nullptr ? group->index.position_of(job.span.first_index) : std::nullopt;
  if (!position) return std::nullopt;
  const Entry& entry = group->index.batch(*position);
  const bool same = entry.spans && entry.first_index == job.span.first_index &&
                    entry.header_checksum == job.span.header_checksum &&
                    entry.location.epoch == job.span.location.epoch;
  return same ? position : std::nullopt;
}

void SpanReader::on_read(std::span<const std::byte> bytes) {
  if (auto runs = segments::read_span(bytes, slot_, job_->span)) {
    finish(std::move(*runs));
  } else {
    // The file may have been replaced meanwhile, and a disk can return wrong bytes once.
    reader_.close();
    if (++job_->failures >= kSpanReadsMax) digests_.note_damage(job_->span.location.epoch);
  }
  pump();
}

void SpanReader::finish(Runs runs) {
  const Job job = *std::exchange(job_, std::nullopt);
  if (job.dead) {
    segments::SegmentLog& log = context_.commit.log();
    const Epoch oldest = log.oldest_epoch();
    for (const segments::GroupIndex::Run& run : runs) log.release(job.group, run.entry);
    // Segments are retired when a chunk has stated that they are not needed.
    if (log.oldest_epoch() != oldest) context_.commit.write_mark();
    return;
  }
  const auto position = position_of(job);
  if (!position) return;
  group::Group& group = *context_.groups.find(job.group);
  group.index.unfold(*position, runs);
  context_.groups.on_unfolded(group);
  unfolded_runs_ += runs.size();
  unfolded_.push_back({job.group, job.span, std::move(runs), context_.io.now_ns()});
  context_.on_readable();
}

/// Three files are damaged: the digest, one of its segments, and the summary of this segment.
void SpanReader::give_up() {
  const Job job = *std::exchange(job_, std::nullopt);
  const std::string what = "a segment from " + segments::segment_name(job.span.location.epoch) +
                           " on in " + context_.directory +
                           ", its summary and its digest are all damaged; ";
  if (!job.dead && context_.can_rejoin && context_.can_rejoin()) {
    digests_.discard(job.span.location.epoch);
    reader_.stop();
    return context_.fail(
        what + "start the node again, and it gets the entries from there on from the other nodes");
  }
  if (!job.dead) context_.commit.obstacles().give_up(job.span);
  Notice notice(Notice::Level::kError, "entries_unrepairable",
                what + "entries " + std::to_string(job.span.first_index.value()) + " to " +
                    std::to_string(job.span.last_index().value()) +
                    (job.dead ? " are deleted, but their segments stay" : " cannot be read"));
  notice.groups = std::to_string(job.group.value());
  context_.tell(std::move(notice));
}

void SpanReader::tick() {
  reader_.tick();
  for (const segments::DeadSpan& dead : std::exchange(context_.commit.log().dead_spans(), {})) {
    dead_.emplace(dead.span.location.epoch, dead);
  }
  dead_waits_ = false;
  const std::uint64_t now_ns = context_.io.now_ns();
  for (std::size_t runs = 0; !unfolded_.empty() && runs < kRefoldedRunsPerTick;) {
    const Unfolded& oldest = unfolded_.front();
    const bool crowded = unfolded_runs_ > kUnfoldedRunsMax;
    if (now_ns - oldest.unfolded_ns < (crowded ? kSpanCrowdedNs : kSpanUnfoldedNs)) break;
    group::Group* const group = context_.groups.find(oldest.group);
    if (group != nullptr) (void)group->fold(oldest.span, oldest.runs);
    runs += oldest.runs.size();
    unfolded_runs_ -= oldest.runs.size();
    unfolded_.pop_front();
  }
  pump();
}

}  // namespace sluice::upkeep
