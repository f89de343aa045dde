// Receives that sleep until the rest of a message is in the socket (Io::recv_rest()).
//
// Some senders write a message in many small pieces, such as librdkafka with TLS. A thread with
// little else to do would wake up for each piece.
//
// The low-water mark of the socket (SO_RCVLOWAT) prevents that. But the rest may never come while
// nobody reads: the sender waits for an ACK or for a window, or it has sent an alert of TLS in its
// place. So each wait has a deadline, after which the receive takes any byte. The end of the
// connection ends a wait at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/io/io.h"

namespace sluice::io {

/// Decides which receives of one socket gather. Does no IO.
class GatherRules {
 public:
  void on_received(std::size_t size_bytes) { was_small_ = size_bytes < kPieceBytes; }
  /// A sender of large pieces causes few wake-ups, and its bytes are best copied while more come.
  [[nodiscard]] bool gathers(std::uint64_t now_ns) const {
    return was_small_ && now_ns >= paused_until_ns_;
  }
  /// A wait has reached its deadline, and may have held up the sender. So the next ones are left
  /// out, for twice as long if that happens again soon.
  void on_late(std::uint64_t now_ns);

 private:
  static constexpr std::size_t kPieceBytes = 4096;

  std::uint64_t paused_until_ns_ = 0;
  std::uint32_t pause_ms_ = 0;  // the last one
  bool was_small_ = false;
};

/// The pending receives of one Io whose sockets have a low-water mark.
class Gathering {
 public:
  /// Below a delayed ACK of 40 ms, and no earlier than a shard's next tick, which wakes it anyway.
  static constexpr std::uint64_t kWaitNsMax = 10'000'000;
  /// A higher mark would make the kernel resize the socket's buffer and limit its window.
  static constexpr std::size_t kMarkBytesMax = 16u << 10;
  /// With fewer lacking bytes, a wait costs more than it saves.
  static constexpr std::size_t kLackingBytesMin = 2048;

  Gathering() { waits_.reserve(kWaitsMax); }

  /// Sets the mark. False: the receive does not gather.
  [[nodiscard]] bool begin(const Completion& completion, int socket, std::size_t lacking_bytes,
                           std::uint64_t now_ns);
  /// Before the handler of each receive. Removes its mark, if it has one.
  void end(const Completion& completion) {
    if (!waits_.empty()) [[unlikely]]
      remove(completion);
  }

  /// ~0: there is no wait.
  [[nodiscard]] std::uint64_t next_deadline_ns() const {
    return waits_.empty() ? ~std::uint64_t{0} : waits_.front().deadline_ns;
  }
  /// Removes the mark of the oldest wait, and returns its socket. If that has bytes, the kernel
  /// then wakes the receive.
  int give_up_oldest();

 private:
  /// A thread with more has enough to do, and does not sleep between pieces.
  static constexpr std::size_t kWaitsMax = 128;

  struct Wait {
    const Completion* completion;
    int socket;
    std::uint64_t deadline_ns;
  };
  void remove(const Completion& completion);

  std::vector<Wait> waits_;  // by deadline
};

}  // namespace sluice::io
