// The coordinator of all consumer groups, for one term of the state group. It does no IO, reads no
// clock, and has no thread: tests/kafka runs it in a simulation.
//
// A group with members has one protocol: the classic one (Membership), or that of KIP-848
// (ConsumerGroup). An empty group takes the protocol of its next member, and keeps its offsets.
// A group with members changes it too (protocol_switch.cc).
//
// Rights: a user needs `read` on a topic to commit or fetch its offsets. GroupRights says who may
// join, describe, change or delete a group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/groups/consumer_group.h"
#include "tools/listeners/kafka/groups/group_rights.h"
#include "tools/listeners/kafka/groups/membership.h"
#include "tools/listeners/kafka/groups/old_members.h"
#include "tools/listeners/kafka/protocol/groups_generated.h"
#include "tools/listeners/kafka/protocol/transactions_generated.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

class Coordinator {
 public:
  static constexpr std::int32_t kSessionMsMin = 1000, kSessionMsMax = 1'800'000;
  static constexpr std::size_t kNameBytesMax = 1024;
  static constexpr std::size_t kMetadataBytesMax = 4096;  // of a committed offset
  /// Of the members in this coordinator. Each user has an account, and without logins each group.
  static constexpr std::size_t kMemoryBytesMax = std::size_t{512} << 20;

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

  using MayRead = GroupRights;

