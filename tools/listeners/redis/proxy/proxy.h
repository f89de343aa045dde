// The ports of a node, and the thread that relays their connections. Other threads call it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "tools/listeners/common/refusal_log.h"
#include "tools/listeners/redis/proxy/primary.h"

namespace sluice::redis {

struct ProxyOptions {
  std::string listen{};
  std::string forward_listen{};
  /// A digest of the cluster's name. A restored cluster has the claims of its original, and must
  /// not forward clients to it.
  std::uint64_t cluster = 0;
  std::uint32_t connections_max = 0;
  std::uint32_t timeout_ms = 0;  // of a new connection that finds no primary
  MakeCipher client_cipher{};    // empty: no TLS
  /// For the two ends of a forwarded connection. They return nullptr in an open cluster.
  MakeCipher dial_cipher{}, accept_cipher{};
  std::function<void(const Notice&)> on_notice{};

  /// A Redis that is silent for this time hangs. One command, such as FLUSHALL, can take many
  /// seconds.
  [[nodiscard]] int silence_ms_max() const { return 12 * static_cast<int>(timeout_ms); }
};

/// The way to the primary, if another node has it.
struct Route {
  std::uint64_t claim_id = 0;
  std::vector<Address> addresses{};  // empty: there is no way
  std::string obstacle{};            // why, if waiting does not help
};

class Proxy final : private Connection::Owner {
 public:
  /// Throws Error.
  Proxy(ProxyOptions options, const ListenerHost& host);
  ~Proxy() override;

  /// Closes the connections that were forwarded to another claim.
  void set_route(Route route);
  void close_forwarded();
  /// The proxy's thread calls `on_failure` if Redis must be replaced. It uses `replica` and
  /// `on_failure` until end_primary() has returned.
  void begin_primary(Promotion promotion, AnyReplica& replica,
                     std::function<void(const std::string&)> on_failure);
  void end_primary();
  /// Takes no more commands, and waits a moment for the replies to earlier ones.
  void drain();
  /// Runs `work` on the proxy's thread.
  void post(Loop::Work work) { loop_.post(std::move(work)); }

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] std::uint16_t forward_port() const { return forward_port_; }
  [[nodiscard]] const ProxyFigures& figures() const { return figures_; }

 private:
  using State = Connection::State;

  struct Client {
    std::shared_ptr<Connection> connection;
    std::uint64_t number = 0;  // in the order of arrival
    Address address;
  };

  void on_greeting(Connection& connection, std::uint64_t key) override;
  void hold(Connection& connection, std::string_view replies) override;
  bool admits_commands(Connection& connection) override;
  void on_lingering(Connection& connection) override;
  void on_state(Connection& connection, State before) override;

  void run();
  void run_and_wait(const std::function<void()>& work);
  void follow_primary();
  void drop_primary();
  void accept(Watch& listener, bool is_from_node);
  void admit(Fd socket, const Address& address, bool is_from_node);
  void on_handshake(std::uint64_t number, std::string_view problem);
  void note_refusal(const Address& address, std::string_view why);
  void place(Connection& connection);
  void retry();
  void end_lingering();
  void close_all(State state);

  const ProxyOptions options_;
  const ListenerHost& host_;
  ProxyFigures figures_;
  Loop loop_;
  Watch clients_, nodes_;
  std::uint16_t port_ = 0, forward_port_ = 0;
  listeners::RefusalLog refusals_{"redis_refused", "refuses Redis' client at", options_.on_notice};
  std::unordered_map<Connection*, Client> connections_;
  std::uint64_t last_number_ = 0;
  /// The connections before the end of their TLS handshake or their greeting, by Client::number.
  std::map<std::uint64_t, Connection*> unproven_;
  std::unordered_set<Connection*> unplaced_, paused_, lingering_;
  std::vector<std::shared_ptr<Connection>> closed_;  // until their handlers have returned
  std::shared_ptr<Primary> primary_;
  std::function<void(const std::string&)> on_failure_;
  Route route_;
  std::size_t retries_ = 0;
  Clock::time_point retry_at_;
  bool accepts_ = true, drains_ = false, stops_ = false;
  std::thread thread_;
};

}  // namespace sluice::redis
