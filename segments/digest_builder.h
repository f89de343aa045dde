// Makes a digest (digest.h) from the final summaries of its segments.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "segments/digest.h"

namespace sluice::segments {

class DigestBuilder {
 public:
  /// Precondition: the summary is sealed, and of a later segment than the one before.
  void add(const Summary& summary);
  [[nodiscard]] bool empty() const { return segments_.empty(); }
  /// True only if the digest will be full.
  [[nodiscard]] bool full() const { return is_full_digest(size_bytes_, runs_of_one_group_); }

  // Precondition: !empty().
  [[nodiscard]] Epoch last() const { return segments_.back().summary.epoch; }
  /// Returns the file.
  [[nodiscard]] std::vector<std::byte> build(const Options& options) const;

 private:
  /// An item of a front. A run becomes a span when a second run continues it.
  struct Item {
    SummaryItem item;
    std::optional<DigestSpan> span = {};
  };
  struct Segment {
    Summary summary;  // without items
    std::vector<Item> items = {};
    std::uint64_t spanned_batches = 0, spanned_bytes = 0;
  };
  struct Place {
    std::size_t segment = 0, item = 0;
  };
  /// A group's runs of one kind: appended or moved.
  struct Runs {
    std::vector<SummaryItem> all;  // with the epoch as `seq`
    std::optional<Place> open;     // the item that the next one may continue
  };
  struct Group {
    Runs appended, moved;
    /// The lowest index that was appended since the open item of moved runs.
    std::uint64_t cut_from = 0;
    /// The highest index that was moved since the open item of appended runs.
    std::uint64_t moved_last = 0;
  };

  void add_run(const SummaryItem& run, Group& group);
  [[nodiscard]] bool continues(const Place& place, const SummaryItem& run) const;
  void extend(const Place& place, const SummaryItem& run);

  std::vector<Segment> segments_;
  std::map<GroupId, Group> groups_;
  std::uint64_t size_bytes_ = 0;  // of the copies and the runs
  std::size_t runs_of_one_group_ = 0;
};

}  // namespace sluice::segments
