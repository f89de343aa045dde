#include "engine/net/connection.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/tls/stream.h"

namespace sluice::net {
namespace {
constexpr std::uint64_t kStuckNs = 200'000'000;
constexpr std::uint64_t kSlowNs = 1'000'000'000;
constexpr std::uint64_t kSilentNs = 10'000'000'000;
constexpr std::uint64_t kFinishNsMax = 2'000'000'000;
/// A receive buffer grows beyond this only for a frame that needs it.
constexpr std::size_t kGrownBytesMax = 1u << 20;
}  // namespace

Connection::Connection(io::Io& io, io::Handle socket, Options options, Owner& owner)
    : io_(io), socket_(socket), options_(options), owner_(&owner) {
  capacity_ = options_.receive_bytes;
  buffer_ = std::make_unique_for_overwrite<std::byte[]>(capacity_);
  opened_ns_ = last_received_ns_ = io_.now_ns();
}

Connection::~Connection() {
  if (socket_ != io::Handle::kNone) io_.close(socket_);
}

void Connection::start(std::span<const std::byte> received) {
  if (!received.empty()) {
    make_room(received.size());
    std::memcpy(buffer_.get(), received.data(), received.size());
    end_ = received.size();
  }
  parse();
}

void Connection::connect_tls(const tls::Context& context) {
  tls_ = std::make_shared<tls::Stream>(io_, socket_, context, tls::Side::kClient);
}

bool Connection::accept_tls(const tls::Context& context) {
  if (tls_ || begin_ != 0 || buffer_[0] != tls::kFirstByte) return false;
  const std::span<const std::byte> received(buffer_.get(), std::exchange(end_, 0));
  tls_ = std::make_shared<tls::Stream>(io_, socket_, context, tls::Side::kServer, received);
  return true;
}

void Connection::resume_tls(std::shared_ptr<tls::Stream> stream) {
  tls_ = std::move(stream);
  if (tls_) tls_->move_to(io_);
}

const tls::Session* Connection::tls() const { return tls_ ? &tls_->session() : nullptr; }

void Connection::resume() {
  if (!stalled_ || closing_ || finishing()) return;
  stalled_ = false;
  parse();
}

void Connection::receive(std::size_t lacking_bytes) {
  if (closing_ || recv_.pending()) return;
  // Bytes behind the last frame are read and dropped. If a socket is closed with unread bytes, the
  // kernel resets the connection, and the other side may not receive our last frame.
  if (finishing()) begin_ = end_ = 0;
  if (stalled_ && !finishing()) return;
  if (begin_ == end_) begin_ = end_ = 0;
  if (capacity_ < options_.receive_bytes) make_room(options_.receive_bytes);  // allow_frames()
  // Frames begin at multiples of 8 in the buffer: their sizes are, and so is where it starts.
  const std::span room(buffer_.get() + end_, capacity_ - end_);
  if (tls_) return tls_->recv(recv_, room, lacking_bytes);
  io_.recv_rest(recv_, socket_, room, lacking_bytes);
}

inline void Connection::send() {
  if (tls_) return tls_->send(send_, out_.pending());
  io_.send(send_, socket_, out_.pending());
}

void Connection::on_received(std::int32_t result) {
  if (closing_) return;
  if (result <= 0) {
    close();
    return;
  }
  received_ = true;
  last_received_ns_ = io_.now_ns();
  if (finishing()) return receive();
  end_ += static_cast<std::size_t>(result);
  // More is likely to wait in the socket. A larger buffer takes it in fewer rounds.
  const bool is_at_end = end_ == capacity_ || (tls_ && tls_->filled_buffer());
  const bool is_filled = is_at_end && static_cast<std::size_t>(result) >= capacity_ / 2;
  if (grows_ && is_filled && 2 * capacity_ <= std::min(kGrownBytesMax, options_.frame_bytes_max)) {
    make_room(2 * capacity_);
  }
  parse();
}

void Connection::make_room(std::size_t frame_bytes) {
  if (begin_ > 0 && (begin_ == end_ || begin_ + frame_bytes > capacity_)) {
    std::memmove(buffer_.get(), buffer_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  if (frame_bytes <= capacity_) return;
  // Grows to what one frame needs, which frame_size() bounded before anything was allocated (S44).
  std::size_t larger = capacity_;
  while (larger < frame_bytes) larger *= 2;
  auto buffer = std::make_unique_for_overwrite<std::byte[]>(larger);
  std::memcpy(buffer.get(), buffer_.get() + begin_, end_ - begin_);
  buffer_ = std::move(buffer);
  capacity_ = larger;
  end_ -= begin_;
  begin_ = 0;
}

void Connection::parse() {
  parsing_ = true;
  std::size_t lacking_bytes = 0;
  while (!closing_ && !finishing()) {
    const std::span<const std::byte> bytes(buffer_.get() + begin_, end_ - begin_);
    const auto size = frame_size(bytes, options_.frame_bytes_max);
    if (!size) {
      if (size.error() != Errc::kTruncated)
        owner_->on_no_frame(*this, size.error());
      else
        make_room(kFrameHeaderBytes);
      break;
    }
    if (bytes.size() < *size) {
      make_room(*size);
      lacking_bytes = *size - bytes.size();
      break;
    }
    const auto frame = parse_frame(bytes, options_.frame_bytes_max);
    if (!frame) {
      owner_->on_no_frame(*this, frame.error());
      break;
    }
    const Taken taken = owner_->on_frame(*this, *frame);
    if (taken == Taken::kLater) {
      stalled_ = true;
      break;
    }
    if (taken == Taken::kMoved) break;
    if (taken == Taken::kClose) {
      close();
      break;
    }
    begin_ += *size;
    cursor = {};
  }
  parsing_ = false;
  receive(lacking_bytes);
}

Connection::Moved Connection::release() {
  Moved moved;
  moved.socket = std::exchange(socket_, io::Handle::kNone);
  moved.received.assign(buffer_.get() + begin_, buffer_.get() + end_);
  moved.tls = std::move(tls_);
  closing_ = true;
  return moved;
}

void Connection::send_gathered() {
  out_.begin();
  send_began_ns_ = last_sent_ns_ = io_.now_ns();
  send();
}

void Connection::on_sent(std::int32_t result) {
  if (closing_) {
    out_.drop_all();
    return;
  }
  const bool cancelled = !last_frame_.empty() && result == -ECANCELED;
  if (result <= 0 && !cancelled) {
    close();
    return;
  }
  if (!last_frame_.empty()) {
    if (!cancelled) out_.advance(static_cast<std::size_t>(result));
    const std::vector<std::byte> rest = out_.rest_of_frame();
    out_.drop_all();
    std::ranges::copy(rest, out_.stage(rest.size()).begin());
    return send_last_frame();
  }
  last_sent_ns_ = io_.now_ns();
  sent_bytes_ += static_cast<std::uint64_t>(result);
  if (!out_.advance(static_cast<std::size_t>(result))) {
    send();
    return;
  }
  if (finishing()) return;
  owner_->on_sent(*this);
  pump();
}

void Connection::finish(std::vector<std::byte> last_frame) {
  if (closing_ || finishing()) return;
  finish_by_ns_ = io_.now_ns() + kFinishNsMax;
  last_frame_ = std::move(last_frame);
  if (send_.pending()) {
    tls_ ? tls_->cancel_send() : io_.cancel(send_);
  } else {
    send_last_frame();
  }
  if (!parsing_) receive();
  owner_->on_closing(*this);
}

void Connection::send_last_frame() {
  std::ranges::copy(last_frame_, out_.stage(last_frame_.size()).begin());
  last_frame_.clear();
  pump();
}

bool Connection::send_is_stuck() const {
  return send_.pending() && io_.now_ns() - last_sent_ns_ > kStuckNs;
}

bool Connection::send_is_slow() const {
  return send_.pending() && io_.now_ns() - send_began_ns_ > kSlowNs;
}

bool Connection::is_lost() const {
  return !closing_ && io_.now_ns() - last_received_ns_ > kSilentNs && io_.is_lost(socket_);
}

void Connection::close() {
  if (closing_) return;
  closing_ = true;
  // Pending operations complete now; their buffers stay until they did.
  io_.shutdown(socket_);
  if (!send_.pending()) out_.drop_all();
  if (!finishing()) owner_->on_closing(*this);
}

}  // namespace sluice::net
