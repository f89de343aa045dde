// The socket of one client of Sentinel's port, with optional TLS. It runs on the port's thread.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "engine/io/io.h"
#include "tools/listeners/redis/proxy/cipher.h"
#include "tools/listeners/redis/sentinel/session.h"

namespace sluice::redis::sentinel {

class Connection {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    /// The connection needs advance().
    virtual void touch(std::uint64_t id) = 0;
    /// `waited_ns`: how long the connection has waited for one.
    [[nodiscard]] virtual Verdict verdict(std::uint64_t waited_ns) const = 0;
    virtual void on_state(std::uint64_t id, bool awaits_verdict, bool is_subscriber) = 0;
    virtual void on_refusal(std::string_view address, std::string_view why) = 0;
  };

  /// Takes `socket`. `cipher` may be empty.
  Connection(io::Io& io, Owner& owner, std::uint64_t id, io::Handle socket,
             std::unique_ptr<Cipher> cipher, Session session);
  ~Connection() { io_.close(socket_); }

  // For listeners::Ports.
  void advance();
  void close(std::string_view why);
  [[nodiscard]] bool has_ended() const {
    return is_closed_ && !receive_.pending() && !send_.pending();
  }
  [[nodiscard]] bool is_stranger() const { return !is_closed_ && !session_.has_spoken(); }

  [[nodiscard]] const Session& session() const { return session_; }
  void send(std::string_view plain);
  /// Closes it when all is sent.
  void finish();

 private:
  void answer();
  void on_receive(std::int32_t result);
  void on_send(std::int32_t result);

  io::Io& io_;
  Owner& owner_;
  const std::uint64_t id_;
  const io::Handle socket_;
  const std::unique_ptr<Cipher> cipher_;
  Session session_;
  std::array<char, 2048> received_{};
  std::string queued_, sending_;
  iovec slice_{};
  std::uint64_t waits_since_ns_ = 0;  // 0: it does not wait for a verdict
  bool finishes_ = false, is_closed_ = false;
  io::Completion receive_ = io::Completion::bind<&Connection::on_receive>(this);
  io::Completion send_ = io::Completion::bind<&Connection::on_send>(this);
};

}  // namespace sluice::redis::sentinel
