#include "segments/summary.h"

#include <algorithm>
#include <cstring>

#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::uint32_t kMagic = 0x58554C53;  // "SLUX"
constexpr std::uint8_t kVersion = 1;
constexpr std::size_t kChecksumOffset = 8;

SummaryHeader header_of(std::span<const std::byte> file) {
  SummaryHeader header;
  std::memcpy(&header, file.data(), sizeof header);
  return header;
}

/// Precondition: `bytes` has so many.
template <class Stored>
std::vector<Stored> take_structs(std::span<const std::byte>& bytes, std::size_t count) {
  std::vector<Stored> all(count);
  if (count > 0) std::memcpy(all.data(), bytes.data(), count * sizeof(Stored));
  bytes = bytes.subspan(count * sizeof(Stored));
  return all;
}

template <class Stored>
void put(std::vector<std::byte>& out, std::span<const Stored> all) {
  const auto bytes = std::as_bytes(all);
  out.insert(out.end(), bytes.begin(), bytes.end());
}

bool is_sound(const SummaryRun& run) {
  return run.first_index() > 0 && run.last_index() >= run.first_index() && run.term() > 0 &&
         run.batch_count() > 0 && run.batch_count() - 1 <= run.last_index() - run.first_index() &&
         run.moved() <= 1;
}

/// Invariant 1, and that the counts agree.
bool is_sound(const Summary& summary, std::uint32_t batch_count) {
  std::uint64_t run = 0, batches = 0;
  for (std::size_t i = 0; i < summary.groups.size(); ++i) {
    const SummaryGroup& group = summary.groups[i];
    if (i > 0 && summary.groups[i - 1].group() >= group.group()) return false;
    if (group.cuts() > 1 || group.run_count() > summary.runs.size() - run) return false;
    std::uint64_t last_index = 0;
    for (const std::uint64_t end = run + group.run_count(); run < end; ++run) {
      const SummaryRun& each = summary.runs[run];
      if (!is_sound(each) || each.first_index() <= last_index) return false;
      last_index = each.last_index();
      batches += each.batch_count();
    }
  }
  return run == summary.runs.size() && batches == batch_count && summary.first_seq > ChunkSeq{} &&
         summary.first_seq <= summary.last_seq;
}

/// The batches of each run have as many entries as it says, and lie in the segment.
bool are_sound(const Summary& summary, std::span<const SummaryBatch> batches) {
  for (const SummaryRun& run : summary.runs) {
    std::uint64_t entries = 0;
    for (const SummaryBatch& batch : batches.first(run.batch_count())) {
      const bool placed = batch.offset() % 8 == 0 && batch.size_bytes() % 8 == 0 &&
                          batch.size_bytes() >= kBatchHeaderBytes &&
                          batch.offset() <= ~std::uint32_t{0} - batch.size_bytes();
      if (!placed || batch.entry_count() == 0) return false;
      entries += batch.entry_count();
    }
    if (entries != run.last_index() - run.first_index() + 1) return false;
    batches = batches.subspan(run.batch_count());
  }
  return batches.empty();
}

}  // namespace

std::vector<std::byte> write_summary(const Options& options, const Summary& summary,
                                     std::span<const SummaryBatch> batches) {
  const auto batch_count = static_cast<std::uint32_t>(batches.size());
  SLUICE_CHECK(is_sound(summary, batch_count) && are_sound(summary, batches));
  SummaryHeader header(kMagic, kVersion, 0, 0, 0, options.directory.high, options.directory.low,
                       summary.epoch.value(), summary.first_seq.value(), summary.last_seq.value(),
                       summary.previous_checksum, summary.last_checksum,
                       checksum(std::as_bytes(batches)), options.shard.value(),
                       static_cast<std::uint32_t>(summary.groups.size()),
                       static_cast<std::uint32_t>(summary.runs.size()), batch_count);
  std::vector<std::byte> file;
  file.reserve(sizeof header + summary.groups.size() * sizeof(SummaryGroup) +
               summary.runs.size() * sizeof(SummaryRun) + batches.size_bytes());
  put(file, std::span<const SummaryHeader>(&header, 1));
  put(file, std::span<const SummaryGroup>(summary.groups));
  put(file, std::span<const SummaryRun>(summary.runs));
  const std::span<const std::byte> head(file);
  header.mutate_checksum(
      header_checksum(head.first(sizeof header), kChecksumOffset, head.subspan(sizeof header)));
  std::memcpy(file.data(), &header, sizeof header);
  put(file, batches);
  return file;
}

std::uint64_t summary_bytes_before_batches(std::span<const std::byte> header) {
  if (header.size() < kSummaryHeaderBytes) return 0;
  const SummaryHeader stored = header_of(header);
  if (stored.magic() != kMagic || stored.version() != kVersion) return 0;
  return kSummaryHeaderBytes + std::uint64_t{stored.group_count()} * sizeof(SummaryGroup) +
         std::uint64_t{stored.run_count()} * sizeof(SummaryRun);
}

Result<Summary> read_summary(std::span<const std::byte> file, const Options& options, Epoch epoch) {
  if (file.size() < kSummaryHeaderBytes) return fail(Errc::kTruncated);
  const SummaryHeader header = header_of(file);
  if (header.magic() != kMagic) return fail(Errc::kBadMagic);
  if (header.version() != kVersion) return fail(Errc::kBadVersion);
  const std::uint64_t head_bytes = summary_bytes_before_batches(file);
  if (head_bytes > file.size()) return fail(Errc::kTruncated);
  const auto rest = file.first(head_bytes).subspan(kSummaryHeaderBytes);
  if (header_checksum(file.first(kSummaryHeaderBytes), kChecksumOffset, rest) !=
      header.checksum()) {
    return fail(Errc::kBadChecksum);
  }
  if (DirectoryId{header.directory_high(), header.directory_low()} != options.directory ||
      ShardId(header.shard()) != options.shard) {
    return fail(Errc::kWrongIdentity);
  }
  if (Epoch(header.epoch()) != epoch) return fail(Errc::kDamaged);
  auto at = rest;
  Summary summary{.epoch = epoch,
                  .first_seq = ChunkSeq(header.first_seq()),
                  .last_seq = ChunkSeq(header.last_seq()),
                  .previous_checksum = header.previous_checksum(),
                  .last_checksum = header.last_checksum()};
  summary.groups = take_structs<SummaryGroup>(at, header.group_count());
  summary.runs = take_structs<SummaryRun>(at, header.run_count());
  if (!is_sound(summary, header.batch_count())) return fail(Errc::kBadContent);
  return summary;
}

Result<std::vector<SummaryBatch>> read_summary_batches(std::span<const std::byte> file,
                                                       const Summary& summary) {
  const SummaryHeader header = header_of(file);
  auto at = file.subspan(summary_bytes_before_batches(file));
  if (at.size() != std::uint64_t{header.batch_count()} * sizeof(SummaryBatch)) {
    return fail(Errc::kBadSize);
  }
  if (checksum(at) != header.batches_checksum()) return fail(Errc::kBadChecksum);
  auto batches = take_structs<SummaryBatch>(at, header.batch_count());
  if (!are_sound(summary, batches)) return fail(Errc::kBadContent);
  return batches;
}

}  // namespace sluice::segments
