// Which settings `sluice tune` tries, and in which order. No time, no IO: results in, the next
// point out.
//
//   1. ladder    the defaults under rising load: where throughput ends and latency begins
//   2. descent   at the load that serves the goal best, one knob (knobs.h) after the other up or
//                down as long as that helps by more than noise; again from the first knob until
//                none helps
//   3. ladder    the best knobs under the loads around
//   4. confirm   the best points and the defaults under the same load, three runs each, in turn:
//                the best of many measurements is partly luck. If another point is the best then,
//                it follows
//   5. batches   the chosen point with each smaller batch size of the clients, three times each
//   6. others    the chosen point under the other fsync policies, three times each
//
// With a target rate, that is the only load, in an open loop. Step 1 then also tries the default of
// each setting that a running cluster has changed.
//
// With little time, the questions count in this order: the load that serves the goal, the settings
// (2 and 4), the fsync policies (6), and the rest.
#pragma once

#include <cstdint>
#include <deque>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "tools/tune/knobs.h"
#include "tools/tune/result.h"

namespace sluice::tools {

class TuneSearch {
 public:
  TuneSearch(TuneGoal goal, TuneStart start);

  /// Leaves out the other fsync policies from now on. That does not count as skipped().
  void keep_policy();

  /// Says how many more measurements there is time for. If they are few, the search leaves out the
  /// less important ones.
  void set_time_left(std::size_t measurements) { affordable_ = measurements; }

  /// Returns the next point to measure; nothing: the search is done. Stays the same until add().
  [[nodiscard]] std::optional<TunePoint> next();
  /// The result of next(); for one that could not be measured, entries_per_s of 0.
  void add(const TuneResult& result);

  /// Returns the approximate number of remaining measurements.
  [[nodiscard]] std::size_t left() const;
  /// True if measurements were left out for lack of time.
  [[nodiscard]] bool skipped() const { return skipped_; }
  /// Names the current stage, for people.
  [[nodiscard]] std::string_view stage_name() const;
  [[nodiscard]] const std::vector<TuneResult>& results() const { return results_; }

 private:
  enum class Stage : std::uint8_t {
    kLadder,
    kDescent,
    kAround,
    kConfirm,
    kBatches,
    kOthers,
    kDone
  };

  void enter(Stage stage);
  /// Unless it was measured before.
  void queue_new(const TunePoint& point);
  void queue_ladder();
  /// With little time: drops the loads that serve the goal worse than one that was measured.
  void shorten_ladder();
  /// The measurements that must remain when the descent ends.
  [[nodiscard]] std::size_t reserve_after_descent() const;
  void queue_around();
  /// Queues the points in turn until each has kTuneRuns.
  void queue_runs(const std::vector<TunePoint>& points);
  void queue_confirm();
  void queue_batches();
  /// Drops the queue if it would take the time of the fsync policies.
  void leave_time_for_others();
  void queue_others();
  void next_stage();
  /// Queues what is to be tried next on the knob at hand. False: nothing, go on to the next one.
  [[nodiscard]] bool queue_step();
  void judge_step(const TuneResult& result);
  [[nodiscard]] TuneResult best() const;
  [[nodiscard]] bool is_open() const { return goal_.entries_per_s_min > 0; }
  [[nodiscard]] bool was_measured(const TunePoint& point) const;
  [[nodiscard]] std::vector<TunePoint> neighbours(const TunePoint& point, const TuneKnob& knob,
                                                  int direction) const;
  [[nodiscard]] bool entry_fits(const TunePoint& point) const;
  /// The number of measurements for the other fsync policies.
  [[nodiscard]] std::size_t others() const;

  TuneGoal goal_;
  TuneStart start_;
  std::size_t affordable_ = std::numeric_limits<std::size_t>::max();
  std::vector<std::uint32_t> loads_;
  Stage stage_ = Stage::kLadder;
  std::deque<TunePoint> queue_;
  std::size_t confirm_rounds_ = 0;
  bool skipped_ = false;
  bool keeps_policy_ = false;
  std::vector<TuneResult> results_;

  // Descent.
  TuneResult here_;           // the best so far
  std::size_t reserved_ = 0;  // measurements for the later stages
  std::size_t knob_ = 0;
  int direction_ = 1;     // 1 up, -1 down
  std::size_t idle_ = 0;  // knobs in a row that did not help
};

}  // namespace sluice::tools
