// Makes the digests (segments/digest.h) from the summaries, and folds the runs into their spans.
//
// Each span of an index, and each dead one, lies in the segments of one digest. So a digest that
// replaces others has all their segments that are left, and is on disk before they go.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "engine/upkeep/file_queue.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/index_reader.h"
#include "engine/upkeep/scrubber.h"
#include "segments/digest_builder.h"

namespace sluice::upkeep {

class DigestKeeper {
 public:
  DigestKeeper(Context& context, FileQueue& files, IndexKeeper& keeper, Scrubber& scrubber,
               std::span<const segments::DigestTable> on_disk);

  void tick();

  /// The digest with a segment of a span. Valid until the Io runs again.
  struct Source {
    const segments::DigestTable& table;
    /// Its bytes, if it was just made from the summaries. What they lack is nowhere.
    std::optional<std::span<const std::byte>> made;
  };
  /// Nothing: the digest is damaged. It is made anew, and Context::on_readable() follows.
  [[nodiscard]] std::optional<Source> source_of(Epoch epoch);
  void note_damage(Epoch epoch);
  /// Somebody has removed the files.
  void on_files_removed();
  /// The next start reads the summaries instead.
  void discard(Epoch epoch);

  /// Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const { return reader_.gone(); }

 private:
  struct Stored {
    segments::DigestTable table;
    std::size_t segments_left = 0;
    std::uint64_t changed_ns = 0;  // when the last of the others went
    bool damaged = false;
    bool awaited = false;  // a span needs it, and it is damaged
  };
  /// Segments that go into a new digest together: those of a stored one, or a single one.
  using Part = std::vector<Epoch>;
  struct Job {
    std::vector<Part> parts;
    std::size_t part = 0, next = 0;  // the segment whose summary is read
    std::uint32_t failures = 0;      // of this summary
    std::uint64_t front_bytes = 0;   // of this summary; 0: not known
    bool awaits_check = false;
    bool lacks_segment = false;
    segments::DigestBuilder builder = {};
  };
  struct Made {
    Epoch first, last;  // it replaces the digests between them
    segments::DigestTable table = {};
    std::vector<std::byte> file = {};
    std::vector<std::pair<GroupId, segments::GroupIndex::Entry>> spans = {};  // not folded yet
    bool stored = false;
  };

  [[nodiscard]] Stored* stored_with(Epoch epoch);
  [[nodiscard]] Part segments_of(const segments::DigestTable& digest) const;
  void review();
  [[nodiscard]] std::vector<Part> plan();
  [[nodiscard]] bool is_due(const Stored& digest) const;
  [[nodiscard]] std::uint64_t rest_ns() const;

  void advance();
  void on_read(std::span<const std::byte> bytes);
  [[nodiscard]] bool take(const segments::Summary& summary);
  void on_checked(const segments::SummaryBuilder* summary);
  void pass();
  void finish();
  void on_stored(bool succeeded);
  void fold();

  Context& context_;
  FileQueue& files_;
  IndexKeeper& keeper_;
  Scrubber& scrubber_;
  const segments::SegmentLog& log_;
  IndexReader reader_;

  std::map<Epoch, Stored> stored_;  // by their last segment
  std::set<Epoch> unreadable_;      // segments that are damaged, and their summaries too
  std::uint64_t segments_gone_ = ~std::uint64_t{0};
  std::uint64_t next_plan_ns_ = 0;
  std::optional<Job> job_;
  std::optional<Made> made_;
  bool stores_ = false;
  bool stopping_ = false;
};

}  // namespace sluice::upkeep
