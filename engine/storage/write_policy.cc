#include "engine/storage/write_policy.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace sluice::storage {
namespace {

constexpr std::uint64_t kModeSliceNs = 20'000'000;
/// On a slow disk a slice is longer, so that it has this number of writes.
constexpr double kSliceWritesMin = 16;
constexpr std::uint32_t kTrialPairsMin = 5, kTrialPairsMax = 16;
/// The pause between two trials doubles with each lost one, so the worse mode gets little time.
constexpr std::uint32_t kPauseSlicesMin = 8, kPauseSlicesMax = 256;
/// Writes overlap only if even the fastest one takes this time. On a faster disk, a slow write has
/// waited for those of other streams, and a further one would gain at their cost.
constexpr double kOverlapWriteNsMin = 400'000;
/// On a slow disk, a small write waits for this part of a flush after the one before it.
constexpr std::uint64_t kGatheringsPerFlush = 16;

}  // namespace

void WritePolicy::Slice::add(const Slice& other) {
  write_ns_min = writes == 0 ? other.write_ns_min : std::min(write_ns_min, other.write_ns_min);
  ns += other.ns;
  writes += other.writes;
  write_ns += other.write_ns;
  written_bytes += other.written_bytes;
  batches += other.batches;
  concurrent += other.concurrent;
  batch_bytes += other.batch_bytes;
  wait_ns += other.wait_ns;
  arrived_bytes += other.arrived_bytes;
}

WritePolicy::WritePolicy(const Options& options)
    : options_(options),
      depth_(options.writes_inflight_max),
      mode_(options.mode.value_or(Mode::kSerial)),
      slices_per_trial_(kPauseSlicesMin) {}

void WritePolicy::change(const Options& options) {
  const Batches open = open_;
  *this = WritePolicy(options);
  open_ = open;
}

/// Returns nothing if the modes decide.
std::optional<std::uint64_t> WritePolicy::start_by_options(const Chunk& chunk) const {
  const bool is_complete = options_.target_bytes != 0 && chunk.used_bytes >= options_.target_bytes;
  if (!is_complete && !options_.wait_ns) return std::nullopt;
  if (chunk.writes_inflight >= (chunk.must_be_serial ? 1 : options_.writes_inflight_max))
    return kAfterAWrite;
  if (is_complete || chunk.is_urgent || open_.count == 0) return 0;
  return open_.first_ns + *options_.wait_ns;
}

std::uint64_t WritePolicy::start_ns(const Chunk& chunk, std::uint64_t now_ns) {
  if (const auto chosen_ns = start_by_options(chunk)) return *chosen_ns;
  const std::size_t size_bytes = segments::round_up_to_block(chunk.used_bytes);
  if (size_bytes >= options_.large_bytes) {
    if (chunk.writes_inflight > 0) depth_.on_contended();
    if (chunk.writes_inflight < depth_.depth()) return 0;
  }
  if (chunk.writes_inflight > 0) {
    if (mode() != Mode::kOverlapped || chunk.must_be_serial ||
        chunk.writes_inflight >= options_.writes_inflight_max) {
      return kAfterAWrite;
    }
    // With more clients than writes, the starts are spread over the time of a write. Else all
    // writes would begin and end together.
    if (last_.writes == 0 || last_.batches < 2 * last_.writes) return 0;
    return started_ns_ +
           static_cast<std::uint64_t>(last_.mean_write_ns()) / options_.writes_inflight_max;
  }
  if (now_ns < gather_until_ns_ && !chunk.is_urgent) return gather_until_ns_;
  if (mode() != Mode::kSpaced || open_.count == 0) return 0;
  if (size_bytes - chunk.used_bytes <= size_bytes / 12) return 0;
  if (held_since_ns_ == 0) held_since_ns_ = now_ns;
  return held_since_ns_ + kHoldNs;
}

/// A write that begins at once would make the clients that the last one has freed wait for two.
///
/// They are freed by the last node of a majority. If they came early in this write, that node is a
/// little behind, and they would miss the next write too. So this node waits for them once, and
/// then writes in step. The other node sees its clients come late in a write, and keeps its pace.
void WritePolicy::gather_after(std::uint64_t submitted_ns, std::uint64_t now_ns,
                               const FlushTime& flushes) {
  const std::uint64_t flush_ns = flushes.slow_ns();
  const std::uint64_t pause_ns = flush_ns / kGatheringsPerFlush;
  gather_until_ns_ = now_ns + pause_ns;
  if (flushes.expected_ns() > flush_ns + pause_ns) return;  // flushes that vary keep no step
  if (open_.count == 0 || open_.first_ns < submitted_ns) return;
  const std::uint64_t ahead_ns = open_.first_ns - submitted_ns + pause_ns;
  if (ahead_ns < flush_ns / 2) gather_until_ns_ += ahead_ns;
}

/// Batches that come in clumps would jump over the moment at which the padding is small.
bool WritePolicy::ends_before(std::size_t record_bytes, std::size_t used_bytes) const {
  const std::size_t size_bytes = segments::round_up_to_block(used_bytes);
  const std::size_t padding_bytes = size_bytes - used_bytes;
  return holds() && record_bytes + segments::kDescriptorBytes > padding_bytes &&
         padding_bytes <= size_bytes / 4;
}

WritePolicy::Batches WritePolicy::on_start(std::uint64_t now_ns) {
  const bool was_held = std::exchange(held_since_ns_, 0) != 0;
  if (open_.count > 1) held_in_vain_ = 0;
  if (open_.count == 1 && was_held && ++held_in_vain_ == 4 && !options_.mode) {
    end_trial(Mode::kSerial);
  }
  started_ns_ = now_ns;
  return std::exchange(open_, {});
}

