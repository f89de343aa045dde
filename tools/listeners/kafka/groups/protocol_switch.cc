// Coordinator: a group with members changes its protocol, one member after the other.
//
// The first member of KIP-848 converts a classic group into a ConsumerGroup with classic members.
// When only such members are left, and each has the group's epoch, it becomes classic again.
//
// For its members, a conversion is like a change of the coordinator: the state converts the stored
// members, and the group is loaded from the state. Until the outcome is known, the group stands
// still, and its requests wait.
#include <algorithm>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka {
namespace {

constexpr std::int64_t kSwitchAgainMs = 200;

/// The number -1 stands for a partition of a topic that does not exist.
std::vector<ConsumerGroup::Request::Topic> as_report(const View& view, const PartitionSet& owned) {
  std::vector<ConsumerGroup::Request::Topic> report;
  for (const auto& [name, number] : owned) {
    const Topic* const topic = view.find(name);
    const TopicId id = topic != nullptr ? topic->id : TopicId{};
    if (report.empty() || report.back().id != id) report.push_back({id});
    report.back().partitions.push_back(topic != nullptr ? number : -1);
  }
  return report;
}

/// No member leads, so none computes an assignment.
Answer<ConsumerGroup::Response> as_join_answer(const JoinGroupRequest& request,
                                               Answer<JoinGroupResponse> answer) {
  return [id = request.member_id, protocol = request.protocols.front().name,
          to = std::move(answer)](const ConsumerGroup::Response& response) {
    if (response.error_code != ErrorCode::kNone)
      return to({.error_code = response.error_code, .member_id = id});
    to({.generation_id = response.member_epoch,
        .protocol_type = std::string(kConsumerProtocol),
        .protocol_name = protocol,
        .member_id = response.member_id.value_or("")});
  };
}

}  // namespace

void Coordinator::join_consumers(JoinGroupRequest request, const Joiner& joiner,
                                 const MayRead& may_read, Answer<JoinGroupResponse> answer) {
  const auto refuse = [&](ErrorCode error) { answer(refusal(request, error)); };
  const auto topics = request.protocols.empty()
                          ? std::nullopt
                          : subscribed_topics(request.protocols.front().metadata);
  if (request.protocol_type != kConsumerProtocol || !topics ||
      request.protocols.size() > Membership::kProtocolsMax)
    return refuse(ErrorCode::kInconsistentGroupProtocol);

  const bool has_new_id = request.member_id.empty();
  const std::string id =
      has_new_id ? new_member_id(request.group_instance_id.value_or(joiner.client_id), new_id())
                 : request.member_id;
  if (has_new_id && joiner.asks_for_id && !request.group_instance_id)
    return answer({.error_code = ErrorCode::kMemberIdRequired, .member_id = id});
  if (state_.members_of(request.group_id).find(id) == nullptr &&
      (id.size() > kNameBytesMax || cluster_tag_of_member(id) != cluster_tag(state_.cluster())))
    return refuse(ErrorCode::kUnknownMemberId);

  const PartitionSet owned =
      has_new_id ? PartitionSet() : owned_partitions(request.protocols.front().metadata);
  ConsumerGroup::Heartbeat join{
      .request = {.group_id = request.group_id,
                  .member_id = id,
                  .member_epoch = ConsumerGroup::kJoins,
                  .instance_id = request.group_instance_id,
                  .rebalance_timeout_ms = request.rebalance_timeout_ms > 0
                                              ? request.rebalance_timeout_ms
                                              : request.session_timeout_ms,
                  .subscribed_topic_names = std::vector(topics->begin(), topics->end()),
                  .topics = as_report(state_.view(), owned)},
      .client_id = joiner.client_id,
      .host = joiner.host,
      .may_read = may_read,
      .answer = as_join_answer(request, std::move(answer)),
      .classic = ClassicJoin{request.session_timeout_ms},
      .has_new_id = has_new_id};
  for (auto& [name, metadata] : request.protocols)
    join.classic->protocols.push_back({std::move(name), std::move(metadata)});
  const auto group = open_consumer_group(request.group_id, may_read.user);
  group->second.add(std::move(join));
  settle(group);
}

ConsumerGroup::Response Coordinator::convert(Groups::iterator group) {
  Membership& members = group->second.members;
  if (!members.is_convertible())
    return {.error_code = ErrorCode::kGroupIdNotFound,
            .error_message =
                "the group has members that are no consumers, or that need the data "
                "of their own assignor: stop them all first"};
  members.resign();
  begin_switch({term_, group->first, /*to_classic=*/false, members.member_ids()});
  return {};
}

void Coordinator::begin_switch(command::SwitchProtocol command) {
  const std::string name = command.group;
  propose_switch(switches_.emplace(name, Switch{std::move(command)}).first->second);
}

void Coordinator::propose_switch(Switch& change) {
  change.again_ms = kNeverMs;
  host_.propose(change.command, [self = self_, name = change.command.group](ErrorCode error) {
    if (*self != nullptr) (*self)->on_switched(name, error);
  });
}

void Coordinator::on_switched(const std::string& name, ErrorCode error) {
  Switch& change = switches_.at(name);
  const auto deferred = std::exchange(change.deferred, {});
  if (error == ErrorCode::kCoordinatorNotAvailable) {  // the command may still be applied
    change.again_ms = host_.now_ms() + kSwitchAgainMs;
    deadline_ms_ = std::min(deadline_ms_, change.again_ms);
  } else {
    switches_.erase(name);
    if (auto old = groups_.extract(name)) memory_.replace(old.mapped().charge, {});
    if (auto old = consumer_groups_.extract(name)) memory_.replace(old.mapped().charge, {});
    if (const StoredGroup* const stored = state_.find_group(name)) load(name, *stored);
  }
  for (const auto& request : deferred)
    request(error == ErrorCode::kNone ? error : ErrorCode::kCoordinatorNotAvailable);
}

}  // namespace sluice::kafka