  /// `state` has all entries of earlier terms. It and `host` outlive the coordinator.
  /// `consumer_session_ms` is the session of each member under KIP-848.
  Coordinator(Term term, const State& state, Host& host, std::int32_t consumer_session_ms = 45'000);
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
  /// Admin clients also remove static members of KIP-848 with it.
  void leave(const LeaveGroupRequest& request, const MayRead& may_read,
             Answer<LeaveGroupResponse> answer);

  /// A heartbeat that reports partitions has the precondition of join(). `asks_for_id`: it may lack
  /// a member id. The refusals of `may_read` reach the client; those of Heartbeat::may_read only
  /// leave topics out.
  void heartbeat(ConsumerGroup::Heartbeat heartbeat, bool asks_for_id, const MayRead& may_read);

  void commit(const OffsetCommitRequest& request, const MayRead& may_read,
              Answer<OffsetCommitResponse> answer);
  void commit_in_transaction(const TxnOffsetCommitRequest& request, const MayRead& may_read,
                             Answer<TxnOffsetCommitResponse> answer);
  /// `connection` is as in ConsumerGroup::Heartbeat.
  [[nodiscard]] OffsetFetchResponse fetch(const OffsetFetchRequest& request,
                                          const MayRead& may_read, std::int64_t connection = 0);
  void delete_offsets(const OffsetDeleteRequest& request, const MayRead& may_read,
                      Answer<OffsetDeleteResponse> answer);

  [[nodiscard]] DescribeGroupsResponse describe(const DescribeGroupsRequest& request,
                                                const MayRead& may_read) const;
  [[nodiscard]] ConsumerGroupDescribeResponse describe(const ConsumerGroupDescribeRequest& request,
                                                       const MayRead& may_read) const;
  [[nodiscard]] ListGroupsResponse list(const ListGroupsRequest& request,
                                        const MayRead& may_read) const;
  void delete_groups(const DeleteGroupsRequest& request, const MayRead& may_read,
                     Answer<DeleteGroupsResponse> answer);

  /// Returns a sentence for the operator if the groups are near a limit, or an empty text.
  [[nodiscard]] std::string warning() const;

  /// Returns the time for the next tick(). Any call and any outcome of a command may lower it.
  [[nodiscard]] std::int64_t deadline_ms() const { return deadline_ms_; }
  void tick();

 private:
  struct Group {
    Membership members;
    Charge charge{};
  };
  struct ChargedConsumerGroup : ConsumerGroup {
    using ConsumerGroup::ConsumerGroup;
    Charge charge{};
  };
  /// A change of the protocol whose outcome is not known yet.
  struct Switch {
    command::SwitchProtocol command;
    std::int64_t again_ms = kNeverMs;
    std::vector<std::function<void(ErrorCode)>> deferred{};  // with kNone, the request runs
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  using ConsumerGroups = std::map<std::string, ChargedConsumerGroup, std::less<>>;

  static bool reads_all(const Topic&) { return true; }
  /// Continues with the stored members of a group.
  void load(const std::string& name, const StoredGroup& stored);
  [[nodiscard]] IdSource new_id();
  [[nodiscard]] LeaveGroupResponse remove_classic(const LeaveGroupRequest& request,
                                                  const MayRead& may_read);
  [[nodiscard]] bool may_use(std::string_view name, const MayRead& may_read) const;
  /// Returns nullptr if the group has no members, and none are on their way.
  [[nodiscard]] const Membership* find_busy(std::string_view name) const;
  [[nodiscard]] ErrorCode admit_commit(const OffsetCommitRequest& request);
  [[nodiscard]] ErrorCode admit_in_transaction(const OffsetCommitRequest& request,
                                               const MayRead& may_read);
  /// Proposes the command that `wrap` makes of the valid offsets.
  void store_offsets(const OffsetCommitRequest& request, const MayRead& may_read,
                     const std::function<Command(command::Commit)>& wrap,
                     Answer<OffsetCommitResponse> answer);
  /// Refuses the partitions for which a transaction has an offset.
  void refuse_unstable(OffsetFetchResponse::Group& group) const;
  /// For each request with a member's id.
  void note_sender(const std::string& group, std::string_view member_id, const MayRead& may_read);
  /// Returns true if the group could skip records after this commit.
  [[nodiscard]] bool moves_forward(const OffsetCommitRequest& request) const;
  /// Does what a change of the members asks for. It may erase the group.
  void settle(Groups::iterator group);
  [[nodiscard]] OffsetFetchResponse::Group fetch_group(const OffsetFetchRequest::Group& request,
                                                       const MayRead& may_read);

  // Groups under KIP-848.
  /// Returns true if the group uses that protocol, or did so last.
  [[nodiscard]] bool is_consumer_group(std::string_view name) const;
  ConsumerGroups::iterator open_consumer_group(const std::string& name, std::string_view user = {});
  void remove_consumers(const LeaveGroupRequest& request, const MayRead& may_read,
                        Answer<LeaveGroupResponse> answer);
  void settle(ConsumerGroups::iterator group);
  [[nodiscard]] std::vector<GroupId> target_of(std::string_view group,
                                               const StoredMember& member) const;
  /// Returns Kafka's name of the group's state.
  [[nodiscard]] std::string_view consumer_phase(std::string_view name) const;
  [[nodiscard]] std::set<std::string> consumer_topics(std::string_view name) const;
  [[nodiscard]] ErrorCode describe_consumers(ConsumerGroupDescribeResponse::Group& group,
                                             const MayRead& may_read) const;
  void describe_as_classic(DescribeGroupsResponse::Group& group, const MayRead& may_read) const;

  // protocol_switch.cc
  void join_consumers(JoinGroupRequest request, const Joiner& joiner, const MayRead& may_read,
                      Answer<JoinGroupResponse> answer);
  /// Begins the conversion of a classic group, or returns the answer that refuses it.
  [[nodiscard]] ConsumerGroup::Response convert(Groups::iterator group);
  void begin_switch(command::SwitchProtocol command);
  void propose_switch(Switch& change);
  void on_switched(const std::string& name, ErrorCode error);
  /// Runs `again` after the switch of the request's group, or refuses the request.
  template <class Request>
  void defer(const Request& request, Answer<typename Request::Response> answer,
             std::function<void()> again) {
    switches_.at(request.group_id)
        .deferred.push_back(
            [request, to = std::move(answer), run = std::move(again)](ErrorCode error) {
              error == ErrorCode::kNone ? run() : to(refusal(request, error));
            });
  }

  // limits.cc
  [[nodiscard]] std::string memory_account(std::string_view group, std::string_view user) const;
  [[nodiscard]] double memory_fill(std::string_view group, std::string_view user) const;
  [[nodiscard]] bool admits_member(std::string_view group, std::string_view user) const;
  [[nodiscard]] bool admits_offsets(const command::Commit& commit, std::string_view user) const;
  /// Call it after each command that may create a group.
  void claim(const std::string& group, std::string_view user);

  const Term term_;
  const State& state_;
  Host& host_;
  const std::int32_t consumer_session_ms_;
  Groups groups_;                   // those that are not idle
  ConsumerGroups consumer_groups_;  // likewise
  OldMembers old_members_;
  std::map<std::string, Switch, std::less<>> switches_;  // their groups stand still
  Accounts memory_{kMemoryBytesMax};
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
[[nodiscard]] TxnOffsetCommitResponse refusal(const TxnOffsetCommitRequest& request,
                                              ErrorCode error);
[[nodiscard]] OffsetFetchResponse refusal(const OffsetFetchRequest& request, ErrorCode error);
[[nodiscard]] OffsetDeleteResponse refusal(const OffsetDeleteRequest& request, ErrorCode error);
[[nodiscard]] DescribeGroupsResponse refusal(const DescribeGroupsRequest& request, ErrorCode error);
[[nodiscard]] ListGroupsResponse refusal(const ListGroupsRequest& request, ErrorCode error);
[[nodiscard]] DeleteGroupsResponse refusal(const DeleteGroupsRequest& request, ErrorCode error);
[[nodiscard]] ConsumerGroupHeartbeatResponse refusal(const ConsumerGroupHeartbeatRequest& request,
                                                     ErrorCode error);
[[nodiscard]] ConsumerGroupDescribeResponse refusal(const ConsumerGroupDescribeRequest& request,
                                                    ErrorCode error);

/// All groups have the same coordinator. Returns `response` with a copy for each key of version 4.
[[nodiscard]] FindCoordinatorResponse for_each_key(const FindCoordinatorRequest& request,
                                                   FindCoordinatorResponse response);

}  // namespace sluice::kafka
