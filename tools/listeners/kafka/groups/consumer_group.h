// The members of one consumer group, under the protocol of KIP-848. It does no IO, and is told the
// time.
//
// The assignor computes a target for each member, and each change of the targets raises the epoch
// of the group. At its heartbeats, a member first gives up the partitions that are not in its
// target. Then it gets the group's epoch, and the partitions of its target that nobody owns.
//
// The group works in rounds. A round takes the waiting heartbeats and the expired members, changes
// a copy of the stored members, and stores the difference with one command. Then it answers. Most
// rounds change nothing, and answer at once.
//
// Members of the classic protocol can take part, while a group changes its protocol. Their
// JoinGroup counts as a heartbeat with a report, and their SyncGroup reads the stored assignment.
// Their Heartbeat asks them to join again whenever they have a step to take.
//
// Invariants:
// 1. A partition is assigned to one member, or being revoked from it, or free.
// 2. An answer has only what is stored. So a partition goes to its new owner only after the release
//    or the expiry of the old one is stored, and the next coordinator knows all owners.
// 3. A member's epoch rises when it releases a partition. That fences its late commits.
// 4. Each request is answered once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/groups/membership.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

class ConsumerGroup {
 public:
  using Request = ConsumerGroupHeartbeatRequest;
  using Response = ConsumerGroupHeartbeatResponse;

  static constexpr std::int32_t kJoins = 0, kLeaves = -1;  // epochs in requests
  static constexpr std::size_t kMembersMax = 4096;
  /// The sum of the topics of all members. Topics that appear later can exceed it.
  static constexpr std::size_t kSubscribedMax = 1'000'000;
  static constexpr std::size_t kPatternsMax = 100;  // different ones

  struct Heartbeat {
    Request request;  // well-formed, and with a member id
    std::string client_id{};
    std::string host{};
    std::function<bool(const Topic&)> may_read{};
    Answer<Response> answer{};
    std::int64_t connection = 0;  // differs between the connections of a node; 0: not known
    std::optional<ClassicJoin> classic{};  // if it stands for a JoinGroup request
    bool has_new_id = false;               // that request had no member id
    Response response{};
  };

  /// Continues with the stored members. `state` outlives the group.
  ConsumerGroup(std::string name, const State& state, std::int32_t session_ms, std::int64_t now_ms);

  void add(Heartbeat heartbeat) { waiting_.push_back(std::move(heartbeat)); }
  /// Runs the rounds that are due, until one needs a command. on_stored() takes its outcome. Call
  /// it after add() and on_stored(), and at deadline_ms().
  [[nodiscard]] std::optional<command::StoreMembers> take_store(std::int64_t now_ms);
  void on_stored(ErrorCode error, std::int64_t now_ms);
  /// Answers all requests with kNotCoordinator.
  void resign();

  /// The requests of classic members that change nothing. Call take_store() after them.
  [[nodiscard]] SyncGroupResponse sync(const SyncGroupRequest& request, std::int64_t now_ms);
  [[nodiscard]] ErrorCode heartbeat(const HeartbeatRequest& request, std::int64_t now_ms);

  /// Returns true if the state group has all that there is to know.
  [[nodiscard]] bool is_quiet() const { return !is_storing_ && !is_uncertain_ && waiting_.empty(); }
  /// Returns true if the group has no members, and none are on their way.
  [[nodiscard]] bool is_idle() const;
  [[nodiscard]] std::int64_t deadline_ms() const;
  /// Returns the memory beyond a copy of the stored members.
  [[nodiscard]] std::size_t size_bytes() const { return subscribed_ * sizeof(void*); }
  /// Returns the sorted logs that a member is to own.
  [[nodiscard]] std::vector<GroupId> target_of(const StoredMember& member) const;

 private:
  struct Member : StoredMember {
    std::vector<const Topic*> topics{};  // of its subscription, at `view_revision_`
    std::vector<GroupId> target{};
    bool has_confirmed = false;  // it has reported `assigned` as its partitions
  };
  struct Timers {
    std::int64_t session_ends_ms = 0;
    std::int64_t revocation_ends_ms = kNeverMs;
    std::int64_t join_ends_ms = kNeverMs, sync_ends_ms = kNeverMs;  // of a classic member
  };

