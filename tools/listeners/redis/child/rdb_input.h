// Reads the numbers and strings of an RDB as it arrives. It does no IO.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/error.h"

namespace sluice::redis {

/// The RDB has a type or an encoding that this program does not know.
struct UnknownRdb : Error {
  using Error::Error;
};

/// Its functions throw UnknownRdb, also at an early end.
class RdbInput {
 public:
  using Next = std::function<std::string_view()>;  // empty at the end
  using Take = std::function<void(std::string_view)>;

  /// `copy` gets all bytes that were read, some time later. It may be empty.
  explicit RdbInput(Next next, Take copy = {}) : next_(std::move(next)), copy_(std::move(copy)) {}

  [[nodiscard]] std::uint8_t peek();
  std::uint8_t byte();
  std::uint64_t little_endian(std::size_t size_bytes);
  std::uint64_t length();
  void bytes(std::uint64_t size_bytes, const Take& take);
  /// Passes a string in parts, so that it needs no memory for a large one. A number comes as text.
  void string(const Take& take);
  [[nodiscard]] std::string whole_string();

  /// Adds bytes to the copy, before the next byte of the input.
  void insert(std::string_view bytes);
  /// Reads and copies all further bytes.
  void finish();

  /// Of all strings so far, without compression.
  [[nodiscard]] std::uint64_t string_bytes() const { return string_bytes_; }

 private:
  void refill();
  void flush();
  std::uint64_t length_after(std::uint8_t first);
  void decompress(const Take& take);

  Next next_;
  Take copy_;
  std::string_view block_;  // its first `read_` bytes are read, and not copied
  std::size_t read_ = 0;
  std::string window_;
  std::uint64_t string_bytes_ = 0;
};

/// The elements of a listpack. A number comes as text. Throws UnknownRdb.
class Listpack {
 public:
  explicit Listpack(std::string_view bytes) : rest_(bytes) { (void)take(kHeaderBytes); }

  [[nodiscard]] bool at_end() const { return rest_.size() <= 1; }
  /// The result is valid until the next call.
  std::string_view next();
  std::int64_t next_number();

 private:
  static constexpr std::size_t kHeaderBytes = 6;

  std::string_view take(std::uint64_t size_bytes);
  std::uint64_t take_number(std::size_t size_bytes);
  std::string_view take_content();
  std::string_view text_of(std::int64_t number);

  std::string_view rest_;
  std::array<char, 24> digits_{};
};

/// Returns the value of a signed number with so many bits.
[[nodiscard]] inline std::int64_t with_sign(std::uint64_t number, std::size_t bits) {
  return static_cast<std::int64_t>(number << (64 - bits)) >> (64 - bits);
}

}  // namespace sluice::redis
