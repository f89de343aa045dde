// Acts on the Roster, on the service's thread (docs/redis/repair.md).
//
// A follower reports the state of its Redis in the log. If that is bad, its next Machine starts
// from a new snapshot of the primary. The primary holds replies while no majority can apply the
// log.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/listener/listener_host.h"
#include "engine/replica/replica.h"
#include "tools/listeners/redis/machine.h"

namespace sluice::redis {

class Repair {
 public:
  /// The references outlive the Repair.
  struct Context {
    const ListenerHost& host;
    GroupId group;
    NodeId own;
    Alarms& alarms;
    std::chrono::milliseconds patience;  // for a better node, if one runs
    std::function<void(const Notice&)> on_notice;
    std::function<bool()> pause;  // for a moment; returns false if the node stops
    bool compares = true;         // false: comparisons are turned off
  };

  /// How a Machine starts.
  struct Start {
    NodeId from{};  // kNoNode: from this node's own snapshot
    Index index{};
    bool skips_errors = false;
    Skipper::Blocks failing_blocks{};
  };

  explicit Repair(Context context) : context_(std::move(context)) {}

  /// Call it before each new Machine.
  [[nodiscard]] Start begin();
  /// Call it at each tick of a Machine that is not the primary. Not empty: the reason to replace
  /// it.
  [[nodiscard]] std::string follow(AnyReplica& replica, const Machine& machine,
                                   const ReplicaStatus& status);
  /// True if the machine has applied the log, but the primary has yet to compare it.
  [[nodiscard]] bool awaits_comparison() const { return awaits_comparison_; }
  /// True if the machine should claim the group. Without a primary, no comparison would come.
  [[nodiscard]] bool is_candidate(const Machine& machine) const;
  [[nodiscard]] bool may_take_over(const Machine& machine) const;

  void on_promotion(AnyReplica& replica);
  /// Call it at each tick of the primary.
  void lead(AnyReplica& replica, const Machine& machine);
  void on_end();
  /// For the Promotion.
  [[nodiscard]] std::shared_ptr<const std::atomic<bool>> holds_replies() const { return holds_; }

  /// The machine's Redis has failed on the log or on its snapshot. Returns true if the next one
  /// starts in another way.
  [[nodiscard]] bool on_cannot_apply(AnyReplica& replica, const Machine& machine,
                                     const std::string& why);

 private:
  using Time = std::chrono::steady_clock::time_point;
  struct Sight {
    std::vector<NodeId> connected, ready;
    [[nodiscard]] Roster::Nodes nodes() const { return {connected, ready}; }
  };

  [[nodiscard]] Sight look() const;
  [[nodiscard]] const std::vector<NodeId>& voters(const Sight& sight);
  /// Returns the index of the note; 0: it may be lost.
  Index append(AnyReplica& replica, Note note) const;
  /// Does not wait, and does nothing while the last such note is on its way.
  void send(AnyReplica& replica, Note note);
  [[nodiscard]] bool has_read_log(AnyReplica& replica) const;
  [[nodiscard]] bool expects_round(const Roster& roster, const ReplicaStatus& status) const;
  /// Not empty: the reason why a machine that has skipped writes must not serve.
  [[nodiscard]] std::string review_skipped(AnyReplica& replica, const Machine& machine);
  [[nodiscard]] bool report_skipped(AnyReplica& replica, const Machine& machine);
  [[nodiscard]] bool plan_replacement(AnyReplica& replica, const Machine& machine, Note::Kind why);
  [[nodiscard]] bool plan_recovery(AnyReplica& replica, const Machine& machine,
                                   const std::string& why);

  const Context context_;
  const std::shared_ptr<std::atomic<bool>> holds_ = std::make_shared<std::atomic<bool>>(false);
  Start next_;
  Index newest_snapshot_{};
  std::uint32_t useless_replacements_ = 0;    // in a row
  std::uint64_t differing_replacements_ = 0;  // since the last equal round
  Time replace_after_;
  std::vector<NodeId> voters_;
  Time voters_until_;

  // Of the current machine.
  Start start_;
  bool is_sound_ = false, is_replaced_ = false, has_reported_skipped_ = false;
  bool awaits_comparison_ = false;
  std::uint64_t skipped_ = 0;
  std::optional<Time> differs_since_;
  std::optional<Future<Result<Reply>>> sent_;
  Time send_after_;
};

}  // namespace sluice::redis
