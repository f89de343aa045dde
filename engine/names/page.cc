#include "engine/names/page.h"

#include <cstring>
#include <string_view>
#include <utility>

#include "wire/group_names.h"

namespace sluice::names {
namespace {

constexpr std::uint8_t kPageFormat = 1;

void put_bytes(std::vector<std::byte>& out, std::span<const std::byte> bytes) {
  out.insert(out.end(), bytes.begin(), bytes.end());
}

template <class Number>
void put_number(std::vector<std::byte>& out, Number number) {
  put_bytes(out, std::as_bytes(std::span(&number, 1)));
}

template <class Number>
bool take_number(std::span<const std::byte>& bytes, Number& number) {
  if (bytes.size() < sizeof number) return false;
  std::memcpy(&number, bytes.data(), sizeof number);
  bytes = bytes.subspan(sizeof number);
  return true;
}

bool take_spares(std::span<const std::byte>& bytes, SparePool& spares) {
  std::uint32_t count = 0, least = 1;
  if (!take_number(bytes, spares.end) || !take_number(bytes, count)) return false;
  for (; count > 0; --count) {
    SparePool::Range range;
    if (!take_number(bytes, range.first) || !take_number(bytes, range.end) || range.first < least ||
        range.first >= range.end || range.end > spares.end)
      return false;
    least = range.end;
    spares.ranges.push_back(range);
  }
  return true;
}

bool take_record(std::span<const std::byte>& bytes, Record& record) {
  std::uint32_t group = 0;
  std::uint8_t standing = 0, length = 0;
  if (!take_number(bytes, group) || !take_number(bytes, record.entry.version) ||
      !take_number(bytes, standing) || !take_number(bytes, length) || bytes.size() < length)
    return false;
  record.name.assign(reinterpret_cast<const char*>(bytes.data()), length);
  bytes = bytes.subspan(length);
  record.entry.group = GroupId(group);
  record.entry.standing = Standing{standing};
  return group != 0 && record.entry.standing <= Standing::kMissing && is_group_name(record.name);
}

}  // namespace

std::vector<std::byte> encode_page(const SparePool& spares, std::span<const Record> records) {
  std::vector<std::byte> out;
  put_number(out, kPageFormat);
  put_number(out, spares.end);
  put_number(out, static_cast<std::uint32_t>(spares.ranges.size()));
  for (const SparePool::Range& range : spares.ranges) {
    put_number(out, range.first);
    put_number(out, range.end);
  }
  for (const Record& record : records) {
    put_number(out, record.entry.group.value());
    put_number(out, record.entry.version);
    put_number(out, std::to_underlying(record.entry.standing));
    put_number(out, static_cast<std::uint8_t>(record.name.size()));
    put_bytes(out, std::as_bytes(std::span(record.name)));
  }
  return out;
}

std::optional<Page> decode_page(std::span<const std::byte> bytes) {
  Page page;
  std::uint8_t format = 0;
  if (!take_number(bytes, format) || format != kPageFormat || !take_spares(bytes, page.spares))
    return std::nullopt;
  while (!bytes.empty()) {
    if (!take_record(bytes, page.records.emplace_back())) return std::nullopt;
  }
  return page;
}

}  // namespace sluice::names
