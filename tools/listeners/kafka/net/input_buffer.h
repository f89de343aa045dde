// The received bytes of a connection. The buffer grows with the bytes that arrive, never with the
// size that a request announces.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>
#include <memory>
#include <optional>
#include <span>

#include "tools/listeners/kafka/protocol/request_header.h"

namespace sluice::kafka {

class InputBuffer {
 public:
  /// The size of an idle connection's buffer.
  static constexpr std::size_t kSmallBytes = 4096;

  [[nodiscard]] std::size_t size_bytes() const { return end_ - begin_; }
  [[nodiscard]] std::size_t capacity_bytes() const { return capacity_; }
  [[nodiscard]] Slice bytes() const { return {memory_.get() + begin_, size_bytes()}; }

  /// Returns the size that the first request announces.
  [[nodiscard]] std::optional<std::size_t> announced_bytes() const {
    if (size_bytes() < kSizeBytes) return std::nullopt;
    return Codec(bytes(), 0, false).integer(0, kSizeBytes);
  }
  /// Returns the bytes of the first request that are still to come, or 0 if its size is not known.
  [[nodiscard]] std::size_t lacking_bytes() const {
    const std::size_t whole = announced_bytes() ? kSizeBytes + *announced_bytes() : 0;
    return whole - std::min(whole, size_bytes());
  }
  /// Returns the first request without its size, if it is complete.
  [[nodiscard]] std::optional<Slice> request() const {
    const std::optional<std::size_t> size = announced_bytes();
    if (!size || size_bytes() - kSizeBytes < *size) return std::nullopt;
    return bytes().subspan(kSizeBytes, *size);
  }
  /// The bytes stay valid until the next call that is not const.
  void consume(std::size_t size_bytes) { begin_ += size_bytes; }

  [[nodiscard]] bool is_full() const { return size_bytes() == capacity_; }
  /// Returns true if the last receive filled the buffer, and a larger one saves system calls.
  /// TLS decrypts in place and keeps an incomplete record, so its bytes never reach the end.
  [[nodiscard]] bool should_grow(bool has_tls = false) const {
    return end_ >= (has_tls ? capacity_ / 2 : capacity_) && capacity_ < wanted_bytes();
  }
  void grow() { resize(std::min(4 * capacity_, std::bit_ceil(wanted_bytes()))); }
  /// Precondition: it is empty.
  void shrink() { resize(kSmallBytes); }

  /// Returns the place for the next receive. It ends soon after a large request, so that few bytes
  /// of the next one have to move to the front.
  [[nodiscard]] std::span<std::byte> room() {
    if (begin_ != 0) std::memmove(memory_.get(), memory_.get() + begin_, size_bytes());
    end_ = size_bytes();
    begin_ = 0;
    return {memory_.get() + end_, std::min(capacity_, wanted_bytes()) - end_};
  }
  void received(std::size_t size_bytes) { end_ += size_bytes; }

 private:
  static constexpr std::size_t kReceiveBytes = 128u << 10;

  [[nodiscard]] std::size_t wanted_bytes() const {
    return std::max(kReceiveBytes, announced_bytes().value_or(0) + kSmallBytes);
  }
  void resize(std::size_t capacity) {
    capacity_ = std::max(capacity, kSmallBytes);
    auto memory = std::make_unique_for_overwrite<std::byte[]>(capacity_);
    std::memcpy(memory.get(), bytes().data(), size_bytes());
    memory_ = std::move(memory);
    end_ = size_bytes();
    begin_ = 0;
  }

  std::unique_ptr<std::byte[]> memory_ = std::make_unique_for_overwrite<std::byte[]>(kSmallBytes);
  std::size_t capacity_ = kSmallBytes;
  std::size_t begin_ = 0, end_ = 0;
};

}  // namespace sluice::kafka
