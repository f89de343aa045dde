// Reads the runs that readers wait for from the summaries, and folds them again after a while.
// Spans are passed on to the SpanReader.
//
// A summary that does not give a run proves nothing about the segment. The scrubber makes it anew,
// and the run comes from memory. Only if the segment is damaged too, the RunFinder searches it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/index_reader.h"
#include "engine/upkeep/run_finder.h"
#include "engine/upkeep/scrubber.h"
#include "engine/upkeep/span_reader.h"
#include "segments/summary_run.h"

namespace sluice::upkeep {

class Unfolder {
 public:
  Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber, SpanReader& spans,
           RunFinder& finder);

  /// Begins to read a run of Obstacles::runs() and those near it, unless a read is under way.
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
  /// A summary that was made anew. The disk may not take it.
  struct Remade {
    Epoch epoch;
    std::vector<std::byte> file;
    std::uint64_t made_ns = 0;
  };

  [[nodiscard]] bool choose();
  [[nodiscard]] bool unfold_remade(const Run& run);
  void on_gap_wanted(const group::Group& group, const segments::GroupIndex::Entry& gap);
  [[nodiscard]] bool read_with_neighbours();
  void read(std::size_t size_bytes);
  void unfold_neighbours(std::span<const std::byte> bytes);
  void on_read(std::span<const std::byte> bytes);
  void unfold(Run run, const segments::RunBatches& batches);
  void on_failure();
  void on_checked(Epoch epoch, const segments::SummaryBuilder* summary);

  Context& context_;
  IndexKeeper& keeper_;
  Scrubber& scrubber_;
  SpanReader& spans_;
  RunFinder& finder_;
  IndexReader reader_;
  const std::size_t batches_max_;  // that stay unfolded for long

  Run run_;                      // the last one that was chosen
  std::size_t asked_bytes_ = 0;  // of it
  /// Other wanted runs that are read with it, and where that read begins in the summary.
  std::vector<Run> neighbours_;
  std::size_t neighbours_offset_ = 0;
  /// The runs that wait for a check of their segment, by their first index.
  std::map<Epoch, std::set<std::pair<GroupId, Index>>> waiting_;
  std::deque<Remade> remade_;  // oldest first

  std::deque<Run> unfolded_;  // oldest first
  std::size_t unfolded_batches_ = 0;
};

}  // namespace sluice::upkeep
