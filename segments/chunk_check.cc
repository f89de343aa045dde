#include "segments/chunk_check.h"

#include <cstring>

#include "segments/chunk_builder.h"
#include "segments/deleted_page.h"
#include "wire/batch.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::size_t kChecksumOffset = 8;

const ChunkHeader& header_at(const SegmentBytes& segment, std::uint64_t offset) {
  return *reinterpret_cast<const ChunkHeader*>(segment.at(offset, kChunkHeaderBytes).data());
}

std::span<const RecordDescriptor> descriptors_of(const SegmentBytes& segment,
                                                 const FoundChunk& chunk) {
  const ChunkHeader& header = header_at(segment, chunk.offset);
  const std::byte* at = segment.at(chunk.offset, chunk.size_bytes).data() + kChunkHeaderBytes +
                        header.records_bytes();
  return {reinterpret_cast<const RecordDescriptor*>(at), header.record_count()};
}

/// Precondition: less than a block.
bool is_zero(std::span<const std::byte> bytes) {
  static constexpr std::byte kZeros[kBlockBytes] = {};
  return std::memcmp(bytes.data(), kZeros, bytes.size()) == 0;
}

/// Sizes that can be true; everything that is read afterwards lies in the file then.
bool sizes_are_right(const ChunkHeader& header, std::uint64_t room) {
  return header.records_bytes() % 8 == 0 && header.size_bytes() <= room &&
         header.size_bytes() == chunk_size_bytes(header.records_bytes(), header.record_count());
}

bool batch_is_right(const Options& options, const RecordDescriptor& descriptor,
                    std::span<const std::byte> bytes) {
  const auto batch = BatchView::parse_sealed(bytes, bytes.size());
  return batch && batch->size_bytes() == bytes.size() &&
         batch->header_checksum() == descriptor.checksum() &&
         batch->term() == Term(descriptor.term()) &&
         batch->first_index() == Index(descriptor.first_index()) &&
         batch->entry_count() == descriptor.entry_count() &&
         batch->group() == GroupId(descriptor.group()) && batch->cluster() == options.cluster;
}

bool own_record_is_right(const RecordDescriptor& descriptor, std::span<const std::byte> bytes) {
  return descriptor.term() == 0 && descriptor.first_index() == 0 && descriptor.entry_count() == 0 &&
         checksum(bytes) == descriptor.checksum();
}

bool record_is_right(const Options& options, const RecordDescriptor& descriptor,
                     std::span<const std::byte> bytes) {
  if (descriptor.pad0() != 0 || descriptor.pad1() != 0 || descriptor.pad2() != 0) return false;
  switch (static_cast<RecordKind>(descriptor.kind())) {
    case RecordKind::kBatch:
    case RecordKind::kMoved:
      return batch_is_right(options, descriptor, bytes);
    case RecordKind::kHardState:
      return bytes.size() == sizeof(HardStateRecord) && own_record_is_right(descriptor, bytes);
    case RecordKind::kTrim:
    case RecordKind::kLogStart:
      return bytes.size() == sizeof(TrimRecord) && own_record_is_right(descriptor, bytes);
    case RecordKind::kProducers:
      return own_record_is_right(descriptor, bytes);
    case RecordKind::kPeer:
      return bytes.size() == sizeof(PeerRecord) && descriptor.group() == 0 &&
             own_record_is_right(descriptor, bytes);
    case RecordKind::kDeleted:
      return DeletedPage::is_record(GroupId(descriptor.group()), bytes) &&
             own_record_is_right(descriptor, bytes);
    case RecordKind::kStub:
      return bytes.size() == sizeof(StubRecord) && descriptor.group() == 0 &&
             own_record_is_right(descriptor, bytes);
  }
  return false;
}

/// The descriptor has the checksum of the batch's header, which says all but the payload.
bool header_is_right(const RecordDescriptor& descriptor, std::span<const std::byte> bytes) {
  if (!is_batch(static_cast<RecordKind>(descriptor.kind())) || bytes.size() < kBatchHeaderBytes) {
    return false;
  }
  const auto& header = *reinterpret_cast<const wire::BatchHeader*>(bytes.data());
  return header.header_checksum() == descriptor.checksum() &&
         header_checksum(bytes.first(kBatchHeaderBytes), kChecksumOffset) ==
             descriptor.checksum() &&
         header.magic() == kBatchMagic && header.size_bytes() == bytes.size() &&
         header.entry_count() > 0 && static_cast<BatchKind>(header.kind()) == BatchKind::kData;
}

