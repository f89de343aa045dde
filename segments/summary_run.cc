#include "segments/summary_run.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

struct RunHeader {
  std::uint64_t checksum;  // of this header with this field zero, and of the batches
  std::uint32_t batches_bytes;
  std::uint32_t zero;
};

/// Reads zeros behind the end, and remembers that.
class NumberReader {
 public:
  explicit NumberReader(std::span<const std::byte> bytes) : rest_(bytes) {}

  std::uint64_t fixed() {
    std::uint64_t number = 0;
    failed_ |= rest_.size() < sizeof number;
    if (failed_) return 0;
    std::memcpy(&number, rest_.data(), sizeof number);
    rest_ = rest_.subspan(sizeof number);
    return number;
  }
  std::uint64_t number(std::uint64_t most = std::numeric_limits<std::uint64_t>::max()) {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = std::to_integer<std::uint64_t>(rest_.front());
      rest_ = rest_.subspan(1);
      number |= (byte & 0x7F) << shift;
      if (byte >= 0x80) continue;
      if (number <= most) return number;
      break;
    }
    failed_ = true;
    return 0;
  }
  [[nodiscard]] bool read_all() const { return !failed_ && rest_.empty(); }

 private:
  std::span<const std::byte> rest_;
  bool failed_ = false;
};

BatchFacts behind(BatchFacts facts, std::uint32_t entry_count) {
  if (facts.producer != kNoProducer) facts.first_sequence = facts.first_sequence + entry_count;
  return facts;
}

Result<RunBatches> read_batches(NumberReader in, const GroupIndex::Entry& run) {
  constexpr std::uint64_t kMax32 = std::numeric_limits<std::uint32_t>::max();
  RunBatches batches;
  batches.entries.reserve(run.folded);
  batches.facts.reserve(run.folded);
  GroupIndex::Entry entry = run;
  entry.folded = 0;
  BatchFacts facts{.producer = {}, .first_sequence = {}, .kind = BatchKind::kData};
  std::uint64_t end = 0, bytes = 0;
  for (std::uint32_t i = 0; i < run.folded; ++i) {
    entry.header_checksum = in.fixed();
    const std::uint64_t offset = end + 8 * in.number(kMax32);
    const std::uint64_t size = 8 * in.number(kMax32);
    entry.location.seq = entry.location.seq + in.number();
    const std::uint64_t count = in.number(2 * kMax32 + 1);
    if (count % 2 == 1) {
      facts.producer = ProducerId(in.number());
      facts.epoch = ProducerEpoch(static_cast<std::uint16_t>(in.number(0xFFFF)));
      facts.first_sequence = Sequence(in.number());
    }
    end = offset + size;
    bytes += size;
    if (end > kMax32 || size < kBatchHeaderBytes || count < 2 || entry.location.seq == ChunkSeq{}) {
      return fail(Errc::kBadContent);
    }
    entry.location.offset = static_cast<std::uint32_t>(offset);
    entry.location.size_bytes = static_cast<std::uint32_t>(size);
    entry.entry_count = static_cast<std::uint32_t>(count / 2);
    batches.entries.push_back(entry);
    batches.facts.push_back(facts);
    facts = behind(facts, entry.entry_count);
    entry.first_index = entry.last_index().next();
  }
  const bool is_this_run = in.read_all() && entry.header_checksum == run.header_checksum &&
                           entry.first_index == run.last_index().next() &&
                           bytes == run.location.size_bytes;
  if (!is_this_run) return fail(Errc::kBadContent);
  return batches;
}

}  // namespace

void RunWriter::grow() { batches_.resize(std::max<std::size_t>(256, 2 * batches_.size())); }

std::size_t RunWriter::size_bytes() const { return sizeof(RunHeader) + (used_ + 7) / 8 * 8; }

void RunWriter::write(std::span<std::byte> out) const {
  SLUICE_CHECK(out.size() == size_bytes());
  const auto batches = std::span(batches_).first(used_);
  RunHeader header{0, static_cast<std::uint32_t>(used_), 0};
  header.checksum = header_checksum(std::as_bytes(std::span(&header, 1)), 0, batches);
  std::memcpy(out.data(), &header, sizeof header);
  const auto end = std::ranges::copy(batches, out.begin() + sizeof header).out;
  std::fill(end, out.end(), std::byte{0});
}

std::size_t run_bytes_max(std::uint32_t batch_count) {
  return sizeof(RunHeader) + batch_count * RunWriter::kBatchBytesMax;
}

Result<RunBatches> read_run(std::span<const std::byte> bytes, const GroupIndex::Entry& run) {
  SLUICE_CHECK(run.folded != 0);
  RunHeader header;
  if (bytes.size() < sizeof header) return fail(Errc::kTruncated);
  std::memcpy(&header, bytes.data(), sizeof header);
  if (bytes.size() - sizeof header < header.batches_bytes) return fail(Errc::kTruncated);
  const auto batches = bytes.subspan(sizeof header, header.batches_bytes);
  if (header_checksum(bytes.first(sizeof header), 0, batches) != header.checksum) {
    return fail(Errc::kBadChecksum);
  }
  return read_batches(NumberReader(batches), run);
}

}  // namespace sluice::segments
