// Decides when a connection pauses before its next receive. Does no IO.
//
// With TLS, librdkafka writes each record of a batch by itself. A thread that has little else to do
// would wake up for each of them. So a connection whose request arrives in small pieces lets some
// of them gather in the socket. That delays the request by one pause at most. A client that sends
// without a break gets no pauses: it may wait for each answer, and would lose throughput.
#pragma once

#include <cstddef>
#include <cstdint>

namespace sluice::kafka {

class Trickle {
 public:
  static constexpr std::uint64_t kPauseNs = 200'000;

  /// The first bytes of a request have come, `idle_ns` after the last request or answer.
  void on_first_bytes(std::uint64_t idle_ns) { was_idle_ = idle_ns >= kIdleNs; }
  /// A receive has given `size_bytes`, and the first request still lacks `lacking_bytes`.
  void on_received(std::size_t size_bytes, std::size_t lacking_bytes) {
    const bool is_small = size_bytes < (pauses() ? kGatheredBytes : kPieceBytes);
    was_idle_ &= lacking_bytes > 0;
    pieces_ = was_idle_ && is_small && lacking_bytes >= kPieceBytes ? pieces_ + 1 : 0;
  }
  [[nodiscard]] bool pauses() const { return pieces_ >= kPiecesMin; }

 private:
  static constexpr std::uint64_t kIdleNs = 1'000'000;
  static constexpr std::size_t kPieceBytes = 4096;
  /// Far less than a socket's buffer, so the pauses never hold up a fast sender.
  static constexpr std::size_t kGatheredBytes = 32u << 10;
  /// Many clients write a request's header by itself.
  static constexpr std::size_t kPiecesMin = 2;

  std::size_t pieces_ = 0;  // small ones in a row
  bool was_idle_ = false;   // before this request
};

}  // namespace sluice::kafka
