#include "tools/listeners/kafka/groups/membership.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_protocol.h"

namespace sluice::kafka {
namespace {

constexpr std::int64_t kStoreAgainMs = 1000;
constexpr std::size_t kIdDigits = 8 + 4 + 8 + 16;

void add_hex(std::string& text, std::uint64_t number, int digits) {
  while (digits-- > 0) text += "0123456789abcdef"[number >> (4 * digits) & 15];
}

bool is_newer_id(std::string_view id, std::string_view than) {
  return id.size() == than.size() && id.size() > kIdDigits &&
         id.substr(id.size() - kIdDigits) > than.substr(than.size() - kIdDigits);
}

/// Returns true if a restarted consumer can continue with the assignment of its last process. A
/// cooperative one that had to give up partitions owed the group another rebalance.
bool can_take_over(std::string_view before, std::string_view after, std::string_view assignment) {
  if (subscribed_topics(before) != subscribed_topics(after)) return false;
  return std::ranges::includes(assigned_partitions(assignment), owned_partitions(before));
}

/// Returns the error for members whose generation could not be stored.
ErrorCode store_error(ErrorCode error) {
  return error == ErrorCode::kMessageTooLarge ? ErrorCode::kUnknownServerError : error;
}

}  // namespace

std::string new_member_id(std::string_view prefix, const IdSource& source) {
  // A long prefix is not cut, because it could end within a character of UTF-8.
  std::string id = std::string(prefix.size() <= 255 ? prefix : "member") + '-';
  add_hex(id, source.term.value(), 8);
  add_hex(id, source.cluster, 4);
  add_hex(id, source.serial, 8);
  add_hex(id, source.random, 16);
  return id;
}

/// Fencing ends the client. A newer id comes from a rebalance that the last coordinator began.
ErrorCode error_for_stranger(std::string_view id, std::string_view owner_id) {
  return !owner_id.empty() && !is_newer_id(id, owner_id) ? ErrorCode::kFencedInstanceId
                                                         : ErrorCode::kUnknownMemberId;
}

std::uint16_t cluster_tag(std::string_view cluster) {
  std::uint32_t hash = 0x811C9DC5;  // FNV-1a
  for (const char c : cluster) hash = (hash ^ static_cast<unsigned char>(c)) * 0x01000193;
  return static_cast<std::uint16_t>(1 + hash % 0xFFFF);
}

std::optional<std::uint16_t> cluster_tag_of_member(std::string_view member_id) {
  const std::size_t dash = member_id.find_last_not_of("0123456789abcdef");
  if (dash == std::string_view::npos || member_id.size() - dash != 1 + kIdDigits)
    return std::nullopt;
  const std::string_view digits = member_id.substr(dash + 1 + 8, 4);
  std::uint16_t tag = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), tag, 16);
  return tag;
}

const std::string* Membership::Member::metadata(std::string_view protocol) const {
  const auto found = std::ranges::find(protocols, protocol, &Generation::Protocol::name);
  return found == protocols.end() ? nullptr : &found->metadata;
}

Membership::Membership(const Generation& stored, std::int64_t now_ms)
    : phase_(stored.members.empty() ? Phase::kEmpty : Phase::kStable),
      generation_(stored.number),
      protocol_type_(stored.protocol_type),
      protocol_(stored.protocol),
      leader_(stored.leader) {
  for (const Generation::Member& member : stored.members)
    members_[member.id] = Member{member, now_ms + member.session_ms};
  if (!members_.empty() && leader_.empty()) rebalance(now_ms);
}

// --- requests ------------------------------------------------------------------------------------

