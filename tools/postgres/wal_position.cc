#include "tools/postgres/wal_position.h"

#include <fmt/format.h>

#include "tools/system/text.h"

namespace sluice::postgres {
namespace {

std::optional<std::uint32_t> parse_hex(std::string_view text) {
  return system::number_in<std::uint32_t>(text, 16);
}

}  // namespace

std::string to_string(Lsn lsn) {
  return fmt::format("{:X}/{:X}", lsn.value() >> 32, lsn.value() & 0xFFFF'FFFF);
}

std::optional<Lsn> parse_lsn(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) return {};
  const auto high = parse_hex(text.substr(0, slash));
  const auto low = parse_hex(text.substr(slash + 1));
  if (!high || !low) return {};
  return Lsn(std::uint64_t{*high} << 32 | *low);
}

std::string to_string(const WalPosition& position) {
  return fmt::format("{} on timeline {}", to_string(position.lsn), position.timeline.value());
}

WalFile parse_wal_file(std::string_view name, std::uint32_t segment_bytes) {
  if (name.size() < 8) return {};
  const auto timeline = parse_hex(name.substr(0, 8));
  if (!timeline) return {};
  if (name.substr(8) == ".history") return {WalFile::Kind::kHistory, Timeline(*timeline), {}};
  if (name.size() != 24) return {};
  const auto high = parse_hex(name.substr(8, 8));
  const auto low = parse_hex(name.substr(16));
  if (!high || !low) return {};
  return {WalFile::Kind::kSegment, Timeline(*timeline),
          Lsn((std::uint64_t{*high} << 32) + std::uint64_t{*low} * segment_bytes)};
}

std::string segment_name(const WalPosition& begin, std::uint32_t segment_bytes) {
  return fmt::format("{:08X}{:08X}{:08X}", begin.timeline.value(), begin.lsn.value() >> 32,
                     (begin.lsn.value() & 0xFFFF'FFFF) / segment_bytes);
}

}  // namespace sluice::postgres
