// Reads the runs that readers wait for from the summaries, and folds them again after a while.
// Spans are passed on to the SpanReader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/index_reader.h"
#include "engine/upkeep/scrubber.h"
#include "engine/upkeep/span_reader.h"
#include "segments/summary_run.h"

namespace sluice::upkeep {

class Unfolder {
 public:
  Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber, SpanReader& spans);

  /// Begins to read a run of Obstacles::runs(), unless a read is under way.
  void pump();
  void tick();

  /// Run the Io until gone().
  void stop() { reader_.stop(); }
  [[nodiscard]] bool gone() const { return reader_.gone(); }

 private:
  struct Run {
    GroupId group;
    segments::GroupIndex::Entry entry;
    std::uint64_t unfolded_ns = 0;
  };
  struct Failures {
    std::uint32_t count = 0;
    bool awaits_check = false;
  };

  [[nodiscard]] bool choose();
  [[nodiscard]] bool unfold_remade();
  void read(std::size_t size_bytes);
  void on_read(std::span<const std::byte> bytes);
  void unfold(const segments::RunBatches& batches);
  void on_failure();
  void on_checked(Epoch epoch, const segments::SummaryBuilder* summary);

  Context& context_;
  IndexKeeper& keeper_;
  Scrubber& scrubber_;
  SpanReader& spans_;
  IndexReader reader_;
  const std::size_t batches_max_;  // that stay unfolded for long

  Run run_;                      // the last one that was chosen
  std::size_t asked_bytes_ = 0;  // of it
  std::map<Epoch, Failures> failures_;
  /// The last summary that was made anew, since a full disk may not take it.
  Epoch remade_epoch_;
  std::vector<std::byte> remade_;

  std::deque<Run> unfolded_;  // oldest first
  std::size_t unfolded_batches_ = 0;
};

}  // namespace sluice::upkeep
