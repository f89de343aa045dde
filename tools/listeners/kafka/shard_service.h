// Serves Produce and Fetch in the loop of one shard: for the connections that are placed there, and
// for the shard's partitions.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "engine/io/io.h"
#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/data/batch_checker.h"
#include "tools/listeners/kafka/data/fetcher.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/data/racks.h"
#include "tools/listeners/kafka/data/shard_follower.h"
#include "tools/listeners/kafka/data/shard_transactions.h"
#include "tools/listeners/kafka/net/listener.h"

namespace sluice::kafka {

class ShardService final : private LocalEvents, private io::Tenant {
 public:
  /// What the services of all shards have in common.
  struct Shared {
    Shared(Logs::Shared& its_logs, Listener::Shared& its_listeners, Controller& its_controller,
           ShardPartitions& its_partitions, Racks& its_racks, Durability its_durability)
        : logs(its_logs),
          listeners(its_listeners),
          controller(its_controller),
          partitions(its_partitions),
          racks(its_racks),
          durability(its_durability) {}

    Logs::Shared& logs;
    Listener::Shared& listeners;
    Controller& controller;
    ShardPartitions& partitions;
    Racks& racks;
    const Durability durability;
    std::vector<Appender*> appenders{listeners.options.shards};       // by shard
    std::vector<ShardFollower*> followers{listeners.options.shards};  // by shard
    std::vector<ShardService*> services;                              // by shard
    std::atomic<std::size_t> running_shards = listeners.options.shards;
    const std::shared_ptr<FetchSessionPool> fetch_sessions =
        Fetcher::make_session_pool(Memory(listeners.options.memory_bytes));
    CheckThread check_thread;
  };

  ShardService(Shared& shared, std::size_t shard);
  /// Precondition: wait() has returned for the services of all shards.
  ~ShardService() override;

  /// Returns when the shard serves, or has ended. Returns what is wrong, or nothing.
  [[nodiscard]] std::string start(Engine& engine);
  /// Returns false if the shard had ended before start(), or if that has failed.
  [[nodiscard]] bool has_started() const { return has_started_; }
  /// Any thread may call it. The service closes its connections, and leaves the shard's loop.
  void request_stop();
  /// Waits for that.
  void wait();

 private:
  struct Parts;

  /// After false the service has ended, and another thread may destroy it.
  bool turn();
  void begin_stop();

  void on_turn(LocalClient& client) override;
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_read(std::uint64_t tag, LocalReadOutcome&& outcome) override;
  void on_group(const GroupView& view) override;
  void on_io_end() override;

  Shared& shared_;
  const std::size_t shard_;
  std::promise<void> started_, ended_;
  std::future<void> end_ = ended_.get_future();
  std::atomic<bool> has_started_ = false;

  // Of the shard's thread.
  enum class Phase : std::uint8_t { kNew, kServes, kStops, kEnded } phase_ = Phase::kNew;
  bool is_in_turn_ = false;
  std::vector<GroupView> first_views_;
  std::unique_ptr<Parts> parts_;

  std::unique_ptr<LocalClient> client_;  // last: no event comes after its end
};

}  // namespace sluice::kafka
