#include "tools/listeners/redis/proxy/proxy.h"

#include <pthread.h>

#include <atomic>
#include <future>

namespace sluice::redis {
namespace {

constexpr int kRetryMs = 20;
/// A primary whose machine does not take its successor's connection within so many retries counts
/// as failed. A stall of the successor's own machine counts as one.
constexpr int kConnectRetriesMax = 12;
/// A refused client has this time to read its error.
constexpr auto kRefusalTime = std::chrono::milliseconds(200);
constexpr std::size_t kRefusedMax = 64;
constexpr auto kHandshakeTimeMax = std::chrono::seconds(30);
constexpr std::string_view kNoSlot =
    "all connection slots are taken: raise maxclients, or the limit of open files";

std::uint64_t ns_of(Clock::time_point time) {
  return static_cast<std::uint64_t>(std::chrono::nanoseconds(time.time_since_epoch()).count());
}

}  // namespace

Proxy::Proxy(ProxyOptions options, const ListenerHost& host)
    : options_(std::move(options)),
      host_(host),
      clients_(loop_, [this](std::uint32_t) { accept(clients_, /*is_from_node=*/false); }),
      nodes_(loop_, [this](std::uint32_t) { accept(nodes_, /*is_from_node=*/true); }) {
  clients_.reset(listen_at(options_.listen));
  nodes_.reset(listen_at(options_.forward_listen));
  port_ = port_of(clients_.descriptor());
  forward_port_ = port_of(nodes_.descriptor());
  thread_ = std::thread([this] { run(); });
}

Proxy::~Proxy() {
  loop_.post([this] { stops_ = true; });
  thread_.join();
}

// --- other threads -----------------------------------------------------------------------------

void Proxy::run_and_wait(const std::function<void()>& work) {
  std::promise<void> done;
  std::future<void> wait = done.get_future();
  loop_.post([&work, tell = std::move(done)]() mutable {
    work();
    tell.set_value();
  });
  wait.get();
}

void Proxy::set_route(Route route) {
  loop_.post([this, next = std::move(route)]() mutable {
    if (next.takeover_id != route_.takeover_id) {
      for (Connection* const connection : all_in(State::kForwarded)) connection->cut_off_if_open();
      for (Connection* const connection : all_in(State::kDialing)) connection->hang_up();
      for (Connection* const connection : unplaced_) connection->forget_dials();
    }
    route_ = std::move(next);
    retry_at_ = {};
  });
}

void Proxy::close_forwarded() {
  loop_.post([this] { leave_all(State::kForwarded); });
}

void Proxy::admit_own(Fd socket) {
  loop_.post([this, own = std::move(socket), address = resolve("127.0.0.1:0").front()]() mutable {
    if (!drains_) admit(std::move(own), address, /*is_from_node=*/false, /*is_own=*/true);
  });
}

void Proxy::begin_primary(Promotion promotion, AnyReplica& replica,
                          std::function<void(const std::string&)> on_failure) {
  run_and_wait([&] {
    primary_ = std::make_shared<Primary>(
        Primary::Context{loop_, replica, host_, figures_,
                         std::chrono::milliseconds(options_.silence_ms_max()),
                         std::chrono::milliseconds(options_.timeout_ms)},
        std::move(promotion));
    on_failure_ = std::move(on_failure);
    figures_.is_primary = 1;
    retry_at_ = {};
  });
}

void Proxy::end_primary() {
  run_and_wait([this] { drop_primary(); });
}

void Proxy::drain() {
  run_and_wait([this] {
    drains_ = true;
    clients_.reset();
    nodes_.reset();
    for (Connection* const connection : std::vector(unplaced_.begin(), unplaced_.end()))
      connection->close();
    leave_all(State::kLocal);
    leave_all(State::kForwarded);
  });
  const auto deadline = Clock::now() + options_.drain_time();
  for (bool owes = true; owes && Clock::now() < deadline;) {
    run_and_wait([&] {
      owes = std::ranges::any_of(connections_,
                                 [](const auto& one) { return one.first->owes_replies(); });
    });
    if (owes) std::this_thread::sleep_for(std::chrono::milliseconds(kRetryMs / 4));
  }
}

// The former leader's Redis stays the primary until the takeover, and its writes go through this
// node.
void Proxy::ask_to_hand_over() {
  Route route;
  run_and_wait([&] { route = route_; });
  for (const Address& address : route.addresses) {
    if (await_hand_over(address, route.takeover_id ^ options_.cluster)) return;
  }
}

bool Proxy::await_hand_over(const Address& address, std::uint64_t key) {
  Fd node = begin_connect(address);
  if (!node) return false;
  std::optional<Stream> link;
  std::atomic<bool> has_answered = false;
  std::promise<void> tell;
  const std::future<void> end = tell.get_future();
  run_and_wait([&] {
    link.emplace(loop_, [&](bool is_readable) {
      if (is_readable && !link->receive().empty()) has_answered = true;
      if (!link->has_ended()) return link->want_input(true);
      link->close();
      tell.set_value();
    });
    link->open(std::move(node), options_.dial_cipher ? options_.dial_cipher() : nullptr);
    link->send(Greeting{.key = key, .asks_to_hand_over = true}.encode());
    link->want_input(true);
  });
  const std::chrono::milliseconds pause(kRetryMs);
  const auto deadline = Clock::now() + options_.drain_time();
  // The kernel answers also for a process that is late.
  bool is_alive = false, has_ended = false;
  for (int retries = 0; is_alive ? Clock::now() < deadline : retries < kConnectRetriesMax;
       ++retries) {
    has_ended = end.wait_for(pause) == std::future_status::ready;
    if (has_ended) break;
    if (!is_alive) run_and_wait([&] { is_alive = link->is_connected(); });
  }
  run_and_wait([&] { link.reset(); });
  return has_answered || (is_alive && !has_ended);
}

// --- the loop ----------------------------------------------------------------------------------

void Proxy::run() {
  ::pthread_setname_np(::pthread_self(), "redis-proxy");
  while (!stops_) {
    clients_.want(accepts_ ? std::uint32_t{EPOLLIN} : 0);
    nodes_.want(accepts_ ? std::uint32_t{EPOLLIN} : 0);
    if (!unplaced_.empty() || !lingering_.empty() || !leaving_.empty() || has_successor_ ||
        !accepts_)
      loop_.wake_at(retry_at_);
    if (primary_) loop_.wake_at(primary_->next_step_at());
    loop_.turn();
    if (primary_) follow_primary();
    if (loop_.now() >= retry_at_) retry();
    if (has_successor_) follow_hand_over();
    closed_.clear();
    figures_.connections.store(connections_.size(), std::memory_order_relaxed);
    figures_.buffered_bytes.store(buffered_bytes, std::memory_order_relaxed);
  }
  drop_primary();
  while (!connections_.empty()) connections_.begin()->first->close();
}

void Proxy::follow_primary() {
  if (primary_->take_lost_replies()) {
    for (Connection* const connection : all_in(State::kLocal)) connection->cut_off();
  }
  primary_->step();
  if (!primary_->problem().empty()) {
    on_failure_(primary_->problem());
    return drop_primary();
  }
  if (paused_.empty() || !admits_commands()) return;
  for (Connection* const connection : std::exchange(paused_, {})) connection->update();
}

void Proxy::drop_primary() {
  for (Connection* const connection : all_in(State::kLocal)) connection->cut_off();
  primary_.reset();
  resume_at_ = {};
  on_failure_ = nullptr;
  figures_.is_primary = figures_.uncommitted_bytes = 0;
}

bool Proxy::serves() const { return primary_ && !drains_ && loop_.now() >= resume_at_; }

// Redis holds no more for a subscriber than it would without the log. SCRIPT KILL must get through.
bool Proxy::admits_commands() {
  return primary_->admits_commands() && (lagging_subscribers == 0 || primary_->is_busy());
}

std::vector<Connection*> Proxy::all_in(State state) const {
  std::vector<Connection*> chosen;
  for (const auto& [connection, client] : connections_) {
    if (connection->state() == state) chosen.push_back(connection);
  }
  return chosen;
}

// --- planned steps -----------------------------------------------------------------------------

void Proxy::leave_all(State state) {
  for (Connection* const connection : all_in(state)) {
    connection->leave();
    if (!connection->relays()) continue;
    Clock::time_point& end = leaving_.at(connection);
    end = std::min(end, loop_.now() + options_.drain_time());
  }
}

void Proxy::on_leaving(Connection& connection) {
  leaving_.emplace(&connection, Clock::time_point::max());
  if (connection.is_awaiting_redis()) primary_->unblock(connection.redis_id());
}

// Redis may reach a blocking command only after the first attempt to unblock it.
void Proxy::end_leaving() {
  for (const auto& [connection, end] : std::vector(leaving_.begin(), leaving_.end())) {
    if (loop_.now() >= end) {
      connection->cut_off();
    } else if (connection->is_awaiting_redis()) {
      primary_->unblock(connection->redis_id());
    }
  }
}

void Proxy::follow_hand_over() {
  while (!handed_over_.empty() && loop_.now() < resume_at_) {
    const auto last = handed_over_.back().lock();
    if (last && last->owes_replies()) return;
    handed_over_.pop_back();
  }
  handed_over_.clear();
  has_successor_ = false;
  for (Connection* const successor : all_in(State::kSuccessor)) successor->close();
}

// --- connections -------------------------------------------------------------------------------

void Proxy::accept(Watch& listener, bool is_from_node) {
  constexpr int kAcceptsPerTurn = 32;
  for (int count = 0; count < kAcceptsPerTurn; ++count) {
    Address address{.size = sizeof(sockaddr_storage)};
    Fd socket(::accept4(listener.descriptor().get(), reinterpret_cast<sockaddr*>(&address.storage),
                        &address.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket) {
      if (errno == EAGAIN || errno == ECONNABORTED) return;
      refusals_.note_failed_accept(ns_of(loop_.now()), errno);
      accepts_ = false;  // until retry()
      return;
    }
    admit(std::move(socket), address, is_from_node);
  }
}

void Proxy::admit(Fd socket, const Address& address, bool is_from_node, bool is_own) {
  // Clients without a certificate must not keep users out.
  if (connections_.size() >= options_.connections_max && !unproven_.empty()) {
    Connection* const oldest = unproven_.begin()->second;
    note_refusal(connections_.at(oldest).address,
                 "it was idle, and a new client needs its slot: raise maxclients");
    oldest->close();
  }
  if (connections_.size() >= options_.connections_max + kRefusedMax)
    return note_refusal(address, kNoSlot);
  tune_tcp(socket);
  const std::uint64_t number = ++last_number_;
  const MakeCipher& make_cipher = is_from_node ? options_.accept_cipher : options_.client_cipher;
  std::unique_ptr<Cipher> cipher = make_cipher && !is_own ? make_cipher() : nullptr;
  const bool shakes_hands = cipher && !is_from_node;
  if (cipher)
    cipher->on_handshake = [this, number](std::string_view why) { on_handshake(number, why); };
  Endpoints endpoints{address.text(), own_address(socket).text()};
  const auto connection = std::make_shared<Connection>(
      loop_, static_cast<Owner&>(*this), std::move(socket), std::move(cipher), is_from_node);
  connection->endpoints = std::move(endpoints);
  connection->deadline =
      loop_.now() +
      (shakes_hands ? kHandshakeTimeMax : std::chrono::milliseconds(options_.timeout_ms));
  connections_.emplace(connection.get(), Client{connection, number, address});
  unplaced_.insert(connection.get());
  if (shakes_hands || is_from_node) {
    unproven_.emplace(number, connection.get());
  } else {
    place(*connection);
  }
  connection->update();
}

/// It runs inside the connection's own handler, so retry() places the connection after this turn.
void Proxy::on_handshake(std::uint64_t number, std::string_view problem) {
  Connection* const connection = unproven_.at(number);
  if (!problem.empty()) {
    return note_refusal(connections_.at(connection).address,
                        "its TLS handshake failed: " + std::string(problem));
  }
  unproven_.erase(number);
  connection->deadline = loop_.now() + std::chrono::milliseconds(options_.timeout_ms);
  retry_at_ = {};
}

void Proxy::note_refusal(const Address& address, std::string_view why) {
  refusals_.note(ns_of(loop_.now()), address.text(), why);
}

void Proxy::place(Connection& connection) {
  if (connections_.size() > options_.connections_max) {
    note_refusal(connections_.at(&connection).address, kNoSlot);
    connection.refuse("-ERR max number of clients reached\r\n");
  } else if (primary_) {
    // It fails while Redis' backlog is full.
    if (Fd redis = serves() ? begin_connect(primary_->redis_address()) : Fd())
      connection.serve(std::move(redis), primary_->shared());
  } else if (!route_.obstacle.empty()) {
    connection.refuse("-MASTERDOWN " + route_.obstacle + "\r\n");
  } else if (!route_.addresses.empty()) {
    Fd node = begin_connect(route_.addresses[connection.failed_dials() % route_.addresses.size()]);
    if (!node) return connection.skip_address();
    connection.dial(std::move(node), options_.dial_cipher ? options_.dial_cipher() : nullptr,
                    route_.takeover_id ^ options_.cluster);
  }
}

void Proxy::retry() {
  retry_at_ = loop_.now() + std::chrono::milliseconds(kRetryMs);
  accepts_ = true;
  end_leaving();
  end_lingering();
  for (Connection* const connection : std::vector(unplaced_.begin(), unplaced_.end())) {
    const State state = connection->state();
    const Client& client = connections_.at(connection);
    const bool shakes_hands = state == State::kWaiting && unproven_.contains(client.number);
    if (loop_.now() < connection->deadline) {
      if (state == State::kWaiting && !shakes_hands) place(*connection);
    } else if (shakes_hands) {
      note_refusal(client.address, "its TLS handshake took more than 30 s");
      connection->close();
    } else if (state == State::kWaiting || state == State::kDialing) {
      connection->refuse(
          "-MASTERDOWN this node finds no primary: try again, or try another node\r\n");
    } else {
      connection->close();
    }
  }
}

void Proxy::end_lingering() {
  for (Connection* const connection : std::vector(lingering_.begin(), lingering_.end())) {
    connection->close_if_delivered();
    if (connection->state() == State::kClosed || loop_.now() < connection->deadline) continue;
    connection->deadline = loop_.now() + std::chrono::milliseconds(options_.timeout_ms);
    connection->close_if_stalled();
  }
}

void Proxy::on_lingering(Connection& connection) {
  connection.deadline = loop_.now() + std::chrono::milliseconds(options_.timeout_ms);
  lingering_.insert(&connection);
}

void Proxy::on_greeting(Connection& connection, const Greeting& greeting) {
  if (!primary_ || (primary_->takeover_id() ^ options_.cluster) != greeting.key)
    return connection.decline();
  if (greeting.asks_to_hand_over) {
    has_successor_ = true;
    resume_at_ = loop_.now() + options_.drain_time() + std::chrono::seconds(1);
    for (Connection* const local : all_in(State::kLocal))
      handed_over_.push_back(local->weak_from_this());
    leave_all(State::kLocal);
    return connection.keep_successor();
  }
  const bool has_slot = connections_.size() <= options_.connections_max;
  if (!has_slot) note_refusal(connections_.at(&connection).address, kNoSlot);
  Fd redis = serves() && has_slot ? begin_connect(primary_->redis_address()) : Fd();
  redis ? connection.serve(std::move(redis), primary_->shared()) : connection.decline();
}

void Proxy::on_kill(Connection& connection, std::vector<std::string> words) {
  primary_->ask({"CLIENT", "LIST"}, [this, killer = connection.shared_from_this(),
                                     command = std::move(words)](const Value& list) {
    if (list.is_error()) return killer->answer_kill('-' + list.text + "\r\n");
    Kill kill = plan_kill(command, killer->redis_id(), list.text, primary_->shared()->clients);
    for (Connection* const local : all_in(State::kLocal)) {
      if (!kill.ids.contains(local->redis_id())) continue;
      local == killer.get() ? local->leave() : local->cut_off();
    }
    killer->answer_kill(std::move(kill.reply));
  });
}

void Proxy::on_waiting(Connection& connection) {
  if (connection.state() == State::kWaiting) {
    place(connection);
  } else {
    paused_.insert(&connection);
  }
}

void Proxy::hold(Connection& connection, std::string_view replies) {
  primary_->hold(connection, replies);
}

bool Proxy::admits_commands(Connection& connection) {
  if (admits_commands()) return true;
  paused_.insert(&connection);
  return false;
}

void Proxy::on_state(Connection& connection, State before) {
  const State state = connection.state();
  if (state == State::kForwarded) ++figures_.forwarded_connections;
  if (before == State::kForwarded) --figures_.forwarded_connections;
  if (state == State::kRefused) connection.deadline = loop_.now() + kRefusalTime;
  if (connection.relays() || state == State::kSuccessor || state == State::kClosed)
    unplaced_.erase(&connection);
  if (!connection.relays()) leaving_.erase(&connection);
  if (before == State::kGreeting || state == State::kClosed)
    unproven_.erase(connections_.at(&connection).number);
  if (state != State::kClosed) return;
  paused_.erase(&connection);
  lingering_.erase(&connection);
  closed_.push_back(std::move(connections_.extract(&connection).mapped().connection));
}

}  // namespace sluice::redis
