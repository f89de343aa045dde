#include "tools/postgres/wal_record.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

namespace sluice::postgres {
namespace {

constexpr std::uint64_t kPageBytes = 8192;
constexpr std::uint64_t kPageHeaderBytes = 24;
constexpr std::uint64_t kFirstPageHeaderBytes = 40;  // of a segment
// Of a page's header.
constexpr std::size_t kInfoAt = 2;
constexpr std::uint16_t kContinuesRecord = 1;
constexpr std::size_t kRemainingAt = 16;
/// The least that a record has: its header.
constexpr std::uint32_t kRecordBytesMin = 24;
// Of a record's header.
constexpr std::size_t kPreviousAt = 8;
constexpr std::size_t kRecordInfoAt = 16;
constexpr std::size_t kManagerAt = 17;
constexpr std::size_t kChecksumAt = 20;
/// The manager of transactions, and what its records can be (src/include/access/xact.h): commits
/// and rollbacks, also of prepared transactions.
constexpr std::uint8_t kTransactions = 1;
constexpr unsigned kTransactionKindMask = 0x70;
constexpr std::array<unsigned, 4> kTransactionEnds = {0x00, 0x20, 0x30, 0x40};
// The parts behind the header, by their first byte.
constexpr unsigned kOriginPart = 253;
constexpr unsigned kTopTransactionPart = 252;
constexpr unsigned kShortContent = 255;
/// Microseconds between 1970 and 2000, where PostgreSQL's clock begins.
constexpr std::int64_t kEpochUs = 946'684'800'000'000;

template <class T>
T load(std::span<const std::byte> bytes, std::size_t at) {
  T value;
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return value;
}

std::uint64_t header_bytes(Lsn page, std::uint32_t segment_bytes) {
  return page.value() % segment_bytes == 0 ? kFirstPageHeaderBytes : kPageHeaderBytes;
}

/// Records begin at multiples of 8.
Lsn aligned(Lsn at) { return Lsn((at.value() + 7) / 8 * 8); }

/// `at`, and so many bytes of records behind it: headers of pages lie between them.
Lsn advance(Lsn at, std::uint64_t bytes, std::uint32_t segment_bytes) {
  while (bytes > 0) {
    if (at.value() % kPageBytes == 0) at = at + header_bytes(at, segment_bytes);
    const std::uint64_t part = std::min(bytes, kPageBytes - at.value() % kPageBytes);
    at = at + part;
    bytes -= part;
  }
  return at;
}

}  // namespace

std::optional<Lsn> record_end(Lsn begin, std::span<const std::byte> bytes,
                              std::uint32_t segment_bytes) {
  std::size_t at = 0;
  if (begin.value() % kPageBytes == 0) {
    at = header_bytes(begin, segment_bytes);
    if (bytes.size() < at) return {};
    if ((load<std::uint16_t>(bytes, kInfoAt) & kContinuesRecord) != 0) {
      return advance(begin, load<std::uint32_t>(bytes, kRemainingAt), segment_bytes);
    }
  }
  if (bytes.size() < at + sizeof(std::uint32_t)) return {};
  const auto total = load<std::uint32_t>(bytes, at);
  if (total < kRecordBytesMin) return {};
  return advance(begin + at, total, segment_bytes);
}

std::optional<RecordIdentity> record_identity(Lsn begin, std::span<const std::byte> bytes,
                                              std::uint32_t segment_bytes) {
  std::array<std::byte, kRecordBytesMin> header{};
  Lsn at = begin;
  for (std::byte& byte : header) {
    at = advance(at, 1, segment_bytes);
    if (at - begin > bytes.size()) return {};
    byte = bytes[at - begin - 1];
  }
  return RecordIdentity{Lsn(load<std::uint64_t>(header, kPreviousAt)),
                        load<std::uint32_t>(header, kChecksumAt)};
}

void for_each_record(Lsn begin, std::span<const std::byte> wal, std::uint32_t segment_bytes,
                     const TakeRecord& take) {
  const Lsn end = begin + wal.size();
  const auto is_continued = [&](Lsn page) {
    return (load<std::uint16_t>(wal, page - begin + kInfoAt) & kContinuesRecord) != 0;
  };
  if (wal.size() < kFirstPageHeaderBytes) return;
  Lsn at = begin;
  if (is_continued(begin))
    at = aligned(advance(begin, load<std::uint32_t>(wal, kRemainingAt), segment_bytes));
  while (true) {
    if (at.value() % kPageBytes == 0) at = at + header_bytes(at, segment_bytes);
    if (at + sizeof(std::uint32_t) > end) return;
    std::uint64_t rest = load<std::uint32_t>(wal, at - begin);
    if (rest < kRecordBytesMin) return;  // the rest of a segment that was ended early has zeros
    const Lsn record = at;
    std::vector<std::byte> head;
    while (rest > 0) {
      if (at.value() % kPageBytes == 0) {
        if (at + header_bytes(at, segment_bytes) > end) return;
        // The server stopped here, and began a new record when it had started again.
        if (!is_continued(at)) break;
        at = at + header_bytes(at, segment_bytes);
      }
      const std::uint64_t part = std::min(rest, kPageBytes - at.value() % kPageBytes);
      if (at + part > end) return;
      const auto bytes = wal.subspan(at - begin, part);
      const std::size_t missing = std::min(bytes.size(), kRecordPeekBytes - head.size());
      head.insert(head.end(), bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(missing));
      at = at + part;
      rest -= part;
    }
    if (rest == 0) take(record, head);
    at = aligned(at);
  }
}

std::optional<std::int64_t> transaction_end_us(std::span<const std::byte> head) {
  if (head.size() < kRecordPeekBytes / 2) return {};
  if (std::to_integer<std::uint8_t>(head[kManagerAt]) != kTransactions) return {};
  const unsigned kind = std::to_integer<unsigned>(head[kRecordInfoAt]) & kTransactionKindMask;
  if (std::ranges::find(kTransactionEnds, kind) == kTransactionEnds.end()) return {};
  // Two optional parts come before the content, which begins with the time.
  std::size_t at = kRecordBytesMin;
  if (std::to_integer<unsigned>(head[at]) == kOriginPart) at += 3;
  if (std::to_integer<unsigned>(head[at]) == kTopTransactionPart) at += 5;
  at += std::to_integer<unsigned>(head[at]) == kShortContent ? 2u : 5u;
  if (at + sizeof(std::int64_t) > head.size()) return {};
  return load<std::int64_t>(head, at) + kEpochUs;
}

}  // namespace sluice::postgres