void Membership::join(JoinGroupRequest request, const Joiner& joiner, const IdSource& new_id,
                      std::int64_t now_ms, Answer<JoinGroupResponse> answer) {
  const auto refuse = [&](ErrorCode error) {
    answer({.error_code = error, .member_id = request.member_id});
  };
  const bool is_new = request.member_id.empty();
  const bool is_invited = invited_.contains(request.member_id) && !request.group_instance_id;
  const Member* const predecessor = is_new ? find_instance(request.group_instance_id) : nullptr;
  if (!is_new && !is_invited) {
    const ErrorCode error = identify(request.member_id, request.group_instance_id);
    if (error != ErrorCode::kNone) return refuse(error);
  }
  if (!fits(request, predecessor != nullptr ? predecessor->id : request.member_id))
    return refuse(ErrorCode::kInconsistentGroupProtocol);
  if (is_new && predecessor == nullptr && members_.size() + invited_.size() >= kMembersMax)
    return refuse(ErrorCode::kGroupMaxSizeReached);

  if (is_new)
    request.member_id = new_member_id(request.group_instance_id.value_or(joiner.client_id), new_id);
  if (is_new && joiner.asks_for_id && !request.group_instance_id) {
    invited_[request.member_id] = now_ms + request.session_timeout_ms;
    return refuse(ErrorCode::kMemberIdRequired);
  }

  Member member{{.id = request.member_id,
                 .instance_id = request.group_instance_id,
                 .client_id = joiner.client_id,
                 .host = joiner.host,
                 .session_ms = request.session_timeout_ms,
                 .rebalance_ms = request.rebalance_timeout_ms > 0 ? request.rebalance_timeout_ms
                                                                  : request.session_timeout_ms}};
  for (auto& [name, metadata] : request.protocols)
    member.protocols.push_back({std::move(name), std::move(metadata)});
  member.joining = std::move(answer);
  member.can_skip_assignment = request.can_skip_assignment;
  protocol_type_ = request.protocol_type;
  if (predecessor != nullptr) return replace(predecessor->id, std::move(member), now_ms);
  is_new || is_invited ? add(std::move(member), now_ms) : rejoin(std::move(member), now_ms);
}

void Membership::add(Member member, std::int64_t now_ms) {
  if (phase_ == Phase::kEmpty) not_before_ms_ = now_ms + kFirstDelayMs;
  const std::string id = member.id;
  invited_.erase(id);
  members_[id] = std::move(member);
  rebalance(now_ms);
}

void Membership::rejoin(Member member, std::int64_t now_ms) {
  Member& known = members_.at(member.id);
  // The member has given up its earlier requests.
  refuse_waiting(known, ErrorCode::kRebalanceInProgress);
  const bool is_same = member.protocols == known.protocols;
  member.instance_id = known.instance_id;
  member.assignment = std::move(known.assignment);
  known = std::move(member);
  // The member may have missed the answer. But a leader joins again to change the assignment.
  const bool repeats =
      phase_ == Phase::kCompleting || (phase_ == Phase::kStable && known.id != leader_);
  is_same&& repeats ? answer_join(known, now_ms) : rebalance(now_ms);
}

/// A static member has restarted. If it wants the same as before, the others notice nothing.
void Membership::replace(std::string old_id, Member member, std::int64_t now_ms) {
  Member& old = members_.at(old_id);
  const std::string *const before = old.metadata(protocol_), *const after =
                                                                 member.metadata(protocol_);
  const bool wants_same =
      before != nullptr && after != nullptr &&
      (protocol_type_ != kConsumerProtocol || can_take_over(*before, *after, old.assignment));
  member.assignment = std::move(old.assignment);
  remove(old_id, ErrorCode::kFencedInstanceId);
  const std::string id = member.id;
  members_[id] = std::move(member);
  if (leader_ == old_id) leader_ = id;
  // It gets its answer when the new id is stored, or the next coordinator would fence it.
  if (phase_ == Phase::kStable && wants_same && choose_protocol() == protocol_)
    return request_store();
  rebalance(now_ms);
}

void Membership::sync(SyncGroupRequest request, std::int64_t now_ms,
                      Answer<SyncGroupResponse> answer) {
  const ErrorCode error =
      hear(request.member_id, request.group_instance_id, request.generation_id, now_ms);
  if (error != ErrorCode::kNone) return answer({.error_code = error});
  if (phase_ == Phase::kPreparing) return answer({.error_code = ErrorCode::kRebalanceInProgress});
  if (request.protocol_type.value_or(protocol_type_) != protocol_type_ ||
      request.protocol_name.value_or(protocol_) != protocol_)
    return answer({.error_code = ErrorCode::kInconsistentGroupProtocol});
  Member& member = members_.at(request.member_id);
  if (phase_ == Phase::kStable) return answer(assignment_of(member));

  refuse_waiting(member, ErrorCode::kRebalanceInProgress);
  member.syncing = std::move(answer);
  if (member.id != leader_ || awaited_serial_ != 0) return;
  for (auto& [id, other] : members_) other.assignment.clear();
  for (auto& [id, assignment] : request.assignments) {
    if (const auto found = members_.find(id); found != members_.end())
      found->second.assignment = std::move(assignment);
  }
  request_store();
}

