#include "tools/listeners/redis/proxy/connection.h"

#include <algorithm>

namespace sluice::redis {
namespace {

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
  client_.expect_nagle();
}

void Connection::set_state(State state) { owner_.on_state(*this, std::exchange(state_, state)); }

// --- finding the primary -----------------------------------------------------------------------

void Connection::take_greeting() {
  Greeting greeting;
  std::string_view rest = early_.view();
  const Parsed parsed = greeting.parse(rest);
  if (parsed == Parsed::kMalformed) return close();
  if (parsed == Parsed::kPartial) return;
  early_.consume(early_.size() - rest.size());
  endpoints = greeting.endpoints;
  owner_.on_greeting(*this, greeting);
}

void Connection::serve(Fd redis, std::shared_ptr<Session::Shared> shared) {
  if (is_from_node_) client_.send(Greeting::kWelcome);
  session_ = std::make_unique<Session>(std::move(shared), endpoints);
  server_.open(std::move(redis));
  server_.send(session_->opening());
  begin_relay(State::kLocal);
}

void Connection::keep_successor() {
  client_.send(Greeting::kWelcome);
  set_state(State::kSuccessor);
}

void Connection::decline() {
  client_.send(Greeting::kNotNow);
  close();
}

void Connection::dial(Fd node, std::unique_ptr<Cipher> cipher, std::uint64_t key) {
  const Greeting greeting{.key = key, .endpoints = endpoints};
  server_.open(std::move(node), std::move(cipher));
  server_.send(greeting.encode());
  set_state(State::kDialing);
  update();
}

void Connection::take_welcome(std::string_view bytes) {
  if (bytes == Greeting::kWelcome) return begin_relay(State::kForwarded);
  skip_address();
  hang_up();
}

void Connection::hang_up() {
  server_.close();
  set_state(State::kWaiting);
}

void Connection::begin_relay(State state) {
  set_state(state);
  take_commands(early_.view());
  early_.consume(early_.size());
  update();
}

void Connection::refuse(std::string_view error) {
  server_.close();
  client_.send(error);
  set_state(State::kRefused);
  update();
}

// --- the end -----------------------------------------------------------------------------------

void Connection::leave() {
  begin_leaving();
  update();
}

void Connection::begin_leaving() {
  if (!relays() || std::exchange(is_leaving_, true)) return;
  if (session_) server_.send(session_->leave());
  owner_.on_leaving(*this);
}

void Connection::cut_off() {
  if (relays()) begin_closing();
  update();
}

void Connection::cut_off_if_open() { server_.is_closed_by_peer() ? leave() : cut_off(); }

void Connection::begin_closing() {
  server_.close();
  session_.reset();
  held_bytes_ = 0;
  set_lagging(false);
  set_state(State::kClosing);
}

void Connection::close() {
  if (state_ == State::kClosed) return;
  client_.close();
  server_.close();
  session_.reset();
  set_lagging(false);
  owner_.buffered_bytes -= std::exchange(counted_bytes_, 0);
  set_state(State::kClosed);
}

// A socket that closes with unread commands sends a reset, and drops the replies that it still has.
// The end can wait in the kernel, behind unread replies. So a forwarding node closes first.
void Connection::close_if_delivered() {
  if (state_ == State::kClosing && !is_from_node_ && client_.has_delivered()) close();
}

void Connection::close_if_stalled() {
  const std::uint64_t taken = client_.taken_bytes();
  if (std::exchange(taken_bytes_, taken) != taken) return;
  if (client_.unsent_bytes() == 0 && state_ != State::kClosing) return;
  // A forwarding node that does not read would not see an orderly end.
  if (!client_.has_delivered()) client_.abort();
  close();
}

/// A repair can take longer than clients wait. Those that go must free their slots, and the
/// commands that Redis has not got must not run afterwards.
bool Connection::has_given_up() const {
  return session_ && client_.has_hung_up() && (is_paused_ || session_->has_waiting_command()) &&
         owner_.awaits_repair();
}

/// Passes on the end of each side to the other one.
void Connection::follow_ends() {
  if (relays() && client_.has_ended() && !(session_ && session_->has_waiting_command())) {
    is_from_node_ ? begin_leaving() : server_.end_sending();
  }
  if (relays() && is_leaving_ && (!session_ || session_->may_hang_up())) server_.end_sending();
  if (relays() && server_.has_ended() && held_bytes_ == 0) begin_closing();
  if (state_ == State::kClosing && client_.unsent_bytes() == 0) {
    if (client_.has_ended()) return close();
    client_.end_sending();
  }
  const bool lingers = state_ == State::kClosing ||
                       (relays() && server_.has_hung_up() && client_.unsent_bytes() > 0);
  if (lingers && !taken_bytes_) {
    taken_bytes_ = client_.taken_bytes();
    owner_.on_lingering(*this);
  }
}

// --- the relay ---------------------------------------------------------------------------------

void Connection::on_client(bool is_readable) {
  if (is_readable && session_ && !is_leaving_ && !owner_.admits_commands(*this)) {
    is_paused_ = true;
    return update();
  }
  if (is_readable) {
    const std::size_t room = relays() ? window_bytes(owner_.buffered_bytes) : kWindowBytesMin;
    const std::string_view bytes = client_.receive(std::min(room, Stream::kReadBytesMax));
    if (relays()) {
      take_commands(bytes);
    } else if (state_ < State::kLocal) {
      early_.append(bytes);
    }
    if (state_ == State::kGreeting) take_greeting();
  }
  update();
}

void Connection::take_commands(std::string_view bytes) {
  if (is_leaving_ || bytes.empty()) return;
  if (!session_) return server_.send(bytes);
  session_->add_commands(bytes, /*has_replies=*/held_bytes_ > 0);
  pass_commands();
}

// A client may send a whole pipeline before it reads. Then no command must wait for a reply.
void Connection::pass_commands() {
  std::string commands;
  session_->take_commands(commands,
                          /*awaits_replies=*/client_.unsent_bytes() == 0 && !client_.has_ended());
  server_.send(commands);
}

void Connection::on_server(bool is_readable) {
  const std::size_t room = std::min(reply_room(), Stream::kReadBytesMax);
  const std::string_view bytes =
      is_readable && room > 0 ? server_.receive(room) : std::string_view();
  if (!bytes.empty()) {
    if (state_ == State::kDialing) {
      take_welcome(bytes);
    } else if (!session_) {
      client_.send(bytes);
    } else {
      if (session_->has_subscribed()) watch_subscriber(bytes.size(), room);
      std::string edited;
      hold(session_->take_replies(bytes, edited));
      if (auto words = session_->take_kill()) owner_.on_kill(*this, std::move(*words));
    }
  }
  if (session_ && server_.has_ended()) hold(session_->take_last_replies());
  update();
}

void Connection::hold(std::string_view replies) {
  if (replies.empty()) return;
  held_bytes_ += replies.size();
  owner_.hold(*this, replies);
}

void Connection::answer_kill(std::string reply) {
  if (!session_) return;
  hold(session_->answer_kill(std::move(reply)));
  update();
}

void Connection::release(std::string_view replies) {
  if (!session_) return;
  held_bytes_ -= replies.size();
  session_->matcher().on_release(replies.size());
  client_.send(replies);
  // Redis has answered ROLE since the last large read, so it has sent what it still had.
  const bool is_calm = !std::exchange(has_large_read_, false) || held_bytes_ == 0;
  if (lags_ && is_calm && server_.unread_bytes() == 0) {
    set_lagging(false);
    unchecked_bytes_ = 0;
  }
  update();
}

std::size_t Connection::reply_room() const {
  const std::size_t limit = window_bytes(owner_.buffered_bytes);
  return limit - std::min(limit, held_bytes_ + client_.unsent_bytes());
}

/// A read that fills its room suggests that more waits in Redis. Once for each window, all commands
/// then pause until that is here.
void Connection::watch_subscriber(std::size_t read_bytes, std::size_t room) {
  unchecked_bytes_ += read_bytes;
  if (read_bytes < room) return;
  has_large_read_ = true;
  if (unchecked_bytes_ >= window_bytes(owner_.buffered_bytes)) set_lagging(true);
}

void Connection::set_lagging(bool lags) {
  if (std::exchange(lags_, lags) == lags) return;
  lags ? ++owner_.lagging_subscribers : --owner_.lagging_subscribers;
}

bool Connection::takes_commands() const {
  // It drops them, so that a client that only reads after its pipeline gets that far.
  if (state_ == State::kClosing) return client_.unsent_bytes() > 0 || client_.has_hung_up();
  if (!relays()) return early_.size() < kWindowBytesMin || state_ == State::kRefused;
  if (is_leaving_) return true;
  if (session_ && session_->has_waiting_command() &&
      session_->command_bytes() >= CommandQueue::kWholeBytesMax) {
    return false;
  }
  // Redis may limit the output of a client that has never logged in, but the session has done so.
  if (session_ && client_.unsent_bytes() > 0 && session_->may_flood()) return false;
  return server_.unsent_bytes() == 0 && !is_paused_;
}

void Connection::update() {
  if (state_ == State::kDialing && (server_.has_ended() || server_.has_failed())) {
    hang_up();
    skip_address();
  }
  if (state_ == State::kClosed) return;
  // A client that has only stopped sending still gets its replies.
  const bool has_left = client_.has_ended() && !relays() && state_ != State::kClosing &&
                        (early_.empty() || state_ != State::kWaiting) && state_ != State::kDialing;
  if (client_.has_failed() || has_left) return close();
  if (has_given_up()) {
    if (!is_from_node_) return close();
    begin_leaving();  // Its node may drain, and still wants the replies.
  }

  if (session_ && session_->id() != 0 && session_->has_waiting_command() &&
      server_.unsent_bytes() == 0 && owner_.admits_commands(*this)) {
    pass_commands();
    if (session_->has_waiting_command()) owner_.on_waiting(*this);
  }
  follow_ends();
  if (state_ == State::kClosed) return;

  const std::size_t bytes = held_bytes_ + client_.unsent_bytes() + server_.unsent_bytes() +
                            early_.size() +
                            (session_ ? session_->command_bytes() + session_->reply_bytes() : 0);
  owner_.buffered_bytes += bytes - std::exchange(counted_bytes_, bytes);
  if (client_.unsent_bytes() > 0) set_lagging(false);  // A slow client must not stop the others.
  if (is_paused_) is_paused_ = session_ && !is_leaving_ && !owner_.admits_commands(*this);
  client_.want_input(takes_commands(), /*wants_hang_up=*/state_ == State::kClosing || session_);
  server_.want_input(reply_room() > 0, /*wants_hang_up=*/true);
}

}  // namespace sluice::redis
