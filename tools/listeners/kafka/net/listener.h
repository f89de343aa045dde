// The connections of one thread, and the limits that they share with those of the other threads.
//
// The threads have numbers: first the shards, then the control thread. The control thread has the
// port. So each connection begins there, and stays there until it is admitted.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/notice.h"
#include "tools/listeners/common/port.h"
#include "tools/listeners/kafka/data/fetch_place.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/gate.h"
#include "tools/listeners/kafka/net/connection.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/net/placement.h"
#include "tools/listeners/kafka/net/shortage.h"
#include "tools/listeners/kafka/protocol/produce_generated.h"

namespace sluice::kafka {

struct ListenerOptions {
  std::size_t shards = 0;
  std::size_t connections_max = 0;
  std::size_t memory_bytes = 0;
  MakeGate make_gate;
  std::function<void(const Notice&)> on_notice;
};

class Listener {
 public:
  /// What the listeners of all threads have in common.
  struct Shared {
    explicit Shared(ListenerOptions its_options) : options(std::move(its_options)) {}

    const ListenerOptions options;
    const std::shared_ptr<Memory> memory = std::make_shared<Memory>(options.memory_bytes);
    const std::shared_ptr<Memory> producing = std::make_shared<Memory>(options.memory_bytes / 4);
    std::atomic<std::size_t> connection_count = 0;
    Shortage shortage;
    Placement placement{options.shards};
    /// By thread. All exist before the control thread runs.
    std::vector<Listener*> listeners{options.shards + 1};
  };

  /// Returns the shard that has all partitions of a request, if there is one.
  using Locate = std::function<std::optional<std::size_t>(const ProduceRequest&)>;
  using LocateFetch = std::function<FetchPlace(const FetchRequest&, const Caller&)>;

  /// The control thread locates nothing. The references must outlive it. Before it is destroyed,
  /// call stop(), and then run the loop and settle() until has_ended().
  Listener(Loop& loop, const Dispatcher& dispatcher, Shared& shared, std::size_t thread,
           Locate locate = {}, LocateFetch locate_fetch = {});

  /// For the control thread. Takes `socket`, which listens.
  void accept_from(io::Handle socket);
  /// For a shard: gives the connections their time for one round of its loop.
  void begin_turn() { turn_end_.reset(); }
  /// Returns true if requests wait for the next turn.
  [[nodiscard]] bool has_deferred() const { return !deferred_.empty(); }
  /// Advances the connections that have news. Returns false if there were none.
  bool settle();
  /// Closes all connections, and accepts no more.
  void stop();
  [[nodiscard]] bool has_ended() const { return ports_.connections().empty(); }

  // For its connections.
  [[nodiscard]] Loop& loop() const { return loop_; }
  [[nodiscard]] const Dispatcher& dispatcher() const { return dispatcher_; }
  [[nodiscard]] const Locate& locate() const { return locate_; }
  [[nodiscard]] const LocateFetch& locate_fetch() const { return locate_fetch_; }
  [[nodiscard]] Shared& shared() const { return shared_; }
  [[nodiscard]] std::size_t thread() const { return thread_; }
  [[nodiscard]] std::size_t control_thread() const { return shared_.options.shards; }
  [[nodiscard]] const std::shared_ptr<Memory>& memory() const { return memory_; }
  /// The next settle() advances the connection.
  void touch(std::uint64_t id) { ports_.touch(id); }
  /// Passes the connection to another thread, at the end of this settle().
  void pass_on(std::uint64_t id, std::size_t thread) { leaving_.emplace_back(id, thread); }
  /// Likewise, but to the first shard that gets records after `place.ends`. That shard then answers
  /// the connection's Fetch, and wakes no other. Without records the connection returns here.
  void park(std::uint64_t id, FetchPlace place) { parking_.emplace_back(id, std::move(place)); }
  /// See Shortage. After false, the connection is touched when it has the overdraft, or needs none.
  [[nodiscard]] bool ask_for_overdraft(std::uint64_t id, std::size_t request_bytes);
  void end_overdraft(std::uint64_t id);
  /// Counts the Produce requests that wait for the logs. memory() includes their bytes.
  [[nodiscard]] const std::shared_ptr<Memory>& producing() const { return producing_; }
  /// Returns false if the memory is full, and Produce requests that have begun have their share of
  /// it. They end without the help of any connection, so waiting for them is no deadlock.
  [[nodiscard]] bool may_produce() const { return !memory_->is_full() || !producing_->is_full(); }
  /// Advances the connection when may_produce() is true.
  void hold_back(std::uint64_t id);
  /// Returns false if requests have used up this turn of the shard. Raft waits for its end.
  [[nodiscard]] bool has_time();
  /// Advances the connection in a later turn.
  void defer(std::uint64_t id);
  /// Logs why a connection ends.
  void note_refusal(std::string_view address, std::string_view why);

 private:
  class Parked;

  void send_off_leaving();
  void send_off(std::uint64_t id, std::unique_ptr<Connection> connection, std::size_t thread);
  void begin_parking(std::uint64_t id, const FetchPlace& place);
  void take_over(std::uint64_t id, std::unique_ptr<Connection> connection);
  void plan_timers();
  void sweep();
  void close_stalled();

  Loop& loop_;
  const Dispatcher& dispatcher_;
  Shared& shared_;
  const std::size_t thread_;
  const Locate locate_;
  const LocateFetch locate_fetch_;
  const std::shared_ptr<Memory> memory_, producing_;

  listeners::Ports<Connection> ports_;
  std::vector<std::pair<std::uint64_t, std::size_t>> leaving_;  // ids, and their next threads
  std::vector<std::pair<std::uint64_t, FetchPlace>> parking_;
  std::map<std::uint64_t, std::shared_ptr<Parked>> parked_;  // by id
  std::set<std::uint64_t> starved_;                          // ids
  std::deque<std::uint64_t> held_back_;                      // ids, in the order of their arrival
  std::deque<std::uint64_t> deferred_;                       // the same
  bool has_holders_ = false;                                 // in Shared::shortage
  Loop::Timer sweep_{}, recheck_{};                          // zeros: none is planned
  std::optional<std::chrono::steady_clock::time_point> turn_end_;  // from its first request on
};

}  // namespace sluice::kafka