ErrorCode Membership::heartbeat(const HeartbeatRequest& request, std::int64_t now_ms) {
  const ErrorCode error =
      hear(request.member_id, request.group_instance_id, request.generation_id, now_ms);
  if (error != ErrorCode::kNone) return error;
  return phase_ == Phase::kPreparing ? ErrorCode::kRebalanceInProgress : ErrorCode::kNone;
}

ErrorCode Membership::leave(const LeaveGroupRequest::Member& who, std::int64_t now_ms) {
  if (invited_.erase(who.member_id) > 0) {
    complete_join_if_due(now_ms);
    return ErrorCode::kNone;
  }
  // An operator names a static member by its instance id alone.
  const Member* const named =
      who.member_id.empty() ? find_instance(who.group_instance_id) : nullptr;
  const std::string id = named != nullptr ? named->id : who.member_id;
  if (const ErrorCode error = identify(id, who.group_instance_id); error != ErrorCode::kNone)
    return error;
  remove(id, ErrorCode::kUnknownMemberId);
  rebalance(now_ms);
  return ErrorCode::kNone;
}

/// Members commit while the group prepares a rebalance: they give up their partitions then.
ErrorCode Membership::admit_commit(const OffsetCommitRequest& request, std::int64_t now_ms) {
  if (phase_ == Phase::kEmpty && request.generation_id < 0) return ErrorCode::kNone;
  const ErrorCode error =
      hear(request.member_id, request.group_instance_id, request.generation_id, now_ms);
  if (error != ErrorCode::kNone) return error;
  return phase_ == Phase::kCompleting ? ErrorCode::kRebalanceInProgress : ErrorCode::kNone;
}

void Membership::tick(std::int64_t now_ms) {
  std::erase_if(invited_, [&](const auto& invited) { return invited.second <= now_ms; });
  const bool phase_is_over = phase_ends_ms_ <= now_ms;
  const std::size_t removed = std::erase_if(members_, [&](const auto& entry) {
    const Member& member = entry.second;
    if (member.waits()) return false;
    // A static member keeps its place until its session ends, also if it misses a rebalance.
    return member.expires_ms <= now_ms || (phase_is_over && !member.instance_id);
  });
  if (phase_is_over && phase_ == Phase::kEmpty) {
    phase_ends_ms_ = kNeverMs;
    request_store();
  } else if (removed > 0 || (phase_is_over && phase_ == Phase::kCompleting)) {
    rebalance(now_ms);
  } else {
    complete_join_if_due(now_ms);
  }
}

void Membership::resign() {
  for (auto& [id, member] : members_) refuse_waiting(member, ErrorCode::kNotCoordinator);
}

// --- members -------------------------------------------------------------------------------------

const Membership::Member* Membership::find_instance(
    const std::optional<std::string>& instance_id) const {
  if (!instance_id) return nullptr;
  for (const auto& [id, member] : members_) {
    if (member.instance_id == instance_id) return &member;
  }
  return nullptr;
}

ErrorCode Membership::identify(const std::string& id,
                               const std::optional<std::string>& instance_id) const {
  const auto found = members_.find(id);
  if (found != members_.end() && (!instance_id || instance_id == found->second.instance_id))
    return ErrorCode::kNone;
  const Member* const owner = find_instance(instance_id);
  return error_for_stranger(id, owner != nullptr ? std::string_view(owner->id) : "");
}

ErrorCode Membership::hear(const std::string& id, const std::optional<std::string>& instance_id,
                           std::int32_t generation, std::int64_t now_ms) {
  if (const ErrorCode error = identify(id, instance_id); error != ErrorCode::kNone) return error;
  if (generation != generation_) return ErrorCode::kIllegalGeneration;
  members_.at(id).renew(now_ms);
  return ErrorCode::kNone;
}

bool Membership::all_offer(std::string_view protocol, std::string_view except) const {
  return std::ranges::all_of(members_, [&](const auto& entry) {
    return entry.first == except || entry.second.metadata(protocol) != nullptr;
  });
}

bool Membership::fits(const JoinGroupRequest& request, std::string_view except) const {
  if (request.protocol_type.empty() || request.protocols.size() > kProtocolsMax) return false;
  if (!members_.empty() && request.protocol_type != protocol_type_) return false;
  return std::ranges::any_of(
      request.protocols, [&](const auto& protocol) { return all_offer(protocol.name, except); });
}

