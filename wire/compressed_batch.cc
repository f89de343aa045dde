#include "wire/compressed_batch.h"

#include <algorithm>
#include <cstring>

#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice {
namespace {

constexpr std::size_t batch_bytes_for(std::size_t payload_bytes) {
  return kBatchHeaderBytes + ((payload_bytes + 7) & ~std::size_t{7});
}

CompressedHead head_of(BatchView batch) {
  CompressedHead head;
  std::memcpy(&head, batch.payload().data(), sizeof head);
  return head;
}

/// Writes the header of a batch whose payload has changed, and returns its bytes.
std::span<std::byte> write_header(std::span<std::byte> batch, wire::BatchHeader header,
                                  Codec compression, std::size_t payload_bytes,
                                  std::uint64_t payload_checksum) {
  const std::size_t size_bytes = batch_bytes_for(payload_bytes);
  header.mutate_flags(
      static_cast<std::uint16_t>(static_cast<unsigned>(compression) << kFlagCompressionShift));
  header.mutate_payload_bytes(static_cast<std::uint32_t>(payload_bytes));
  header.mutate_size_bytes(static_cast<std::uint32_t>(size_bytes));
  header.mutate_payload_checksum(payload_checksum);
  header.mutate_header_checksum(0);
  header.mutate_header_checksum(checksum(std::as_bytes(std::span(&header, 1))));
  std::memcpy(batch.data(), &header, sizeof header);
  return batch.first(size_bytes);
}

}  // namespace

std::size_t plain_size_bytes(BatchView batch) {
  return batch.is_compressed() ? batch_bytes_for(head_of(batch).entries_bytes) : batch.size_bytes();
}

std::uint64_t plain_checksum(BatchView batch) {
  return batch.is_compressed() ? head_of(batch).entries_checksum
                               : batch.header().payload_checksum();
}

bool compressed_payload_makes_sense(BatchView batch) {
  if (batch.payload().size() <= sizeof(CompressedHead)) return false;
  const CompressedHead head = head_of(batch);
  const auto rest = batch.payload().subspan(sizeof head);
  if (head.stream_bytes == 0 || head.stream_bytes > rest.size()) return false;
  if (head.entries_bytes / sizeof(std::uint32_t) < batch.entry_count()) return false;
  return plain_size_bytes(batch) <=
             std::min(kPlainBatchBytesMax, kExpansionMax * batch.size_bytes()) &&
         std::ranges::all_of(rest.subspan(head.stream_bytes),
                             [](std::byte b) { return b == std::byte{0}; });
}

std::span<const std::byte> compressed_stream(BatchView batch) {
  SLUICE_CHECK(batch.is_compressed());
  return batch.payload().subspan(sizeof(CompressedHead), head_of(batch).stream_bytes);
}

BatchView replace_by_stream(std::span<std::byte> batch, Codec codec,
                            std::span<const std::byte> stream) {
  const wire::BatchHeader plain = BatchView::trusted(batch).header();
  SLUICE_CHECK(plain.flags() == 0 && plain.size_bytes() <= kPlainBatchBytesMax);
  SLUICE_CHECK(codec == Codec::kLz4 || codec == Codec::kZstd);
  const CompressedHead head{plain.payload_checksum(), plain.payload_bytes(),
                            static_cast<std::uint32_t>(stream.size())};
  const std::size_t used_bytes = sizeof head + stream.size();
  SLUICE_CHECK(!stream.empty() && used_bytes <= plain.payload_bytes());
  const std::size_t size_bytes_min = (plain.size_bytes() + kExpansionMax - 1) / kExpansionMax;
  const std::size_t payload_bytes =
      std::max(kBatchHeaderBytes + used_bytes, size_bytes_min) - kBatchHeaderBytes;

  const auto body = batch.first(batch_bytes_for(payload_bytes)).subspan(kBatchHeaderBytes);
  std::memcpy(body.data(), &head, sizeof head);
  std::memcpy(body.data() + sizeof head, stream.data(), stream.size());
  std::ranges::fill(body.subspan(used_bytes), std::byte{0});
  return BatchView::trusted(
      write_header(batch, plain, codec, payload_bytes, checksum(body.first(payload_bytes))));
}

Result<BatchView> finish_plain(BatchView compressed, std::span<std::byte> plain,
                               std::size_t written_bytes) {
  SLUICE_CHECK(compressed.is_compressed() && plain.size() == plain_size_bytes(compressed));
  const CompressedHead head = head_of(compressed);
  if (written_bytes != head.entries_bytes) return fail(Errc::kBadSize);
  std::ranges::fill(plain.subspan(kBatchHeaderBytes + written_bytes), std::byte{0});
  return BatchView::parse(
      write_header(plain, compressed.header(), Codec::kNone, written_bytes, head.entries_checksum),
      plain.size());
}

}  // namespace sluice
