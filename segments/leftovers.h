// What is readable in the files that a cut has set aside (salvage.h), and how it continues a log.
// It is for a node that goes on alone: no other node will give it these entries again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "segments/batch_search.h"
#include "segments/deleted_page.h"

namespace sluice::segments {

struct LeftBatch {
  GroupIndex::Entry entry;
  std::uint64_t previous_checksum = 0;
  std::uint32_t file = 0;  // counts the calls of Leftovers::add()
  bool intact = false;     // false: its payload is damaged
  Index trim_target = {};  // of a trim: the log may begin there
};

/// The leftovers of one group.
struct LeftLog {
  /// By their first index. They do not overlap: a batch has replaced those that it cut.
  std::map<Index, LeftBatch> batches;
  /// Batches outside of valid chunks, by their checksum. They count only if a chain leads to them.
  std::map<std::uint64_t, LeftBatch> loose;
  /// The checksums of the loose batches that lie in or before a chunk, by their previous checksum.
  /// The others can be old content of a recycled file.
  std::map<std::uint64_t, std::uint64_t> successors;
  std::optional<TrimPoint> trim;                   // the newest
  std::vector<std::vector<std::byte>> remembered;  // the pieces that belong to it
  Term term;                                       // the highest of all records
};

class Leftovers {
 public:
  /// Precondition: the files come in the order of their epochs.
  void add(const Options& options, const SegmentBytes& file);

  std::map<GroupId, LeftLog> logs;
  std::map<GroupId, DeletedPage> deleted;  // by the first group of each page

 private:
  void add(const Record& record);

  std::uint32_t files_ = 0;
  std::vector<Record> pieces_;  // of the next trim
};

struct IndexRange {
  Index first, last;
  bool operator==(const IndexRange&) const = default;
};

/// What has to be appended to a log.
struct Continuation {
  /// The log begins anew after this point.
  std::optional<TrimPoint> start;
  /// The checksum that the first of `batches` has to follow, and its place.
  TrimPoint end;
  std::vector<LeftBatch> batches;
  /// Entries that are not readable, and that the log goes on without.
  std::vector<IndexRange> lost;
  /// The first entry that is not readable, and the last readable one after it.
  std::optional<IndexRange> dropped;
  /// Entries of the log that a later leader had replaced.
  std::optional<IndexRange> replaced;
  /// Entries that go because a trim among the batches asks for it.
  std::optional<IndexRange> trimmed;
  /// A later term begins in the hole after this entry. Its leader may have replaced this entry, and
  /// some before it. 0: there is no such hole.
  Index doubtful;
};

enum class Holes : std::uint8_t {
  kEndTheLog,  // only batches that continue the chain of checksums count
  kAreSkipped,
};

/// `kept_term`: of the hard state that belongs to `kept`.
/// `checksum_at` returns the checksum of the batch of `kept` that ends at an index, if it can.
[[nodiscard]] Continuation continue_log(
    const GroupIndex& kept, Term kept_term, LeftLog& left, Holes holes,
    const std::function<std::optional<std::uint64_t>(Index)>& checksum_at);

}  // namespace sluice::segments
