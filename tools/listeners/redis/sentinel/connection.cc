#include "tools/listeners/redis/sentinel/connection.h"

#include <utility>

namespace sluice::redis::sentinel {

Connection::Connection(io::Io& io, Owner& owner, std::uint64_t id, io::Handle socket,
                       std::unique_ptr<Cipher> cipher, Session session)
    : io_(io),
      owner_(owner),
      id_(id),
      socket_(socket),
      cipher_(std::move(cipher)),
      session_(std::move(session)) {
  if (!cipher_) return;
  cipher_->on_handshake = [this](std::string_view problem) {
    if (problem.empty()) return;
    owner_.on_refusal(io_.peer_address(socket_),
                      "its TLS handshake failed: " + std::string(problem));
  };
}

void Connection::advance() {
  constexpr std::size_t kQueuedBytesMax = 256u << 10;
  if (is_closed_) return;
  answer();
  if (queued_.size() > kQueuedBytesMax) return close("it does not read its replies");
  if (sending_.empty()) sending_ = std::exchange(queued_, {});
  if (!sending_.empty() && !send_.pending()) {
    slice_ = {sending_.data(), sending_.size()};
    io_.send(send_, socket_, {&slice_, 1});
  }
  // It reads only when all is answered and sent, which bounds its memory.
  if (!sending_.empty() || waits_since_ns_ != 0) return;
  if (finishes_) return close("");
  if (!receive_.pending())
    io_.recv(receive_, socket_, std::as_writable_bytes(std::span(received_)));
}

void Connection::answer() {
  const std::uint64_t now_ns = io_.now_ns();
  if (waits_since_ns_ == 0) waits_since_ns_ = now_ns;
  std::string replies;
  if (session_.answer(owner_.verdict(now_ns - waits_since_ns_), replies)) waits_since_ns_ = 0;
  if (!replies.empty()) send(replies);
  finishes_ |= session_.has_ended();
  owner_.on_state(id_, waits_since_ns_ != 0, session_.is_subscriber());
}

void Connection::send(std::string_view plain) {
  if (cipher_) {
    cipher_->encrypt(plain, queued_);
  } else {
    queued_ += plain;
  }
  owner_.touch(id_);
}

void Connection::finish() {
  finishes_ = true;
  owner_.touch(id_);
}

void Connection::close(std::string_view why) {
  if (std::exchange(is_closed_, true)) return;
  if (!why.empty()) owner_.on_refusal(io_.peer_address(socket_), why);
  io_.shutdown(socket_);
  owner_.touch(id_);
}

void Connection::on_receive(std::int32_t result) {
  owner_.touch(id_);
  if (result <= 0 || is_closed_) return close("");
  const std::string_view bytes(received_.data(), static_cast<std::size_t>(result));
  if (!cipher_) return session_.add(bytes);
  std::string plain;
  finishes_ |= !cipher_->decrypt(bytes, plain, queued_);
  session_.add(plain);
}

void Connection::on_send(std::int32_t result) {
  owner_.touch(id_);
  if (result <= 0) return close("");
  sending_.erase(0, static_cast<std::size_t>(result));
}

}  // namespace sluice::redis::sentinel
