#include "wire/config_record.h"

#include <cstring>
#include <string_view>
#include <utility>

#include "wire/group_config_generated.h"
#include "wire/printable.h"

namespace sluice {
namespace {

using ByteVector = flatbuffers::Vector<std::uint8_t>;

constexpr std::uint16_t kKnownFields = 7;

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

std::vector<std::uint8_t> encode_tenure(const TenureRecord& tenure) {
  flatbuffers::FlatBufferBuilder out;
  const auto owner = tenure.owner.empty() ? 0 : out.CreateString(tenure.owner);
  const auto user = tenure.holder.user.empty() ? 0 : out.CreateString(tenure.holder.user);
  out.Finish(wire::CreateGroupTenure(out, tenure.last_token, tenure.token, owner, user,
                                     tenure.holder.session, tenure.lease_ms, tenure.opening.value(),
                                     tenure.previous.value()));
  return {out.GetBufferPointer(), out.GetBufferPointer() + out.GetSize()};
}

std::optional<TenureRecord> decode_tenure(const ByteVector& bytes) {
  std::vector<std::uint64_t> aligned(bytes.size() / 8 + 1);
  std::memcpy(aligned.data(), bytes.data(), bytes.size());
  flatbuffers::Verifier verifier(reinterpret_cast<const std::uint8_t*>(aligned.data()),
                                 bytes.size());
  if (!verifier.VerifyBuffer<wire::GroupTenure>(nullptr)) return std::nullopt;
  const auto& tenure = *flatbuffers::GetRoot<wire::GroupTenure>(aligned.data());
  if (!is_valid_text(flatbuffers::GetStringView(tenure.owner()))) return std::nullopt;
  return TenureRecord{.last_token = tenure.last_token(),
                      .token = tenure.token(),
                      .owner = flatbuffers::GetString(tenure.owner()),
                      .holder = {flatbuffers::GetString(tenure.user()), tenure.session()},
                      .lease_ms = tenure.lease_ms(),
                      .opening = Sequence(tenure.opening()),
                      .previous = Sequence(tenure.previous())};
}

std::vector<std::uint8_t> encode_naming(const Naming& naming) {
  std::vector<std::uint8_t> bytes(sizeof naming.version);
  std::memcpy(bytes.data(), &naming.version, sizeof naming.version);
  for (const char letter : naming.name) bytes.push_back(static_cast<std::uint8_t>(letter));
  return bytes;
}

std::optional<Naming> decode_naming(const ByteVector& bytes) {
  Naming naming;
  if (bytes.size() < sizeof naming.version) return std::nullopt;
  std::memcpy(&naming.version, bytes.data(), sizeof naming.version);
  naming.name.assign(bytes.data() + sizeof naming.version, bytes.data() + bytes.size());
  if (naming.version == 0 || (!naming.name.empty() && !is_group_name(naming.name)))
    return std::nullopt;
  return naming;
}

template <class Value>
flatbuffers::Offset<ByteVector> encode_fixed(flatbuffers::FlatBufferBuilder& out,
                                             const std::optional<Value>& value) {
  if (!value) return 0;
  return out.CreateVector(reinterpret_cast<const std::uint8_t*>(&*value), sizeof *value);
}

/// Returns false if the field has another size.
template <class Value>
bool decode_fixed(const ByteVector* bytes, std::optional<Value>& value) {
  if (bytes == nullptr) return true;
  if (bytes->size() != sizeof(Value)) return false;
  std::memcpy(static_cast<void*>(&value.emplace()), bytes->data(), sizeof(Value));
  return true;
}

}  // namespace

ConfigRecord StoredConfig::record() const {
  ConfigRecord all{.owner = owner, .local = local, .start = start, .unknown = unknown};
  if (tenure.last_token != 0) all.tenure = tenure;
  if (naming.version != 0) all.naming = naming;
  return all;
}

void StoredConfig::apply(const ConfigRecord& record) {
  if (record.owner) owner = *record.owner;
  if (record.retention) retention = *record.retention;
  if (record.tenure) tenure = *record.tenure;
  if (record.naming) naming = *record.naming;
  if (record.local) local = record.local;
  if (record.start) start = record.start;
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
                                   record.owner->partition, record.owner->copies_min);
  }
  flatbuffers::Offset<wire::GroupOptions> options;
  if (record.options) {
    options = wire::CreateGroupOptions(out, record.options->writer_only,
                                       record.options->consumer_bytes_max);
  }
  const auto tenure = record.tenure ? out.CreateVector(encode_tenure(*record.tenure)) : 0;
  const auto naming = record.naming ? out.CreateVector(encode_naming(*record.naming)) : 0;
  const auto local = encode_fixed(out, record.local);
  const auto start = encode_fixed(out, record.start);
  std::map<std::uint16_t, flatbuffers::Offset<ByteVector>> unknown;
  for (const auto& [field, bytes] : record.unknown) unknown[field] = out.CreateVector(bytes);

  wire::GroupConfigBuilder config(out);
  if (record.retention) {
    const wire::GroupRetention retention(record.retention->bytes, record.retention->age_ns);
    config.add_retention(&retention);
  }
  config.add_owner(owner);
  config.add_options(options);
  config.add_tenure(tenure);
  config.add_naming(naming);
  config.add_local(local);
  config.add_start(start);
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
                    owner->partition(), owner->copies_min()};
    if (!has_valid_texts(*record.owner)) return fail(Errc::kBadContent);
  }
  if (const wire::GroupRetention* const retention = config.retention()) {
    if (reinterpret_cast<std::uintptr_t>(retention) % alignof(wire::GroupRetention) != 0)
      return fail(Errc::kBadContent);
    record.retention = {retention->bytes(), retention->age_ns()};
  }
  if (const wire::GroupOptions* const options = config.options())
    record.options = {options->writer_only(), options->consumer_bytes_max()};
  if (config.tenure() != nullptr) {
    record.tenure = decode_tenure(*config.tenure());
    if (!record.tenure) return fail(Errc::kBadContent);
  }
  if (config.naming() != nullptr) {
    record.naming = decode_naming(*config.naming());
    if (!record.naming) return fail(Errc::kBadContent);
  }
  if (!decode_fixed(config.local(), record.local) || !decode_fixed(config.start(), record.start))
    return fail(Errc::kBadContent);
  if (!read_unknown_fields(*flatbuffers::GetRoot<flatbuffers::Table>(aligned.data()), verifier,
                           record.unknown)) {
    return fail(Errc::kBadContent);
  }
  return record;
}

GroupConfig config_in(const ConfigRecord& record) {
  Naming naming = record.naming.value_or(Naming{});
  return {record.owner.value_or(GroupOwner{}),
          record.retention.value_or(Retention{}),
          record.options.value_or(GroupOptions{}),
          std::move(naming.name),
          naming.version,
          record.local};
}

bool has_valid_texts(const GroupOwner& owner) {
  return is_valid_text(owner.name) && is_valid_text(owner.topic);
}

bool is_tenure_owner(std::string_view owner) { return !owner.empty() && is_valid_text(owner); }

}  // namespace sluice