/// Each member votes for the first of its protocols that all offer.
std::string Membership::choose_protocol() const {
  std::map<std::string_view, std::size_t> votes;
  for (const Generation::Protocol& protocol : members_.begin()->second.protocols) {
    if (all_offer(protocol.name, {})) votes[protocol.name] = 0;
  }
  for (const auto& [id, member] : members_) {
    const auto first = std::ranges::find_if(
        member.protocols, [&](const auto& protocol) { return votes.contains(protocol.name); });
    if (first != member.protocols.end()) ++votes[first->name];
  }
  const auto best = std::ranges::max_element(votes, {}, [](const auto& of) { return of.second; });
  return best == votes.end() ? "" : std::string(best->first);
}

std::int64_t Membership::rebalance_ms() const {
  std::int32_t longest = 0;
  for (const auto& [id, member] : members_) longest = std::max(longest, member.rebalance_ms);
  return longest;
}

void Membership::remove(const std::string& id, ErrorCode error) {
  const auto found = members_.find(id);
  refuse_waiting(found->second, error);
  members_.erase(found);
}

void Membership::refuse_waiting(Member& member, ErrorCode error) {
  if (member.joining) std::exchange(member.joining, nullptr)({.error_code = error});
  if (member.syncing) std::exchange(member.syncing, nullptr)({.error_code = error});
}

// --- rebalances ----------------------------------------------------------------------------------

void Membership::rebalance(std::int64_t now_ms) {
  if (phase_ != Phase::kPreparing) {
    for (auto& [id, member] : members_) {
      if (!member.syncing) continue;
      std::exchange(member.syncing, nullptr)({.error_code = ErrorCode::kRebalanceInProgress});
      member.renew(now_ms);
    }
    phase_ = Phase::kPreparing;
    phase_ends_ms_ = now_ms + rebalance_ms();
    awaited_serial_ = 0;
    has_store_ = false;
  }
  complete_join_if_due(now_ms);
}

void Membership::complete_join_if_due(std::int64_t now_ms) {
  if (phase_ != Phase::kPreparing) return;
  if (now_ms >= not_before_ms_) not_before_ms_ = 0;
  const auto has_joined = [](const auto& entry) { return entry.second.joining != nullptr; };
  if (members_.empty()) return complete_join(now_ms);
  if (std::ranges::all_of(members_, has_joined) && invited_.empty() && not_before_ms_ == 0)
    return complete_join(now_ms);
  if (now_ms < phase_ends_ms_) return;
  // tick() has to remove the late members first.
  const auto is_late = [](const auto& entry) {
    return !entry.second.joining && !entry.second.instance_id;
  };
  if (std::ranges::any_of(members_, is_late)) return;
  if (std::ranges::any_of(members_, has_joined)) return complete_join(now_ms);
  phase_ends_ms_ = now_ms + rebalance_ms();  // only static members are left, and none can lead
}

void Membership::complete_join(std::int64_t now_ms) {
  generation_ = generation_ == std::numeric_limits<std::int32_t>::max() ? 1 : generation_ + 1;
  not_before_ms_ = 0;
  if (members_.empty()) {
    phase_ = Phase::kEmpty;
    phase_ends_ms_ = kNeverMs;
    protocol_.clear();
    leader_.clear();
    return request_store();
  }
  phase_ = Phase::kCompleting;
  phase_ends_ms_ = now_ms + rebalance_ms();
  protocol_ = choose_protocol();
  if (const auto leader = members_.find(leader_);
      leader == members_.end() || !leader->second.joining) {
    leader_ = std::ranges::find_if(members_, [](const auto& entry) {
                return entry.second.joining != nullptr;
              })->first;
  }
  for (auto& [id, member] : members_) {
    if (member.joining) answer_join(member, now_ms);
  }
}

void Membership::answer_join(Member& member, std::int64_t now_ms) {
  JoinGroupResponse response{.generation_id = generation_,
                             .protocol_type = protocol_type_,
                             .protocol_name = protocol_,
                             .leader = leader_,
                             .member_id = member.id};
  // The assignment of a restarted leader would be ignored. It must still know that it leads,
  // because only a leader watches the topics for new partitions. Older clients cannot be told.
  if (member.id == leader_ && phase_ == Phase::kStable) {
    response.skip_assignment = member.can_skip_assignment;
    if (!member.can_skip_assignment) response.leader += "-before";
  }
  if (member.id == response.leader) {
    for (const auto& [id, other] : members_) {
      const std::string* const metadata = other.metadata(protocol_);
      response.members.push_back({id, other.instance_id, metadata != nullptr ? *metadata : ""});
    }
  }
  member.renew(now_ms);
  std::exchange(member.joining, nullptr)(response);
}

