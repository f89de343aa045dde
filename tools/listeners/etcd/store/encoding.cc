#include "tools/listeners/etcd/store/encoding.h"

#include <google/protobuf/io/coded_stream.h>

namespace sluice::etcd {
namespace {

using google::protobuf::io::CodedOutputStream;

constexpr int kWireNumber = 0, kWireLength = 2;
constexpr int kEventsField = 11;

/// A tag, and the number or length that follows it.
class FieldStart {
 public:
  FieldStart(int field, int wire_type, std::uint64_t number) {
    bytes_[0] = static_cast<std::uint8_t>(field << 3 | wire_type);
    size_ = static_cast<std::size_t>(CodedOutputStream::WriteVarint64ToArray(number, bytes_ + 1) -
                                     bytes_);
  }
  [[nodiscard]] std::string_view text() const {
    return {reinterpret_cast<const char*>(bytes_), size_};
  }

 private:
  std::uint8_t bytes_[11];
  std::size_t size_;
};

std::size_t number_bytes(std::int64_t number) {
  return number == 0 ? 0 : 1 + CodedOutputStream::VarintSize64(static_cast<std::uint64_t>(number));
}

std::size_t field_bytes(std::size_t content_bytes) {
  return 1 + CodedOutputStream::VarintSize64(content_bytes) + content_bytes;
}

std::size_t key_value_bytes(const Record& record, bool with_value) {
  return field_bytes(record.key_bytes) + number_bytes(record.create_revision) +
         number_bytes(record.mod_revision) + number_bytes(record.version) +
         (with_value && record.value_bytes > 0 ? field_bytes(record.value_bytes) : 0) +
         number_bytes(record.lease);
}

std::size_t event_bytes(const Record& record, const Record* replaced) {
  return number_bytes(record.is_deletion()) + key_value_field_bytes(record) +
         (replaced != nullptr ? key_value_field_bytes(*replaced) : 0);
}

}  // namespace

void append_number(std::string& out, int field, std::int64_t number) {
  if (number != 0) out += FieldStart(field, kWireNumber, static_cast<std::uint64_t>(number)).text();
}

void append_length(std::string& out, int field, std::size_t size_bytes) {
  out += FieldStart(field, kWireLength, size_bytes).text();
}

void append_bytes(std::string& out, int field, std::string_view bytes) {
  append_length(out, field, bytes.size());
  out += bytes;
}

void wrap_as_field(std::string& out, std::size_t offset, int field) {
  out.insert(offset, FieldStart(field, kWireLength, out.size() - offset).text());
}

void append_key_value(std::string& out, int field, const Record& record, bool with_value) {
  append_length(out, field, key_value_bytes(record, with_value));
  append_bytes(out, 1, record.key());
  append_number(out, 2, record.create_revision);
  append_number(out, 3, record.mod_revision);
  append_number(out, 4, record.version);
  if (with_value && record.value_bytes > 0) append_bytes(out, 5, record.value());
  append_number(out, 6, record.lease);
}

std::size_t key_value_field_bytes(const Record& record, bool with_value) {
  return field_bytes(key_value_bytes(record, with_value));
}

void append_event(std::string& out, const Record& record, bool with_prev_kv) {
  const Record* const replaced = with_prev_kv ? record.replaced() : nullptr;
  append_length(out, kEventsField, event_bytes(record, replaced));
  append_number(out, 1, record.is_deletion());
  append_key_value(out, 2, record);
  if (replaced != nullptr) append_key_value(out, 3, *replaced);
}

std::size_t event_field_bytes(const Record& record, bool with_prev_kv) {
  return field_bytes(event_bytes(record, with_prev_kv ? record.replaced() : nullptr));
}

}  // namespace sluice::etcd
