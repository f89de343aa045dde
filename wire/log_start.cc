#include "wire/log_start.h"

#include <array>
#include <cstring>

#include "wire/gaps.h"
#include "wire/writers.h"

namespace sluice {
namespace {

/// The configuration, the catalogue and the record follow, each with zeros up to a multiple of 8.
struct FieldsHeader {
  std::uint64_t zero;
  std::uint64_t version;
  std::uint32_t configuration_bytes;
  std::uint32_t catalogue_bytes;
  std::uint64_t deleted;
  // From version 4 on:
  std::uint64_t retain_bytes;
  std::uint64_t retain_age_ns;
  // From version 6 on:
  std::uint64_t machine_version;
  // From version 7 on:
  std::uint64_t without_data;
  std::uint64_t has_state;
  // From version 8 on:
  std::uint64_t compacted_from;
  // In version 9:
  std::uint32_t record_bytes;
  std::uint32_t is_counted;
};
constexpr std::uint64_t kFirstFieldsVersion = 3, kRetentionVersion = 4, kStateVersion = 5,
                        kMachineVersion = 6, kCountedVersion = 7, kCompactedVersion = 8,
                        kRecordVersion = 9;
/// By version, from kFirstFieldsVersion on.
constexpr std::array<std::size_t, 7> kFieldsHeaderBytes{32, 48, 48, 56, 72, 80, 88};
static_assert(sizeof(FieldsHeader) == kFieldsHeaderBytes.back());

struct ProducersHeader {
  std::uint64_t zero;  // version 1 has a producer's id here, which is never 0
  std::uint64_t version;
  std::uint64_t data_index, data_term;
};
/// The versions between them are those of the fields.
constexpr std::uint64_t kProducersVersion = 2, kTimedProducersVersion = 102;

constexpr std::size_t round_up_to_word(std::size_t bytes) { return (bytes + 7) & ~std::size_t{7}; }

void put_part(std::vector<std::byte>& out, std::span<const std::byte> bytes) {
  out.insert(out.end(), bytes.begin(), bytes.end());
  out.resize(round_up_to_word(out.size()));
}

std::optional<std::span<const std::byte>> take_part(std::span<const std::byte>& bytes,
                                                    std::size_t size) {
  if (round_up_to_word(size) > bytes.size()) return std::nullopt;
  const auto part = bytes.first(size);
  bytes = bytes.subspan(round_up_to_word(size));
  return part;
}

template <class Fixed>
std::optional<Fixed> take_fixed(std::span<const std::byte>& bytes) {
  const auto part = take_part(bytes, sizeof(Fixed));
  if (!part) return std::nullopt;
  Fixed value{};
  std::memcpy(&value, part->data(), sizeof value);
  return value;
}

std::uint64_t version_for(const StartFields& fields) {
  if (fields.config.needs_record()) return kRecordVersion;
  if (fields.compacted_from != Index{}) return kCompactedVersion;
  if (fields.without_data) return kCountedVersion;
  if (fields.machine_version != 0) return kMachineVersion;
  return fields.has_state ? kStateVersion : kRetentionVersion;
}

}  // namespace

std::vector<std::byte> encode_start_fields(const StartFields& fields) {
  const std::uint64_t version = version_for(fields);
  std::vector<std::uint8_t> record;
  if (version == kRecordVersion) record = encode_config(fields.config.record());
  const FieldsHeader header{0,
                            version,
                            static_cast<std::uint32_t>(fields.configuration.size()),
                            static_cast<std::uint32_t>(fields.catalogue.size()),
                            fields.deleted,
                            fields.config.retention.bytes,
                            fields.config.retention.age_ns,
                            fields.machine_version,
                            fields.without_data.value_or(0),
                            fields.has_state,
                            fields.compacted_from.value(),
                            static_cast<std::uint32_t>(record.size()),
                            fields.without_data.has_value()};
  const std::size_t header_bytes = kFieldsHeaderBytes.at(version - kFirstFieldsVersion);
  std::vector<std::byte> out;
  put_part(out, std::as_bytes(std::span(&header, 1)).first(header_bytes));
  put_part(out, fields.configuration);
  put_part(out, fields.catalogue);
  put_part(out, std::as_bytes(std::span(record)));
  return out;
}

Result<StartFields> take_start_fields(std::span<const std::byte>& bytes) {
  StartFields fields;
  FieldsHeader header{};
  if (bytes.size() < kFieldsHeaderBytes.front()) return fields;
  std::memcpy(&header, bytes.data(), kFieldsHeaderBytes.front());
  const std::uint64_t version = header.version;
  if (header.zero != 0 || version < kFirstFieldsVersion || version > kRecordVersion) return fields;
  const auto head = take_part(bytes, kFieldsHeaderBytes.at(version - kFirstFieldsVersion));
  if (!head) return fail(Errc::kBadSize);
  std::memcpy(&header, head->data(), head->size());

  fields.deleted = header.deleted != 0;
  if (version >= kRetentionVersion)
    fields.config.retention = {header.retain_bytes, header.retain_age_ns};
  fields.has_state = version >= kCountedVersion ? header.has_state != 0 : version >= kStateVersion;
  fields.machine_version = static_cast<std::uint32_t>(header.machine_version);
  if (fields.machine_version != header.machine_version) return fail(Errc::kBadContent);
  if (version >= kRecordVersion ? header.is_counted != 0 : version >= kCountedVersion)
    fields.without_data = header.without_data;
  fields.compacted_from = Index(header.compacted_from);

  const auto configuration = take_part(bytes, header.configuration_bytes);
  const auto catalogue = take_part(bytes, header.catalogue_bytes);
  const auto encoded = take_part(bytes, header.record_bytes);
  if (!configuration || !catalogue || !encoded) return fail(Errc::kBadSize);
  fields.configuration = *configuration;
  fields.catalogue = *catalogue;
  if (version < kRecordVersion) return fields;
  const auto record =
      decode_config({reinterpret_cast<const std::uint8_t*>(encoded->data()), encoded->size()});
  if (!record) return fail(record.error());
  fields.config.apply(*record);
  // A node writes it again, and must be able to read that.
  if (encode_config(fields.config.record()).size() > kConfigRecordBytesMax)
    return fail(Errc::kBadContent);
  return fields;
}

void put_producers_head(std::vector<std::byte>& out, const ProducersHead& head) {
  const ProducersHeader header{0, head.forgotten_ns ? kTimedProducersVersion : kProducersVersion,
                               head.data_index.value(), head.data_term.value()};
  put_part(out, std::as_bytes(std::span(&header, 1)));
  if (head.forgotten_ns) put_part(out, std::as_bytes(std::span(&*head.forgotten_ns, 1)));
}

Result<std::optional<ProducersHead>> take_producers_head(std::span<const std::byte>& bytes) {
  if (bytes.empty()) return std::nullopt;
  ProducersHeader header{};
  if (bytes.size() < sizeof header) return fail(Errc::kBadSize);
  std::memcpy(&header, bytes.data(), sizeof header);
  if (header.zero != 0) return std::nullopt;
  bytes = bytes.subspan(sizeof header);
  ProducersHead head{Index(header.data_index), Term(header.data_term)};
  if (header.version == kProducersVersion) return head;
  if (header.version != kTimedProducersVersion) return fail(Errc::kBadVersion);
  const auto time = take_part(bytes, sizeof(std::uint64_t));
  if (!time) return fail(Errc::kBadSize);
  std::memcpy(&head.forgotten_ns.emplace(), time->data(), time->size());
  return head;
}

std::optional<ProducersHead> producers_head_in(std::span<const std::byte> start) {
  if (!take_start_fields(start)) return std::nullopt;
  return take_producers_head(start).value_or(std::nullopt);
}

bool has_positions(const ProducerRow& row) {
  const ProducerId id(row.id);
  return row.epoch != 0 ? id == kWriterProducer : id == kGapProducer || is_run_producer(id);
}

LastMissing last_missing_in(std::span<const std::byte> start, Index prev_index, Term prev_term) {
  if (!take_start_fields(start)) return {prev_index, prev_term};
  const auto head = take_producers_head(start).value_or(std::nullopt);
  if (!head) return {prev_index, prev_term};
  LastMissing last{head->data_index, head->data_term};
  while (const auto row = take_fixed<ProducerRow>(start)) {
    if (head->forgotten_ns && !take_fixed<std::uint64_t>(start)) break;
    for (std::uint32_t i = 0; i < row->range_count; ++i) {
      const auto range = take_fixed<ProducerRange>(start);
      if (!range) return last;
      const Index end(range->first_index + range->count - 1);
      if (!has_positions(*row) || end < last.index) continue;
      if (Sequence(range->first) == kPlainEntries) {
        last.is_plain = true;
        continue;
      }
      last = {end, end == head->data_index ? head->data_term : Term{},
              Sequence(range->first + range->count - 1)};
    }
  }
  return last;
}

void add_last_missing(std::vector<std::byte>& start, const HistoryStart& history) {
  const std::uint64_t index = history.missing_index.value();
  const std::uint64_t sequence = history.missing_sequence.value();
  if (index == 0 || sequence == 0) return;
  const std::optional<ProducersHead> head = producers_head_in(start);
  if (!head) put_producers_head(start, {history.data_index, history.data_term});
  const auto put = [&](const auto& value) { put_part(start, std::as_bytes(std::span(&value, 1))); };
  put(ProducerRow{kFirstRunProducer.value(), index, sequence, 0, /*range_count=*/1, 0, 0});
  if (head && head->forgotten_ns) put(std::uint64_t{0});
  put(ProducerRange{sequence, index, /*term=*/0, /*count=*/1});
}

}  // namespace sluice