/// A stall of the machine or a pause of the load says nothing about a mode. Nor does the burst that
/// follows it.
bool WritePolicy::is_disturbed(std::uint64_t pause_ns, std::uint64_t now_ns) {
  constexpr double kPauseNsMin = 2'000'000, kWritesPerPause = 6;
  const bool is_in_burst = now_ns - pause_ns < disturbed_until_ns_;
  if (static_cast<double>(pause_ns) <= std::max(kPauseNsMin, kWritesPerPause * usual_write_ns_))
    return is_in_burst;
  disturbed_until_ns_ = now_ns + std::min(pause_ns, kModeSliceNs) / 2;
  return true;
}

void WritePolicy::on_written(const Batches& batches, std::size_t size_bytes,
                             std::uint64_t submitted_ns, std::uint64_t now_ns) {
  depth_.on_written(size_bytes, batches.count > 0 ? batches.first_ns : submitted_ns, now_ns);
  if (batches.count == 0) return;
  const std::uint64_t pause_ns = now_ns - std::exchange(written_ns_, now_ns);
  const std::uint64_t arrived_bytes = std::exchange(arrived_bytes_, 0);
  const bool is_left_out = is_disturbed(pause_ns, now_ns);
  usual_write_ns_ += (static_cast<double>(now_ns - submitted_ns) - usual_write_ns_) / 64;
  if (is_left_out) return;
  slice_.add({.ns = static_cast<double>(pause_ns),
              .writes = 1,
              .write_ns = static_cast<double>(now_ns - submitted_ns),
              .written_bytes = static_cast<double>(size_bytes),
              .batches = static_cast<double>(batches.count),
              .concurrent = static_cast<double>(batches.concurrent),
              .batch_bytes = static_cast<double>(batches.bytes),
              .wait_ns = static_cast<double>((now_ns - batches.first_ns) * batches.count -
                                             batches.later_ns),
              .write_ns_min = static_cast<double>(now_ns - submitted_ns),
              .arrived_bytes = static_cast<double>(arrived_bytes)});
  if (slice_.ns < kModeSliceNs || slice_.writes < kSliceWritesMin) return;
  end_slice(std::exchange(slice_, {}));
}

bool WritePolicy::may_pay(Mode mode, const Slice& serial) const {
  if (mode == Mode::kSpaced) {
    return 3 * serial.concurrent >= serial.batches && serial.written_per_byte() >= 1.3;
  }
  return 4 * serial.concurrent >= serial.batches && serial.write_ns_min >= kOverlapWriteNsMin &&
         options_.writes_inflight_max > 1 &&
         serial.written_bytes < serial.writes * static_cast<double>(options_.large_bytes) / 2;
}

/// If clients wait for their answers, spacing lowers the rate. On a disk that does one write after
/// the other, overlapping makes each write slower.
bool WritePolicy::pays(Mode mode, const Slice& other, const Slice& serial, double slack) const {
  if (other.rate() < (0.975 - slack) * serial.rate()) return false;
  if (mode == Mode::kSpaced) {
    return other.written_per_byte() <= (0.9 + slack) * serial.written_per_byte();
  }
  return other.mean_wait_ns() <= (0.85 + slack) * serial.mean_wait_ns() &&
         other.mean_write_ns() <= (1.15 + slack) * serial.mean_write_ns();
}

void WritePolicy::end_slice(const Slice& slice) {
  if (std::exchange(is_trial_slice_, false)) {
    tried_sum_.add(slice);
    return judge_trial();
  }
  last_ = slice;
  if (!in_trial_ && !options_.mode && ++slices_ >= slices_per_trial_) consider_trial();
  if (!in_trial_) return;
  usual_sum_.add(slice);
  is_trial_slice_ = true;
}

void WritePolicy::consider_trial() {
  const bool spaced = may_pay(Mode::kSpaced, last_), overlapped = may_pay(Mode::kOverlapped, last_);
  if (mode_ == Mode::kSerial && !spaced && !overlapped) return;
  // If two may pay, they take turns, and the shorter wait comes first.
  const Mode other = mode_ == Mode::kSerial ? Mode::kSpaced : Mode::kSerial;
  const bool overlaps = overlapped && mode_ != Mode::kOverlapped &&
                        (tried_ != Mode::kOverlapped || (other == Mode::kSpaced && !spaced));
  tried_ = overlaps ? Mode::kOverlapped : other;
  in_trial_ = true;
  pairs_ = 0;
  usual_sum_ = tried_sum_ = {};
}

/// Few slices differ much by chance, so a trial goes on while it is in doubt. The mode in use gets
/// some slack, or a load near the limits would change it again and again.
void WritePolicy::judge_trial() {
  const double doubt = 0.2 / std::sqrt(++pairs_) - 0.2 / std::sqrt(kTrialPairsMax);
  const bool wins = tried_ == Mode::kSerial
                        ? !may_pay(mode_, tried_sum_) || !pays(mode_, usual_sum_, tried_sum_, 0.03)
                        : pays(tried_, tried_sum_, usual_sum_, 0);
  const bool may_win = tried_ != Mode::kSerial && pairs_ < kTrialPairsMax &&
                       pays(tried_, tried_sum_, usual_sum_, doubt);
  if (wins ? pairs_ >= kTrialPairsMin : !may_win) end_trial(wins ? tried_ : mode_);
}

void WritePolicy::end_trial(Mode winner) {
  slices_per_trial_ =
      winner == mode_ ? std::min(2 * slices_per_trial_, kPauseSlicesMax) : kPauseSlicesMin;
  mode_ = winner;
  in_trial_ = is_trial_slice_ = false;
  slices_ = held_in_vain_ = 0;
}

}  // namespace sluice::storage
