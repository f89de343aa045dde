#include "engine/client/connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/client/constants.h"
#include "engine/tls/scram.h"
#include "engine/tls/stream.h"
#include "wire/check.h"

namespace sluice::client {
namespace {

constexpr std::size_t kReceiveBytes = 64u << 10;
constexpr std::size_t kReceiveBytesKept = 4u << 20;  // a larger buffer is given back when empty
constexpr std::size_t kSlicesMax = 1024;             // IOV_MAX

constexpr std::uint64_t kPauseMinNs = 20 * kMillisecond;
constexpr std::uint64_t kPauseMaxNs = 500 * kMillisecond;
constexpr std::uint64_t kDialTimeoutNs = 1000 * kMillisecond;
/// To 24 s. In a burst a node waits for 30 s.
constexpr std::uint32_t kLoginDoublingsMax = 3;
constexpr std::uint64_t kLookupNs = 300 * kMillisecond;
constexpr std::uint64_t kSilenceNs = 1000 * kMillisecond;
/// A silent connection on which no answer is due is kept a little: what was taken back from it and
/// asked elsewhere may still be answered.
constexpr std::uint64_t kGiveUpNs = 2000 * kMillisecond;

}  // namespace

Connection::Connection(ClientIo& io, Owner& owner, std::string address,
                       const io::Endpoint& endpoint, Destination place, Login* login)
    : io_(io),
      owner_(owner),
      address_(std::move(address)),
      endpoint_(endpoint),
      place_(place),
      login_(login) {}

Connection::~Connection() = default;

void Connection::want() {
  if (state_ != State::kDown || stopped_ || io_.now_ns() < retry_at_ns_) return;
  SLUICE_CHECK(answers_due_ == 0);
  asked_ = false;
  state_ = State::kConnecting;
  dialled_ns_ = quiet_since_ns_ = io_.now_ns();
  if (failures_ > 0 || endpoint_.size_bytes == 0) {
    io_.look_up(found_, address_.c_str(), looked_up_);
  } else {
    io_.connect(connect_, endpoint_);
  }
}

void Connection::on_found(std::int32_t result) {
  if (state_ == State::kBreaking) {
    finish_breaking();
    return owner_.on_handler_end();
  }
  // A name server that is away does not change where the node is.
  if (result >= 0 && looked_up_.size_bytes != 0) endpoint_ = looked_up_;
  if (endpoint_.size_bytes == 0) {
    lose(Errc::kUnreachable);
  } else {
    dialled_ns_ = io_.now_ns();
    io_.connect(connect_, endpoint_);
  }
  owner_.on_handler_end();
}

void Connection::on_connect(std::int32_t result) {
  ++dials_;
  if (result >= 0) socket_ = io::Handle{result};
  if (state_ == State::kBreaking) {
    finish_breaking();
  } else if (result < 0) {
    late_logins_ = 0;  // the node is away, and not slow
    lose(Errc::kUnreachable);
  } else {
    greet();
  }
  owner_.on_handler_end();
}

void Connection::greet() {
  state_ = State::kGreeting;
  send_failed_ = false;
  if (!received_) {
    received_.reset(new std::byte[kReceiveBytes]);
    capacity_bytes_ = kReceiveBytes;
  }
  begin_ = end_ = 0;
  frame_bytes_max_ = kFrameHeaderBytes + kEnvelopeBytesMax;
  if (login_ != nullptr) begin_tls();
  submit_recv();
  send_greeting();
}

SendBuffer* Connection::next_send() {
  if (state_ != State::kReady || send_.pending() || send_failed_) return nullptr;
  out_.clear();
  return &out_;
}

void Connection::send() {
  if (out_.empty()) return;
  send_began_ns_ = io_.now_ns();
  submit_send();
}

void Connection::submit_send() {
  if (tls_) return tls_->send(send_, out_.slices(kSlicesMax));
  io_.send(send_, socket_, out_.slices(kSlicesMax));
}

void Connection::on_send(std::int32_t result) {
  if (state_ == State::kBreaking) {
    owner_.on_send_over(*this);
    finish_breaking();
  } else if (result <= 0) {
    owner_.on_send_over(*this);
    // The node's last answers may be unread. on_recv() loses the connection behind them.
    send_failed_ = true;
    io_.shutdown(socket_);
  } else if (!out_.consume(static_cast<std::size_t>(result))) {
    quiet_since_ns_ = moved_ns_ = io_.now_ns();
    submit_send();
  } else if (greeting_due_) {
    send_greeting();
  } else {
    owner_.on_send_over(*this);
    owner_.pump(*this);
  }
  owner_.on_handler_end();
}

void Connection::submit_recv() {
  const std::span room(received_.get() + end_, capacity_bytes_ - end_);
  if (tls_) return tls_->recv(recv_, room);
  io_.recv(recv_, socket_, room);
}

void Connection::on_recv(std::int32_t result) {
  if (state_ == State::kBreaking) {
    finish_breaking();
  } else if (result <= 0) {
    lose(state_ == State::kReady ? Errc::kConnectionLost : why_not_greeted());
  } else {
    end_ += static_cast<std::size_t>(result);
    quiet_since_ns_ = io_.now_ns();
    asked_ = false;
    parsing_ = true;
    parse_frames();
    parsing_ = false;
    asked_ = answers_due_ > 0;
    if (state_ == State::kBreaking) {
      finish_breaking();
    } else {
      submit_recv();
    }
  }
  owner_.on_handler_end();
}

/// Takes the whole frames out of the receive buffer and leaves room for the rest of the last one.
void Connection::parse_frames() {
  std::size_t wanted_bytes = kFrameHeaderBytes;
  while (coming() || ready()) {
    const std::span<const std::byte> bytes(received_.get() + begin_, end_ - begin_);
    const Result<std::size_t> size = frame_size(bytes, frame_bytes_max_);
    if (!size && size.error() == Errc::kTruncated) break;
    if (size && *size > bytes.size()) {
      wanted_bytes = *size;
      break;
    }
    const Result<FrameView> frame =
        size ? parse_frame(bytes, frame_bytes_max_) : fail(size.error());
    if (!frame || !on_parsed(*frame)) {
      // What comes after nonsense cannot be trusted either (S45). The node may live on.
      if (!frame && frame.error() == Errc::kBadVersion) {
        lose(Errc::kBadVersion);
      } else {
        lose(ready() ? Errc::kConnectionLost : Errc::kUnreachable);
      }
      return;
    }
    begin_ += frame->size_bytes;
  }
  make_room(wanted_bytes);
}

/// False: the frame makes no sense here.
bool Connection::on_parsed(const FrameView& frame) {
  if (ready()) return owner_.on_frame(*this, frame);
  if (scram_) return on_login_reply(frame);
  if (frame.kind != FrameKind::kHelloReply) return false;
  const Result<const wire::HelloReply*> reply = envelope_as<wire::HelloReply>(frame);
  if (!reply) return false;
  const Errc verdict = owner_.on_hello(*this, **reply);
  if (verdict != Errc::kOk) lose(verdict);
  if (state_ != State::kGreeting) return true;
  state_ = State::kReady;
  peer_ = NodeId((*reply)->node_id());
  failures_ = late_logins_ = 0;
  failed_code_ = Errc::kOk;
  frame_bytes_max_ += std::min<std::size_t>(
      std::max((*reply)->batch_bytes_max(), (*reply)->stored_batch_bytes_max()), kBatchBytesMost);
  owner_.on_ready(*this);
  return true;
}

/// Makes sure that a frame of `frame_bytes` (within the bound), whose front lies at begin_, fits.
void Connection::make_room(std::size_t frame_bytes) {
  const std::size_t have_bytes = end_ - begin_;
  if (have_bytes == 0) begin_ = end_ = 0;
  std::size_t capacity_bytes = capacity_bytes_;
  if (frame_bytes > capacity_bytes) {
    capacity_bytes = frame_bytes;
  } else if (have_bytes == 0 && capacity_bytes > kReceiveBytesKept) {
    capacity_bytes = kReceiveBytes;
  } else if (begin_ + frame_bytes <= capacity_bytes && end_ < capacity_bytes) {
    return;
  }
  if (capacity_bytes != capacity_bytes_) {
    std::unique_ptr<std::byte[]> other(new std::byte[capacity_bytes]);
    if (have_bytes > 0) std::memcpy(other.get(), received_.get() + begin_, have_bytes);
    received_ = std::move(other);
    capacity_bytes_ = capacity_bytes;
  } else {
    std::memmove(received_.get(), received_.get() + begin_, have_bytes);
  }
  begin_ = 0;
  end_ = have_bytes;
}

void Connection::dial_again() {
  SLUICE_CHECK(state_ == State::kGreeting && parsing_);  // finish_breaking() comes behind the frame
  state_ = State::kBreaking;
  again_ = true;
  io_.shutdown(socket_);
}

void Connection::lose(Errc why) {
  if (state_ == State::kDown || state_ == State::kBreaking) return;
  // A busy node can end a late login before this side does.
  dial_timed_out_ =
      why == Errc::kUnreachable && coming() && io_.now_ns() >= dialled_ns_ + kDialTimeoutNs;
  state_ = State::kBreaking;
  ++failures_;
  failed_code_ = why;
  if (found_.pending()) io_.cancel(found_);
  if (connect_.pending()) io_.cancel(connect_);
  if (socket_ != io::Handle::kNone) io_.shutdown(socket_);
  owner_.on_lost(*this, why);
  finish_breaking();
}

/// Down at last, once nothing refers to the socket any more. Called again by each completion.
void Connection::finish_breaking() {
  if (state_ != State::kBreaking || parsing_) return;
  if (found_.pending() || connect_.pending() || recv_.pending() || send_.pending()) return;
  if (socket_ != io::Handle::kNone) io_.close(socket_);
  socket_ = io::Handle::kNone;
  tls_.reset();
  scram_.reset();
  problem_.clear();
  received_.reset();
  capacity_bytes_ = 0;
  state_ = State::kDown;
  if (std::exchange(again_, false)) return want();
  set_pause();
}

/// Failures in a row: 20 ms, 40 ms, ... 500 ms, less up to a quarter so that many clients spread.
void Connection::set_pause() {
  const std::uint32_t doublings = std::min(failures_ > 0 ? failures_ - 1 : 0u, 5u);
  const std::uint64_t pause_ns = std::min(kPauseMinNs << doublings, kPauseMaxNs);
  retry_at_ns_ = io_.now_ns() + pause_ns - io_.random() % (pause_ns / 4);
}

void Connection::stop() {
  stopped_ = true;
  lose(Errc::kConnectionLost);
}

void Connection::check_time(std::uint64_t now_ns) {
  if (std::exchange(hello_doubted_, false) && ready() && answers_due_ == 0) {
    return lose(Errc::kConnectionLost);
  }
  // on_found() goes on with the address that is known.
  const bool slow_names = found_.pending() && endpoint_.size_bytes != 0 && coming() &&
                          now_ns >= dialled_ns_ + kLookupNs;
  if (slow_names) return io_.cancel(found_);
  // TLS and a login take up to three more round trips. In a burst they wait for those of other
  // clients, which would all begin again and again with a fixed limit.
  const bool logs_in = tls_ && state_ == State::kGreeting;
  const std::uint64_t patience_ns =
      logs_in ? (3 * kDialTimeoutNs) << std::min(late_logins_, kLoginDoublingsMax) : kDialTimeoutNs;
  if (coming() && now_ns >= dialled_ns_ + patience_ns) {
    if (logs_in) ++late_logins_;
    lose(Errc::kUnreachable);
  } else if (silent(now_ns) && answers_due_ == 0 && now_ns >= quiet_since_ns_ + kGiveUpNs) {
    lose(Errc::kConnectionLost);
  }
}

// --- silence -------------------------------------------------------------------------------------

void Connection::expect() {
  if (!asked_) quiet_since_ns_ = io_.now_ns();
  asked_ = true;
  ++answers_due_;
}

void Connection::expect_no_more() {
  SLUICE_CHECK(answers_due_ > 0);
  --answers_due_;
}

/// A machine that loses power closes no connection. Only a send would find that out, and none
/// leaves while the requests are held back. If an answer is due, silent() finds it out.
void Connection::doubt_hello(std::uint64_t now_ns) {
  hello_doubted_ =
      answers_due_ == 0 && waiting_reads == 0 && now_ns >= quiet_since_ns_ + kSilenceNs;
}

bool Connection::silent(std::uint64_t now_ns) const {
  if (!ready() || now_ns < quiet_since_ns_ + kSilenceNs) return false;
  // Nothing can be asked behind a stuck send, and its own requests may have timed out long ago.
  return asked_ || (send_.pending() && now_ns >= send_began_ns_ + kSilenceNs);
}

}  // namespace sluice::client
