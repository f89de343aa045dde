// What a follower does for the consumers of its zone (KIP-392). One object serves all partitions of
// a shard. It does no IO, and reads no clock.
//
// A follower cannot see by itself that it is cut off or far behind. So while consumers read a
// partition, the follower *checks* it every kCheckTicks: it waits for all that the partition and
// the state have committed. If that fails or takes kLateTicks, the consumers go to the leader.
//
// The node's copy of the state can lag behind its copy of the partition, and lack an open
// transaction. But a partition joins a transaction in the state before it takes a batch. So the
// follower notes the end of its copy, and then reads the state linearizably. From then on, the
// state knows each transaction below that end. A state that runs ahead does no harm: it calls a
// transaction complete only when it has the outcome.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "tools/listeners/kafka/data/follower_slot.h"
#include "wire/ids.h"

namespace sluice::kafka {

class FollowerReads {
 public:
  static constexpr std::uint32_t kTickMs = 500;
  static constexpr std::uint32_t kCheckTicks = 4, kLateTicks = 4;
  /// After so many checks without a consumer, a partition gets no further ones.
  static constexpr std::uint32_t kUnusedChecksMax = 5;

  /// No callback runs inside its call.
  class Host {
   public:
    virtual ~Host() = default;
    [[nodiscard]] virtual FollowerSlot& slot(GroupId log) = 0;
    /// Returns the end of this node's committed records, in the new format.
    [[nodiscard]] virtual std::int64_t high_watermark(GroupId log) const = 0;
    /// Returns PartitionTransactions::stable_limit() by this node's copy of the state.
    [[nodiscard]] virtual std::int64_t stable_limit(GroupId log) = 0;
    /// Calls on_known() after the next change of the partition's transactions in that copy.
    virtual void await_state(GroupId log) = 0;
    /// Calls back with true when this node has all that the log had committed before this call.
    virtual void catch_up(GroupId log, std::function<void(bool)> done) = 0;
    /// The same for the state. It passes the logs that are still partitions: none after a failure.
    virtual void read_state(std::set<GroupId> logs,
                            std::function<void(const std::set<GroupId>&)> done) = 0;
    virtual void wake_readers(GroupId log) = 0;
  };
  using Done = std::move_only_function<void()>;

  explicit FollowerReads(Host& host) : host_(host) {}

  /// Calls back, never inside this call, when the slot has the result of a check that began after
  /// this call, or when a check is late. `wants_stable`: for a consumer with read_committed.
  void check(GroupId log, bool wants_stable, Done done);
  /// Call it for each change of a group.
  void on_group(GroupId log) {
    if (!copies_.empty()) follow_end(log);
  }
  void on_known(GroupId log);
  /// Call it every kTickMs, unless is_idle().
  void tick();
  [[nodiscard]] bool is_idle() const { return copies_.empty(); }

 private:
  /// A partition that consumers read here.
  struct Copy {
    std::int64_t known_end = 0;  // the state knows all transactions below it
    std::int64_t read_end = 0;   // it becomes `known_end` after the present read of the state
    std::uint32_t ticks = 0;     // since the last check began
    std::uint32_t unused_checks = 0;
    bool is_checking = false;
    bool awaits_state = false;            // the next read of the state ends its check
    std::vector<Done> waiting{}, next{};  // for this check, and for the one after it
  };
  struct Reading {
    GroupId log{};
    bool ends_check = false;
  };

  void begin_check(GroupId log, Copy& copy);
  void end_check(GroupId log, Copy& copy, bool has_passed);
  void announce(GroupId log, Copy& copy, FollowerSlot::Status status);
  void follow_end(GroupId log);
  void want_state(GroupId log);
  void read_state();
  void take_reading(const Reading& reading, bool is_read);
  void raise_stable(GroupId log, const Copy& copy);

  Host& host_;
  std::map<GroupId, Copy> copies_;
  std::set<GroupId> unread_;  // they wait for the next read of the state
  bool reads_ = false;
};

}  // namespace sluice::kafka
