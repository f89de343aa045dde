#include "segments/time_index.h"

#include <algorithm>

namespace sluice::segments {

void TimeIndex::sample_newest() {
  if (newest_.end == Index{}) return;
  if (samples_.size() == kSamplesMax) drop_sample();
  samples_.push_back(newest_);
  sampled_ns_ = newest_.stamp_ns;
}

/// The one that is missed least: what it said of the entries before it, the next one says.
void TimeIndex::drop_sample() {
  const auto gap = [this](std::size_t i) {
    return apart(samples_[i + 1].stamp_ns, samples_[i - 1].stamp_ns);
  };
  std::size_t least = 1;
  for (std::size_t i = 2; i + 1 < samples_.size(); ++i) {
    if (gap(i) < gap(least)) least = i;
  }
  samples_.erase(samples_.begin() + static_cast<std::ptrdiff_t>(least));
}

void TimeIndex::insert(Index index, std::uint64_t stamp_ns) {
  const auto behind = [&] { return std::ranges::upper_bound(samples_, index, {}, &Sample::end); };
  const auto at = behind();
  const Sample& next = at == samples_.end() ? newest_ : *at;
  if (next.end <= index.next() || apart(next.stamp_ns, stamp_ns) < kSpacingNs) return;
  if (samples_.size() == kSamplesMax) drop_sample();
  samples_.insert(behind(), {index.next(), stamp_ns});
  sampled_ns_ = samples_.back().stamp_ns;
}

void TimeIndex::truncate_from(Index from) {
  while (!samples_.empty() && samples_.back().end > from) samples_.pop_back();
  sampled_ns_ = samples_.empty() ? 0 : samples_.back().stamp_ns;
  if (newest_.end > from) newest_ = {};
}

void TimeIndex::trim_to(Index first) {
  auto kept = std::ranges::find_if(samples_, [&](const Sample& s) { return s.end > first; });
  // One more: by it, end_of_older() knows stamps that are too old.
  if (kept != samples_.begin()) --kept;
  samples_.erase(samples_.begin(), kept);
}

Index TimeIndex::end_of_older(std::uint64_t before_ns, std::uint64_t now_ns) const {
  Index end;
  std::uint64_t latest_ns = kOldestNs;
  const auto is_over = [&](const Sample& sample) {
    const bool can_be_true =
        sample.stamp_ns >= latest_ns && sample.stamp_ns <= now_ns + kClockErrorNsMax;
    if (!can_be_true) return false;
    if (sample.stamp_ns >= before_ns) return true;
    latest_ns = sample.stamp_ns;
    end = sample.end;
    return false;
  };
  if (std::ranges::none_of(samples_, is_over) && newest_.end != Index{}) (void)is_over(newest_);
  return end;
}

std::uint64_t TimeIndex::latest_stamp_of(Index index, std::uint64_t now_ns) const {
  const auto next = std::ranges::upper_bound(samples_, index, {}, &Sample::end);
  const Sample& sample = next == samples_.end() ? newest_ : *next;
  return sample.end > index ? std::min(sample.stamp_ns, now_ns) : now_ns;
}

}  // namespace sluice::segments