SyncGroupResponse Membership::assignment_of(const Member& member) const {
  return {
      .protocol_type = protocol_type_, .protocol_name = protocol_, .assignment = member.assignment};
}

// --- storing -------------------------------------------------------------------------------------

std::optional<Generation> Membership::take_store(std::uint64_t serial) {
  if (!std::exchange(has_store_, false)) return std::nullopt;
  awaited_serial_ = serial;
  Generation generation{generation_, protocol_type_, protocol_, leader_};
  for (const auto& [id, member] : members_) generation.members.push_back(member);
  return generation;
}

void Membership::on_stored(std::uint64_t serial, ErrorCode error, std::int64_t now_ms) {
  if (serial != awaited_serial_) return;
  awaited_serial_ = 0;
  if (phase_ == Phase::kEmpty) {
    if (error != ErrorCode::kNone) phase_ends_ms_ = now_ms + kStoreAgainMs;
    return;
  }
  if (error != ErrorCode::kNone) {
    for (auto& [id, member] : members_) {
      if (member.waits()) member.renew(now_ms);
      refuse_waiting(member, store_error(error));
    }
    return rebalance(now_ms);
  }
  phase_ = Phase::kStable;
  phase_ends_ms_ = kNeverMs;
  for (auto& [id, member] : members_) {
    if (member.joining) answer_join(member, now_ms);
    if (!member.syncing) continue;
    member.renew(now_ms);
    std::exchange(member.syncing, nullptr)(assignment_of(member));
  }
}

// --- facts ---------------------------------------------------------------------------------------

std::string_view Membership::phase_name() const {
  constexpr std::string_view kNames[] = {"Empty", "PreparingRebalance", "CompletingRebalance",
                                         "Stable"};
  return kNames[static_cast<std::size_t>(phase_)];
}

bool Membership::is_idle() const {
  return phase_ == Phase::kEmpty && invited_.empty() && awaited_serial_ == 0 &&
         phase_ends_ms_ == kNeverMs;
}

std::int64_t Membership::deadline_ms() const {
  std::int64_t first =
      not_before_ms_ != 0 ? std::min(not_before_ms_, phase_ends_ms_) : phase_ends_ms_;
  for (const auto& [id, expires_ms] : invited_) first = std::min(first, expires_ms);
  for (const auto& [id, member] : members_) {
    if (!member.waits()) first = std::min(first, member.expires_ms);
  }
  return first;
}

std::size_t Membership::size_bytes() const {
  constexpr std::size_t kOverheadBytes = 1024;  // includes an id
  std::size_t sum = kOverheadBytes * (1 + members_.size() + invited_.size()) +
                    protocol_type_.size() + protocol_.size();
  for (const auto& [id, member] : members_) {
    sum += member.client_id.size() + member.assignment.size() +
           (member.instance_id ? member.instance_id->size() : 0);
    for (const auto& [name, metadata] : member.protocols) sum += name.size() + metadata.size();
  }
  return sum;
}

std::optional<std::set<std::string>> Membership::subscriptions() const {
  std::set<std::string> all;
  for (const auto& [id, member] : members_) {
    for (const auto& [name, metadata] : member.protocols) {
      auto topics = subscribed_topics(metadata);
      if (!topics) return std::nullopt;
      all.merge(*topics);
    }
  }
  return all;
}

std::vector<std::string> Membership::member_ids() const {
  std::vector<std::string> ids;
  ids.reserve(members_.size());
  for (const auto& [id, member] : members_) ids.push_back(id);
  return ids;
}

bool Membership::is_convertible() const {
  if (members_.empty()) return true;
  if (protocol_type_ != kConsumerProtocol || !subscriptions()) return false;
  // The sticky assignors of some clients add their last assignment, which nobody misses.
  if (protocol_ == "sticky" || protocol_ == "cooperative-sticky") return true;
  return std::ranges::none_of(members_,
                              [](const auto& of) { return has_user_data(of.second.assignment); });
}

void Membership::describe(DescribeGroupsResponse::Group& group) const {
  const bool is_stable = phase_ == Phase::kStable;
  group.group_state = phase_name();
  group.protocol_type = protocol_type_;
  group.protocol_data = is_stable ? protocol_ : "";
  for (const auto& [id, member] : members_) {
    const std::string* const metadata = is_stable ? member.metadata(protocol_) : nullptr;
    group.members.push_back({id, member.instance_id, member.client_id, "/" + member.host,
                             metadata != nullptr ? *metadata : "",
                             is_stable ? member.assignment : ""});
  }
}

}  // namespace sluice::kafka
