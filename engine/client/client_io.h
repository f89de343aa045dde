// The Io for the client, with a clock that pauses while the client does not run.
//
// The process can stand still for longer than a time-out: it was stopped, the machine is
// overloaded, or the caller is busy. Answers that arrive meanwhile are unread. So this time must
// not count for time-outs (S108). All times in the client are of this clock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "engine/io/io.h"

namespace sluice::client {

class ClientIo {
 public:
  /// `io` outlives it.
  explicit ClientIo(io::Io& io) : io_(io) {}

  /// Monotonic, ns. Stops kLatenessMaxNs after a tick was due, until that tick has fired.
  [[nodiscard]] std::uint64_t now_ns() const {
    return std::min(io_.now_ns() - rested_ns_, stops_at_ns_);
  }

  /// `tick` fires once, `pause_ns` from now. One tick at a time.
  void set_tick(io::Completion& tick, std::uint64_t pause_ns) {
    stops_at_ns_ = now_ns() + pause_ns + kLatenessMaxNs;
    io_.timer(tick, io_.now_ns() + pause_ns);
  }
  /// The tick fired, and the clock goes on from where it is. True if it had stopped.
  [[nodiscard]] bool end_tick() {
    const std::uint64_t rest_ns = io_.now_ns() - rested_ns_ - now_ns();
    rested_ns_ += rest_ns;
    stops_at_ns_ = kNever;
    return rest_ns > 0;
  }

  [[nodiscard]] io::Io& inner() { return io_; }
  void run_once() { io_.run_once(); }
  [[nodiscard]] std::size_t pending() const { return io_.pending(); }

  /// `completion` fires in the next run_once().
  void soon(io::Completion& completion) { io_.timer(completion, io_.now_ns()); }

  // As in io::Io.
  [[nodiscard]] std::uint64_t random() { return io_.random(); }
  void cancel(io::Completion& completion) { io_.cancel(completion); }
  void connect(io::Completion& completion, const io::Endpoint& endpoint) {
    io_.connect(completion, endpoint);
  }
  void look_up(io::Completion& completion, const char* address, io::Endpoint& endpoint) {
    io_.look_up(completion, address, endpoint);
  }
  void recv(io::Completion& completion, io::Handle socket, std::span<std::byte> buffer) {
    io_.recv(completion, socket, buffer);
  }
  void send(io::Completion& completion, io::Handle socket, std::span<const iovec> slices) {
    io_.send(completion, socket, slices);
  }
  void shutdown(io::Handle socket) { io_.shutdown(socket); }
  void close(io::Handle socket) { io_.close(socket); }
  void add_orphan() { io_.add_orphan(); }
  void remove_orphan() { io_.remove_orphan(); }

 private:
  /// A tick that is later than this was not late because of load alone. What is above it is a rest.
  /// Up to it time counts, so that time-outs end also for a caller that seldom runs the Io.
  static constexpr std::uint64_t kLatenessMaxNs = 100'000'000;
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};

  io::Io& io_;
  std::uint64_t rested_ns_ = 0;  // all rests together
  std::uint64_t stops_at_ns_ = kNever;
};

}  // namespace sluice::client