  void load(std::int64_t now_ms);
  void run_round(std::int64_t now_ms);
  void answer_round(ErrorCode error);

  [[nodiscard]] Member* find(std::string_view id);
  [[nodiscard]] Member* find_instance(const Request& request);
  /// Applies all that a heartbeat says about its member, except for its partitions.
  [[nodiscard]] ErrorCode admit(const Heartbeat& heartbeat, std::int64_t now_ms);
  [[nodiscard]] ErrorCode identify(const Request& request, const Member* member,
                                   const Member* of_instance) const;
  [[nodiscard]] bool fits(const TopicSubscription& wish, std::size_t topic_count,
                          const Member* instead_of) const;
  Member& enter(const Request& request, const Member* predecessor);
  void update(Member& member, const Heartbeat& heartbeat);
  void leave(Member& member, std::int32_t epoch);
  void remove(std::string id);
  void expire(std::int64_t now_ms);

  // classic_members.cc
  [[nodiscard]] ErrorCode admit_classic(const Heartbeat& join, const Member* member,
                                        const Member* of_instance) const;
  [[nodiscard]] ErrorCode hear(const std::string& id, const std::optional<std::string>& instance_id,
                               std::int32_t generation, std::int64_t now_ms);
  [[nodiscard]] bool has_step(const Member& member) const;

  void follow_topics();
  [[nodiscard]] std::map<GroupId, std::size_t> partition_counts() const;
  void update_targets();
  void reconcile(Member& member, const Request& request, std::int64_t now_ms);
  void release(std::vector<OwnedPartition>& partitions);
  [[nodiscard]] Response respond(Member& member, const Request& request);

  template <class Value>
  void change(Member& member, Value& field, const Value& value) {
    if (field == value) return;
    field = value;
    changed_.insert(member.id);
  }

  const std::string name_;
  const State& state_;
  const std::int32_t session_ms_;

  // The copy of the stored members, and what follows from it.
  std::optional<std::int64_t> revision_;  // nothing: the copy must be loaded again
  std::int32_t epoch_ = 0;
  std::map<std::string, Member, std::less<>> members_;
  std::set<GroupId> owned_;
  std::optional<std::uint64_t> view_revision_;
  std::map<GroupId, std::size_t> partition_counts_;  // of the targets' topics, by first log
  std::size_t subscribed_ = 0;
  bool needs_targets_ = false, needs_epoch_ = false;

  std::map<std::string, Timers, std::less<>> timers_;  // they outlast a failed command
  std::int64_t next_expiry_ms_ = 0;                    // or earlier
  std::int64_t retry_ms_ = 0;                          // before it, only requests start a round

  std::deque<Heartbeat> waiting_;
  std::vector<Heartbeat> round_;
  std::set<std::string> changed_, removed_;  // in this round
  std::size_t single_rounds_ = 0;            // so many rounds take only one heartbeat
  bool is_storing_ = false;
  /// A command with an unknown outcome may still be applied. The next one shows whether it was.
  bool is_uncertain_ = false;
};

/// Returns kNone if the sender of a classic request is a stored classic member.
[[nodiscard]] ErrorCode identify_classic(const StoredMembers& group, std::string_view id,
                                         const std::optional<std::string>& instance_id);

/// Groups partitions by topic, in the order of the names. It skips those of deleted topics.
[[nodiscard]] std::vector<std::pair<const Topic*, std::vector<std::int32_t>>> by_topic(
    const State& state, const std::vector<GroupId>& logs);
[[nodiscard]] std::vector<GroupId> logs_of(const std::vector<OwnedPartition>& partitions);
/// Returns true if a member has not yet released a partition of a deleted topic.
[[nodiscard]] bool owns_deleted(const State& state, const StoredMember& member);

}  // namespace sluice::kafka
