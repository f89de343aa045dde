// Coordinator: the requests for groups under KIP-848.
#include <algorithm>
#include <set>
#include <utility>

#include "tools/listeners/kafka/groups/assignor.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/groups/coordinator.h"
#include "tools/listeners/kafka/groups/topic_matcher.h"

namespace sluice::kafka {
namespace {

/// Returns why Kafka would take a heartbeat for invalid, or nullptr.
const char* heartbeat_problem(const ConsumerGroup::Request& request) {
  const auto is_name = [](const std::optional<std::string>& text) {
    return !text || (!text->empty() && text->size() <= Coordinator::kNameBytesMax);
  };
  if (!is_name(request.group_id) || !is_name(request.member_id) || !is_name(request.instance_id) ||
      !is_name(request.rack_id))
    return "the ids of a group, member, instance and rack must have 1 to 1,024 bytes";
  if (request.member_epoch < StoredMember::kAway) return "the member epoch is below -2";
  if (request.member_epoch == StoredMember::kAway && !request.instance_id)
    return "the member epoch -2 needs an instance id";
  if (request.member_epoch != ConsumerGroup::kJoins) return nullptr;
  if (request.rebalance_timeout_ms < 0) return "a join needs a rebalance timeout";
  if (!request.topics || !request.topics->empty())
    return "a join needs an empty list of partitions";
  if (!request.subscribed_topic_names && !request.subscribed_topic_regex)
    return "a join needs topics or a regular expression";
  return nullptr;
}

ConsumerGroup::Response check_heartbeat(const ConsumerGroup::Request& request, const View& view,
                                        const Coordinator::MayRead& may_read) {
  const auto refuse = [](ErrorCode error, std::string why) {
    return ConsumerGroup::Response{.error_code = error, .error_message = std::move(why)};
  };
  if (const char* const problem = heartbeat_problem(request))
    return refuse(ErrorCode::kInvalidRequest, problem);
  if (request.server_assignor && *request.server_assignor != kUniformAssignor &&
      *request.server_assignor != kRangeAssignor)
    return refuse(ErrorCode::kUnsupportedAssignor,
                  "group.remote.assignor must be the assignor uniform or range");
  if (request.subscribed_topic_regex) {
    const std::string problem = TopicMatcher::problem_of(*request.subscribed_topic_regex);
    if (!problem.empty())
      return refuse(ErrorCode::kInvalidRegularExpression,
                    "the regular expression is refused: " + problem);
  }
  if (!request.subscribed_topic_names) return {};
  for (const std::string& name : *request.subscribed_topic_names) {
    if (const Topic* const topic = view.find(name); topic != nullptr && !may_read(*topic))
      return refuse(ErrorCode::kTopicAuthorizationFailed, "the user may not read " + name);
  }
  return {};
}

}  // namespace

void Coordinator::settle(ConsumerGroups::iterator group) {
  if (switches_.contains(group->first)) return;
  ConsumerGroup& members = group->second;
  Charge& charge = group->second.charge;
  if (auto store = members.take_store(host_.now_ms())) {
    store->term = term_;
    for (const std::string& id : store->removed) old_members_.on_removed(group->first, id);
    const bool has_members = !store->changed.empty();
    host_.propose(std::move(*store), [self = self_, group](ErrorCode error) {
      if (*self == nullptr) return;
      group->second.on_stored(error, (*self)->host_.now_ms());  // it is not idle while it stores
      (*self)->settle(group);
    });
    if (has_members) claim(group->first, user_of_account(charge.account));
  }
  if (members.is_quiet() && state_.members_of(group->first).can_become_classic())
    return begin_switch({term_, group->first, /*to_classic=*/true});
  if (members.is_idle()) {
    memory_.replace(charge, {});
    consumer_groups_.erase(group);
    return;
  }
  memory_.replace(charge, {charge.account, members.size_bytes()});
  deadline_ms_ = std::min(deadline_ms_, members.deadline_ms());
}

Coordinator::ConsumerGroups::iterator Coordinator::open_consumer_group(const std::string& name,
                                                                       std::string_view user) {
  if (const auto found = consumer_groups_.find(name); found != consumer_groups_.end()) return found;
  Charge charge{memory_account(name, user)};
  const auto group =
      consumer_groups_.try_emplace(name, name, state_, consumer_session_ms_, host_.now_ms()).first;
  group->second.charge = std::move(charge);
  return group;
}

void Coordinator::heartbeat(ConsumerGroup::Heartbeat heartbeat, bool asks_for_id,
                            const MayRead& may_read) {
  ConsumerGroup::Request& request = heartbeat.request;
  const auto refuse = [&](ErrorCode error, std::optional<std::string> why = {}) {
    heartbeat.answer({.error_code = error, .error_message = std::move(why)});
  };
  const bool joins = request.member_epoch == ConsumerGroup::kJoins;
  if (asks_for_id && joins && request.member_id.empty())
    request.member_id = std::to_string(host_.random()) + "-" + std::to_string(host_.random());
  if (const auto checked = check_heartbeat(request, state_.view(), may_read);
      checked.error_code != ErrorCode::kNone)
    return heartbeat.answer(checked);

  // A member that loses a right stays, and gives up the partitions of that topic.
  const StoredMember* const member = state_.members_of(request.group_id).find(request.member_id);
  const bool is_member = member != nullptr;
  if ((joins || !is_member) && !may_use(request.group_id, may_read))
    return refuse(ErrorCode::kGroupAuthorizationFailed);
  const bool grows =
      is_member ? request.subscribed_topic_names &&
                      request.subscribed_topic_names->size() > member->subscription.topics.size()
                : joins;
  if (grows && !admits_member(request.group_id, may_read.user))
    return refuse(
        ErrorCode::kGroupMaxSizeReached,
        "the groups of this user or topic take their share of the memory: see `sluice health`");
  if (joins && find_busy(request.group_id) != nullptr && !switches_.contains(request.group_id)) {
    if (const auto refused = convert(groups_.find(request.group_id));
        refused.error_code != ErrorCode::kNone)
      return heartbeat.answer(refused);
  }
  if (switches_.contains(request.group_id))
    return defer(request, heartbeat.answer,
                 [=, this] { this->heartbeat(heartbeat, asks_for_id, may_read); });

  if (request.member_epoch < 0) {
    old_members_.remove(request.group_id, request.member_id);
  } else if (!joins && !is_member) {
    old_members_.add(request.group_id, request.member_id, host_.now_ms(), /*keeps_id=*/true);
  } else {
    old_members_.on_heartbeat(request.group_id, request.member_id, heartbeat.connection);
  }
  if (!joins && !consumer_groups_.contains(request.group_id))
    return refuse(ErrorCode::kUnknownMemberId);
  const auto group = open_consumer_group(request.group_id, may_read.user);
  group->second.add(std::move(heartbeat));
  settle(group);
}

void Coordinator::remove_consumers(const LeaveGroupRequest& request, const MayRead& may_read,
                                   Answer<LeaveGroupResponse> answer) {
  const bool is_single = request.members.empty();  // before version 3
  std::vector<LeaveGroupRequest::Member> leaving = request.members;
  if (is_single) leaving.push_back({.member_id = request.member_id});
  std::map<std::string_view, std::string_view> ids;  // by instance id
  for (const auto& [id, member] : state_.members_of(request.group_id).members) {
    if (member.instance_id) ids[*member.instance_id] = id;
  }
  struct Removals {
    LeaveGroupResponse response;
    Answer<LeaveGroupResponse> answer;
    std::size_t missing = 0;
  };
  const auto removals = std::make_shared<Removals>(Removals{{}, std::move(answer), leaving.size()});
  const auto group = open_consumer_group(request.group_id);
  for (const auto& [id, instance_id, reason] : leaving) {
    note_sender(request.group_id, id, may_read);
    const std::size_t position = removals->response.members.size();
    removals->response.members.push_back({id, instance_id});
    const auto done = [removals, position, is_single](const ConsumerGroup::Response& response) {
      const ErrorCode error = response.error_code;
      removals->response.members[position].error_code = error;
      if (is_single || error == ErrorCode::kNotCoordinator ||
          error == ErrorCode::kCoordinatorNotAvailable)
        removals->response.error_code = error;
      if (--removals->missing == 0) removals->answer(removals->response);
    };
    group->second.add(
        {.request = {.member_id = id.empty() && instance_id ? std::string(ids[*instance_id]) : id,
                     .member_epoch = ConsumerGroup::kLeaves,
                     .instance_id = instance_id},
         .answer = done});
  }
  settle(group);
}

// --- descriptions --------------------------------------------------------------------------------

bool Coordinator::is_consumer_group(std::string_view name) const {
  return state_.members_of(name).revision != 0 && find_busy(name) == nullptr;
}

std::vector<GroupId> Coordinator::target_of(std::string_view group,
                                            const StoredMember& member) const {
  const auto found = consumer_groups_.find(group);
  return found != consumer_groups_.end() ? found->second.target_of(member)
                                         : logs_of(member.assigned);
}

std::string_view Coordinator::consumer_phase(std::string_view name) const {
  const StoredMembers& group = state_.members_of(name);
  if (group.members.empty()) return "Empty";
  const bool is_stable = std::ranges::all_of(group.members, [&](const auto& entry) {
    const StoredMember& member = entry.second;
    return member.epoch == group.epoch && logs_of(member.assigned) == target_of(name, member);
  });
  return is_stable ? "Stable" : "Reconciling";
}

std::set<std::string> Coordinator::consumer_topics(std::string_view name) const {
  std::set<std::string> names;
  TopicMatcher matcher(state_.view());
  for (const auto& [id, member] : state_.members_of(name).members) {
    for (const Topic* const topic : matcher.topics_of(member.subscription))
      names.insert(topic->name);
  }
  return names;
}

ErrorCode Coordinator::describe_consumers(ConsumerGroupDescribeResponse::Group& group,
                                          const MayRead& may_read) const {
  const std::string& name = group.group_id;
  if (name.empty()) return ErrorCode::kInvalidGroupId;
  if (!may_use(name, may_read)) return ErrorCode::kGroupAuthorizationFailed;
  if (!is_consumer_group(name)) return ErrorCode::kGroupIdNotFound;  // clients try DescribeGroups
  bool reads_each = true;
  const auto describe_logs = [&](const std::vector<GroupId>& logs) {
    ConsumerGroupDescribeResponse::Assignment assignment;
    for (auto& [topic, numbers] : by_topic(state_, logs)) {
      reads_each = reads_each && may_read(*topic);
      assignment.topics.push_back({topic->id, topic->name, std::move(numbers)});
    }
    return assignment;
  };
  const StoredMembers& stored = state_.members_of(name);
  std::vector<ConsumerGroupDescribeResponse::Member> members;
  for (const auto& [id, member] : stored.members) {
    const auto& [topics, pattern] = member.subscription;
    members.push_back(
        {id, member.instance_id, member.rack_id, member.epoch, member.client_id, "/" + member.host,
         topics, pattern.empty() ? std::nullopt : std::optional(pattern),
         describe_logs(logs_of(member.assigned)), describe_logs(target_of(name, member))});
    if (member.classic) members.back().member_type = 0;
  }
  if (!reads_each) return ErrorCode::kTopicAuthorizationFailed;
  group.group_state = consumer_phase(name);
  group.group_epoch = group.assignment_epoch = stored.epoch;
  group.assignor_name = assignor_of(stored.members);
  group.members = std::move(members);
  return ErrorCode::kNone;
}

ConsumerGroupDescribeResponse Coordinator::describe(const ConsumerGroupDescribeRequest& request,
                                                    const MayRead& may_read) const {
  ConsumerGroupDescribeResponse response;
  std::set<std::string_view> seen;  // a short request must not get a huge answer
  for (const std::string& name : request.group_ids) {
    if (!seen.insert(name).second) continue;
    ConsumerGroupDescribeResponse::Group& group = response.groups.emplace_back();
    group.group_id = name;
    group.error_code = describe_consumers(group, may_read);
  }
  return response;
}

/// Kafka calls such a group dead here, so older tools would see no members.
void Coordinator::describe_as_classic(DescribeGroupsResponse::Group& group,
                                      const MayRead& may_read) const {
  ConsumerGroupDescribeResponse::Group described{.group_id = group.group_id};
  if (describe_consumers(described, may_read) != ErrorCode::kNone) {
    group.error_code = ErrorCode::kGroupAuthorizationFailed;
    return;
  }
  const bool is_reconciling = described.group_state == "Reconciling";
  group.group_state = is_reconciling ? "CompletingRebalance" : described.group_state;
  group.protocol_type = kConsumerProtocol;
  if (!described.members.empty()) group.protocol_data = described.assignor_name;
  for (const ConsumerGroupDescribeResponse::Member& member : described.members) {
    std::map<std::string, std::vector<std::int32_t>> partitions;
    for (const auto& topic : member.assignment.topics) partitions[topic.name] = topic.partitions;
    group.members.push_back({member.member_id, member.instance_id, member.client_id,
                             member.client_host, subscription_bytes(member.subscribed_topic_names),
                             assignment_bytes(std::move(partitions))});
  }
}

ConsumerGroupHeartbeatResponse refusal(const ConsumerGroupHeartbeatRequest&, ErrorCode error) {
  return {.error_code = error};
}

ConsumerGroupDescribeResponse refusal(const ConsumerGroupDescribeRequest& request,
                                      ErrorCode error) {
  ConsumerGroupDescribeResponse response;
  for (const std::string& name : request.group_ids)
    response.groups.push_back({.error_code = error, .group_id = name});
  return response;
}

}  // namespace sluice::kafka
