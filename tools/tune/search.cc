#include "tools/tune/search.h"

#include <algorithm>
#include <array>
#include <span>

#include "tools/tune/choice.h"

namespace sluice::tools {
namespace {

/// Two measurements of one point differ by as much on a quiet machine.
constexpr double kMargin = 0.03;
constexpr std::size_t kKnobs = 3;
constexpr std::uint64_t kLoadBytesMax = 64u << 20;
constexpr std::uint64_t kOpenLoopOutstandingMax = 65'536;
/// With fewer entries in one measurement, an open loop shows neither a p99 nor an exact rate.
constexpr double kOpenLoopEntriesMin = 200;
constexpr std::size_t kConfirmRoundsMax = 6;

// The usual numbers of measurements of the stages.
constexpr std::size_t kDescentUsual = 7, kConfirmUsual = 8, kBatchesUsual = 6;
constexpr std::size_t kOthersUsual = (kTunePolicies.size() - 1) * kTuneRuns;
constexpr std::size_t kClosingUsual = kConfirmUsual + kBatchesUsual + kOthersUsual;
/// So many settings are tried even if that leaves no time for the fsync policies.
constexpr std::size_t kDescentLeast = 3;

constexpr std::array<std::uint64_t, 4> kDepths = {1, 2, 4, 8};
constexpr std::array<std::uint64_t, 4> kBatchBytes = {64u << 10, 256u << 10, 1u << 20, 4u << 20};
constexpr std::array<std::uint64_t, 4> kWindowBytes = {1u << 20, 4u << 20, 8u << 20, 32u << 20};

const std::array<std::uint64_t, 4>& values_of(std::size_t knob) {
  return knob == 0 ? kDepths : knob == 1 ? kBatchBytes : kWindowBytes;
}

std::uint64_t value_at(const TunePoint& point, std::size_t knob) {
  return knob == 0   ? point.writes_inflight_max
         : knob == 1 ? point.batch_bytes_max
                     : point.inflight_bytes_max;
}

void set_value(TunePoint& point, std::size_t knob, std::uint64_t value) {
  if (knob == 0) {
    point.writes_inflight_max = static_cast<std::uint32_t>(value);
  } else if (knob == 1) {
    point.batch_bytes_max = value;
  } else {
    point.inflight_bytes_max = value;
  }
}

}  // namespace

TuneSearch::TuneSearch(TuneGoal goal, std::uint64_t entry_bytes, std::uint64_t segment_bytes,
                       double seconds_each)
    : goal_(goal),
      entry_bytes_(entry_bytes),
      segment_bytes_(segment_bytes),
      seconds_each_(seconds_each) {
  for (const std::uint32_t load : {256u, 1u, 16u, 64u, 1024u, 4096u})
    if (load == 1 || load * entry_bytes <= kLoadBytesMax) loads_.push_back(load);
  enter(Stage::kLadder);
}

bool TuneSearch::was_measured(const TunePoint& point) const {
  return std::ranges::any_of(results_, [&](const auto& r) { return r.point == point; });
}

/// Returns false for points that Config::problem() refuses, or whose batches are too small.
bool TuneSearch::is_sound(const TunePoint& point) const {
  return entry_bytes_ + kTuneEntryOverheadBytes <= point.batch_bytes_max &&
         point.inflight_bytes_max >= point.batch_bytes_max &&
         4 * (point.batch_bytes_max + 3 * 4096) <= segment_bytes_;
}

TuneResult TuneSearch::best() const {
  const std::vector<TuneResult> all = medians(results_);
  const auto position =
      stage_ > Stage::kConfirm ? recommended(all, goal_, entry_bytes_) : best_of(all, goal_);
  return position ? all[*position] : TuneResult();
}

/// A closed loop slows down when the cluster stalls, and so hides the stall from the p99.
TunePoint TuneSearch::final_load(const TuneResult& result) const {
  TunePoint point = result.point;
  if (goal_.entries_per_s_min * seconds_each_ >= kOpenLoopEntriesMin &&
      reaches_rate(result, goal_)) {
    point.rate = goal_.entries_per_s_min;
    point.outstanding =
        static_cast<std::uint32_t>(std::min(kOpenLoopOutstandingMax, kLoadBytesMax / entry_bytes_));
  }
  return point;
}

std::vector<TunePoint> TuneSearch::neighbours(const TunePoint& point, std::size_t knob,
                                              int direction) const {
  const auto& values = values_of(knob);
  std::vector<TunePoint> points;
  // A limit above all bytes in flight changes nothing, so a larger one could only win by luck.
  if (direction > 0 && knob != 0 && value_at(point, knob) >= point.outstanding * entry_bytes_)
    return points;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const std::uint64_t value = values[direction > 0 ? i : values.size() - 1 - i];
    const bool beyond =
        direction > 0 ? value > value_at(point, knob) : value < value_at(point, knob);
    TunePoint next = point;
    set_value(next, knob, value);
    const bool can_act = without_needless_changes({.point = next}, entry_bytes_) == next;
    if (beyond && can_act && is_sound(next)) points.push_back(next);
  }
  return points;
}

