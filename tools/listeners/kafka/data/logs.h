// The node's groups, for the listener's thread: a LocalClient with callbacks.
//
// Each callback runs once, never inside its call, unless the listener stops first. While the client
// has no free buffer, calls wait here in their order. The listener bounds them: it counts a
// Produce request until its last callback has run, also after its connection has closed.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>

#include "engine/engine.h"
#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

using listeners::kMsNs;
using listeners::Loop;

class Logs : private LocalEvents {
 public:
  using OnAppend = std::move_only_function<void(const client::AppendOutcome&)>;
  using OnLogEnd = std::move_only_function<void(const client::LogEndOutcome&)>;
  using OnRead = std::move_only_function<void(LocalReadOutcome&&)>;

  explicit Logs(Loop& loop) : loop_(loop) {}
  /// Returns what is wrong, or nothing. `on_change` runs after each change of a group's view.
  [[nodiscard]] std::string open(Engine& engine, const Config& config,
                                 std::function<void(GroupId)> on_change);

  /// Returns nullptr if this node does not know the group yet.
  [[nodiscard]] const GroupView* view(GroupId group) const { return client_->view(group); }

  /// Copies `payload`.
  void append(const LocalEpochAppend& where, Slice payload, std::uint32_t records, OnAppend done);
  void begin_epoch(const LocalEpoch& epoch, OnAppend done);
  void log_end(const LocalLogEnd& question, OnLogEnd done);
  void read(const LocalRead& what, OnRead done);

  /// Runs the callbacks that are due.
  void poll();
  /// Passes the calls to the node, and asks it to wake the loop.
  void prepare_sleep();

 private:
  /// Calls the client. Returns false if it has no free buffer.
  using Attempt = std::move_only_function<bool()>;

  void submit(std::deque<Attempt>& queue, Attempt attempt);
  void retry();
  bool settles_append(std::uint64_t tag, Errc code);

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_read(std::uint64_t tag, LocalReadOutcome&& outcome) override;
  void on_group(const GroupView& view) override { on_change_(view.group); }

  Loop& loop_;
  std::function<void(GroupId)> on_change_;
  std::uint64_t last_tag_ = 0;
  struct Append {
    OnAppend done;
    std::size_t size_bytes = 0;  // once the client has it
  };
  std::unordered_map<std::uint64_t, Append> appends_;
  /// A group with too many uncommitted bytes would refuse one batch and take the next. That would
  /// reorder the records of a producer without idempotence.
  std::size_t appending_bytes_ = 0, appending_bytes_max_ = 0;
  std::unordered_map<std::uint64_t, OnLogEnd> log_ends_;
  std::unordered_map<std::uint64_t, OnRead> reads_;
  std::deque<Attempt> waiting_appends_, waiting_questions_;
  std::unique_ptr<LocalClient> client_;
};

}  // namespace sluice::kafka
