// The port and its connections, with their common limits. All of it runs on the loop's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "engine/notice.h"
#include "tools/listeners/common/port.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/gate.h"
#include "tools/listeners/kafka/net/connection.h"
#include "tools/listeners/kafka/net/memory.h"

namespace sluice::kafka {

struct ListenerOptions {
  std::size_t connections_max = 0;
  MakeGate make_gate;
  std::function<void(const Notice&)> on_notice;
};

class Listener {
 public:
  /// Takes `socket`, which listens. `loop` and `dispatcher` must outlive it. Before it is
  /// destroyed, call stop() and then Loop::end().
  Listener(Loop& loop, io::Handle socket, const Dispatcher& dispatcher,
           std::shared_ptr<Memory> memory, ListenerOptions options);

  /// Advances the connections that have news. Returns false if there were none.
  bool settle();
  /// Closes all connections, and accepts no more.
  void stop() { ports_.stop(); }

  // For its connections.
  [[nodiscard]] Loop& loop() const { return loop_; }
  [[nodiscard]] const Dispatcher& dispatcher() const { return dispatcher_; }
  [[nodiscard]] const std::shared_ptr<Memory>& memory() const { return memory_; }
  [[nodiscard]] const ListenerOptions& options() const { return options_; }
  /// The next settle() advances the connection.
  void touch(std::uint64_t id) { ports_.touch(id); }
  /// Asks for a larger input buffer. After false, the connection is touched when it may ask again.
  /// If the memory is full, one connection at a time may complete its request: otherwise all could
  /// wait for each other.
  [[nodiscard]] bool may_grow(std::uint64_t id, std::size_t request_bytes);
  void end_overdraft(std::uint64_t id);
  /// Counts the Produce requests that wait for the logs. memory() includes their bytes.
  [[nodiscard]] const std::shared_ptr<Memory>& producing() const { return producing_; }
  /// Returns false if the memory is full, and Produce requests that have begun have their share of
  /// it. They end without the help of any connection, so waiting for them is no deadlock.
  [[nodiscard]] bool may_produce() const { return !memory_->is_full() || !producing_->is_full(); }
  /// Advances the connection when may_produce() is true.
  void hold_back(std::uint64_t id);
  /// Logs why a connection ends.
  void note_refusal(std::string_view address, std::string_view why) {
    ports_.note_refusal(address, why);
  }

 private:
  void plan_sweep();
  void sweep();
  void close_stalled();

  Loop& loop_;
  const Dispatcher& dispatcher_;
  const std::shared_ptr<Memory> memory_;
  const std::shared_ptr<Memory> producing_;
  const ListenerOptions options_;

  listeners::Ports<Connection> ports_;
  std::set<std::pair<std::size_t, std::uint64_t>> starved_;  // ids; the smallest request first
  std::uint64_t overdrawn_ = 0;                              // 0: none
  std::deque<std::uint64_t> held_back_;                      // ids, in the order of their arrival
  Loop::Timer sweep_{};                                      // zeros: none is planned
};

}  // namespace sluice::kafka
