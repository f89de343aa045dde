// Coordinator: members and groups. The other files of this folder name their parts.
#include "tools/listeners/kafka/groups/coordinator.h"

#include <algorithm>
#include <set>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_protocol.h"

namespace sluice::kafka {
namespace {

bool equal_without_case(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return std::ranges::equal(a, b, {}, lower, lower);
}

bool passes_filter(const std::vector<std::string>& filter, std::string_view value) {
  return filter.empty() || std::ranges::any_of(filter, [&](const std::string& wanted) {
           return equal_without_case(wanted, value);
         });
}

}  // namespace

Coordinator::Coordinator(Term term, const State& state, Host& host,
                         std::int32_t consumer_session_ms)
    : term_(term), state_(state), host_(host), consumer_session_ms_(consumer_session_ms) {
  for (const auto& [name, stored] : state.groups()) load(name, stored);
}

void Coordinator::load(const std::string& name, const StoredGroup& stored) {
  if (!stored.generation.members.empty())
    settle(
        groups_
            .emplace(name, Group{{stored.generation, host_.now_ms()}, {memory_account(name, {})}})
            .first);
  if (!stored.consumers.members.empty())
    deadline_ms_ = std::min(deadline_ms_, open_consumer_group(name)->second.deadline_ms());
}

Coordinator::~Coordinator() {
  *self_ = nullptr;
  for (auto& [name, group] : groups_) group.members.resign();
  for (auto& [name, group] : consumer_groups_) group.resign();
  for (const auto& [name, change] : switches_) {
    for (const auto& request : change.deferred) request(ErrorCode::kNotCoordinator);
  }
}

void Coordinator::settle(Groups::iterator group) {
  if (switches_.contains(group->first)) return;
  Membership& members = group->second.members;
  Charge& charge = group->second.charge;
  if (auto generation = members.take_store(++last_serial_)) {
    host_.propose(command::StoreGeneration{term_, group->first, std::move(*generation)},
                  [self = self_, name = group->first, serial = last_serial_](ErrorCode error) {
                    Coordinator* const that = *self;
                    if (that == nullptr) return;
                    const auto found = that->groups_.find(name);
                    if (found == that->groups_.end()) return;
                    found->second.members.on_stored(serial, error, that->host_.now_ms());
                    that->settle(found);
                  });
    if (members.phase() != Membership::Phase::kEmpty)
      claim(group->first, user_of_account(charge.account));
  }
  if (members.is_idle()) {
    memory_.replace(charge, {});
    groups_.erase(group);
    return;
  }
  memory_.replace(charge, {charge.account, members.size_bytes() + group->first.size()});
  deadline_ms_ = std::min(deadline_ms_, members.deadline_ms());
}

void Coordinator::tick() {
  const std::int64_t now_ms = host_.now_ms();
  if (now_ms < deadline_ms_) return;
  deadline_ms_ = kNeverMs;
  for (auto group = groups_.begin(); group != groups_.end();) {
    if (!switches_.contains(group->first)) group->second.members.tick(now_ms);
    settle(group++);
  }
  for (auto group = consumer_groups_.begin(); group != consumer_groups_.end();) settle(group++);
  for (auto& [name, change] : switches_) {
    if (change.again_ms <= now_ms) propose_switch(change);
    deadline_ms_ = std::min(deadline_ms_, change.again_ms);
  }
}

bool Coordinator::may_use(std::string_view name, const MayRead& may_read) const {
  const GroupRights::OnGroup right = may_read.on_group(name);
  if (right != GroupRights::OnGroup::kByTopics) return right == GroupRights::OnGroup::kByName;
  const StoredGroup* const stored = state_.find_group(name);
  return stored == nullptr || std::ranges::all_of(stored->offsets, [&](const auto& offset) {
           return may_read.opens_group(*state_.place_of(offset.first).topic);
         });
}

const Membership* Coordinator::find_busy(std::string_view name) const {
  const auto found = groups_.find(name);
  if (found == groups_.end()) return nullptr;
  const Membership& members = found->second.members;
  return members.phase() == Membership::Phase::kEmpty ? nullptr : &members;
}

// --- members -------------------------------------------------------------------------------------

IdSource Coordinator::new_id() {
  return {term_, ++last_serial_, host_.random(), cluster_tag(state_.cluster())};
}

void Coordinator::note_sender(const std::string& group, std::string_view member_id,
                              const MayRead& may_read) {
  const auto tag = cluster_tag_of_member(member_id);
  if (!tag || *tag == cluster_tag(state_.cluster()) || group.size() > kNameBytesMax) return;
  if (*tag == 0) {
    // Version 0.3.0 may have made the id in this cluster. Only a restore leaves a generation with a
    // leader and without members.
    const StoredGroup* const stored = state_.find_group(group);
    if (stored == nullptr || stored->generation.leader.empty() ||
        !stored->generation.members.empty())
      return;
  }
  if (may_use(group, may_read))
    old_members_.add(group, member_id, host_.now_ms(), /*keeps_id=*/false);
}

void Coordinator::join(JoinGroupRequest request, const Joiner& joiner, const MayRead& may_read,
                       Answer<JoinGroupResponse> answer) {
  const auto refuse = [&](ErrorCode error) { answer(refusal(request, error)); };
  if (request.group_id.empty() || request.group_id.size() > kNameBytesMax)
    return refuse(ErrorCode::kInvalidGroupId);
  if (!may_use(request.group_id, may_read)) return refuse(ErrorCode::kGroupAuthorizationFailed);
  if (request.session_timeout_ms < kSessionMsMin || request.session_timeout_ms > kSessionMsMax)
    return refuse(ErrorCode::kInvalidSessionTimeout);
  if (switches_.contains(request.group_id))
    return defer(request, answer, [=, this] { join(request, joiner, may_read, answer); });
  if (request.member_id.empty()
          ? !admits_member(request.group_id, may_read.user)
          : memory_fill(request.group_id, may_read.user) >= kFillRefusesGrowth)
    return refuse(ErrorCode::kGroupMaxSizeReached);
  note_sender(request.group_id, request.member_id, may_read);
  if (request.member_id.empty()) old_members_.on_new_member(request.group_id);
  if (consumer_groups_.contains(request.group_id))
    return join_consumers(std::move(request), joiner, may_read, std::move(answer));

  auto group = groups_.find(request.group_id);
  if (group == groups_.end()) {
    Generation last;
    if (const StoredGroup* const stored = state_.find_group(request.group_id))
      last.number = stored->generation.number;
    group = groups_
                .emplace(request.group_id, Group{{last, host_.now_ms()},
                                                 {memory_account(request.group_id, may_read.user)}})
                .first;
  }
  group->second.members.join(std::move(request), joiner, new_id(), host_.now_ms(),
                             std::move(answer));
  settle(group);
}

void Coordinator::sync(SyncGroupRequest request, Answer<SyncGroupResponse> answer,
                       const MayRead& may_read) {
  if (switches_.contains(request.group_id))
    return defer(request, answer, [=, this] { sync(request, answer, may_read); });
  note_sender(request.group_id, request.member_id, may_read);
  if (const auto mixed = consumer_groups_.find(request.group_id); mixed != consumer_groups_.end()) {
    answer(mixed->second.sync(request, host_.now_ms()));
    return settle(mixed);
  }
  const auto group = groups_.find(request.group_id);
  if (group == groups_.end()) return answer(refusal(request, ErrorCode::kUnknownMemberId));
  if (memory_.fill_of(group->second.charge.account) >= kFillRefusesGrowth)
    return answer(refusal(request, ErrorCode::kCoordinatorNotAvailable));
  group->second.members.sync(std::move(request), host_.now_ms(), std::move(answer));
  settle(group);
}

HeartbeatResponse Coordinator::heartbeat(const HeartbeatRequest& request, const MayRead& may_read) {
  note_sender(request.group_id, request.member_id, may_read);
  if (switches_.contains(request.group_id)) return {};  // all sessions begin again after it
  if (const auto mixed = consumer_groups_.find(request.group_id); mixed != consumer_groups_.end()) {
    const ErrorCode error = mixed->second.heartbeat(request, host_.now_ms());
    settle(mixed);
    return {.error_code = error};
  }
  const auto group = groups_.find(request.group_id);
  if (group == groups_.end()) return refusal(request, ErrorCode::kUnknownMemberId);
  return {.error_code = group->second.members.heartbeat(request, host_.now_ms())};
}

void Coordinator::leave(const LeaveGroupRequest& request, const MayRead& may_read,
                        Answer<LeaveGroupResponse> answer) {
  if (!may_use(request.group_id, may_read))
    return answer(refusal(request, ErrorCode::kGroupAuthorizationFailed));
  if (request.members.size() > Membership::kMembersMax)
    return answer(refusal(request, ErrorCode::kInvalidRequest));
  if (switches_.contains(request.group_id))
    return defer(request, answer, [=, this] { leave(request, may_read, answer); });
  if (!consumer_groups_.contains(request.group_id))
    return answer(remove_classic(request, may_read));
  remove_consumers(request, may_read, std::move(answer));
}

LeaveGroupResponse Coordinator::remove_classic(const LeaveGroupRequest& request,
                                               const MayRead& may_read) {
  const auto group = groups_.find(request.group_id);
  const auto remove = [&](const LeaveGroupRequest::Member& who) {
    note_sender(request.group_id, who.member_id, may_read);  // it may only have polled too late
    if (group == groups_.end()) return ErrorCode::kUnknownMemberId;
    return group->second.members.leave(who, host_.now_ms());
  };
  LeaveGroupResponse response;
  if (!request.member_id.empty()) response.error_code = remove({.member_id = request.member_id});
  for (const LeaveGroupRequest::Member& who : request.members)
    response.members.push_back({who.member_id, who.group_instance_id, remove(who)});
  if (group != groups_.end()) settle(group);
  return response;
}

// --- groups --------------------------------------------------------------------------------------

DescribeGroupsResponse Coordinator::describe(const DescribeGroupsRequest& request,
                                             const MayRead& may_read) const {
  DescribeGroupsResponse response;
  std::set<std::string_view> seen;  // a short request must not get a huge answer
  for (const std::string& name : request.groups) {
    if (!seen.insert(name).second) continue;
    DescribeGroupsResponse::Group& group = response.groups.emplace_back();
    group.group_id = name;
    if (!may_use(name, may_read)) {
      group.error_code = ErrorCode::kGroupAuthorizationFailed;
    } else if (const Membership* const members = find_busy(name)) {
      members->describe(group);
    } else if (is_consumer_group(name)) {
      describe_as_classic(group, may_read);
    } else if (const StoredGroup* const stored = state_.find_group(name)) {
      group.group_state = "Empty";
      group.protocol_type = stored->generation.protocol_type;
    } else {
      group.group_state = "Dead";
      if (!request.refuses_unknown) continue;
      group.error_code = ErrorCode::kGroupIdNotFound;
      group.error_message = "Group " + name + " not found.";
    }
  }
  return response;
}

ListGroupsResponse Coordinator::list(const ListGroupsRequest& request,
                                     const MayRead& may_read) const {
  constexpr std::size_t kFiltersMax = 64;
  if (request.states_filter.size() > kFiltersMax || request.types_filter.size() > kFiltersMax)
    return refusal(request, ErrorCode::kInvalidRequest);
  ListGroupsResponse response;
  const auto add = [&](const std::string& name, std::string_view protocol_type,
                       std::string_view phase, std::string_view type = "classic") {
    if (passes_filter(request.states_filter, phase) && passes_filter(request.types_filter, type) &&
        may_use(name, may_read))
      response.groups.push_back(
          {name, std::string(protocol_type), std::string(phase), std::string(type)});
  };
  for (const auto& [name, group] : groups_) {
    if (const Membership* const members = find_busy(name))
      add(name, members->protocol_type(), members->phase_name());
  }
  for (const auto& [name, stored] : state_.groups()) {
    if (is_consumer_group(name)) {
      add(name, kConsumerProtocol, consumer_phase(name), "consumer");
    } else if (find_busy(name) == nullptr) {
      add(name, stored.generation.protocol_type, "Empty");
    }
  }
  return response;
}

void Coordinator::delete_groups(const DeleteGroupsRequest& request, const MayRead& may_read,
                                Answer<DeleteGroupsResponse> answer) {
  struct Waiting {
    DeleteGroupsResponse response;
    Answer<DeleteGroupsResponse> answer;
    std::size_t missing = 1;
    void count() {
      if (--missing == 0) answer(response);
    }
  };
  tick();  // The timer can be late, and a member whose session has ended keeps no group.
  const auto waiting =
      std::make_shared<Waiting>(Waiting{refusal(request, ErrorCode::kNone), std::move(answer)});
  for (DeleteGroupsResponse::Result& result : waiting->response.results) {
    if (!may_use(result.group_id, may_read)) {
      result.error_code = ErrorCode::kGroupAuthorizationFailed;
    } else if (find_busy(result.group_id) != nullptr || switches_.contains(result.group_id)) {
      result.error_code = ErrorCode::kNonEmptyGroup;
    } else if (state_.find_group(result.group_id) == nullptr) {
      result.error_code = ErrorCode::kGroupIdNotFound;
    } else {
      ++waiting->missing;
      host_.propose(command::DeleteGroup{term_, result.group_id},
                    [waiting, &result](ErrorCode error) {
                      result.error_code = error;
                      waiting->count();
                    });
    }
  }
  waiting->count();
}

JoinGroupResponse refusal(const JoinGroupRequest& request, ErrorCode error) {
  return {.error_code = error, .member_id = request.member_id};
}

SyncGroupResponse refusal(const SyncGroupRequest&, ErrorCode error) {
  return {.error_code = error};
}

HeartbeatResponse refusal(const HeartbeatRequest&, ErrorCode error) {
  return {.error_code = error};
}

LeaveGroupResponse refusal(const LeaveGroupRequest&, ErrorCode error) {
  return {.error_code = error};
}

ListGroupsResponse refusal(const ListGroupsRequest&, ErrorCode error) {
  return {.error_code = error};
}

DescribeGroupsResponse refusal(const DescribeGroupsRequest& request, ErrorCode error) {
  DescribeGroupsResponse response;
  for (const std::string& name : request.groups)
    response.groups.push_back({.error_code = error, .group_id = name});
  return response;
}

DeleteGroupsResponse refusal(const DeleteGroupsRequest& request, ErrorCode error) {
  DeleteGroupsResponse response;
  for (const std::string& name : request.groups_names) response.results.push_back({name, error});
  return response;
}

FindCoordinatorResponse for_each_key(const FindCoordinatorRequest& request,
                                     FindCoordinatorResponse response) {
  for (const std::string& key : request.coordinator_keys)
    response.coordinators.push_back({key, response.node_id, response.host, response.port,
                                     response.error_code, response.error_message});
  return response;
}

}  // namespace sluice::kafka
