#include "segments/summary.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "segments/deleted_page.h"
#include "segments/summary_run.h"
#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::uint32_t kSummaryMagic = 0x58554C53;  // "SLUX"
constexpr std::uint8_t kSummaryVersion = 1;
constexpr std::size_t kSummaryChecksumOffset = 8;

SummaryHeader summary_header(std::span<const std::byte> file) {
  SummaryHeader header;
  std::memcpy(static_cast<void*>(&header), file.data(), sizeof header);
  return header;
}

std::uint64_t front_checksum(std::span<const std::byte> front) {
  return header_checksum(front.first(kSummaryHeaderBytes), kSummaryChecksumOffset,
                         front.subspan(kSummaryHeaderBytes));
}

bool is_sound_run(const SummaryItem& run) {
  constexpr std::uint64_t kIndexMax = std::numeric_limits<std::uint64_t>::max() / 2;
  return is_batch(static_cast<RecordKind>(run.kind())) && run.batch_count() <= kRunBatchesMax &&
         run.entry_count() >= run.batch_count() && run.term() != 0 && run.first_index() != 0 &&
         run.first_index() < kIndexMax;
}

bool is_sound_copy(const SummaryItem& item, std::span<const std::byte> bytes) {
  switch (static_cast<RecordKind>(item.kind())) {
    case RecordKind::kBatch:
    case RecordKind::kMoved: {
      const auto batch = BatchView::parse_sealed(bytes, bytes.size());
      return batch && batch->size_bytes() == bytes.size() && batch->group().value() == item.group();
    }
    case RecordKind::kHardState:
      return bytes.size() == sizeof(HardStateRecord);
    case RecordKind::kTrim:
    case RecordKind::kLogStart:
      return bytes.size() == sizeof(TrimRecord);
    case RecordKind::kProducers:
      return true;
    case RecordKind::kPeer:
      return bytes.size() == sizeof(PeerRecord);
    case RecordKind::kDeleted:
      return DeletedPage::is_record(GroupId(item.group()), bytes);
    case RecordKind::kStub:
      break;
  }
  return false;
}

bool is_sound(const Summary& summary) {
  if (summary.first_seq == ChunkSeq{} || summary.last_seq < summary.first_seq) return false;
  if (summary.end_offset <= kBlockBytes || summary.end_offset % kBlockBytes != 0) return false;
  std::span<const std::byte> copies = summary.copies;
  for (const SummaryItem& item : summary.items) {
    if (ChunkSeq(item.seq()) < summary.first_seq || ChunkSeq(item.seq()) > summary.last_seq) {
      return false;
    }
    if (item.batch_count() != 0) {
      if (!is_sound_run(item)) return false;
      continue;
    }
    if (item.size_bytes() > copies.size() || item.size_bytes() % 8 != 0) return false;
    if (!is_sound_copy(item, copies.first(item.size_bytes()))) return false;
    copies = copies.subspan(item.size_bytes());
  }
  return copies.empty();
}

}  // namespace

void write_summary_front(std::span<std::byte> front, const Options& options,
                         const Summary& summary) {
  SLUICE_CHECK(front.size() == summary.front_bytes());
  SummaryHeader header(kSummaryMagic, kSummaryVersion, summary.sealed, 0, 0, options.directory.high,
                       options.directory.low, summary.epoch.value(), summary.first_seq.value(),
                       summary.last_seq.value(), summary.previous_checksum, summary.last_checksum,
                       summary.oldest_epoch.value(), summary.base.seq.value(),
                       summary.base.checksum, summary.base.first_epoch.value(), summary.file_bytes,
                       summary.end_offset, summary.padding_bytes, options.shard.value(),
                       static_cast<std::uint32_t>(summary.items.size()),
                       static_cast<std::uint32_t>(summary.copies.size()), 0);
  std::memcpy(front.data(), &header, sizeof header);
  const auto items =
      std::ranges::copy(std::as_bytes(std::span(summary.items)), front.data() + sizeof header);
  std::ranges::copy(summary.copies, items.out);
  header.mutate_checksum(front_checksum(front));
  std::memcpy(front.data(), &header, sizeof header);
}

std::uint64_t summary_front_bytes(std::span<const std::byte> file) {
  if (file.size() < kSummaryHeaderBytes) return 0;
  const SummaryHeader header = summary_header(file);
  if (header.magic() != kSummaryMagic) return 0;
  return kSummaryHeaderBytes + std::uint64_t{header.item_count()} * sizeof(SummaryItem) +
         header.copies_bytes();
}

Result<Summary> read_summary(std::span<const std::byte> file, const Options& options, Epoch epoch) {
  if (file.size() < kSummaryHeaderBytes) return fail(Errc::kTruncated);
  const SummaryHeader header = summary_header(file);
  if (header.magic() != kSummaryMagic) return fail(Errc::kBadMagic);
  if (header.version() != kSummaryVersion) return fail(Errc::kBadVersion);
  if (file.size() < summary_front_bytes(file)) return fail(Errc::kTruncated);
  const auto front = file.first(summary_front_bytes(file));
  if (front_checksum(front) != header.checksum()) return fail(Errc::kBadChecksum);
  if (DirectoryId{header.directory_high(), header.directory_low()} != options.directory ||
      ShardId(header.shard()) != options.shard) {
    return fail(Errc::kWrongIdentity);
  }
  if (Epoch(header.epoch()) != epoch) return fail(Errc::kDamaged);
  const auto copies = front.last(header.copies_bytes());
  Summary summary{
      .epoch = epoch,
      .sealed = header.sealed() != 0,
      .first_seq = ChunkSeq(header.first_seq()),
      .last_seq = ChunkSeq(header.last_seq()),
      .previous_checksum = header.previous_checksum(),
      .last_checksum = header.last_checksum(),
      .oldest_epoch = Epoch(header.oldest_epoch()),
      .base = {ChunkSeq(header.base_seq()), header.base_checksum(), Epoch(header.base_epoch())},
      .file_bytes = header.file_bytes(),
      .end_offset = header.end_offset(),
      .padding_bytes = header.padding_bytes(),
      .items = std::vector<SummaryItem>(header.item_count()),
      .copies = {copies.begin(), copies.end()}};
  const auto items = std::as_writable_bytes(std::span(summary.items));
  std::ranges::copy(front.subspan(kSummaryHeaderBytes, items.size()), items.begin());
  if (!is_sound(summary)) return fail(Errc::kBadContent);
  return summary;
}

GroupIndex::Entry folded_entry(Epoch epoch, const SummaryItem& run) {
  return {.first_index = Index(run.first_index()),
          .header_checksum = run.last_checksum(),
          .term = Term(run.term()),
          .location = {ChunkSeq{}, epoch, run.offset(), run.size_bytes()},
          .entry_count = run.entry_count(),
          .moved = static_cast<RecordKind>(run.kind()) == RecordKind::kMoved,
          .folded = run.batch_count()};
}

}  // namespace sluice::segments
