// Unfolds the runs that no summary gives any more, because their segment is damaged too. It reads
// the segment, and links the batches that it finds (segments/batch_search.h). The rest of a run is
// a gap, which the Repairer fetches from other nodes.
//
// A segment with gaps is read again from time to time: an error may have passed, or an operator may
// have brought the file back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "engine/io/buffer.h"
#include "engine/upkeep/context.h"
#include "segments/batch_search.h"

namespace sluice::upkeep {

/// Puts `parts` in the place of a run or a gap of the group's index. The parts that lie in another
/// segment were just appended. Returns the gap among them, if there is one.
std::optional<segments::GroupIndex::Entry> replace_run(
    Context& context, group::Group& group, segments::GroupIndex::Entry run,
    std::span<const segments::GroupIndex::Entry> parts);

class RunFinder {
 public:
  using Entry = segments::GroupIndex::Entry;

  explicit RunFinder(Context& context) : context_(context) {}
  ~RunFinder() { close(); }

  /// `intact_to`: the chunks of the segment before this offset are verified.
  void want(GroupId group, const Entry& run, std::uint64_t intact_to);
  void tick();

  /// Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !opened_.pending() && !read_.pending(); }

 private:
  using Runs = std::map<std::pair<GroupId, Index>, Index>;  // the first index, by the last one
  struct Segment {
    segments::BatchSearch found;
    Runs wanted = {};
    std::uint64_t pause_ns = 0, next_read_ns = 0;  // while it has gaps
  };
  struct Job {
    Epoch epoch;
    Runs runs;
    std::uint64_t file_bytes = 0;
    std::uint64_t offset = 0;  // the next one to look at
    std::size_t piece_bytes = 0;
    std::uint32_t errors = 0;  // of this block
  };

  /// False: the segment has no gaps.
  bool look_at_gaps(Epoch epoch, Segment& segment);
  void resolve(group::Group& group, const Entry& run, const Segment& segment);
  void advance();
  void on_opened(std::int32_t result);
  void on_read(std::int32_t result);
  void finish();
  void close();

  Context& context_;
  std::map<Epoch, Segment> segments_;
  std::optional<Job> job_;
  std::string path_;
  io::Handle file_ = io::Handle::kNone;
  io::AlignedBuffer buffer_;
  bool stopping_ = false;
  io::Completion opened_{io::Completion::bind<&RunFinder::on_opened>(this)};
  io::Completion read_{io::Completion::bind<&RunFinder::on_read>(this)};
};

}  // namespace sluice::upkeep
