// A TLS session on a socket. recv() and send() behave as those of io::Io, so a connection differs
// from a plain one only in whom it calls.
//
// Invariants:
// 1. The stream has an operation in the Io only while its user has one in the stream. So it may be
//    destroyed, or moved to another thread, whenever a plain socket may. Handlers run last.
// 2. The first recv() makes the handshake. A send() waits for it.
// 3. After a short send, the next one goes on with the same bytes: they may be encrypted already.
//    After cancel_send() it may have any bytes.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "engine/io/io.h"
#include "engine/tls/session.h"

namespace sluice::tls {

class Stream {
 public:
  /// The socket stays the caller's. `received`: its first bytes, if the caller has read some.
  Stream(io::Io& io, io::Handle socket, const Context& context, Side side,
         std::span<const std::byte> received = {});

  /// Precondition: nothing is pending.
  void move_to(io::Io& io) { io_ = &io; }

  /// Errors  -EPROTO: session().problem() says why. Precondition: `buffer` is not empty.
  void recv(io::Completion& done, std::span<std::byte> buffer);
  void send(io::Completion& done, std::span<const iovec> slices);
  /// The pending send ends soon. The bytes that it reports leave before those of the next one.
  void cancel_send();

  [[nodiscard]] const Session& session() const { return session_; }

 private:
  void advance();
  void receive();
  void end_recv(std::int32_t result);
  void start_send();
  void end_send(std::int32_t result);
  void send_out(io::Completion& completion);
  void on_turn(std::int32_t) { advance(); }
  void on_received(std::int32_t result);
  void on_flight_sent(std::int32_t result);
  void on_sent(std::int32_t result);

  io::Io* io_;
  io::Handle socket_;
  Session session_;
  bool open_ = false;    // the handshake is done and sent
  bool broken_ = false;  // a recv failed

  io::Completion* receiver_ = nullptr;
  std::span<std::byte> buffer_;
  std::vector<std::byte> in_;
  bool in_was_full_ = false;

  io::Completion* sender_ = nullptr;
  std::span<const iovec> slices_;
  std::vector<std::byte> out_;
  std::size_t out_sent_ = 0;
  iovec out_slice_{};
  std::size_t unreported_bytes_ = 0;  // of the user, encrypted in out_
  bool cancelled_ = false;

  io::Completion turn_{io::Completion::bind<&Stream::on_turn>(this)};
  io::Completion received_{io::Completion::bind<&Stream::on_received>(this)};
  io::Completion flight_sent_{io::Completion::bind<&Stream::on_flight_sent>(this)};
  io::Completion sent_{io::Completion::bind<&Stream::on_sent>(this)};
};

}  // namespace sluice::tls
