// The client of a benchmark: its loop, and what it knows of the nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/bench/dialer.h"
#include "tools/bench/load.h"
#include "tools/bench/nodes.h"
#include "tools/bench/segment_count.h"
#include "tools/bench/settings.h"
#include "tools/bench/verify.h"
#include "tools/cli/progress.h"
#include "tools/cli/usage.h"

namespace sluice::tools {

/// Hands each answer to whom it belongs. Ends when a signal comes or a node ends.
class BenchLoop : private client::Events {
 public:
  /// `nodes`: those of the benchmark's own; null for a given cluster. `settings` and `nodes`
  /// outlive the loop.
  BenchLoop(const BenchSettings& settings, BenchNodes* nodes);

  [[nodiscard]] Link& link() { return clients_.link(); }
  [[nodiscard]] client::Client& client() { return clients_[0]; }
  /// Returns one of the load's clients. The next turn() sends what it was given.
  [[nodiscard]] client::Client& client_to_flush(std::size_t number) {
    if (!is_to_flush_[number]) to_flush_.push_back(number);
    is_to_flush_[number] = true;
    return clients_[number];
  }
  [[nodiscard]] bool has_one_client() const { return settings_.report.clients == 1; }
  [[nodiscard]] const BenchGroups& groups() const { return settings_.groups; }
  [[nodiscard]] BenchNodes* nodes() { return nodes_; }
  /// Node 1, if it runs in this process; else null.
  [[nodiscard]] Engine* own_node() { return nodes_ == nullptr ? nullptr : nodes_->own_node(); }
  [[nodiscard]] std::uint64_t random() { return clients_.link().io().random(); }

  /// As Link::turn(), at least every 100 ms. Throws Stopped, and Failure if a node has ended.
  void turn();
  /// After Stopped: turn() throws it no more, so that what was measured can be finished.
  void go_on() { goes_on_ = true; }
  void wake_at(std::uint64_t deadline_ns) { clients_.link().wake_at(deadline_ns); }
  /// The time that the handlers of one turn share: read once, when the first of them runs.
  [[nodiscard]] std::uint64_t turn_ns() {
    if (turn_ns_ == 0) turn_ns_ = monotonic_ns();
    return turn_ns_;
  }

  /// Waits until every node can be reached and each group has a leader. Throws Failure.
  void wait_ready();
  /// The ids of all nodes. Valid after wait_ready(), like main_node().
  [[nodiscard]] const std::vector<NodeId>& node_ids() const { return node_ids_; }
  /// Position of the node that leads most groups.
  [[nodiscard]] std::size_t main_node() const { return main_node_; }

  /// Connects the load's clients and the idle ones to each node. Precondition: wait_ready(). Throws
  /// Failure.
  void connect_clients();

  /// Begins to count the segments of the run's own nodes. Precondition: wait_ready().
  void count_segments();
  /// Returns the counts since then; nothing if they are not known.
  [[nodiscard]] std::optional<SegmentCounts> segment_counts();

  /// Names the phase that begins (ProgressBar::begin_phase()), unless the run is quiet.
  void begin_phase(const std::string& line);
  /// The run's one line of progress.
  [[nodiscard]] ProgressBar& progress() { return progress_; }
  [[nodiscard]] bool shows_progress() const { return progress_.visible() && !settings_.quiet; }

  /// Throws Failure if a group of the load holds entries.
  /// Precondition: wait_ready().
  void refuse_entries();

  /// Asks the nodes for their status; the answers come while the loop goes on.
  void ask_nodes(std::uint32_t timeout_ms);
  [[nodiscard]] bool has_statuses() const { return asking_.done(); }
  /// Returns the answers, in the order of --cluster. Precondition: has_statuses().
  [[nodiscard]] const std::vector<client::NodeStatus>& statuses() const { return statuses_; }

  /// Trims what earlier runs have left in the scratch groups. Precondition: wait_ready().
  void empty_groups();

  void trim(std::size_t group, Index first);
  /// Trims without an answer.
  [[nodiscard]] std::size_t trims() const { return trims_; }

  /// Set the receivers of the outcomes of appends and of reads.
  void set_load(BenchLoad* load) { load_ = load; }
  void set_verify(BenchVerify* verify) { verify_ = verify; }

 private:
  [[nodiscard]] bool is_ready();
  /// Transfers each group to the node in this process.
  void gather_leaders();
  void wake_groups();
  Task<> fetch_statuses(std::uint32_t timeout_ms);
  Task<> send_trim(GroupId group, Index first);
  void know_nodes();

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    load_->on_append(tag, outcome, turn_ns());
  }
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override {
    if (dialer_) return dialer_->on_read(tag, outcome);
    verify_->on_read(tag, outcome, turn_ns());
  }

  const BenchSettings& settings_;
  BenchNodes* const nodes_;
  BenchLoad* load_ = nullptr;
  BenchVerify* verify_ = nullptr;
  std::optional<BenchDialer> dialer_;  // during connect_clients()
  std::optional<SegmentCounter> segments_;
  std::vector<std::size_t> to_flush_;  // clients
  std::vector<bool> is_to_flush_;      // by client
  ProgressBar progress_;
  std::vector<client::NodeStatus> statuses_;
  std::vector<NodeId> node_ids_;
  std::size_t main_node_ = 0;
  std::size_t trims_ = 0;
  bool goes_on_ = false;
  std::uint64_t turn_ns_ = 0;     // 0: not read in this turn
  std::uint64_t checked_ns_ = 0;  // when the processes were looked at last
  BenchClients clients_;
  // These end before the clients, whose destructor would let them go on.
  Task<> asking_;
  std::vector<Task<>> trimming_;
};

}  // namespace sluice::tools
