#include "segments/digest.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "segments/summary_run.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::size_t kDigestChecksumOffset = 8;
constexpr std::uint64_t kFullDigestBytes = 32u << 20;

/// Takes `into` from the beginning of `rest`. False: `rest` is too short.
template <class T>
bool take(std::span<const std::byte>& rest, std::span<T> into) {
  if (rest.size() < into.size_bytes()) return false;
  std::ranges::copy(rest.first(into.size_bytes()), std::as_writable_bytes(into).begin());
  rest = rest.subspan(into.size_bytes());
  return true;
}

template <class T>
bool take(std::span<const std::byte>& rest, std::size_t count, std::vector<T>& into) {
  if (rest.size() / sizeof(T) < count) return false;
  into.resize(count);
  return take(rest, std::span(into));
}

Result<Digest::Segment> take_segment(std::span<const std::byte>& rest, const Options& options,
                                     Epoch last) {
  DigestSegment header;
  std::vector<DigestSpan> spans;
  if (!take(rest, std::span(&header, 1)) || !take(rest, header.span_count(), spans)) {
    return fail(Errc::kBadContent);
  }
  auto summary = read_summary(rest, options, Epoch(header.epoch()));
  if (!summary) return fail(summary.error());
  rest = rest.subspan(summary->front_bytes());
  const auto ends_inside = [&](const DigestSpan& span) {
    return span.last_epoch() >= header.epoch() && span.last_epoch() <= last.value() &&
           span.last_epoch() - header.epoch() <= std::numeric_limits<std::uint32_t>::max();
  };
  if (!summary->sealed || !std::ranges::all_of(spans, ends_inside) ||
      std::cmp_not_equal(std::ranges::count_if(summary->items, is_span), spans.size())) {
    return fail(Errc::kBadContent);
  }
  return Digest::Segment{std::move(*summary), std::move(spans), header.spanned_batches(),
                         header.spanned_bytes()};
}

bool are_runs_of(std::span<const SummaryItem> runs, const GroupIndex::Entry& span) {
  const auto is_in_span = [&](const SummaryItem& run) {
    return run.term() == span.term.value() && run.batch_count() != 0 &&
           run.entry_count() >= run.batch_count() &&
           (static_cast<RecordKind>(run.kind()) == RecordKind::kMoved) == span.moved;
  };
  if (runs.front().seq() != span.location.epoch.value() ||
      runs.back().seq() != span.last_epoch().value() ||
      runs.back().last_checksum() != span.header_checksum) {
    return false;
  }
  std::uint64_t next = span.first_index.value(), bytes = 0;
  for (const SummaryItem& run : runs) {
    if (!is_in_span(run) || run.first_index() != next) return false;
    next += run.entry_count();
    bytes += run.size_bytes();
  }
  return next == span.last_index().next().value() && bytes == span.location.size_bytes;
}

}  // namespace

const DigestSlot* DigestTable::find(GroupId group) const {
  const auto slot = std::ranges::lower_bound(slots, group.value(), {}, &DigestSlot::group);
  return slot != slots.end() && slot->group() == group.value() ? &*slot : nullptr;
}

bool is_full_digest(std::uint64_t file_bytes, std::size_t runs_of_one_group) {
  return file_bytes >= kFullDigestBytes || runs_of_one_group >= kRunBatchesMax;
}

GroupIndex::Entry span_entry(Epoch epoch, const SummaryItem& item, const DigestSpan& span) {
  GroupIndex::Entry entry = folded_entry(epoch, item);
  entry.spans = true;
  entry.location.offset = static_cast<std::uint32_t>(span.last_epoch() - epoch.value());
  return entry;
}

std::vector<std::pair<GroupId, GroupIndex::Entry>> spans_of(const Digest& digest) {
  std::vector<std::pair<GroupId, GroupIndex::Entry>> all;
  for (const Digest::Segment& segment : digest.segments) {
    auto span = segment.spans.begin();
    for (const SummaryItem& item : segment.summary.items) {
      if (!is_span(item)) continue;
      all.emplace_back(GroupId(item.group()), span_entry(segment.summary.epoch, item, *span++));
    }
  }
  return all;
}

std::uint64_t digest_front_bytes(std::span<const std::byte> file) {
  DigestHeader header;
  return take(file, std::span(&header, 1)) && header.magic() == kDigestMagic ? header.front_bytes()
                                                                             : 0;
}

std::uint64_t digest_checksum(std::span<const std::byte> front) {
  return header_checksum(front.first(sizeof(DigestHeader)), kDigestChecksumOffset,
                         front.subspan(sizeof(DigestHeader)));
}

Result<Digest> read_digest(std::span<const std::byte> file, const Options& options, Epoch last) {
  DigestHeader header;
  if (auto begin = file; !take(begin, std::span(&header, 1))) return fail(Errc::kTruncated);
  if (header.magic() != kDigestMagic) return fail(Errc::kBadMagic);
  if (header.version() != kDigestVersion) return fail(Errc::kBadVersion);
  if (header.front_bytes() < sizeof header) return fail(Errc::kBadContent);
  if (file.size() < header.front_bytes()) return fail(Errc::kTruncated);
  const auto front = file.first(header.front_bytes());
  if (digest_checksum(front) != header.checksum()) return fail(Errc::kBadChecksum);

  auto rest = front.subspan(sizeof header);
  Digest digest{.table = {.first = {}, .last = last, .segment_count = header.segment_count()}};
  if (!take(rest, header.group_count(), digest.table.slots)) return fail(Errc::kBadContent);
  Epoch before;
  for (std::uint32_t i = 0; i < header.segment_count(); ++i) {
    auto segment = take_segment(rest, options, last);
    if (!segment) return fail(segment.error());
    if (std::exchange(before, segment->summary.epoch) >= segment->summary.epoch) {
      return fail(Errc::kBadContent);
    }
    digest.segments.push_back(std::move(*segment));
  }
  if (digest.segments.empty() || !rest.empty()) return fail(Errc::kBadContent);
  if (before != last) return fail(Errc::kDamaged);
  digest.table.first = digest.segments.front().summary.epoch;
  std::uint64_t file_bytes = front.size();
  for (const DigestSlot& slot : digest.table.slots) {
    file_bytes += slot_bytes(slot);
    digest.table.full |= is_full_digest(0, slot.run_count());
  }
  digest.table.full |= is_full_digest(file_bytes, 0);
  return digest;
}

Result<std::vector<GroupIndex::Run>> read_span(std::span<const std::byte> bytes,
                                               const DigestSlot& slot,
                                               const GroupIndex::Entry& span) {
  std::uint64_t stored = 0;
  std::vector<SummaryItem> items;
  if (!take(bytes, std::span(&stored, 1)) || !take(bytes, slot.run_count(), items)) {
    return fail(Errc::kTruncated);
  }
  if (checksum(std::as_bytes(std::span(items))) != stored) return fail(Errc::kBadChecksum);
  // One segment can have the same batches twice, if they were cut and came again. The last counts.
  for (std::size_t end = items.size(); span.folded != 0 && end >= span.folded; --end) {
    const auto found = std::span(items).subspan(end - span.folded, span.folded);
    if (!are_runs_of(found, span)) continue;
    std::vector<GroupIndex::Run> runs;
    runs.reserve(found.size());
    for (const SummaryItem& run : found) {
      runs.push_back({folded_entry(Epoch(run.seq()), run), run.stamp_ns(), run.largest_bytes(),
                      run.has_producers() != 0});
    }
    return runs;
  }
  return fail(Errc::kBadContent);
}

}  // namespace sluice::segments
