// Decides when a connection pauses before its next receive. Does no IO.
//
// With TLS, librdkafka writes each record of a batch by itself. A thread that has little else to do
// would wake up for each of them. So a connection whose request arrives in small pieces lets some
// of them gather in the socket. That delays the request by one pause at most.
#pragma once

#include <cstddef>
#include <cstdint>

namespace sluice::kafka {

class Trickle {
 public:
  static constexpr std::uint64_t kPauseNs = 200'000;

  /// A receive has given `size_bytes`, and the first request still lacks `lacking_bytes`.
  void on_received(std::size_t size_bytes, std::size_t lacking_bytes) {
    const bool is_small = size_bytes < (pauses() ? kGatheredBytes : kPieceBytes);
    pieces_ = is_small && lacking_bytes >= kPieceBytes ? pieces_ + 1 : 0;
  }
  [[nodiscard]] bool pauses() const { return pieces_ >= kPiecesMin; }

 private:
  static constexpr std::size_t kPieceBytes = 4096;
  /// Far less than a socket's buffer, so the pauses never hold up a fast sender.
  static constexpr std::size_t kGatheredBytes = 32u << 10;
  /// Many clients write a request's header by itself.
  static constexpr std::size_t kPiecesMin = 2;

  std::size_t pieces_ = 0;  // small ones in a row
};

}  // namespace sluice::kafka
