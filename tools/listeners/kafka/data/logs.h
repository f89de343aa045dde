// The node's groups, for one thread of the listener. A shard's thread has a LocalClient for its own
// groups. Reads and questions about other groups go to the Logs of their shards.
//
// Each callback runs once, on this thread, never inside its call, unless the listener stops first.
// It may then be destroyed on any thread. While the client has no free buffer, calls wait here in
// their order. The listener bounds them: it counts a Produce request until its last callback has
// run, also after its connection has closed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "engine/engine.h"
#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/data/copies.h"
#include "tools/listeners/kafka/data/view_board.h"
#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

using listeners::kMsNs;
using listeners::Loop;

class Logs final : public LocalEvents {
 public:
  using OnAppend = std::move_only_function<void(const client::AppendOutcome&)>;
  using OnLogEnd = std::move_only_function<void(const client::LogEndOutcome&)>;
  using OnRead = std::move_only_function<void(LocalReadOutcome&&)>;

  /// What the Logs of all threads have in common.
  struct Shared {
    Shared(std::size_t shards, const Config& config)
        : appending_bytes_max(config.uncommitted_bytes_max / 2), logs(shards + 1) {}

    const std::size_t appending_bytes_max;
    ViewBoard board;
    std::vector<Logs*> logs;  // by thread: the shards, then the control thread
  };

  /// `client` is at home on the shard `thread`, and its events must come here. The control thread
  /// has none, and its Logs is made first.
  ///
  /// `on_change` runs after each change of a group of this shard. For another group, it runs after
  /// the first change that follows view() or the outcome of a read that `watches`. On the control
  /// thread it runs only for deleted groups.
  Logs(Loop& loop, Shared& shared, std::size_t thread, LocalClient* client,
       std::function<void(GroupId)> on_change);

  [[nodiscard]] Loop& loop() const { return loop_; }
  [[nodiscard]] std::size_t thread() const { return thread_; }
  [[nodiscard]] std::size_t shard_of(GroupId group) const { return group.value() % shards_; }

  /// Returns nullptr if this node does not know the group yet. The view includes each append that
  /// any thread has reported. It is valid until the end of the caller's callback or request.
  [[nodiscard]] const GroupView* view(GroupId group) const { return look(group, watches()); }
  /// The same, for a caller that does not wait for a change.
  [[nodiscard]] const GroupView* peek(GroupId group) const { return look(group, false); }
  [[nodiscard]] ViewBoard::Slot& slot(GroupId group) const { return *known(group).slot; }

  /// Only for the groups of this shard.
  [[nodiscard]] Copies& copies() { return copies_; }

  /// These two are only for the groups of this shard. append() copies `payload`.
  void append(const LocalEpochAppend& where, Slice payload, std::uint32_t records, OnAppend done);
  void begin_epoch(const LocalEpoch& epoch, OnAppend done);
  void log_end(const LocalLogEnd& question, OnLogEnd done);
  void read(const LocalRead& what, OnRead done, bool watches = true);

  /// Runs `job` on another thread, after the jobs that were posted to it before.
  void post(std::size_t thread, listeners::Job job);
  /// Sends the posted jobs, with one wake-up for each thread. Call it at the end of each round.
  void flush();
  /// Tries the waiting calls again. Call it after the client's events.
  void retry();
  /// Drops the entries that came with the last changes. Call it when the fetches that these changes
  /// woke have read, and before a new request begins: that one may need newer entries.
  void drop_pushed() {
    if (!pushed_.empty()) pushed_.clear();
  }

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_read(std::uint64_t tag, LocalReadOutcome&& outcome) override;
  void on_group(const GroupView& view) override;

 private:
  /// Calls the client. Returns false if it has no free buffer.
  using Attempt = std::move_only_function<bool()>;
  /// This thread's copy of a slot of the board.
  struct Known {
    ViewBoard::Slot* slot = nullptr;
    std::uint64_t version = 0;
    GroupView view{};
    bool is_watched = false;  // in this version
    bool reads_at_end = true;
    bool reads_by_count = false;
  };
  /// New entries that another shard has sent with a change.
  struct Pushed {
    LocalRead what{};
    LocalReadOutcome outcome{};
  };

  // logs.cc: this shard's groups
  void submit(std::deque<Attempt>& queue, Attempt attempt);
  bool settles_append(std::uint64_t tag, Errc code);
  void log_end_here(const LocalLogEnd& question, OnLogEnd done);
  void read_here(LocalRead what, OnRead done);

  // logs_across.cc: between the threads
  [[nodiscard]] bool watches() const { return client_ != nullptr; }
  [[nodiscard]] Known& known(GroupId group) const;
  [[nodiscard]] const GroupView* look(GroupId group, bool watch) const;
  void tell(const ViewBoard::Watcher& watcher, const GroupView& view, ViewBoard::DataEnd old_end);
  void end_read(GroupId group, bool watch, OnRead& done, LocalReadOutcome&& outcome);

  Loop& loop_;
  Shared& shared_;
  const std::size_t thread_, shards_;
  LocalClient* const client_;
  const std::function<void(GroupId)> on_change_;

  Copies copies_;
  std::uint64_t last_tag_ = 0;
  struct Append {
    OnAppend done;
    std::size_t size_bytes = 0;  // once the client has it
  };
  std::unordered_map<std::uint64_t, Append> appends_;
  /// A group with too many uncommitted bytes would refuse one batch and take the next. That would
  /// reorder the records of a producer without idempotence.
  std::size_t appending_bytes_ = 0;
  std::unordered_map<std::uint64_t, OnLogEnd> log_ends_;
  std::unordered_map<std::uint64_t, OnRead> reads_;
  std::deque<Attempt> waiting_appends_, waiting_questions_;

  mutable std::unordered_map<GroupId, std::unique_ptr<Known>> known_;
  std::unordered_map<GroupId, Pushed> pushed_;
  std::vector<ViewBoard::Watcher> watchers_;       // of the change at hand
  ViewBoard::Waiters waiters_;                     // likewise
  std::vector<std::vector<listeners::Job>> jobs_;  // by thread
  std::vector<std::size_t> addressed_;             // the threads that have jobs
};

}  // namespace sluice::kafka
