#include "segments/time_index.h"

#include <algorithm>

namespace sluice::segments {

void TimeIndex::sample_newest() {
  if (newest_.end == Index{} || (!samples_.empty() && samples_.back().end == newest_.end)) return;
  if (samples_.size() == kSamplesMax) drop_sample();
  samples_.push_back({newest_});
  sampled_ns_ = newest_.stamp_ns;
}

void TimeIndex::append_trim(Index last, std::uint64_t stamp_ns) {
  append(last, stamp_ns);
  sample_newest();
  samples_.back().since_trim_ns = trimmed_ns_ = stamp_ns;
}

/// The one that is missed least: what it said of the entries before it, the next one says.
void TimeIndex::drop_sample() {
  const auto gap = [this](std::size_t i) {
    // Both steps count, so a true stamp between two wrong ones stays. Halves cannot overflow.
    return apart(samples_[i + 1].stamp_ns, samples_[i].stamp_ns) / 2 +
           apart(samples_[i].stamp_ns, samples_[i - 1].stamp_ns) / 2;
  };
  std::size_t least = 1;
  for (std::size_t i = 2; i + 1 < samples_.size(); ++i) {
    if (gap(i) < gap(least)) least = i;
  }
  const Sample& dropped = samples_[least];
  Sample& next = samples_[least + 1];
  if (next.since_trim_ns == 0 && dropped.since_trim_ns != 0)
    next.since_trim_ns = std::max(dropped.since_trim_ns, next.latest_ns());
  next.peak_ns = std::max(
      {next.peak_ns, dropped.peak_ns, dropped.stamp_ns > next.stamp_ns ? dropped.stamp_ns : 0});
  samples_.erase(samples_.begin() + static_cast<std::ptrdiff_t>(least));
}

void TimeIndex::insert(Index index, std::uint64_t stamp_ns) {
  const auto behind = [&] { return std::ranges::upper_bound(samples_, index, {}, &Sample::end); };
  if (behind() == samples_.end()) sample_newest();
  const auto at = behind();
  if (at == samples_.end()) return;
  const Sample next = *at;
  if (next.end <= index.next() || apart(next.stamp_ns, stamp_ns) < kSpacingNs) return;
  if (samples_.size() == kSamplesMax) drop_sample();
  samples_.insert(behind(), {{index.next(), stamp_ns}, next.peak_ns});
  sampled_ns_ = samples_.back().stamp_ns;
}

void TimeIndex::truncate_from(Index from) {
  Sample cut{newest_};
  for (; !samples_.empty() && samples_.back().end > from; samples_.pop_back())
    cut = samples_.back();
  // It also stood for entries that stay.
  if (cut.end > from && (samples_.empty() || samples_.back().end < from)) {
    if (samples_.size() == kSamplesMax) drop_sample();
    samples_.push_back({{from, cut.stamp_ns}, cut.peak_ns});
  }
  sampled_ns_ = samples_.empty() ? 0 : samples_.back().stamp_ns;
  if (newest_.end > from) newest_ = {};
}

void TimeIndex::trim_to(Index first) {
  auto kept = std::ranges::find_if(samples_, [&](const Sample& s) { return s.end > first; });
  // One more: by it, end_of_older() knows stamps that are too old.
  if (kept != samples_.begin()) --kept;
  samples_.erase(samples_.begin(), kept);
}

TimeIndex::Stamp TimeIndex::last_true(std::uint64_t before_ns, std::uint64_t now_ns) const {
  const std::uint64_t future_ns = now_ns + kClockErrorNsMax;
  Stamp found;
  std::uint64_t latest_ns = kOldestNs;
  bool after_future = false;  // and no trim since then
  const auto is_over = [&](const Sample& sample) {
    std::uint64_t sample_ns = sample.latest_ns();
    if (sample_ns > future_ns) {
      after_future = true;
      sample_ns = sample.since_trim_ns;
      if (sample_ns == 0 || sample_ns > future_ns) return false;
    }
    if (sample_ns >= before_ns) return true;
    if (sample.since_trim_ns + kClockErrorNsMax >= latest_ns) after_future = false;
    latest_ns = std::max(latest_ns, sample_ns);
    if (!after_future && sample.stamp_ns >= latest_ns) found = sample;
    return false;
  };
  const bool has_newest = samples_.empty() || samples_.back().end < newest_.end;
  if (std::ranges::none_of(samples_, is_over) && has_newest) (void)is_over({newest_});
  return found;
}

Index TimeIndex::end_of_older(std::uint64_t before_ns, std::uint64_t now_ns) const {
  return last_true(before_ns, now_ns).end;
}

bool TimeIndex::lacks_time(std::uint64_t since_ns, std::uint64_t now_ns) const {
  if (now_ns < kOldestNs) return false;  // the stamp of a trim would say nothing either
  if (trimmed_ns_ >= since_ns && trimmed_ns_ <= now_ns) return false;
  const Stamp last = last_true(~std::uint64_t{0}, now_ns);
  const Index end = samples_.empty() ? newest_.end : std::max(newest_.end, samples_.back().end);
  return last.end < end && last.stamp_ns < since_ns;
}

Index TimeIndex::end_of_earlier_stamps(std::uint64_t before_ns,
                                       const std::function<bool(Index)>& is_wanted) const {
  // Stamps between two samples can be two spacings later than these, and a start loses two more.
  constexpr std::uint64_t kSlackNs = 4 * kSpacingNs;
  Index end;
  std::uint64_t latest_ns = kOldestNs;
  for (const Sample& sample : samples_) {
    latest_ns = std::max(latest_ns, sample.latest_ns());
    if (latest_ns >= before_ns - std::min(before_ns, kSlackNs)) break;
    if (sample.stamp_ns == latest_ns && is_wanted(sample.end.prev())) end = sample.end;
  }
  return end;
}

std::uint64_t TimeIndex::latest_stamp_of(Index index, std::uint64_t now_ns) const {
  const auto next = std::ranges::upper_bound(samples_, index, {}, &Sample::end);
  const Stamp& sample = next == samples_.end() ? newest_ : *next;
  return sample.end > index ? std::min(sample.stamp_ns, now_ns) : now_ns;
}

}  // namespace sluice::segments