void TuneSearch::enter(Stage stage) {
  stage_ = stage;
  queue_.clear();
  switch (stage) {
    case Stage::kLadder:
      return queue_ladder();
    case Stage::kDescent:
      here_ = best();
      reserved_ = reserve_after_descent();
      knob_ = idle_ = 0;
      direction_ = 1;
      return;
    case Stage::kAround:
      return queue_around();
    case Stage::kConfirm:
      return queue_confirm();
    case Stage::kBatches:
      return queue_batches();
    case Stage::kOthers:
      return queue_others();
    case Stage::kDone:
      return;
  }
}

void TuneSearch::queue_new(const TunePoint& point) {
  if (!was_measured(point)) queue_.push_back(point);
}

void TuneSearch::queue_ladder() {
  TunePoint start = defaults_at({}, entry_bytes_);
  for (const std::uint32_t load : loads_) {
    start.outstanding = load;
    queue_.push_back(start);
  }
}

void TuneSearch::shorten_ladder() {
  if (affordable_ >= left()) return;
  for (const TuneResult& one : results_) {
    if (one.entries_per_s == 0) continue;
    const bool wants_more =
        goal_.entries_per_s_min > 0 ? !reaches_rate(one, goal_) : meets(one, goal_);
    skipped_ |= 0 < std::erase_if(queue_, [&](const TunePoint& point) {
                  return wants_more == (point.outstanding < one.point.outstanding);
                });
  }
}

/// The best settings and the defaults have one run each, unless they are confirmed in an open loop.
std::size_t TuneSearch::reserve_after_descent() const {
  const std::size_t confirm = 2 * (final_load(here_).rate > 0 ? kTuneRuns : kTuneRuns - 1);
  return affordable_ >= kDescentLeast + confirm + kOthersUsual ? confirm + kOthersUsual : confirm;
}

void TuneSearch::queue_around() {
  TunePoint point = best().point;
  for (const std::uint32_t load : loads_) {
    point.outstanding = load;
    queue_new(without_needless_changes({.point = point}, entry_bytes_));
  }
}

void TuneSearch::queue_runs(const std::vector<TunePoint>& points) {
  for (std::uint32_t round = 1; round <= kTuneRuns; ++round) {
    for (const TunePoint& point : points) {
      const auto done = std::ranges::count_if(results_, [&](const TuneResult& one) {
        return one.point == point && one.entries_per_s > 0;
      });
      if (done + std::ranges::count(queue_, point) < round) queue_.push_back(point);
    }
  }
}

void TuneSearch::queue_confirm() {
  const std::vector<TuneResult> ranked = contenders(medians(results_), goal_, entry_bytes_);
  if (ranked.empty()) return;
  const TunePoint first = final_load(ranked.front());
  std::vector<TunePoint> points{first, defaults_at(first, entry_bytes_)};
  // The second best may be as good and simpler. An open loop has no lower load to offer.
  if (confirm_rounds_ == 0 && ranked.size() > 1 && first.rate == 0) {
    const bool has_time = affordable_ >= kConfirmUsual + kOthersUsual;
    if (has_time) points.push_back(ranked[1].point);
    skipped_ |= !has_time;
  }
  queue_runs(points);
  if (confirm_rounds_++ > 0) leave_time_for_others();
}

