#include "segments/digest_builder.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "segments/summary_run.h"
#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

/// The size, the entries and the epochs of a span are counted in 32 bits.
constexpr std::uint64_t kSpanSumMax = std::numeric_limits<std::int32_t>::max();

template <class T>
void put(std::vector<std::byte>& file, std::span<const T> values) {
  const auto bytes = std::as_bytes(values);
  file.insert(file.end(), bytes.begin(), bytes.end());
}

template <class T>
void put_one(std::vector<std::byte>& file, const T& value) {
  put(file, std::span(&value, 1));
}

template <class T>
void overwrite(std::vector<std::byte>& file, std::size_t offset, const T& value) {
  std::memcpy(file.data() + offset, &value, sizeof value);
}

}  // namespace

void DigestBuilder::add(const Summary& summary) {
  SLUICE_CHECK(summary.sealed && (empty() || segments_.back().summary.epoch < summary.epoch));
  segments_.push_back({summary});
  segments_.back().summary.items = std::vector<SummaryItem>();
  size_bytes_ += summary.front_bytes();
  for (const SummaryItem& item : summary.items) {
    if (item.batch_count() != 0) {
      add_run(item, groups_[GroupId(item.group())]);
      continue;
    }
    segments_.back().items.push_back({item});
    // Later runs must not be replayed before a record that can cut them.
    const auto kind = static_cast<RecordKind>(item.kind());
    const auto group = groups_.find(GroupId(item.group()));
    if (group != groups_.end() && (is_batch(kind) || kind == RecordKind::kLogStart)) {
      group->second.appended.open.reset();
      group->second.moved.open.reset();
    }
  }
}

void DigestBuilder::add_run(const SummaryItem& run, Group& group) {
  const bool moved = static_cast<RecordKind>(run.kind()) == RecordKind::kMoved;
  Runs& runs = moved ? group.moved : group.appended;
  // In its span, a run is replayed before the runs of the other kind that it has followed. That
  // must not change which moved runs are cut.
  const std::uint64_t last = run.first_index() + run.entry_count() - 1;
  const bool keeps_its_place =
      moved ? last >= group.cut_from : run.first_index() <= group.moved_last;
  if (runs.open && !keeps_its_place && continues(*runs.open, run)) {
    extend(*runs.open, run);
  } else {
    runs.open = {segments_.size() - 1, segments_.back().items.size()};
    segments_.back().items.push_back({run});
    if (moved) group.cut_from = std::numeric_limits<std::uint64_t>::max();
    if (!moved) group.moved_last = 0;
  }
  if (moved) group.moved_last = std::max(group.moved_last, last);
  if (!moved) group.cut_from = std::min(group.cut_from, run.first_index());
  runs.all.push_back(run);
  runs.all.back().mutate_seq(segments_.back().summary.epoch.value());
  runs_of_one_group_ =
      std::max(runs_of_one_group_, group.appended.all.size() + group.moved.all.size());
}

bool DigestBuilder::continues(const Place& place, const SummaryItem& run) const {
  const Segment& segment = segments_[place.segment];
  const Item& open = segment.items[place.item];
  const SummaryItem& sum = open.item;
  return run.previous_checksum() == sum.last_checksum() && run.term() == sum.term() &&
         run.first_index() == sum.first_index() + sum.entry_count() &&
         run.stamp_ns() >= sum.stamp_ns() && (!open.span || sum.batch_count() < kRunBatchesMax) &&
         std::uint64_t{sum.entry_count()} + run.entry_count() <= kSpanSumMax &&
         std::uint64_t{sum.size_bytes()} + run.size_bytes() <= kSpanSumMax &&
         segments_.back().summary.epoch - segment.summary.epoch <= kSpanSumMax;
}

void DigestBuilder::extend(const Place& place, const SummaryItem& run) {
  const auto count_in = [](Segment& segment, const SummaryItem& spanned) {
    segment.spanned_batches += spanned.batch_count();
    segment.spanned_bytes += spanned.size_bytes();
  };
  Item& open = segments_[place.segment].items[place.item];
  SummaryItem& sum = open.item;
  if (!open.span) {
    count_in(segments_[place.segment], sum);
    open.span.emplace(0, sum.stamp_ns());
    sum.mutate_offset(0);
    sum.mutate_batch_count(1);
  }
  count_in(segments_.back(), run);
  open.span->mutate_last_epoch(segments_.back().summary.epoch.value());
  sum.mutate_batch_count(static_cast<std::uint16_t>(sum.batch_count() + 1));
  sum.mutate_last_checksum(run.last_checksum());
  sum.mutate_stamp_ns(run.stamp_ns());
  sum.mutate_size_bytes(sum.size_bytes() + run.size_bytes());
  sum.mutate_entry_count(sum.entry_count() + run.entry_count());
  sum.mutate_largest_bytes(std::max(sum.largest_bytes(), run.largest_bytes()));
  sum.mutate_has_producers(std::max(sum.has_producers(), run.has_producers()));
}

std::vector<std::byte> DigestBuilder::build(const Options& options) const {
  SLUICE_CHECK(!empty());
  std::vector<std::byte> file(sizeof(DigestHeader) + groups_.size() * sizeof(DigestSlot));
  file.reserve(size_bytes_ + size_bytes_ / 8 + 4 * file.size());
  for (const Segment& segment : segments_) {
    Summary summary = segment.summary;
    std::vector<DigestSpan> spans;
    for (const Item& each : segment.items) {
      summary.items.push_back(each.item);
      if (each.span) spans.push_back(*each.span);
    }
    put_one(file,
            DigestSegment(summary.epoch.value(), segment.spanned_batches, segment.spanned_bytes,
                          static_cast<std::uint32_t>(spans.size()), 0));
    put<DigestSpan>(file, spans);
    file.resize(file.size() + summary.front_bytes());
    write_summary_front(std::span(file).last(summary.front_bytes()), options, summary);
  }
  const std::size_t front_bytes = file.size();
  std::size_t slot_offset = sizeof(DigestHeader);
  for (const auto& [id, group] : groups_) {
    const std::size_t offset = file.size();
    const std::size_t run_count = group.appended.all.size() + group.moved.all.size();
    put_one(file, std::uint64_t{0});
    put<SummaryItem>(file, group.appended.all);
    put<SummaryItem>(file, group.moved.all);
    overwrite(file, offset, checksum(std::span(file).last(run_count * sizeof(SummaryItem))));
    overwrite(file, slot_offset,
              DigestSlot(id.value(), static_cast<std::uint32_t>(offset),
                         static_cast<std::uint32_t>(run_count), 0));
    slot_offset += sizeof(DigestSlot);
  }
  DigestHeader header(
      kDigestMagic, kDigestVersion, 0, 0, 0, static_cast<std::uint32_t>(front_bytes),
      static_cast<std::uint32_t>(segments_.size()), static_cast<std::uint32_t>(groups_.size()), 0);
  overwrite(file, 0, header);
  header.mutate_checksum(digest_checksum(std::span(file).first(front_bytes)));
  overwrite(file, 0, header);
  return file;
}

}  // namespace sluice::segments
