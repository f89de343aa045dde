#include "tools/commands/kafka/new_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "tools/listeners/kafka/protocol/record_batch.h"
#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::tools {
namespace {

void check_record_fields(const InputJson& object, std::initializer_list<std::string_view> known) {
  if (!object.is_object()) throw UsageError("a record and each header must be a JSON object");
  for (const auto& [name, value] : object.items()) {
    if (std::ranges::find(known, name) == known.end())
      throw UsageError(fmt::format("\"{}\" is not a field of a record", name));
  }
}

/// Reads the field `name`, or `name`_base64.
NewRecord::Bytes record_field(const InputJson& object, const std::string& name) {
  const std::string encoded = name + "_base64";
  const bool is_encoded = object.contains(encoded);
  if (is_encoded && object.contains(name))
    throw UsageError(fmt::format(R"(give "{}" or "{}", not both)", name, encoded));
  const auto found = object.find(is_encoded ? encoded : name);
  if (found == object.end() || found->is_null()) return std::nullopt;
  if (!found->is_string()) throw UsageError(fmt::format("\"{}\" must be a string", found.key()));
  if (!is_encoded) return found->get<std::string>();
  NewRecord::Bytes bytes = base64_decode(found->get_ref<const std::string&>());
  if (!bytes) throw UsageError(fmt::format("\"{}\" is not base64 with padding", encoded));
  return bytes;
}

NewRecord record_of_json(const InputJson& object) {
  constexpr std::uint64_t kTimeMsMax = 1ull << 62;
  check_record_fields(object, {"partition", "offset", "time_ms", "key", "key_base64", "value",
                               "value_base64", "headers"});
  // In a compacted topic, a forgotten value would delete the key.
  if (!object.contains("value") && !object.contains("value_base64"))
    throw UsageError(R"(a record needs "value" or "value_base64"; null makes a tombstone)");
  NewRecord record{record_field(object, "key"), record_field(object, "value")};
  if (const auto time = object.find("time_ms"); time != object.end() && *time != -1) {
    if (!time->is_number_unsigned() || time->get<std::uint64_t>() > kTimeMsMax)
      throw UsageError("\"time_ms\" must be a whole number of milliseconds since 1970");
    record.time_ms = time->get<std::int64_t>();
  }
  if (const auto partition = object.find("partition"); partition != object.end()) {
    if (!partition->is_number_unsigned())
      throw UsageError("\"partition\" must be a whole number from 0");
    record.partition = partition->get<std::size_t>();
  }
  const auto headers = object.find("headers");
  if (headers == object.end()) return record;
  if (!headers->is_array() || std::ssize(*headers) > kafka::RecordReader::kHeadersMax)
    throw UsageError("\"headers\" must be an array of at most 65,536 headers");
  for (const InputJson& header : *headers) {
    check_record_fields(header, {"key", "key_base64", "value", "value_base64"});
    NewRecord::Bytes key = record_field(header, "key");
    if (!key) throw UsageError("a header needs a \"key\"");
    record.headers.emplace_back(*std::move(key), record_field(header, "value"));
  }
  return record;
}

void put_zigzag(std::string& out, std::int64_t value) {
  auto rest = (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
  for (; rest >= 0x80; rest >>= 7) out += static_cast<char>(rest | 0x80);
  out += static_cast<char>(rest);
}

void put_sized(std::string& out, std::optional<std::string_view> bytes) {
  put_zigzag(out, bytes ? std::ssize(*bytes) : -1);
  out += bytes.value_or("");
}

}  // namespace

std::expected<NewRecord, std::string> parse_record_line(std::string_view line) try {
  return record_of_json(InputJson::parse(line, nullptr, /*allow_exceptions=*/false));
} catch (const UsageError& mistake) {
  return std::unexpected(mistake.what());
}

/// It is MurmurHash2 with Kafka's seed.
std::size_t partition_of_key(std::string_view key, std::size_t partitions) {
  constexpr std::uint32_t kSeed = 0x9747'b28c, kFactor = 0x5bd1'e995;
  const auto little_endian = [](std::string_view bytes) {
    std::uint32_t word = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i)
      word |= std::uint32_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
    return word;
  };
  std::uint32_t hash = kSeed ^ static_cast<std::uint32_t>(key.size());
  for (; key.size() >= 4; key.remove_prefix(4)) {
    const std::uint32_t word = little_endian(key.substr(0, 4)) * kFactor;
    hash = (hash * kFactor) ^ ((word ^ (word >> 24)) * kFactor);
  }
  if (!key.empty()) hash = (hash ^ little_endian(key)) * kFactor;
  hash = (hash ^ (hash >> 13)) * kFactor;
  return ((hash ^ (hash >> 15)) & 0x7fff'ffff) % partitions;
}

bool NewBatch::add(const NewRecord& record, std::size_t bytes_max) {
  const std::int64_t time_ms = record.time_ms.value_or(0);
  if (records_ == 0) base_time_ms_ = max_time_ms_ = time_ms;
  std::string fields(1, '\0');  // the attributes
  put_zigzag(fields, time_ms - base_time_ms_);
  put_zigzag(fields, records_);
  put_sized(fields, record.key);
  put_sized(fields, record.value);
  put_zigzag(fields, std::ssize(record.headers));
  for (const auto& [key, value] : record.headers) {
    put_sized(fields, key);
    put_sized(fields, value);
  }
  const std::size_t size_before = body_.size();
  put_sized(body_, fields);
  if (kafka::RecordBatch::kHeaderBytes + body_.size() > bytes_max) {
    body_.resize(size_before);
    return false;
  }
  max_time_ms_ = std::max(max_time_ms_, time_ms);
  ++records_;
  return true;
}

std::string NewBatch::bytes(std::optional<std::int64_t> append_time_ms) const {
  return kafka::make_batch(
      {.attributes = append_time_ms ? kafka::RecordBatch::kLogAppendTime : std::uint16_t{0},
       .base_time_ms = base_time_ms_,
       .max_time_ms = append_time_ms.value_or(max_time_ms_),
       .records = records_},
      body_);
}

}  // namespace sluice::tools
