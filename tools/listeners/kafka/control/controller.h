// Everything of a listener but the data path: topics, brokers, producer ids and consumer groups.
//
// Threads: call every function on any thread. None blocks. Callbacks run on a thread of the
// controller, or inside the call, and must not block. Each callback runs once, at the latest in the
// destructor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "engine/listener/listener_host.h"
#include "tools/listeners/kafka/control/local_partitions.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/state/view.h"
#include "tools/listeners/kafka/transactions/limits.h"

namespace sluice::kafka {

class LocalStore;

struct ControllerOptions {
  Broker address;  // advertised by this node
  /// Partitions of a topic that is created automatically, or without a number.
  std::uint32_t default_partitions = 1;
  /// Runs after view() has changed. May be empty.
  std::function<void()> on_view;
  std::shared_ptr<ListenerHost> host;
  bool auto_create = false;  // DescribeConfigs reports it; create_missing() does not check it
  std::uint32_t session_timeout_ms = 45'000;  // of the members of groups under KIP-848
  LocalPartitions* partitions = nullptr;      // it must be set, and outlive the controller
};

class Controller {
 public:
  /// Returns at once. A thread finds or creates the state group, and announces the address.
  /// `engine` must outlive the controller. `config` is the engine's, and is copied.
  [[nodiscard]] static std::unique_ptr<Controller> start(Engine& engine, const Config& config,
                                                         ControllerOptions options);
  virtual ~Controller() = default;

  /// Adds the handlers of all requests about topics, options, producer ids and consumer groups.
  /// Call none of them after the destructor has begun.
  virtual void add_routes(Dispatcher& dispatcher) = 0;

  /// Returns the newest view of this node. nullptr: the node has not caught up since its start, or
  /// a restored cluster still checks its offsets. Serve no partition then.
  [[nodiscard]] virtual std::shared_ptr<const View> view() const = 0;

  /// Returns this node's replica of the state. Its requests fail until it has started.
  [[nodiscard]] virtual LocalStore& store() = 0;

  /// Returns true while the state has a transactional id.
  [[nodiscard]] virtual bool has_transactional_ids() const = 0;

  /// Returns a sentence if this node coordinates consumer groups that are near a limit.
  [[nodiscard]] virtual std::string group_warning() const { return ""; }

  /// Adds partitions that this node leads to a producer's transaction. The caller checks the
  /// rights.
  virtual void join_transaction(std::string id, ProducerName producer,
                                std::vector<JoiningPartition> partitions) = 0;

  /// Returns the fullest limit of transactions and partitions, as it was within the last seconds.
  [[nodiscard]] virtual LimitFill fullest_limit() const = 0;

  /// Returns how often view() has changed. It takes no lock.
  [[nodiscard]] virtual std::uint64_t view_count() const = 0;

  /// Calls back with true when view() has every change that any node answered before this call, or
  /// with false after a few seconds. Use it before you say that a topic does not exist.
  virtual void refresh(std::move_only_function<void(bool)> done) = 0;

  /// Calls back when the thread of the state is free. It asks no other node.
  virtual void ping(std::move_only_function<void()> done) = 0;

  /// Creates a topic with the default options, unless it exists. The caller checks the right
  /// (`admin` on all groups). With kNone, view() has the topic. Its partitions may still lack
  /// leaders.
  ///
  /// Errors    kInvalidTopic; kLeaderNotAvailable: ask again; kPolicyViolation: the cluster has no
  ///           room for more groups; kInvalidReplicationFactor: it has too few nodes.
  virtual void create_missing(std::string topic, std::move_only_function<void(ErrorCode)> done) = 0;

  /// Returns topics and lag as this node knows them. Unlike the other functions it blocks, for
  /// about a second at most.
  [[nodiscard]] virtual Report report() = 0;
};

}  // namespace sluice::kafka
