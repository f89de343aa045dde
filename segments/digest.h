// A digest stands for the final summaries of many segments that follow each other. A start reads
// its front instead of them.
//
//   header 32 | slots, 16 each | segments | the runs of each group
//   \------------ the front ------------/
//
// A segment is a DigestSegment, its DigestSpans, and the front of its summary. In this summary, the
// runs of a group that continue each other have become one item: a *span*. It stands where its
// first run stood. So the front grows with the groups, and not with the groups times the segments.
//
// Like a summary, a digest says what its segments *held*. A start uses it only if all of them are
// still in the stream: a segment that is gone may have had batches that a later one cut.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "segments/summary.h"

namespace sluice::segments {

inline constexpr std::uint32_t kDigestMagic = 0x47554C53;  // "SLUG"
inline constexpr std::uint8_t kDigestVersion = 1;
static_assert(sizeof(DigestHeader) == 32 && sizeof(DigestSlot) == 16 &&
              sizeof(DigestSegment) == 32 && sizeof(DigestSpan) == 16);

/// What a running node keeps of a digest, to find the runs of a span.
struct DigestTable {
  Epoch first, last;  // of its segments
  std::uint32_t segment_count = 0;
  bool full = false;                   // see is_full_digest()
  std::vector<DigestSlot> slots = {};  // by group

  /// nullptr: the group has no run in these segments.
  [[nodiscard]] const DigestSlot* find(GroupId group) const;
};

/// The front of a digest.
struct Digest {
  struct Segment {
    Summary summary;                     // with spans
    std::vector<DigestSpan> spans = {};  // one for each such item
    std::uint64_t spanned_batches = 0, spanned_bytes = 0;
  };
  DigestTable table;
  std::vector<Segment> segments = {};  // by epoch
};

/// A full digest takes no more segments. That bounds the memory to make it, and the read of a span.
[[nodiscard]] bool is_full_digest(std::uint64_t file_bytes, std::size_t runs_of_one_group);

[[nodiscard]] inline bool is_span(const SummaryItem& item) {
  return item.batch_count() != 0 && item.offset() == 0;
}
/// The entry of an index for a span that begins in this segment.
[[nodiscard]] GroupIndex::Entry span_entry(Epoch epoch, const SummaryItem& item,
                                           const DigestSpan& span);
[[nodiscard]] std::vector<std::pair<GroupId, GroupIndex::Entry>> spans_of(const Digest& digest);

/// The size of the front, as the first bytes of a file state it. 0: this is no digest.
[[nodiscard]] std::uint64_t digest_front_bytes(std::span<const std::byte> file);
[[nodiscard]] std::uint64_t digest_checksum(std::span<const std::byte> front);

/// `last`: the epoch in the file's name.
/// Errors  those of read_summary().
[[nodiscard]] Result<Digest> read_digest(std::span<const std::byte> file, const Options& options,
                                         Epoch last);

[[nodiscard]] inline std::uint64_t slot_bytes(const DigestSlot& slot) {
  return sizeof(std::uint64_t) + std::uint64_t{slot.run_count()} * sizeof(SummaryItem);
}

/// Returns the runs of `span`. `bytes`: the slot of its group, in any digest with its segments. So
/// a span stays valid when its digest is made anew, with other segments beside them. Errors
/// kTruncated, kBadChecksum, kBadContent: the group has no such runs.
[[nodiscard]] Result<std::vector<GroupIndex::Run>> read_span(std::span<const std::byte> bytes,
                                                             const DigestSlot& slot,
                                                             const GroupIndex::Entry& span);

}  // namespace sluice::segments
