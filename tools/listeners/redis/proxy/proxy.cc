#include "tools/listeners/redis/proxy/proxy.h"

#include <pthread.h>

#include <future>

namespace sluice::redis {
namespace {

constexpr int kRetryMs = 20;
constexpr auto kDrainTimeMax = std::chrono::seconds(1);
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
    if (next.claim_id != route_.claim_id) {
      close_all(State::kForwarded);
      for (Connection* const connection : std::vector(unplaced_.begin(), unplaced_.end())) {
        if (connection->state() == State::kDialing) connection->hang_up();
      }
    }
    route_ = std::move(next);
    retry_at_ = {};
  });
}

void Proxy::close_forwarded() {
  loop_.post([this] { close_all(State::kForwarded); });
}

void Proxy::begin_primary(Promotion promotion, AnyReplica& replica,
                          std::function<void(const std::string&)> on_failure) {
  run_and_wait([&] {
    primary_ = std::make_shared<Primary>(
        Primary::Context{loop_, replica, host_, figures_,
                         std::chrono::milliseconds(options_.silence_ms_max())},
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
  });
  const auto deadline = Clock::now() + kDrainTimeMax;
  for (bool is_idle = false; !is_idle && Clock::now() < deadline;) {
    std::this_thread::sleep_for(std::chrono::milliseconds(kRetryMs));
    run_and_wait([&] { is_idle = !primary_ || primary_->is_idle(); });
  }
  // Clients look for the next primary while this node hands over.
  run_and_wait([this] { close_all(State::kLocal); });
}

// --- the loop ----------------------------------------------------------------------------------

void Proxy::run() {
  ::pthread_setname_np(::pthread_self(), "redis-proxy");
  while (!stops_) {
    clients_.want(accepts_ ? std::uint32_t{EPOLLIN} : 0);
    nodes_.want(accepts_ ? std::uint32_t{EPOLLIN} : 0);
    if (!unplaced_.empty() || !lingering_.empty() || !accepts_) loop_.wake_at(retry_at_);
    if (primary_) loop_.wake_at(primary_->next_step_at());
    loop_.turn();
    if (primary_) follow_primary();
    if (loop_.now() >= retry_at_) retry();
    closed_.clear();
    figures_.connections.store(connections_.size(), std::memory_order_relaxed);
    figures_.buffered_bytes.store(buffered_bytes, std::memory_order_relaxed);
  }
  drop_primary();
  while (!connections_.empty()) connections_.begin()->first->close();
}

void Proxy::follow_primary() {
  if (primary_->take_lost_replies()) close_all(State::kLocal);
  primary_->step();
  if (!primary_->problem().empty()) {
    on_failure_(primary_->problem());
    return drop_primary();
  }
  if (paused_.empty() || drains_ || !primary_->admits_commands()) return;
  for (Connection* const connection : std::exchange(paused_, {})) connection->update();
}

void Proxy::drop_primary() {
  close_all(State::kLocal);
  primary_.reset();
  on_failure_ = nullptr;
  figures_.is_primary = figures_.uncommitted_bytes = 0;
}

void Proxy::close_all(State state) {
  std::vector<Connection*> chosen;
  for (const auto& [connection, client] : connections_) {
    if (connection->state() == state) chosen.push_back(connection);
  }
  for (Connection* const connection : chosen) connection->close();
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

void Proxy::admit(Fd socket, const Address& address, bool is_from_node) {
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
  std::unique_ptr<Cipher> cipher = make_cipher ? make_cipher() : nullptr;
  const bool shakes_hands = cipher && !is_from_node;
  if (shakes_hands)
    cipher->on_handshake = [this, number](std::string_view why) { on_handshake(number, why); };
  const auto connection = std::make_shared<Connection>(
      loop_, static_cast<Owner&>(*this), std::move(socket), std::move(cipher), is_from_node);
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
    if (Fd redis = begin_connect(primary_->redis_address())) connection.serve(std::move(redis));
  } else if (!route_.obstacle.empty()) {
    connection.refuse("-MASTERDOWN " + route_.obstacle + "\r\n");
  } else if (!route_.addresses.empty()) {
    if (Fd node = begin_connect(route_.addresses[retries_ % route_.addresses.size()])) {
      connection.dial(std::move(node), options_.dial_cipher ? options_.dial_cipher() : nullptr,
                      route_.claim_id ^ options_.cluster);
    }
  }
}

void Proxy::retry() {
  retry_at_ = loop_.now() + std::chrono::milliseconds(kRetryMs);
  accepts_ = true;
  end_lingering();
  if (unplaced_.empty()) return;
  ++retries_;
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
    if (loop_.now() < connection->deadline) continue;
    connection->deadline = loop_.now() + std::chrono::milliseconds(options_.timeout_ms);
    connection->close_if_stalled();
  }
}

void Proxy::on_lingering(Connection& connection) {
  connection.deadline = loop_.now() + std::chrono::milliseconds(options_.timeout_ms);
  lingering_.insert(&connection);
}

void Proxy::on_greeting(Connection& connection, std::uint64_t key) {
  const bool has_slot = connections_.size() <= options_.connections_max;
  if (!has_slot) note_refusal(connections_.at(&connection).address, kNoSlot);
  const bool is_wanted =
      primary_ && (primary_->claim_id() ^ options_.cluster) == key && !drains_ && has_slot;
  Fd redis = is_wanted ? begin_connect(primary_->redis_address()) : Fd();
  redis ? connection.serve(std::move(redis)) : connection.close();
}

void Proxy::hold(Connection& connection, std::string_view replies) {
  primary_->hold(connection, replies);
}

bool Proxy::admits_commands(Connection& connection) {
  if (!drains_ && primary_->admits_commands()) return true;
  paused_.insert(&connection);
  return false;
}

void Proxy::on_state(Connection& connection, State before) {
  const State state = connection.state();
  if (state == State::kForwarded) ++figures_.forwarded_connections;
  if (before == State::kForwarded) --figures_.forwarded_connections;
  if (state == State::kRefused) connection.deadline = loop_.now() + kRefusalTime;
  if (state == State::kLocal || state == State::kForwarded || state == State::kClosed) {
    unplaced_.erase(&connection);
  }
  if (before == State::kGreeting || state == State::kClosed)
    unproven_.erase(connections_.at(&connection).number);
  if (state != State::kClosed) return;
  paused_.erase(&connection);
  lingering_.erase(&connection);
  closed_.push_back(std::move(connections_.extract(&connection).mapped().connection));
}

}  // namespace sluice::redis
