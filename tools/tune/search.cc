#include "tools/tune/search.h"

#include <algorithm>
#include <utility>

#include "tools/tune/choice.h"

namespace sluice::tools {
namespace {

/// Two measurements of one point differ by as much on a quiet machine.
constexpr double kMargin = 0.03;
constexpr std::size_t kKnobs = kTuneKnobs.size();
constexpr std::uint64_t kLoadBytesMax = 64u << 20;
constexpr std::uint64_t kOpenLoopOutstandingMax = 65'536;
/// A lucky first run can favour each step of a knob, up and down, and two loads.
constexpr std::size_t kConfirmRoundsMax = 2 * kKnobs + 2;

// The usual numbers of measurements of the stages.
constexpr std::size_t kDescentUsual = 10, kConfirmUsual = 8, kBatchesUsual = 6;
/// So many settings are tried even if that leaves no time for the fsync policies.
constexpr std::size_t kDescentLeast = 3;

}  // namespace

TuneSearch::TuneSearch(TuneGoal goal, TuneStart start) : goal_(goal), start_(std::move(start)) {
  for (const std::uint32_t load : {256u, 1u, 16u, 64u, 1024u, 4096u})
    if (load == 1 || load * start_.entry_bytes <= kLoadBytesMax) loads_.push_back(load);
  if (is_open()) {
    loads_ = {static_cast<std::uint32_t>(
        std::min(kOpenLoopOutstandingMax, kLoadBytesMax / start_.entry_bytes))};
  }
  enter(Stage::kLadder);
}

bool TuneSearch::was_measured(const TunePoint& point) const {
  return std::ranges::any_of(results_, [&](const auto& r) { return r.point == point; });
}

void TuneSearch::keep_policy() {
  keeps_policy_ = true;
  if (stage_ == Stage::kOthers) queue_.clear();
}

std::size_t TuneSearch::others() const {
  const auto is_other = [this](const char* policy) { return policy != start_.usual.fsync; };
  if (keeps_policy_) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(kTunePolicies, is_other)) * kTuneRuns;
}

bool TuneSearch::entry_fits(const TunePoint& point) const {
  return start_.batch_bytes_min() <= point.client_batch_bytes;
}

TuneResult TuneSearch::best() const {
  const std::vector<TuneResult> all = medians(results_);
  const auto position =
      stage_ > Stage::kConfirm ? recommended(all, goal_, start_) : best_of(all, goal_);
  return position ? all[*position] : TuneResult();
}

std::vector<TunePoint> TuneSearch::neighbours(const TunePoint& point, const TuneKnob& knob,
                                              int direction) const {
  const std::uint64_t here = knob.rank_in(point);
  std::vector<TunePoint> points;
  // A limit above all bytes in flight changes nothing, so a larger one could only win by luck.
  if (direction > 0 && knob.is_limit && here >= point.outstanding * start_.entry_bytes)
    return points;
  for (std::size_t i = 0; i < knob.values.size(); ++i) {
    TunePoint next = point;
    next.*knob.value = knob.values[direction > 0 ? i : knob.values.size() - 1 - i];
    const bool beyond = direction > 0 ? knob.rank_in(next) > here : knob.rank_in(next) < here;
    const bool can_act =
        without_needless_changes({.point = next, .p99_ms = here_.p99_ms}, start_) == next;
    if (beyond && can_act && entry_fits(next)) points.push_back(next);
  }
  return points;
}

void TuneSearch::enter(Stage stage) {
  stage_ = stage;
  queue_.clear();
  // Without advice, no point has the user's load.
  if (stage > Stage::kConfirm && best().entries_per_s == 0) stage_ = Stage::kDone;
  switch (stage_) {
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
  TunePoint start = defaults_at({.rate = goal_.entries_per_s_min}, start_);
  for (const std::uint32_t load : loads_) {
    start.outstanding = load;
    queue_.push_back(start);
  }
  if (!is_open()) return;
  // A cluster can be many noisy steps away from the defaults of a new one.
  for (const TuneKnob& knob : kTuneKnobs) {
    TunePoint reset = start;
    if (knob.setting) reset.*knob.value = TunePoint().*knob.value;
    if (reset != start) queue_.push_back(reset);
  }
}

void TuneSearch::shorten_ladder() {
  if (is_open() || affordable_ >= left()) return;
  for (const TuneResult& one : results_) {
    if (one.entries_per_s == 0) continue;
    const bool wants_more = meets(one, goal_);
    skipped_ |= 0 < std::erase_if(queue_, [&](const TunePoint& point) {
                  return wants_more == (point.outstanding < one.point.outstanding);
                });
  }
}

/// The best settings and the defaults have one run each.
std::size_t TuneSearch::reserve_after_descent() const {
  const std::size_t confirm = std::size_t{2} * (kTuneRuns - 1);
  return affordable_ >= kDescentLeast + confirm + others() ? confirm + others() : confirm;
}

void TuneSearch::queue_around() {
  if (is_open()) return;
  TunePoint point = best().point;
  for (const std::uint32_t load : loads_) {
    point.outstanding = load;
    queue_new(without_needless_changes({.point = point}, start_));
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
  const std::vector<TuneResult> ranked = contenders(medians(results_), goal_, start_);
  if (ranked.empty()) return;
  const TunePoint first = ranked.front().point;
  std::vector<TunePoint> points{first, defaults_at(first, start_)};
  // The second best may be as good and simpler.
  if (confirm_rounds_ == 0 && ranked.size() > 1) {
    const bool has_time = affordable_ >= kConfirmUsual + others();
    if (has_time) points.push_back(ranked[1].point);
    skipped_ |= !has_time;
  }
  queue_runs(points);
  if (confirm_rounds_++ > 0) leave_time_for_others();
}

void TuneSearch::queue_batches() {
  const TunePoint chosen = best().point;
  std::vector<TunePoint> points;
  for (const std::uint64_t bytes : kTuneBatchBytes) {
    TunePoint point = chosen;
    point.client_batch_bytes = bytes;
    if (bytes < chosen.client_batch_bytes && entry_fits(point)) points.push_back(point);
  }
  queue_runs(points);
  leave_time_for_others();
}

void TuneSearch::leave_time_for_others() {
  if (queue_.empty() || queue_.size() + others() <= affordable_) return;
  queue_.clear();
  skipped_ = true;
}

void TuneSearch::queue_others() {
  const TunePoint chosen = best().point;
  std::vector<TunePoint> points;
  for (const char* policy : kTunePolicies)
    if (!keeps_policy_ && policy != chosen.fsync) points.emplace_back(chosen).fsync = policy;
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
  for (const TunePoint& point : neighbours(here_.point, kTuneKnobs[knob_], direction_)) {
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
        (stage_ == Stage::kAround && !queue_.empty() && affordable_ <= kConfirmUsual + others())) {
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
  const std::size_t closing = kConfirmUsual + kBatchesUsual + others();
  switch (stage_) {
    case Stage::kLadder:
      return queue_.size() + kDescentUsual + around + closing;
    case Stage::kDescent:
      return (kKnobs - std::min(idle_, kKnobs)) * 2 + around + closing;
    case Stage::kAround:
      return queue_.size() + closing;
    case Stage::kConfirm:
      return queue_.size() + kBatchesUsual + others();
    case Stage::kBatches:
      return queue_.size() + others();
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
