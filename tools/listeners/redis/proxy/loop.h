// The event loop of the proxy, and its sockets. One thread uses them, except for Loop::post().
#pragma once

#include <sys/epoll.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/io/quick_ack.h"
#include "tools/listeners/common/mailbox.h"
#include "tools/listeners/redis/proxy/buffer.h"
#include "tools/listeners/redis/proxy/cipher.h"
#include "tools/listeners/redis/proxy/sockets.h"

namespace sluice::redis {

using Clock = std::chrono::steady_clock;

class Loop;

/// A descriptor in a loop. Its handler may close it, but must not destroy it.
class Watch {
 public:
  using Handler = std::function<void(std::uint32_t events)>;

  Watch(Loop& loop, Handler handler) : loop_(loop), handler_(std::move(handler)) {}
  ~Watch() { reset(); }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  void reset(Fd descriptor = {});
  /// `events`: EPOLLIN and the like.
  void want(std::uint32_t events);
  [[nodiscard]] const Fd& descriptor() const { return descriptor_; }

 private:
  friend class Loop;
  Loop& loop_;
  Handler handler_;
  Fd descriptor_;
  std::uint32_t events_ = 0;
};

class Loop final : private io::Waker {
 public:
  using Work = listeners::Job;

  /// Throws Error.
  Loop();

  /// Waits for events, and runs their handlers.
  void turn();
  /// The next turn ends at this time at the latest.
  void wake_at(Clock::time_point time);
  /// Runs `work` in a turn. Any thread.
  void post(Work work) { mailbox_.post(std::move(work)); }
  /// The time at which this turn woke up.
  [[nodiscard]] Clock::time_point now() const { return now_; }

 private:
  friend class Watch;
  friend class Stream;
  void wake() override;

  Fd epoll_;
  std::array<epoll_event, 256> events_{};
  std::size_t events_count_ = 0;
  Clock::time_point now_ = Clock::now();
  std::vector<char> received_;
  std::string plain_, encrypted_;
  listeners::Mailbox mailbox_{*this};
  Clock::time_point alarm_at_ = Clock::time_point::max();
  Watch waker_, alarm_;
};

/// A socket with optional TLS, and the bytes that it has not taken yet.
class Stream {
 public:
  static constexpr std::size_t kReadBytesMax = 64u << 10;

  /// `on_ready` runs after unsent bytes were sent, and should receive() if `is_readable`.
  Stream(Loop& loop, std::function<void(bool is_readable)> on_ready);

  /// The socket may still be connecting.
  void open(Fd socket, std::unique_ptr<Cipher> cipher = nullptr);
  /// After open(): the other side is a client, which may use Nagle's algorithm.
  void expect_nagle() { quick_ack_.emplace(); }
  void close() { open({}); }
  /// Closes with a reset, which drops the bytes that the kernel still has.
  void abort();

  /// Reads once. The result is valid until the next receive() in this loop, and can be empty.
  [[nodiscard]] std::string_view receive(std::size_t bytes_max = kReadBytesMax);
  /// After a failure it drops the bytes.
  void send(std::string_view plain);
  /// Tells the other side that nothing follows the unsent bytes.
  void end_sending();
  /// Call it after each change. With `wants_hang_up`, `on_ready` reports a hang-up even if no input
  /// is wanted.
  void want_input(bool wants, bool wants_hang_up = false);

  [[nodiscard]] std::size_t unsent_bytes() const { return unsent_.size(); }
  /// The bytes that the other side of a TCP socket has acknowledged. It makes a system call.
  [[nodiscard]] std::uint64_t taken_bytes() const;
  /// True if the other side of a TCP socket has acknowledged all bytes. It makes a system call.
  [[nodiscard]] bool has_delivered() const;
  /// The bytes that receive() would find. It makes a system call.
  [[nodiscard]] std::size_t unread_bytes() const;
  /// True if the system has taken a byte since open(), so the socket was connected.
  /// True if the other machine has accepted the connection. It makes a system call.
  [[nodiscard]] bool is_connected() const;
  /// Like has_hung_up(), but it asks the system.
  [[nodiscard]] bool is_closed_by_peer() const;
  /// The other side has closed. Its last bytes may still be unread.
  [[nodiscard]] bool has_hung_up() const { return has_hung_up_ || has_ended_; }
  /// Nothing more can be received.
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  /// Nothing more can be sent.
  [[nodiscard]] bool has_failed() const { return has_failed_; }

 private:
  void on_events(std::uint32_t events);
  void acknowledge_if_due();
  void send_raw(std::string_view bytes);
  [[nodiscard]] std::size_t write(std::string_view bytes);

  Loop& loop_;
  std::function<void(bool)> on_ready_;
  Watch watch_;
  std::unique_ptr<Cipher> cipher_;
  std::optional<io::QuickAck> quick_ack_;
  Buffer unsent_;
  std::uint64_t written_bytes_ = 0;
  bool wants_input_ = false, ends_sending_ = false, has_ended_ = false, has_failed_ = false;
  bool has_hung_up_ = false;
};

}  // namespace sluice::redis
