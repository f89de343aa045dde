#include "wire/batch.h"

#ifndef SLUICE_FUZZING
#define XXH_INLINE_ALL  // for the header, whose size is constant
#include <xxhash.h>
#endif

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <limits>

#include "wire/check.h"
#include "wire/checksum.h"
#include "wire/compressed_batch.h"

namespace sluice {
namespace {

static_assert(std::endian::native == std::endian::little, "the formats are read in place");

constexpr std::size_t kLengthBytes = sizeof(std::uint32_t);
constexpr std::size_t kHeaderChecksumOffset = 8;
constexpr std::size_t kBatchBytesMax = std::numeric_limits<std::uint32_t>::max() & ~std::size_t{7};

constexpr std::size_t padded(std::size_t bytes) { return (bytes + 7) & ~std::size_t{7}; }

bool is_aligned(const std::byte* at) { return reinterpret_cast<std::uintptr_t>(at) % 8 == 0; }

std::uint32_t load_length(const std::byte* at) {
  std::uint32_t length;
  std::memcpy(&length, at, kLengthBytes);
  return length;
}

const wire::BatchHeader& header_of(std::span<const std::byte> bytes) {
  return *reinterpret_cast<const wire::BatchHeader*>(bytes.data());
}

wire::BatchHeader& header_of(std::span<std::byte> bytes) {
  return *reinterpret_cast<wire::BatchHeader*>(bytes.data());
}

[[gnu::flatten]] std::uint64_t checksum_of_header(std::span<const std::byte> batch) {
  // As header_checksum(), with sizes that the compiler knows.
  std::array<std::byte, kBatchHeaderBytes> header;
  std::memcpy(header.data(), batch.data(), header.size());
  std::memset(header.data() + kHeaderChecksumOffset, 0, sizeof(std::uint64_t));
#ifdef SLUICE_FUZZING
  return checksum(header);  // the fuzzer replaces it, so that its mutations pass
#else
  return XXH3_64bits(header.data(), header.size());
#endif
}

/// Size of the batch that the header at the front claims, once that size can be true.
Result<std::size_t> claimed_size(std::span<const std::byte> bytes, std::size_t size_bytes_max) {
  if (bytes.size() < kBatchHeaderBytes) return fail(Errc::kTruncated);
  SLUICE_CHECK(is_aligned(bytes.data()));
  const wire::BatchHeader& header = header_of(bytes);
  if (header.magic() != kBatchMagic) return fail(Errc::kBadMagic);
  if (header.version() == 0 || header.version() > kBatchVersionMax) return fail(Errc::kBadVersion);
  const std::size_t size = header.size_bytes();
  if (size > size_bytes_max) return fail(Errc::kTooLarge);
  if (size != kBatchHeaderBytes + padded(header.payload_bytes())) return fail(Errc::kBadSize);
  if (size > bytes.size()) return fail(Errc::kTruncated);
  return size;
}

constexpr bool overflows(std::uint64_t first, std::uint32_t count) {
  return first > std::numeric_limits<std::uint64_t>::max() - count;
}

/// Flags and kind of version 2. The kinds of version 1 keep their meaning in it.
bool kind_and_flags_make_sense(const wire::BatchHeader& header) {
  const bool second = header.version() >= 2;
  switch (static_cast<BatchKind>(header.kind())) {
    case BatchKind::kData: {
      if ((header.flags() & ~kFlagCompressionMask) == 0) {
        return header.flags() != kFlagCompressionMask;
      }
      const std::uint16_t allowed = second ? kFlagOpaque | kFlagCodecMask : 0;
      const auto codec = static_cast<Codec>((header.flags() & kFlagCodecMask) >> 1);
      return (header.flags() & ~allowed) == 0 && codec <= Codec::kZstd;
    }
    case BatchKind::kNoop:
    case BatchKind::kTrim:
      return header.flags() == 0;
    case BatchKind::kConfiguration:
    case BatchKind::kCatalogue:
      return second && header.flags() == 0 && header.producer() == 0 && header.entry_count() == 1;
    case BatchKind::kEpoch:
      return second && (header.flags() & ~kFlagFence) == 0 && header.producer() != 0 &&
             header.entry_count() == 1 && header.payload_bytes() == kLengthBytes;
  }
  return false;
}

/// With version 2 a producer has an id and an epoch, or there is none.
bool producer_makes_sense(const wire::BatchHeader& header) {
  if (header.version() == 1 || header.producer() == 0) return true;
  return (header.producer() & kProducerIdMax) != 0 && header.producer() >> 48 != 0;
}

bool header_makes_sense(const wire::BatchHeader& header) {
  if (header.entry_count() == 0 || !kind_and_flags_make_sense(header)) return false;
  return producer_makes_sense(header) && !overflows(header.first_index(), header.entry_count()) &&
         !overflows(header.first_sequence(), header.entry_count());
}

/// `count` entries fill `payload` exactly.
bool entries_fill(std::span<const std::byte> payload, std::uint32_t count) {
  for (; count > 0; --count) {
    if (payload.size() < kLengthBytes) return false;
    const std::size_t length = load_length(payload.data());
    if (payload.size() - kLengthBytes < length) return false;
    payload = payload.subspan(kLengthBytes + length);
  }
  return payload.empty();
}

/// Entries of their own length each, or records that only the application can tell apart.
bool payload_makes_sense(BatchView batch) {
  if (batch.is_compressed()) return compressed_payload_makes_sense(batch);
  if (!batch.is_atomic()) return entries_fill(batch.payload(), batch.entry_count());
  return !batch.payload().empty() && batch.entry_count() <= kAtomicEntriesMax;
}

bool padding_is_zero(std::span<const std::byte> batch) {
  const std::size_t padding = batch.size() - kBatchHeaderBytes - header_of(batch).payload_bytes();
  std::uint64_t last = 0;  // little-endian, as all numbers here
  std::memcpy(&last, batch.data() + batch.size() - sizeof last, sizeof last);
  return padding == 0 || last >> (8 * (sizeof last - padding)) == 0;
}

}  // namespace

Result<BatchView> BatchView::parse(std::span<const std::byte> bytes, std::size_t size_bytes_max) {
  const Result<std::size_t> size = claimed_size(bytes, size_bytes_max);
  if (!size) return fail(size.error());
  const BatchView batch(bytes.first(*size));
  const wire::BatchHeader& header = header_of(batch.bytes());
  if (checksum_of_header(batch.bytes()) != header.header_checksum()) {
    return fail(Errc::kBadChecksum);
  }
  if (!header_makes_sense(header)) return fail(Errc::kBadContent);
  if (checksum(batch.payload()) != header.payload_checksum()) return fail(Errc::kBadChecksum);
  if (!payload_makes_sense(batch)) return fail(Errc::kBadContent);
  if (!padding_is_zero(batch.bytes())) return fail(Errc::kBadContent);
  return batch;
}

Result<BatchView> BatchView::parse_sealed(std::span<const std::byte> bytes,
                                          std::size_t size_bytes_max) {
  const Result<BatchView> batch = parse(bytes, size_bytes_max);
  if (!batch) return batch;
  // Terms and indexes count from 1: zeros are those of a batch that nobody sealed.
  if (batch->term() == Term(0) || batch->first_index() == Index(0)) {
    return fail(Errc::kBadContent);
  }
  return batch;
}

BatchView BatchView::trusted(std::span<const std::byte> bytes) {
  SLUICE_CHECK(bytes.size() >= kBatchHeaderBytes && is_aligned(bytes.data()));
  SLUICE_CHECK(header_of(bytes).magic() == kBatchMagic);
  SLUICE_CHECK(header_of(bytes).size_bytes() <= bytes.size());
  return BatchView(bytes.first(header_of(bytes).size_bytes()));
}

std::span<const std::byte> BatchView::Iterator::operator*() const {
  return {at_ + kLengthBytes, load_length(at_)};
}

BatchView::Iterator& BatchView::Iterator::operator++() {
  at_ += kLengthBytes + load_length(at_);
  return *this;
}

BatchView::Iterator BatchView::begin() const {
  if (header().flags() == 0) return Iterator(payload().data());
  SLUICE_CHECK(!is_compressed());
  return is_atomic() ? end() : Iterator(payload().data());
}

BatchView::Iterator BatchView::end() const { return Iterator(payload().data() + payload().size()); }

void seal_batch(std::span<std::byte> bytes, const Seal& seal) {
  SLUICE_CHECK(bytes.size() >= kBatchHeaderBytes && is_aligned(bytes.data()));
  wire::BatchHeader& header = header_of(bytes);
  SLUICE_CHECK(header.magic() == kBatchMagic && header.entry_count() > 0);
  SLUICE_CHECK(seal.term.value() > 0 && seal.first_index.value() > 0);
  SLUICE_CHECK(!overflows(seal.first_index.value(), header.entry_count()));
  header.mutate_term(seal.term.value());
  header.mutate_first_index(seal.first_index.value());
  header.mutate_previous_checksum(seal.previous_checksum);
  header.mutate_timestamp_ns(seal.timestamp_ns);
  header.mutate_header_checksum(checksum_of_header(bytes));
}

BatchBuilder::BatchBuilder(std::span<std::byte> buffer, const Options& options)
    : buffer_(buffer.first(std::min(buffer.size(), kBatchBytesMax))), options_(options) {
  SLUICE_CHECK(is_aligned(buffer.data()));
}

bool BatchBuilder::set_atomic(std::span<const std::byte> payload, std::uint32_t entry_count,
                              Codec codec) {
  SLUICE_CHECK(entry_count_ == 0 && options_.kind == BatchKind::kData);
  SLUICE_CHECK(!payload.empty() && entry_count > 0 && entry_count <= kAtomicEntriesMax);
  if (payload.size() > buffer_.size()) return false;
  if (kBatchHeaderBytes + padded(payload.size()) > buffer_.size()) return false;
  std::memcpy(buffer_.data() + kBatchHeaderBytes, payload.data(), payload.size());
  payload_bytes_ = payload.size();
  entry_count_ = entry_count;
  flags_ = static_cast<std::uint16_t>(kFlagOpaque | static_cast<unsigned>(codec) << 1);
  return true;
}

bool BatchBuilder::append(std::span<const std::byte> entry) {
  SLUICE_CHECK(flags_ == 0);
  if (entry.size() > buffer_.size()) return false;
  const std::size_t payload_bytes = payload_bytes_ + kLengthBytes + entry.size();
  if (kBatchHeaderBytes + padded(payload_bytes) > buffer_.size()) return false;

  std::byte* at = buffer_.data() + kBatchHeaderBytes + payload_bytes_;
  const auto length = static_cast<std::uint32_t>(entry.size());
  std::memcpy(at, &length, kLengthBytes);
  if (length > 0) std::memcpy(at + kLengthBytes, entry.data(), length);
  payload_bytes_ = payload_bytes;
  ++entry_count_;
  return true;
}

std::size_t BatchBuilder::size_bytes() const { return kBatchHeaderBytes + padded(payload_bytes_); }

BatchView BatchBuilder::finish() {
  SLUICE_CHECK(entry_count_ > 0);
  SLUICE_CHECK(!overflows(options_.first_sequence.value(), entry_count_));
  const bool has_epoch = options_.epoch != kNoEpoch;
  SLUICE_CHECK(!has_epoch ||
               (options_.producer != kNoProducer && options_.producer.value() <= kProducerIdMax));
  if (options_.fence) flags_ |= kFlagFence;
  const std::size_t size = size_bytes();
  const std::size_t payload_end = kBatchHeaderBytes + payload_bytes_;
  std::memset(buffer_.data() + payload_end, 0, size - payload_end);
  std::memset(buffer_.data(), 0, kBatchHeaderBytes);

  wire::BatchHeader& header = header_of(buffer_);
  header.mutate_magic(kBatchMagic);
  const bool is_new_kind =
      options_.kind == BatchKind::kConfiguration || options_.kind == BatchKind::kCatalogue;
  header.mutate_version(has_epoch || flags_ != 0 || is_new_kind ? 2 : 1);
  header.mutate_kind(static_cast<std::uint8_t>(options_.kind));
  header.mutate_flags(flags_);
  header.mutate_payload_checksum(checksum(buffer_.subspan(kBatchHeaderBytes, payload_bytes_)));
  header.mutate_cluster(options_.cluster.value());
  header.mutate_producer(std::uint64_t{options_.epoch.value()} << 48 | options_.producer.value());
  header.mutate_first_sequence(options_.first_sequence.value());
  header.mutate_group(options_.group.value());
  header.mutate_entry_count(entry_count_);
  header.mutate_size_bytes(static_cast<std::uint32_t>(size));
  header.mutate_payload_bytes(static_cast<std::uint32_t>(payload_bytes_));
  header.mutate_header_checksum(checksum_of_header(buffer_));
  return BatchView::trusted(buffer_.first(size));
}

std::size_t BatchBuilder::size_for(std::size_t entry_bytes) {
  return kBatchHeaderBytes + padded(kLengthBytes + entry_bytes);
}

}  // namespace sluice
