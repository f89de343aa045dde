#include "engine/tls/stream.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/tls/spare_buffers.h"

namespace sluice::tls {
namespace {
constexpr std::size_t kInBytesLeast = 4u << 10;
constexpr std::size_t kInBytesMax = kRecordBytes + kRecordOverheadBytes;
/// A connection keeps a buffer of this size between its sends.
constexpr std::size_t kKeptBytesMax = 4u << 10;
constexpr std::size_t kSendBytesMax = 256u << 10;
}  // namespace

Stream::Stream(io::Io& io, io::Handle socket, const Context& context, Side side,
               std::span<const std::byte> received)
    : io_(&io),
      socket_(socket),
      own_session_(std::make_unique<Session>(context, side)),
      session_(*own_session_) {
  feed_first(received);
}

Stream::Stream(io::Io& io, io::Handle socket, Session& session, std::span<const std::byte> received)
    : io_(&io), socket_(socket), session_(session) {
  feed_first(received);
}

void Stream::feed_first(std::span<const std::byte> received) {
  in_.resize(std::max(received.size(), kInBytesLeast));
  std::copy_n(received.data(), received.size(), in_.data());
  session_.feed(std::span(in_).first(received.size()));
}

// --- receiving, and the handshake ----------------------------------------------------------------

void Stream::recv(io::Completion& done, std::span<std::byte> buffer, std::size_t lacking_bytes) {
  done.begin();
  receiver_ = &done;
  buffer_ = buffer;
  lacking_bytes_ = lacking_bytes;
  recv_cancelled_ = filled_buffer_ = false;
  if (open_ && !session_.ended() && !session_.has_input()) return receive();
  io_->timer(turn_, io_->now_ns());
}

void Stream::cancel_recv() {
  recv_cancelled_ = true;
  io_->cancel(received_);
}

void Stream::receive() {
  if (open_ && in_was_full_ && in_.size() < kInBytesMax) in_.resize(kInBytesMax);
  const bool fits = open_ && buffer_.size() >= session_.held_bytes() + in_.size();
  room_ = fits ? buffer_.subspan(session_.held_bytes()) : std::span(in_);
  // Records are longer than their plain bytes, but a part of the next one may be here already.
  const std::size_t held_bytes = open_ ? session_.held_bytes() : lacking_bytes_;
  io_->recv_rest(received_, socket_, room_, lacking_bytes_ - std::min(lacking_bytes_, held_bytes));
}

void Stream::on_received(std::int32_t result) {
  if (result <= 0) return end_recv(result);
  const auto size = static_cast<std::size_t>(result);
  in_was_full_ = room_.data() == in_.data() && size == in_.size();
  filled_buffer_ = room_.data() != in_.data() && size == room_.size();
  session_.feed(room_.first(size));
  advance();
}

void Stream::advance() {
  if (!open_) {
    session_.shake_hands();
    session_.take_output(out_);  // after a failure: the alert that says why
    out_sent_ = 0;
    if (!out_.empty()) return send_out(flight_sent_);
    open_ = session_.established();
    if (open_ && sender_ != nullptr) start_send();
  }
  const std::size_t size = open_ ? session_.read(buffer_) : 0;
  if (size > 0) return end_recv(static_cast<std::int32_t>(size));
  if (session_.ended()) {
    if (session_.problem().empty()) return end_recv(0);
    if (on_problem) on_problem();
    return end_recv(-EPROTO);
  }
  if (session_.has_input()) return io_->timer(turn_, io_->now_ns());
  if (recv_cancelled_) return end_recv(-ECANCELED);
  receive();
}

void Stream::on_flight_sent(std::int32_t result) {
  if (result <= 0) return end_recv(result);
  out_sent_ += static_cast<std::size_t>(result);
  if (out_sent_ < out_.size()) return send_out(flight_sent_);
  advance();
}

void Stream::end_recv(std::int32_t result) {
  if (result <= 0 && result != -ECANCELED && !open_) {
    broken_ = true;
    if (sender_ != nullptr && !sent_.pending()) start_send();
  }
  std::exchange(receiver_, nullptr)->complete(result);
}

// --- sending -------------------------------------------------------------------------------------

void Stream::send(io::Completion& done, std::span<const iovec> slices) {
  done.begin();
  sender_ = &done;
  slices_ = slices;
  if (open_ || broken_) start_send();
}

void Stream::start_send() {
  if (!broken_ && out_sent_ == out_.size()) encrypt();
  // The timer's result of 0 is a failed send.
  if (broken_ || !session_.problem().empty()) return io_->timer(sent_, io_->now_ns());
  send_out(sent_);
}

void Stream::encrypt() {
  std::size_t plain_bytes = 0;
  for (const iovec& slice : slices_) {
    plain_bytes = std::min(plain_bytes + slice.iov_len, kSendBytesMax);
    if (plain_bytes == kSendBytesMax) break;
  }
  const std::size_t size_bytes =
      plain_bytes + (plain_bytes / kRecordBytes + 1) * kRecordOverheadBytes;
  if (size_bytes > kKeptBytesMax) out_ = take_spare_buffer(size_bytes);
  out_.clear();
  out_sent_ = 0;
  unreported_bytes_ = session_.write(slices_, plain_bytes, out_);
}

void Stream::send_out(io::Completion& completion) {
  out_slice_ = {out_.data() + out_sent_, out_.size() - out_sent_};
  io_->send(completion, socket_, {&out_slice_, 1});
}

void Stream::cancel_send() {
  cancelled_ = true;
  io_->cancel(sent_);
}

void Stream::on_sent(std::int32_t result) {
  const bool cancelled = std::exchange(cancelled_, false);
  if (result <= 0 && result != -ECANCELED) return end_send(result == 0 ? -EPIPE : result);
  const auto size = static_cast<std::size_t>(std::max(result, 0));
  out_sent_ += size;
  if (out_sent_ == out_.size() && out_.capacity() > kKeptBytesMax) {
    keep_spare_buffer(std::exchange(out_, {}));
    out_sent_ = 0;
  }
  // The user sees a slow link move. Its last byte is held back until all is sent: it calls again.
  std::size_t reported = unreported_bytes_;
  if (out_sent_ < out_.size() && !cancelled && reported > 0)
    reported = std::min(size, reported - 1);
  unreported_bytes_ -= reported;
  if (reported > 0) return end_send(static_cast<std::int32_t>(reported));
  if (cancelled) return end_send(-ECANCELED);
  start_send();
}

void Stream::end_send(std::int32_t result) { std::exchange(sender_, nullptr)->complete(result); }

}  // namespace sluice::tls
