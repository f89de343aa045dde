// Reads the runs of spans from their digests. It unfolds the spans that readers wait for, and folds
// them again after a while. It releases the runs of dead spans, so that their segments can go.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "engine/upkeep/digest_keeper.h"
#include "engine/upkeep/index_reader.h"

namespace sluice::upkeep {

class SpanReader {
 public:
  SpanReader(Context& context, DigestKeeper& digests);

  void want(GroupId group, Index first) { wanted_.insert({group, first}); }
  /// Begins the next read, unless one is under way.
  void pump();
  void tick();

  /// Run the Io until gone().
  void stop() { reader_.stop(); }
  [[nodiscard]] bool gone() const { return reader_.gone(); }

 private:
  using Entry = segments::GroupIndex::Entry;
  using Runs = std::vector<segments::GroupIndex::Run>;
  struct Job {
    GroupId group;
    Entry span;
    bool dead = false;
    std::uint32_t failures = 0;
  };
  struct Unfolded {
    GroupId group;
    Entry span;
    Runs runs;
    std::uint64_t unfolded_ns = 0;
  };

  [[nodiscard]] bool choose();
  [[nodiscard]] bool choose_wanted();
  [[nodiscard]] bool choose_dead();
  /// The position of the job's span in its log. Nothing: it has left the log, or was unfolded.
  [[nodiscard]] std::optional<std::size_t> position_of(const Job& job) const;
  void on_read(std::span<const std::byte> bytes);
  void finish(Runs runs);
  void give_up();

  Context& context_;
  DigestKeeper& digests_;
  IndexReader reader_;

  std::set<std::pair<GroupId, Index>> wanted_;
  std::pair<GroupId, Index> last_wanted_;
  std::multimap<Epoch, segments::DeadSpan> dead_;  // the oldest segments are freed first
  bool dead_is_next_ = false;
  bool dead_waits_ = false;  // for a digest, until the next tick
  std::optional<Job> job_;
  segments::DigestSlot slot_;  // that is being read

  std::deque<Unfolded> unfolded_;  // oldest first
  std::size_t unfolded_runs_ = 0;
};

}  // namespace sluice::upkeep
