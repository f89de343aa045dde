// The sending end of a connection: the batches of a stream go out, and positions come back.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "bench/floor/byte_ring.h"
#include "bench/floor/uring.h"

namespace sluice::floor {

/// Of a send, and of a write of several batches.
inline constexpr std::uint64_t kTransferBytesMax = 2u << 20;

class Link {
 public:
  /// Begins to receive. The tags `first_tag` and first_tag + 1 are its own.
  void open(Uring& uring, int socket, std::uint64_t first_tag);

  /// Returns true if nothing is in flight, and the stream up to `end` has unsent bytes.
  [[nodiscard]] bool takes(std::uint64_t end) const { return !sending_ && sent_end_ != end; }
  void send(Uring& uring, const ByteRing& stream, std::uint64_t end);
  /// `next_sequence`: no later entry exists. Throws std::runtime_error.
  void handle(Uring& uring, std::uint64_t tag, int result, std::uint64_t next_sequence);

  [[nodiscard]] std::uint64_t sent_end() const { return sent_end_; }
  /// The other end has acknowledged all entries below.
  [[nodiscard]] std::uint64_t acknowledged() const { return acknowledged_; }

 private:
  void receive(Uring& uring);
  void on_ack(int result, std::uint64_t next_sequence);

  int socket_ = -1;
  std::uint64_t ack_tag_ = 0;
  bool sending_ = false;
  std::uint64_t sent_end_ = 0;
  std::uint64_t acknowledged_ = 0;
  std::array<std::byte, 4096> acks_{};
  std::size_t acks_bytes_ = 0;
};

}  // namespace sluice::floor
