// A TLS session on a socket. recv() and send() behave as those of io::Io, so a connection differs
// from a plain one only in whom it calls.
//
// Invariants:
// 1. The stream has an operation in the Io only while its user has one in the stream. So it may be
//    destroyed, or moved to another thread, whenever a plain socket may. Handlers run last.
// 2. The first recv() makes the handshake. A send() waits for it.
// 3. After a short send, the next one goes on with the same bytes: they may be encrypted already.
//    After cancel_send() it may have any bytes.
// 4. Records are received into the user's buffer and decrypted there, unless it is too small. So
//    recv() may change all of that buffer.
// 5. The stream holds a large buffer only while it has bytes to send.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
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
  /// The same with a session of the caller, which must outlive the stream.
  Stream(io::Io& io, io::Handle socket, Session& session, std::span<const std::byte> received);

  /// Precondition: nothing is pending.
  void move_to(io::Io& io) { io_ = &io; }

  /// Errors  -EPROTO: session().problem() says why. Precondition: `buffer` is not empty.
  /// `lacking_bytes`: of plain text, as for Io::recv_rest().
  void recv(io::Completion& done, std::span<std::byte> buffer, std::size_t lacking_bytes = 0);
  void send(io::Completion& done, std::span<const iovec> slices);
  /// The pending send ends soon. The bytes that it reports leave before those of the next one.
  void cancel_send();
  /// The pending recv, if any, ends soon: with its result, or with -ECANCELED. No byte is lost.
  void cancel_recv();

  [[nodiscard]] const Session& session() const { return session_; }
  /// Returns true if the last recv filled its buffer with records. The plain bytes are fewer.
  [[nodiscard]] bool filled_buffer() const { return filled_buffer_; }
  /// Returns the memory of its buffers, without OpenSSL's.
  [[nodiscard]] std::size_t memory_bytes() const { return in_.capacity() + out_.capacity(); }

  /// If it is set, it runs before a recv ends with -EPROTO.
  std::function<void()> on_problem;

 private:
  void feed_first(std::span<const std::byte> received);
  void encrypt();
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
  std::unique_ptr<Session> own_session_;
  Session& session_;
  bool open_ = false;    // the handshake is done and sent
  bool broken_ = false;  // the handshake failed

  io::Completion* receiver_ = nullptr;
  std::span<std::byte> buffer_;
  std::size_t lacking_bytes_ = 0;
  std::span<std::byte> room_;  // of the socket's recv: in buffer_, or in_
  std::vector<std::byte> in_;
  bool in_was_full_ = false;
  bool filled_buffer_ = false;
  bool recv_cancelled_ = false;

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
