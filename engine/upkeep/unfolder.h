// Reads the runs that readers wait for from the summaries, and folds them again after a while.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/scrubber.h"
#include "segments/summary_run.h"

namespace sluice::upkeep {

class Unfolder {
 public:
  Unfolder(Context& context, IndexKeeper& keeper, Scrubber& scrubber);
  ~Unfolder() { close(); }

  /// Begins to read a run of Obstacles::runs(), unless a read is under way.
  void pump();
  void tick();

  /// Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !opened_.pending() && !read_.pending(); }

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
  void on_opened(std::int32_t result);
  void read();
  void on_read(std::int32_t result);
  void unfold(const segments::RunBatches& batches);
  void on_failure(int error);
  void on_checked(Epoch epoch, const segments::SummaryBuilder* summary);
  void close();

  Context& context_;
  IndexKeeper& keeper_;
  Scrubber& scrubber_;
  const std::size_t batches_max_;  // that stay unfolded for long

  Run run_;  // the last one that was chosen
  std::string path_;
  Epoch open_epoch_;
  io::Handle file_ = io::Handle::kNone;
  std::vector<std::byte> bytes_;
  std::size_t filled_ = 0;
  bool paused_ = false;  // until the next tick
  bool used_ = false;    // the file, since the last tick
  bool stopping_ = false;
  std::map<Epoch, Failures> failures_;
  /// The last summary that was made anew, since a full disk may not take it.
  Epoch remade_epoch_;
  std::vector<std::byte> remade_;

  std::deque<Run> unfolded_;  // oldest first
  std::size_t unfolded_batches_ = 0;
  io::Completion opened_{io::Completion::bind<&Unfolder::on_opened>(this)};
  io::Completion read_{io::Completion::bind<&Unfolder::on_read>(this)};
};

}  // namespace sluice::upkeep
