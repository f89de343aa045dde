#include "tools/listeners/redis/child/rdb_input.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>

namespace sluice::redis {
namespace {

void expect_in_rdb(bool condition, const char* what) {
  if (!condition) throw UnknownRdb(std::string("the RDB has an unknown ") + what);
}

}  // namespace

void RdbInput::flush() {
  if (copy_ && read_ > 0) copy_(block_.substr(0, read_));
  block_.remove_prefix(read_);
  read_ = 0;
}

void RdbInput::refill() {
  flush();
  block_ = next_();
  if (block_.empty()) throw UnknownRdb("the RDB ends early");
}

void RdbInput::insert(std::string_view bytes) {
  flush();
  if (copy_) copy_(bytes);
}

void RdbInput::finish() {
  do {
    read_ = block_.size();
    flush();
    block_ = next_();
  } while (!block_.empty());
}

std::uint8_t RdbInput::peek() {
  if (read_ == block_.size()) refill();
  return static_cast<std::uint8_t>(block_[read_]);
}

std::uint8_t RdbInput::byte() {
  const std::uint8_t value = peek();
  ++read_;
  return value;
}

std::uint64_t RdbInput::little_endian(std::size_t size_bytes) {
  std::uint64_t value = 0;
  for (std::size_t at = 0; at < size_bytes; ++at) value |= std::uint64_t{byte()} << (8 * at);
  return value;
}

std::uint64_t RdbInput::length() { return length_after(byte()); }

std::uint64_t RdbInput::length_after(std::uint8_t first) {
  if (first < 0x40) return first;
  if (first < 0x80) return (first & 0x3Fu) << 8 | byte();
  expect_in_rdb(first <= 0x81, "length");
  return first == 0x80 ? std::byteswap(little_endian(4)) >> 32 : std::byteswap(little_endian(8));
}

void RdbInput::bytes(std::uint64_t size_bytes, const Take& take) {
  while (size_bytes > 0) {
    if (read_ == block_.size()) refill();
    const std::string_view part = block_.substr(read_, size_bytes);
    read_ += part.size();
    size_bytes -= part.size();
    take(part);
  }
}

void RdbInput::string(const Take& take) {
  constexpr std::uint8_t kFirstNumber = 0xC0, kCompressed = 0xC3;
  const std::uint8_t first = byte();
  if (first == kCompressed) return decompress(take);
  if (first >= kFirstNumber && first < kCompressed) {
    const std::size_t size = std::size_t{1} << (first - kFirstNumber);
    return take(std::to_string(with_sign(little_endian(size), 8 * size)));
  }
  const std::uint64_t size_bytes = length_after(first);
  string_bytes_ += size_bytes;
  bytes(size_bytes, take);
}

std::string RdbInput::whole_string() {
  std::string whole;
  string([&whole](std::string_view part) { whole += part; });
  return whole;
}

/// LZF: runs of literal bytes, and references to the last 8 KiB of the output.
void RdbInput::decompress(const Take& take) {
  constexpr std::size_t kReachBytes = 8192, kPartBytes = 64u << 10;
  const Take append = [this](std::string_view part) { window_ += part; };
  auto left = static_cast<std::int64_t>(length());
  string_bytes_ += length();
  window_.clear();
  while (left > 0) {
    const std::size_t control = byte();
    if (control < 32) {
      bytes(control + 1, append);
      left -= static_cast<std::int64_t>(control) + 2;
    } else {
      const bool is_long = control >> 5 == 7;
      std::size_t size = (control >> 5) + 2 + (is_long ? byte() : 0u);
      const std::size_t distance = ((control & 31) << 8) + byte() + 1;
      expect_in_rdb(distance <= window_.size(), "compression");
      // A reference may overlap its own output. Each copy doubles what the next one can take.
      for (const std::size_t from = window_.size() - distance; size > 0;) {
        const std::size_t part = std::min(size, window_.size() - from);
        window_.append(window_, from, part);
        size -= part;
      }
      left -= is_long ? 3 : 2;
    }
    if (window_.size() < kPartBytes + kReachBytes) continue;
    take(std::string_view(window_).substr(0, kPartBytes));
    window_.erase(0, kPartBytes);
  }
  expect_in_rdb(left == 0, "compression");
  take(window_);
}

// --- listpacks ---------------------------------------------------------------------------------

std::string_view Listpack::take(std::uint64_t size_bytes) {
  expect_in_rdb(size_bytes <= rest_.size(), "listpack");
  const std::string_view part = rest_.substr(0, size_bytes);
  rest_.remove_prefix(size_bytes);
  return part;
}

std::uint64_t Listpack::take_number(std::size_t size_bytes) {
  std::uint64_t number = 0;
  std::memcpy(&number, take(size_bytes).data(), size_bytes);
  return number;
}

std::string_view Listpack::text_of(std::int64_t number) {
  return {digits_.data(),
          std::to_chars(digits_.data(), digits_.data() + digits_.size(), number).ptr};
}

std::string_view Listpack::take_content() {
  const std::uint64_t first = take_number(1);
  if (first < 0x80) return text_of(static_cast<std::int64_t>(first));
  if (first < 0xC0) return take(first & 0x3F);
  if (first < 0xE0) return text_of(with_sign((first & 0x1F) << 8 | take_number(1), 13));
  if (first < 0xF0) return take((first & 0x0F) << 8 | take_number(1));
  if (first == 0xF0) return take(take_number(4));
  expect_in_rdb(first <= 0xF4, "listpack");
  const std::size_t size = first == 0xF4 ? 8 : first - 0xF0 + 1;
  return text_of(with_sign(take_number(size), 8 * size));
}

std::string_view Listpack::next() {
  const std::size_t before = rest_.size();
  const std::string_view content = take_content();
  // The element's size follows, with 7 bits in each byte. Some versions begin it with a zero.
  const auto bits = static_cast<std::size_t>(std::bit_width(before - rest_.size()));
  (void)take((bits + 6) / 7 + (rest_.starts_with('\0') ? 1 : 0));
  return content;
}

std::int64_t Listpack::next_number() {
  const std::string_view text = next();
  std::int64_t number = 0;
  const char* const end = text.data() + text.size();
  expect_in_rdb(std::from_chars(text.data(), end, number).ptr == end, "listpack");
  return number;
}

}  // namespace sluice::redis