void TuneSearch::queue_batches() {
  const TunePoint chosen = best().point;
  std::vector<TunePoint> points;
  for (const std::uint64_t bytes : kBatchBytes) {
    TunePoint point = chosen;
    point.batch_bytes_max = bytes;
    if (bytes < chosen.batch_bytes_max && is_sound(point)) points.push_back(point);
  }
  queue_runs(points);
  leave_time_for_others();
}

void TuneSearch::leave_time_for_others() {
  if (queue_.empty() || queue_.size() + kOthersUsual <= affordable_) return;
  queue_.clear();
  skipped_ = true;
}

void TuneSearch::queue_others() {
  const TunePoint chosen = best().point;
  std::vector<TunePoint> points;
  for (const char* policy : std::span(kTunePolicies).subspan(1))
    points.emplace_back(chosen).fsync = policy;
  queue_runs(points);
}

void TuneSearch::next_stage() {
  if (stage_ == Stage::kConfirm && confirm_rounds_ < kConfirmRoundsMax) {
    queue_confirm();
    if (!queue_.empty()) return;
  }
  const bool nothing = best().entries_per_s == 0;  // no cluster ran: there is nothing to improve
  enter(nothing ? Stage::kDone : static_cast<Stage>(static_cast<int>(stage_) + 1));
}

bool TuneSearch::queue_step() {
  for (const TunePoint& point : neighbours(here_.point, knob_, direction_)) {
    if (was_measured(point)) break;  // it was not better then
    queue_.push_back(point);
    return true;
  }
  return false;
}

std::optional<TunePoint> TuneSearch::next() {
  while (stage_ != Stage::kDone) {
    if (stage_ == Stage::kLadder) shorten_ladder();
    if ((stage_ == Stage::kDescent && affordable_ <= reserved_) ||
        (stage_ == Stage::kAround && !queue_.empty() &&
         affordable_ <= kConfirmUsual + kOthersUsual)) {
      skipped_ = true;
      enter(Stage::kConfirm);
    }
    if (!queue_.empty()) break;
    if (stage_ != Stage::kDescent) {
      next_stage();
      continue;
    }
    if (queue_step()) break;
    if (direction_ > 0) {
      direction_ = -1;
      continue;
    }
    direction_ = 1;
    knob_ = (knob_ + 1) % kKnobs;
    if (++idle_ >= kKnobs) next_stage();
  }
  if (queue_.empty()) return {};
  return queue_.front();
}

void TuneSearch::add(const TuneResult& result) {
  results_.push_back(result);
  if (!queue_.empty()) queue_.pop_front();
  if (stage_ == Stage::kDescent) judge_step(result);
}

void TuneSearch::judge_step(const TuneResult& result) {
  if (!is_better(result, here_, goal_, kMargin)) return;  // its neighbour was measured: turn round
  here_ = result;
  idle_ = 0;
}

std::size_t TuneSearch::left() const {
  const std::size_t around = loads_.size() - 1;
  switch (stage_) {
    case Stage::kLadder:
      return queue_.size() + kDescentUsual + around + kClosingUsual;
    case Stage::kDescent:
      return (kKnobs - std::min(idle_, kKnobs)) * 2 + around + kClosingUsual;
    case Stage::kAround:
      return queue_.size() + kClosingUsual;
    case Stage::kConfirm:
      return queue_.size() + kBatchesUsual + kOthersUsual;
    case Stage::kBatches:
      return queue_.size() + kOthersUsual;
    case Stage::kOthers:
      return queue_.size();
    case Stage::kDone:
      break;
  }
  return 0;
}

std::string_view TuneSearch::stage_name() const {
  switch (stage_) {
    case Stage::kLadder:
      return "rising load";
    case Stage::kDescent:
      return "one setting after the other";
    case Stage::kAround:
      return "the best under other loads";
    case Stage::kConfirm:
      return "the best again";
    case Stage::kBatches:
      return "smaller batches";
    case Stage::kOthers:
      return "other fsync policies";
    case Stage::kDone:
      break;
  }
  return "done";
}

}  // namespace sluice::tools