/// True if the records fill the chunk as its descriptors say, and `accepts` each.
template <class Accepts>
bool all_records(const SegmentBytes& segment, const FoundChunk& chunk, Accepts&& accepts) {
  const auto bytes = segment.at(chunk.offset, chunk.size_bytes);
  std::uint64_t at = kChunkHeaderBytes;
  const std::uint64_t end = at + header_at(segment, chunk.offset).records_bytes();
  for (const RecordDescriptor& descriptor : descriptors_of(segment, chunk)) {
    if (descriptor.offset() != at || descriptor.size_bytes() % 8 != 0 ||
        descriptor.size_bytes() > end - at) {
      return false;
    }
    if (!accepts(descriptor, bytes.subspan(at, descriptor.size_bytes()))) return false;
    at += descriptor.size_bytes();
  }
  return at == end;
}

}  // namespace

std::uint32_t claimed_chunk_bytes(const SegmentBytes& segment, std::uint64_t offset) {
  return header_at(segment, offset).size_bytes();
}

bool claims_chunk(const Options& options, const SegmentBytes& segment, std::uint64_t offset) {
  if (offset + kBlockBytes > segment.end()) return false;
  const ChunkHeader& header = header_at(segment, offset);
  return header.magic() == kChunkMagic && Epoch(header.epoch()) == segment.epoch &&
         DirectoryId{header.directory_high(), header.directory_low()} == options.directory &&
         ShardId(header.shard()) == options.shard;
}

std::optional<FoundChunk> find_chunk(const Options& options, const SegmentBytes& segment,
                                     std::uint64_t offset) {
  // Epoch and offset stand in the checksummed header: neither what a recycled file held before
  // (S30) nor a write that went astray (S40) passes for a chunk of this place.
  if (!claims_chunk(options, segment, offset)) return std::nullopt;
  const ChunkHeader& header = header_at(segment, offset);
  if (header.version() != kChunkVersion || header.offset() != offset) return std::nullopt;
  if (!sizes_are_right(header, segment.end() - offset)) return std::nullopt;

  FoundChunk chunk{.first_seq = ChunkSeq(header.seq()),
                   .seq = ChunkSeq(header.seq()),
                   .epoch = segment.epoch,
                   .offset = offset,
                   .size_bytes = header.size_bytes(),
                   .record_count = header.record_count(),
                   .durable_seq = ChunkSeq(header.durable_seq()),
                   .oldest_epoch = Epoch(header.oldest_epoch()),
                   .checksum = header.checksum(),
                   .previous_checksum = header.previous_checksum()};
  const std::uint64_t sum = header_checksum(segment.at(offset, kChunkHeaderBytes), kChecksumOffset,
                                            std::as_bytes(descriptors_of(segment, chunk)));
  if (sum != header.checksum() || chunk.seq == ChunkSeq{}) return std::nullopt;
  return chunk;
}

bool records_are_right(const Options& options, const SegmentBytes& segment,
                       const FoundChunk& chunk) {
  const std::uint64_t used = kChunkHeaderBytes + header_at(segment, chunk.offset).records_bytes() +
                             chunk.record_count * kDescriptorBytes;
  return all_records(segment, chunk,
                     [&](const RecordDescriptor& descriptor, std::span<const std::byte> bytes) {
                       return record_is_right(options, descriptor, bytes);
                     }) &&
         is_zero(segment.at(chunk.offset, chunk.size_bytes).subspan(used));
}

bool records_are_known(const Options& options, const SegmentBytes& segment,
                       const FoundChunk& chunk) {
  return all_records(
      segment, chunk, [&](const RecordDescriptor& descriptor, std::span<const std::byte> bytes) {
        return header_is_right(descriptor, bytes) || record_is_right(options, descriptor, bytes);
      });
}

Record record_at(const SegmentBytes& segment, const FoundChunk& chunk, std::uint32_t i) {
  const RecordDescriptor& descriptor = descriptors_of(segment, chunk)[i];
  const std::uint64_t offset = chunk.offset + descriptor.offset();
  return {.kind = static_cast<RecordKind>(descriptor.kind()),
          .group = GroupId(descriptor.group()),
          .location = {chunk.seq, segment.epoch, static_cast<std::uint32_t>(offset),
                       descriptor.size_bytes()},
          .bytes = segment.at(offset, descriptor.size_bytes())};
}

}  // namespace sluice::segments
