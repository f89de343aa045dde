#include "wire/config_record.h"

#include <cstring>
#include <string_view>
#include <utility>

#include "wire/group_config_generated.h"
#include "wire/printable.h"

namespace sluice {
namespace {

using ByteVector = flatbuffers::Vector<std::uint8_t>;

constexpr std::uint16_t kKnownFields = 3;

bool is_valid_text(std::string_view text) {
  if (text.size() > GroupOwner::kTextBytesMax) return false;
  while (!text.empty()) {
    const std::size_t size = printable_character_bytes(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

/// Returns false if one of them is no vector of bytes. Precondition: the table is verified.
bool read_unknown_fields(const flatbuffers::Table& table, flatbuffers::Verifier& verifier,
                         UnknownFields& fields) {
  const auto end = flatbuffers::ReadScalar<flatbuffers::voffset_t>(table.GetVTable());
  std::size_t size_bytes = 0;
  for (std::uint16_t field = kKnownFields; flatbuffers::FieldIndexToOffset(field) < end; ++field) {
    const flatbuffers::voffset_t offset = flatbuffers::FieldIndexToOffset(field);
    if (!table.VerifyOffset(verifier, offset)) return false;
    const auto* const bytes = table.GetPointer<const ByteVector*>(offset);
    if (bytes == nullptr) continue;
    if (!verifier.VerifyVector(bytes)) return false;
    size_bytes += bytes->size();  // several fields could share one vector
    if (size_bytes > kConfigRecordBytesMax) return false;
    fields[field].assign(bytes->data(), bytes->data() + bytes->size());
  }
  return true;
}

}  // namespace

void StoredConfig::apply(const ConfigRecord& record) {
  if (record.owner) owner = *record.owner;
  if (record.retention) retention = *record.retention;
  for (const auto& [field, bytes] : record.unknown) unknown[field] = bytes;
}

std::vector<std::uint8_t> encode_config(const ConfigRecord& record) {
  flatbuffers::FlatBufferBuilder out;
  const auto text = [&](const std::string& value) {
    return value.empty() ? 0 : out.CreateString(value);
  };
  flatbuffers::Offset<wire::GroupOwner> owner;
  if (record.owner) {
    const auto name = text(record.owner->name);
    const auto topic = text(record.owner->topic);
    owner = wire::CreateGroupOwner(out, std::to_underlying(record.owner->kind), name, topic,
                                   record.owner->partition);
  }
  flatbuffers::Offset<wire::GroupOptions> options;
  if (record.options) {
    options = wire::CreateGroupOptions(out, record.options->writer_only,
                                       record.options->consumer_bytes_max);
  }
  std::map<std::uint16_t, flatbuffers::Offset<ByteVector>> unknown;
  for (const auto& [field, bytes] : record.unknown) unknown[field] = out.CreateVector(bytes);

  wire::GroupConfigBuilder config(out);
  if (record.retention) {
    const wire::GroupRetention retention(record.retention->bytes, record.retention->age_ns);
    config.add_retention(&retention);
  }
  config.add_owner(owner);
  config.add_options(options);
  for (const auto& [field, bytes] : unknown)
    out.AddOffset(flatbuffers::FieldIndexToOffset(field), bytes);
  wire::FinishGroupConfigBuffer(out, config.Finish());
  return {out.GetBufferPointer(), out.GetBufferPointer() + out.GetSize()};
}

Result<ConfigRecord> decode_config(std::span<const std::uint8_t> bytes) {
  if (bytes.empty() || bytes.size() > kConfigRecordBytesMax) return fail(Errc::kBadContent);
  std::vector<std::uint64_t> aligned((bytes.size() + 7) / 8);
  std::memcpy(aligned.data(), bytes.data(), bytes.size());
  flatbuffers::Verifier verifier(reinterpret_cast<const std::uint8_t*>(aligned.data()),
                                 bytes.size());
  if (!wire::VerifyGroupConfigBuffer(verifier)) return fail(Errc::kBadContent);
  const wire::GroupConfig& config = *wire::GetGroupConfig(aligned.data());
  ConfigRecord record;
  if (const wire::GroupOwner* const owner = config.owner()) {
    record.owner = {static_cast<GroupOwner::Kind>(owner->kind()),
                    flatbuffers::GetString(owner->name()), flatbuffers::GetString(owner->topic()),
                    owner->partition()};
    if (!has_valid_texts(*record.owner)) return fail(Errc::kBadContent);
  }
  if (const wire::GroupRetention* const retention = config.retention()) {
    if (reinterpret_cast<std::uintptr_t>(retention) % alignof(wire::GroupRetention) != 0)
      return fail(Errc::kBadContent);
    record.retention = {retention->bytes(), retention->age_ns()};
  }
  if (const wire::GroupOptions* const options = config.options())
    record.options = {options->writer_only(), options->consumer_bytes_max()};
  if (!read_unknown_fields(*flatbuffers::GetRoot<flatbuffers::Table>(aligned.data()), verifier,
                           record.unknown)) {
    return fail(Errc::kBadContent);
  }
  return record;
}

GroupConfig config_in(const ConfigRecord& record) {
  return {record.owner.value_or(GroupOwner{}), record.retention.value_or(Retention{}),
          record.options.value_or(GroupOptions{})};
}

bool has_valid_texts(const GroupOwner& owner) {
  return is_valid_text(owner.name) && is_valid_text(owner.topic);
}

}  // namespace sluice
