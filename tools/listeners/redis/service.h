// Redis on a node. A thread of the service adopts the group, and then runs one Machine after the
// other. Whatever goes wrong, the cure is the same: a new Redis, rebuilt from committed state.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "engine/engine.h"
#include "engine/replica/replica.h"
#include "tools/listeners/redis/conditions.h"
#include "tools/listeners/redis/proxy/proxy.h"
#include "tools/listeners/redis/repair/comparer.h"
#include "tools/listeners/redis/repair/repair.h"

namespace sluice::redis {

struct ServiceOptions {
  GroupId group{};
  RedisProcessOptions server{};
  ProxyOptions proxy{};
  ReplicaOptions replica{};
  /// Where other nodes reach ProxyOptions::forward_listen. Empty: at the host of this member.
  std::string forward_address{};
  /// The shortest pause between two comparisons of the nodes' data. 0: this primary makes none.
  std::uint32_t compare_ms = 1000;
  /// A snapshot counts although no Redis has loaded it.
  bool trusts_snapshots = false;

  std::function<void(const Notice&)> on_notice{};
  std::function<bool()> is_stopping{};
  std::function<void(std::string)> fail{};  // stops the node
};

class Service final : private Machine::Events {
 public:
  /// Tries Redis with its settings, and opens the ports. It does not wait for other nodes. Throws
  /// Error.
  Service(Engine& engine, std::shared_ptr<ListenerHost> host, ServiceOptions options);
  ~Service() override;

  [[nodiscard]] std::uint16_t port() const { return proxy_.port(); }
  /// Any thread.
  [[nodiscard]] std::string metrics() const;
  void drain() { proxy_.drain(); }
  void admit_own(Fd socket) { proxy_.admit_own(std::move(socket)); }

 private:
  /// What the threads of one Machine have reported.
  struct News {
    bool has_changed = false;
    std::string server{};
    Term leading{};
    Term takeover_term{};  // the term of the own takeover that is proposed or counts
    Term checked{};        // Redis had applied the log while this node led in this term
    bool catches_up = false;
    std::optional<std::pair<Index, Takeover>> takeover{};
    std::optional<Promotion> promotion{};
    std::string end{};
    bool is_failure = false;
  };
  class Readiness;

  void on_notice(const Notice& notice) override { options_.on_notice(notice); }
  void on_server(const std::string& kind) override;
  void on_leading(Term term) override;
  void on_takeover(Index era, const Takeover& takeover) override;
  void on_promotion(Promotion promotion) override;
  void on_finding() override;
  void on_end(const std::string& why, bool is_failure) override;
  void report(const std::function<void(News&)>& change);

  void run();
  [[nodiscard]] bool stops() const { return stops_ || options_.is_stopping(); }
  /// Returns at the next news, too.
  void wait(Clock::duration time);
  void pause(Clock::duration time);
  void prepare_group();
  void run_machine();
  /// Returns whether this node has been the primary.
  bool follow_machine(AnyReplica& replica, Machine& machine, std::uint64_t takeover_id);
  /// Lets the machine check that its Redis has applied the whole log. It does not wait.
  void catch_up(AnyReplica& replica, Machine& machine);
  void begin_primary(AnyReplica& replica, const Machine& machine, Promotion promotion);
  void compare_with_others(AnyReplica& replica);
  void propose_takeover(AnyReplica& replica, std::uint64_t takeover_id);
  void await_successor(std::uint64_t takeover_id);
  void follow_takeovers();
  void set_route();
  void set_ready(bool is_ready);
  void report_conditions();

  Engine& engine_;
  const std::shared_ptr<ListenerHost> host_;
  const ServiceOptions options_;
  Alarms alarms_;
  Proxy proxy_;

  // Of the service's thread.
  Reporter reporter_{host_, [this](std::function<void()> work) { proxy_.post(std::move(work)); }};
  HealthInputs health_;  // report_conditions() sets most of it
  NodeId leader_{};      // as the running machine knows it
  Repair repair_;
  std::optional<Comparer> comparer_;
  std::string forward_address_;
  Index era_{};
  Takeover takeover_;
  std::optional<Clock::time_point> resolve_at_;
  std::uint32_t failures_ = 0;   // in a row
  bool has_been_ready_ = false;  // with this machine

  std::atomic<bool> stops_ = false, is_ready_ = false, settings_differ_ = false;
  std::atomic<std::uint64_t> starts_ = 0, offset_ = 0;
  std::mutex mutex_;  // guards `news_`
  std::condition_variable changed_;
  News news_;
  std::thread thread_;
};

}  // namespace sluice::redis
