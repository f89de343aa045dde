// Decides when a connection acknowledges received bytes at once.
//
// A sender with Nagle's algorithm holds a small segment until its last one is acknowledged. Linux
// delays that ACK for 40 ms, to send it with an answer. If the answer needs the held bytes, or
// comes late or never, the sender stalls. TCP_QUICKACK sends the ACK, but only until the next
// answer. So it costs a system call and a packet for each receive, and TCP does not tell which
// senders need it. This class infers that. It acknowledges at once:
//
// 1. The first receives, if they follow each other soon: handshakes and short connections.
// 2. After a stall: more bytes came some 40 ms after bytes that were not answered. One stall may be
//    a pause of the sender, and counts for a few receives. The next one counts for seconds,
//    unless the sender has also paused after an ACK.
// 3. After a trial. A turn lasts from a receive to the next send. A trial acknowledges in half of
//    its turns. If these get more bytes far more often than the others, the sender waits for ACKs.
//
// So another sender pays for one turn in 64, and for a few receives after a pause.
//
// An Io does this for its sockets. A listener with another event loop needs one for each client.
#pragma once

#include <cstdint>

namespace sluice::io {

class QuickAck {
 public:
  /// A receive has given bytes.
  void on_received(std::uint64_t now_ns);
  /// The bytes that are sent carry an ACK.
  void on_send() { is_in_turn_ = is_due_ = false; }
  /// The connection begins to wait for bytes. Returns true if it should call acknowledge().
  [[nodiscard]] bool on_wait(std::uint64_t now_ns);

 private:
  static constexpr std::uint16_t kFirstReceives = 16;

  void on_pause();
  void on_stall(std::uint64_t now_ns);
  void begin_turn(std::uint64_t now_ns);
  [[nodiscard]] bool is_quick(std::uint64_t now_ns) const {
    return quick_receives_ > 0 || now_ns < quick_until_ns_;
  }

  std::uint64_t young_until_ns_ = 0;  // 0 before the first receive
  std::uint64_t waits_since_ns_ = 0;
  std::uint64_t quick_until_ns_ = 0;
  std::uint64_t suspect_until_ns_ = 0;  // a stall before this time is not the first
  std::uint16_t quick_receives_ = kFirstReceives;
  std::uint16_t turn_ = 0;  // since the last trial began
  std::int8_t score_ = 0;   // of the trial
  std::int8_t stake_ = 0;   // what a further receive of this turn adds to it
  bool has_stalled_ = false;
  bool is_in_turn_ = false;
  bool is_due_ = false;
  bool is_acknowledged_ = false;  // the last receive
};

/// Sends the ACK that the kernel delays, if there is one. It ignores a socket that is not TCP.
void acknowledge(int socket);
/// Tells the Ios that the other side of this accepted socket does not use Nagle's algorithm.
void skip_quick_acks(int socket);

}  // namespace sluice::io
