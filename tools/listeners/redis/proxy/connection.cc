#include "tools/listeners/redis/proxy/connection.h"

#include <algorithm>

#include "tools/listeners/redis/log/entry.h"
#include "tools/listeners/redis/log/fields.h"

namespace sluice::redis {
namespace {

constexpr std::string_view kGreetingMagic = "SLRF", kWelcome = "\x06";
constexpr std::size_t kGreetingBytes = 13;

constexpr std::size_t kWindowBytesMax = 1u << 20, kWindowBytesMin = 8u << 10;

/// Returns how much one connection may buffer. Further replies stay in Redis, where its own limits
/// of output apply. The window halves with each 8 MiB of all connections. So memory is bounded, and
/// it takes hundreds of slow clients to slow down another one.
std::size_t window_bytes(std::size_t all_bytes) {
  const std::size_t halvings = std::min<std::size_t>(all_bytes >> 23, 20);
  return std::max(kWindowBytesMax >> halvings, kWindowBytesMin);
}

}  // namespace

Connection::Connection(Loop& loop, Owner& owner, Fd socket, std::unique_ptr<Cipher> cipher,
                       bool is_from_node)
    : owner_(owner),
      client_(loop, [this](bool is_readable) { on_client(is_readable); }),
      server_(loop, [this](bool is_readable) { on_server(is_readable); }),
      state_(is_from_node ? State::kGreeting : State::kWaiting),
      is_from_node_(is_from_node) {
  client_.open(std::move(socket), std::move(cipher));
}

void Connection::set_state(State state) { owner_.on_state(*this, std::exchange(state_, state)); }

// --- finding the primary -----------------------------------------------------------------------

void Connection::take_greeting() {
  if (early_.size() < kGreetingBytes) return;
  FieldReader in(early_.view().substr(kGreetingMagic.size()));
  if (!early_.view().starts_with(kGreetingMagic) || in.number<std::uint8_t>() != kFormatVersion)
    return close();
  const auto key = in.number<std::uint64_t>();
  early_.consume(kGreetingBytes);
  owner_.on_greeting(*this, key);
}

void Connection::serve(Fd redis) {
  if (is_from_node_) client_.send(kWelcome);
  server_.open(std::move(redis));
  matcher_.on_commands(early_.view());
  begin_relay(State::kLocal);
}

void Connection::dial(Fd node, std::unique_ptr<Cipher> cipher, std::uint64_t key) {
  std::string greeting(kGreetingMagic);
  put_number(greeting, kFormatVersion);
  put_number(greeting, key);
  server_.open(std::move(node), std::move(cipher));
  server_.send(greeting);
  set_state(State::kDialing);
  update();
}

void Connection::hang_up() {
  server_.close();
  set_state(State::kWaiting);
}

void Connection::begin_relay(State state) {
  server_.send(early_.view());
  early_.consume(early_.size());
  set_state(state);
  update();
}

void Connection::refuse(std::string_view error) {
  server_.close();
  client_.send(error);
  set_state(State::kRefused);
  update();
}

void Connection::close() {
  if (state_ == State::kClosed) return;
  client_.close();
  server_.close();
  owner_.buffered_bytes -= std::exchange(counted_bytes_, 0);
  set_state(State::kClosed);
}

void Connection::close_if_stalled() {
  const std::uint64_t taken = client_.taken_bytes();
  if (std::exchange(taken_bytes_, taken) != taken) return;
  if (client_.unsent_bytes() == 0 && !has_sent_all()) return;
  // A forwarding node that does not read would not see an orderly end.
  if (client_.unsent_bytes() > 0 || taken < client_.written_bytes()) client_.abort();
  close();
}

bool Connection::has_sent_all() const {
  return server_.has_ended() && held_bytes_ + client_.unsent_bytes() == 0;
}

// --- the relay ---------------------------------------------------------------------------------

void Connection::on_client(bool is_readable) {
  if (is_readable && state_ == State::kLocal && !owner_.admits_commands(*this)) {
    is_paused_ = true;
    client_.want_input(false);
    return;
  }
  if (is_readable) {
    const std::size_t room = relays() ? window_bytes(owner_.buffered_bytes) : kWindowBytesMin;
    const std::string_view bytes = client_.receive(std::min(room, Stream::kReadBytesMax));
    if (state_ == State::kLocal) matcher_.on_commands(bytes);
    if (relays()) {
      server_.send(bytes);
    } else if (state_ != State::kRefused) {
      early_.append(bytes);
    }
    if (state_ == State::kGreeting) take_greeting();
  }
  update();
}

void Connection::on_server(bool is_readable) {
  const std::size_t room = std::min(reply_room(), Stream::kReadBytesMax);
  const std::string_view bytes =
      is_readable && room > 0 ? server_.receive(room) : std::string_view();
  if (!bytes.empty()) {
    if (state_ == State::kDialing) {
      bytes == kWelcome ? begin_relay(State::kForwarded) : hang_up();
    } else if (state_ == State::kForwarded) {
      client_.send(bytes);
    } else {
      held_bytes_ += bytes.size();
      matcher_.on_replies(bytes);
      owner_.hold(*this, bytes);
    }
  }
  update();
}

void Connection::release(std::string_view replies) {
  if (state_ == State::kClosed) return;
  held_bytes_ -= replies.size();
  matcher_.on_release(replies.size());
  client_.send(replies);
  update();
}

std::size_t Connection::reply_room() const {
  const std::size_t limit = window_bytes(owner_.buffered_bytes);
  return limit - std::min(limit, held_bytes_ + client_.unsent_bytes());
}

void Connection::update() {
  if (state_ == State::kDialing && (server_.has_ended() || server_.has_failed())) hang_up();
  if (state_ == State::kClosed) return;
  const std::size_t reply_bytes = held_bytes_ + client_.unsent_bytes();
  // A client that has only stopped sending still gets its replies.
  const bool has_left = client_.has_ended() && !relays() &&
                        (early_.empty() || state_ != State::kWaiting) && state_ != State::kDialing;
  if (client_.has_failed() || has_left) return close();
  if (has_sent_all()) {
    // The end can wait in the kernel, behind unread replies. So a forwarding node closes first.
    if (!is_from_node_ || !relays() || client_.has_ended()) return close();
    client_.end_sending();
  }
  if (relays() && client_.has_ended()) server_.end_sending();
  const bool lingers = has_sent_all() || (server_.has_hung_up() && client_.unsent_bytes() > 0);
  if (relays() && lingers && !taken_bytes_) {
    taken_bytes_ = client_.taken_bytes();
    owner_.on_lingering(*this);
  }

  const std::size_t bytes = reply_bytes + server_.unsent_bytes() + early_.size();
  owner_.buffered_bytes += bytes - std::exchange(counted_bytes_, bytes);
  if (is_paused_) is_paused_ = !owner_.admits_commands(*this);
  const bool takes_commands = relays()
                                  ? server_.unsent_bytes() == 0 && !is_paused_
                                  : early_.size() < kWindowBytesMin || state_ == State::kRefused;
  client_.want_input(takes_commands);
  server_.want_input(reply_room() > 0, /*wants_hang_up=*/true);
}

}  // namespace sluice::redis
