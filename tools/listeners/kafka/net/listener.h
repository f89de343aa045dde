// The port and its connections, with their common limits. All of it runs on the loop's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/notice.h"
#include "tools/listeners/common/loop.h"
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
  /// Takes `socket`, which listens. `loop` and `dispatcher` must outlive it.
  Listener(Loop& loop, io::Handle socket, const Dispatcher& dispatcher,
           std::shared_ptr<Memory> memory, ListenerOptions options);
  /// Precondition: after stop(), the Io has no pending operation.
  ~Listener();

  /// Advances the connections that have news. Returns false if there were none.
  bool settle();
  /// Closes all connections, and accepts no more.
  void stop();

  // For its connections.
  [[nodiscard]] Loop& loop() const { return loop_; }
  [[nodiscard]] const Dispatcher& dispatcher() const { return dispatcher_; }
  [[nodiscard]] const std::shared_ptr<Memory>& memory() const { return memory_; }
  [[nodiscard]] const ListenerOptions& options() const { return options_; }
  /// The next settle() advances the connection.
  void touch(std::uint64_t id) { touched_.push_back(id); }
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
  /// Logs why a connection ends. Of a flood it logs ten lines in ten seconds.
  void note_refusal(std::string_view address, std::string_view why);

 private:
  void advance(std::uint64_t id);
  void on_accept(std::int32_t result);
  [[nodiscard]] bool make_room();
  void plan_sweep();
  void sweep();
  void close_stalled();

  Loop& loop_;
  const io::Handle socket_;
  const Dispatcher& dispatcher_;
  const std::shared_ptr<Memory> memory_;
  const std::shared_ptr<Memory> producing_;
  const ListenerOptions options_;

  std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;  // by id: the oldest first
  std::uint64_t last_id_ = 0;
  std::vector<std::uint64_t> touched_, advancing_;
  std::set<std::pair<std::size_t, std::uint64_t>> starved_;  // ids; the smallest request first
  std::uint64_t overdrawn_ = 0;                              // 0: none
  std::deque<std::uint64_t> held_back_;                      // ids, in the order of their arrival
  bool accepts_ = true;
  Loop::Timer sweep_{};  // zeros: none is planned

  std::uint64_t note_again_ns_ = 0;
  std::uint32_t notes_left_ = 0;
  std::uint64_t unnoted_ = 0;

  io::Completion accept_ = io::Completion::bind<&Listener::on_accept>(this);
};

}  // namespace sluice::kafka
