// Verifies the whole log once in each Config::scrub_period_ns, and once after each start: a start
// reads almost none of it. A damaged segment is condemned, so the cleaner moves its live records
// away and finds the damaged ones among them. Each pass writes the summaries anew.
//
// While the log is written or read, it reads only as much as it must to end the pass in time.
//
// It also makes the summaries that are missing or damaged, before all else.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "engine/upkeep/context.h"
#include "engine/upkeep/file_queue.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/segment_check.h"
#include "wire/figures.h"

namespace sluice::upkeep {

class Scrubber {
 public:
  /// `progress`: the file in which an earlier process has left its place; it may be empty.
  Scrubber(Context& context, FileQueue& files, IndexKeeper& keeper,
           std::span<const std::byte> progress);

  void tick();
  /// Gets the summary; nullptr if the segment is too damaged for one, or gone.
  using Done = std::function<void(const segments::SummaryBuilder*)>;
  /// Checks the segment, and writes its summary anew if it can.
  void check_now(Epoch epoch, Done done);
  /// The offset at which a check of this pass has found the segment too damaged for a summary.
  [[nodiscard]] std::optional<std::uint64_t> damage_in(Epoch epoch) const;
  /// Somebody has removed the summaries.
  void on_files_removed();
  /// True if a summary is missing or damaged, and could not be written yet.
  [[nodiscard]] bool owes_summaries() const { return !unwritten_.empty(); }
  void read(Figures& figures) const;

  /// Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !check_ || !check_->busy(); }

 private:
  struct Urgent {
    Epoch epoch;
    Done done;
  };
  struct Pass {
    std::uint64_t began_ns = 0;
    bool is_whole = false;  // it began at the oldest segment
    Epoch next, last;
    std::uint64_t bytes = 0, bytes_done = 0;
  };

  void find_missing_summaries();
  void make_unwritten_summary();
  void begin_pass();
  void end_pass();
  void set_need();
  void advance();
  [[nodiscard]] bool begin_check();
  void end_check();
  void save_place(Epoch next);

  Context& context_;
  FileQueue& files_;
  IndexKeeper& keeper_;
  segments::SegmentLog& log_;

  std::deque<Urgent> urgent_;
  std::map<Epoch, std::uint64_t> damaged_;  // for damage_in()
  Epoch suspect_;                           // one check has found wrong bytes in it
  std::set<Epoch> unwritten_;               // their summaries are due, from next_write_ns_ on
  std::uint64_t next_write_ns_ = 0;
  std::uint64_t next_look_ns_;
  std::unique_ptr<SegmentCheck> check_;
  bool check_is_urgent_ = false;
  bool stores_ = false;  // a summary is being written
  bool stopping_ = false;

  std::optional<Pass> pass_;
  Epoch saved_place_;  // 0: none
  std::uint64_t saved_ns_;
  bool is_verified_ = false;   // a whole pass has ended
  std::uint64_t verified_ns_;  // when the last whole pass began, or this process
  storage::DiskScheduler::Flow flow_{context_.commit.scheduler(), DiskWork::kScrub,
                                     [this] { advance(); }};
  std::uint64_t bytes_read_ = 0;
};

}  // namespace sluice::upkeep
