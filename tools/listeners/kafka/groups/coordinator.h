// The coordinator of all consumer groups, for one term of the state group. It does no IO, reads no
// clock, and has no thread: tests/kafka runs it in a simulation.
//
// Rights: a user needs `read` on a topic to commit or fetch its offsets. To join, describe, change
// or delete a group, the user needs `read` on all topics of which the group has offsets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/groups/membership.h"
#include "tools/listeners/kafka/groups/old_members.h"
#include "tools/listeners/kafka/protocol/groups_generated.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

class Coordinator {
 public:
  static constexpr std::int32_t kSessionMsMin = 1000, kSessionMsMax = 1'800'000;
  static constexpr std::size_t kNameBytesMax = 1024;
  static constexpr std::size_t kMetadataBytesMax = 4096;  // of a committed offset
  static constexpr std::size_t kMemoryBytesMax = std::size_t{256} << 20;

  class Host {
   public:
    virtual ~Host() = default;
    /// Commands are applied in the order of the calls, each at most once. `done` runs once, and
    /// never inside a function of the coordinator. With kMessageTooLarge the command has no effect.
    /// With kCoordinatorNotAvailable it may have one.
    virtual void propose(const Command& command, std::function<void(ErrorCode)> done) = 0;
    [[nodiscard]] virtual std::int64_t now_ms() const = 0;
    [[nodiscard]] virtual std::uint64_t random() = 0;
  };

  /// Returns true if the sender of a request may read a topic.
  using MayRead = std::function<bool(const Topic&)>;

  /// `state` has all entries of earlier terms. It and `host` outlive the coordinator.
  Coordinator(Term term, const State& state, Host& host);
  /// Answers the requests that wait for other members with kNotCoordinator.
  ~Coordinator();
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  /// Precondition of join() and fetch(): the state has every entry that was committed before the
  /// request came. Otherwise a static member could get an id that is older than its last one.
  void join(JoinGroupRequest request, const Joiner& joiner, const MayRead& may_read,
            Answer<JoinGroupResponse> answer);
  /// A member's id is its right. `may_read` matters only for an id of another cluster (OldMembers).
  void sync(SyncGroupRequest request, Answer<SyncGroupResponse> answer,
            const MayRead& may_read = reads_all);
  [[nodiscard]] HeartbeatResponse heartbeat(const HeartbeatRequest& request,
                                            const MayRead& may_read = reads_all);
  [[nodiscard]] LeaveGroupResponse leave(const LeaveGroupRequest& request, const MayRead& may_read);

  void commit(const OffsetCommitRequest& request, const MayRead& may_read,
              Answer<OffsetCommitResponse> answer);
  [[nodiscard]] OffsetFetchResponse fetch(const OffsetFetchRequest& request,
                                          const MayRead& may_read) const;
  void delete_offsets(const OffsetDeleteRequest& request, const MayRead& may_read,
                      Answer<OffsetDeleteResponse> answer);

  [[nodiscard]] DescribeGroupsResponse describe(const DescribeGroupsRequest& request,
                                                const MayRead& may_read) const;
  [[nodiscard]] ListGroupsResponse list(const ListGroupsRequest& request,
                                        const MayRead& may_read) const;
  void delete_groups(const DeleteGroupsRequest& request, const MayRead& may_read,
                     Answer<DeleteGroupsResponse> answer);

  /// Returns the time for the next tick(). Any call and any outcome of a command may lower it.
  [[nodiscard]] std::int64_t deadline_ms() const { return deadline_ms_; }
  void tick();

 private:
  struct Group {
    Membership members;
    std::size_t size_bytes = 0;  // its part of size_bytes_
  };
  using Groups = std::map<std::string, Group, std::less<>>;

  static bool reads_all(const Topic&) { return true; }
  [[nodiscard]] bool may_use(std::string_view name, const MayRead& may_read) const;
  /// Returns nullptr if the group has no members, and none are on their way.
  [[nodiscard]] const Membership* find_busy(std::string_view name) const;
  [[nodiscard]] ErrorCode admit_commit(const OffsetCommitRequest& request);
  /// For each request with a member's id.
  void note_sender(const std::string& group, std::string_view member_id, const MayRead& may_read);
  /// Returns true if the group could skip records after this commit.
  [[nodiscard]] bool moves_forward(const OffsetCommitRequest& request) const;
  /// Does what a change of the members asks for. It may erase the group.
  void settle(Groups::iterator group);

  const Term term_;
  const State& state_;
  Host& host_;
  Groups groups_;  // those that are not idle
  OldMembers old_members_;
  std::size_t size_bytes_ = 0;
  std::int64_t deadline_ms_ = kNeverMs;
  std::uint64_t last_serial_ = 0;
  /// The outcome of a command can come after the coordinator's end.
  const std::shared_ptr<Coordinator*> self_ = std::make_shared<Coordinator*>(this);
};

/// Each returns the answer that refuses a whole request.
[[nodiscard]] JoinGroupResponse refusal(const JoinGroupRequest& request, ErrorCode error);
[[nodiscard]] SyncGroupResponse refusal(const SyncGroupRequest& request, ErrorCode error);
[[nodiscard]] HeartbeatResponse refusal(const HeartbeatRequest& request, ErrorCode error);
[[nodiscard]] LeaveGroupResponse refusal(const LeaveGroupRequest& request, ErrorCode error);
[[nodiscard]] OffsetCommitResponse refusal(const OffsetCommitRequest& request, ErrorCode error);
[[nodiscard]] OffsetFetchResponse refusal(const OffsetFetchRequest& request, ErrorCode error);
[[nodiscard]] OffsetDeleteResponse refusal(const OffsetDeleteRequest& request, ErrorCode error);
[[nodiscard]] DescribeGroupsResponse refusal(const DescribeGroupsRequest& request, ErrorCode error);
[[nodiscard]] ListGroupsResponse refusal(const ListGroupsRequest& request, ErrorCode error);
[[nodiscard]] DeleteGroupsResponse refusal(const DeleteGroupsRequest& request, ErrorCode error);

}  // namespace sluice::kafka
