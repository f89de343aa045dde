// Writes protobuf fields straight from records: a generated message would copy each key and value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "tools/listeners/etcd/store/record.h"

namespace sluice::etcd {

/// Appends nothing for 0, as proto3 does. Field numbers are below 16 in all these functions.
void append_number(std::string& out, int field, std::int64_t number);
void append_bytes(std::string& out, int field, std::string_view bytes);
/// Begins a field whose content of `size_bytes` the caller appends.
void append_length(std::string& out, int field, std::size_t size_bytes);
/// Makes a field of the bytes of `out` from `offset` on.
void wrap_as_field(std::string& out, std::size_t offset, int field);

/// Appends an mvccpb.KeyValue.
void append_key_value(std::string& out, int field, const Record& record, bool with_value = true);
[[nodiscard]] std::size_t key_value_field_bytes(const Record& record, bool with_value = true);

/// Appends an element of WatchResponse.events. `record` comes from a History.
void append_event(std::string& out, const Record& record, bool with_prev_kv);
[[nodiscard]] std::size_t event_field_bytes(const Record& record, bool with_prev_kv);

}  // namespace sluice::etcd
