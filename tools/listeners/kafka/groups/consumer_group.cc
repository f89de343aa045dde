// ConsumerGroup: rounds and members. reconciliation.cc has their partitions, and
// classic_members.cc those of the classic protocol.
#include "tools/listeners/kafka/groups/consumer_group.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "tools/listeners/kafka/groups/topic_matcher.h"

namespace sluice::kafka {
namespace {

constexpr std::size_t kRoundMax = 256;  // heartbeats, and likewise expired members
constexpr std::int64_t kRoundAgainMs = 1000;

/// Returns the subscription after a heartbeat, if it differs. Only a join repeats all of it.
std::optional<TopicSubscription> new_subscription(const ConsumerGroup::Request& request,
                                                  const TopicSubscription& old) {
  const bool joins = request.member_epoch == ConsumerGroup::kJoins;
  if (!request.subscribed_topic_names && !request.subscribed_topic_regex) return std::nullopt;
  TopicSubscription wish = joins ? TopicSubscription{} : old;
  if (request.subscribed_topic_regex) wish.pattern = *request.subscribed_topic_regex;
  if (request.subscribed_topic_names) {
    std::set<std::string> names;
    std::ranges::copy_if(*request.subscribed_topic_names, std::inserter(names, names.end()),
                         is_topic_name);
    wish.topics.assign(names.begin(), names.end());
  }
  return wish == old ? std::nullopt : std::optional(std::move(wish));
}

std::optional<std::string> explanation_of(ErrorCode error) {
  if (error == ErrorCode::kGroupMaxSizeReached)
    return "a group can have 4,096 members, 100 regular expressions and 1,000,000 subscriptions to "
           "topics; a member must fit into --batch-bytes-max, and all groups of a user or topic "
           "into their share of the memory";
  if (error == ErrorCode::kUnreleasedInstanceId)
    return "another process has this group.instance.id, until it is closed or its session ends";
  if (error == ErrorCode::kInvalidRequest) return "the member has another group.instance.id";
  return std::nullopt;
}

}  // namespace

ConsumerGroup::ConsumerGroup(std::string name, const State& state, std::int32_t session_ms,
                             std::int64_t now_ms)
    : name_(std::move(name)), state_(state), session_ms_(session_ms) {
  load(now_ms);
}

// --- rounds --------------------------------------------------------------------------------------

void ConsumerGroup::load(std::int64_t now_ms) {
  const StoredMembers& stored = state_.members_of(name_);
  revision_ = stored.revision;
  epoch_ = stored.epoch;
  members_.clear();
  owned_.clear();
  for (const auto& [id, member] : stored.members) {
    members_.emplace(id, Member{member, {}, logs_of(member.assigned)});
    for (const OwnedPartition& partition : member.assigned) owned_.insert(partition.log);
    for (const OwnedPartition& partition : member.revoking) owned_.insert(partition.log);
    const std::int32_t session_ms = member.classic ? member.classic->session_ms : session_ms_;
    Timers& timers = timers_.try_emplace(id, Timers{now_ms + session_ms}).first->second;
    timers.revocation_ends_ms =
        member.revoking.empty() ? kNeverMs
                                : std::min(timers.revocation_ends_ms, now_ms + member.rebalance_ms);
  }
  std::erase_if(timers_, [&](const auto& entry) { return !members_.contains(entry.first); });
  view_revision_.reset();
  needs_targets_ = true;
  next_expiry_ms_ = 0;
}

std::optional<command::StoreMembers> ConsumerGroup::take_store(std::int64_t now_ms) {
  while (!is_storing_ && (!waiting_.empty() || now_ms >= deadline_ms())) {
    changed_.clear();
    removed_.clear();
    const StoredMembers& stored = state_.members_of(name_);
    if (revision_ != stored.revision) load(now_ms);
    const std::int32_t epoch_before = epoch_;
    run_round(now_ms);
    if (changed_.empty() && removed_.empty() && epoch_ == epoch_before && !is_uncertain_) {
      answer_round(ErrorCode::kNone);
      continue;
    }
    is_storing_ = true;
    command::StoreMembers store{
        Term{}, name_, stored.revision, epoch_, {removed_.begin(), removed_.end()}};
    for (const std::string& id : changed_) store.changed.push_back(members_.at(id));
    return store;
  }
  return std::nullopt;
}

void ConsumerGroup::run_round(std::int64_t now_ms) {
  const std::size_t count_max = single_rounds_ > 0 ? (--single_rounds_, 1) : kRoundMax;
  for (std::set<std::string> senders; !waiting_.empty() && round_.size() < count_max &&
                                      senders.insert(waiting_.front().request.member_id).second;
       waiting_.pop_front())
    round_.push_back(std::move(waiting_.front()));

  follow_topics();
  for (Heartbeat& heartbeat : round_) {
    const ErrorCode error = admit(heartbeat, now_ms);
    heartbeat.response = {.error_code = error, .error_message = explanation_of(error)};
  }
  // A member whose heartbeat waits has not expired.
  if (waiting_.empty() && now_ms >= next_expiry_ms_) expire(now_ms);
  update_targets();
  for (Heartbeat& heartbeat : round_) {
    const Request& request = heartbeat.request;
    if (heartbeat.response.error_code != ErrorCode::kNone) continue;
    if (request.member_epoch < 0) {
      heartbeat.response = {.member_id = request.member_id, .member_epoch = request.member_epoch};
    } else if (Member* const member = find(request.member_id)) {
      reconcile(*member, request, now_ms);
      heartbeat.response = respond(*member, request);
    } else {
      heartbeat.response = {.error_code = ErrorCode::kUnknownMemberId};
    }
  }
}

void ConsumerGroup::on_stored(ErrorCode error, std::int64_t now_ms) {
  is_storing_ = false;
  if (error == ErrorCode::kNone) {
    is_uncertain_ = false;
    revision_ = state_.members_of(name_).revision;
    for (const std::string& id : removed_) {
      if (!members_.contains(id)) timers_.erase(id);
    }
    return answer_round(error);
  }
  revision_.reset();
  next_expiry_ms_ = 0;
  retry_ms_ = now_ms + kRoundAgainMs;
  const bool was_outdated = error == ErrorCode::kRebalanceInProgress;
  // The state takes a command with too many elements for malformed.
  const bool is_too_large = error == ErrorCode::kMessageTooLarge ||
                            error == ErrorCode::kInvalidRequest ||
                            error == ErrorCode::kGroupMaxSizeReached;
  if (was_outdated || (is_too_large && round_.size() > 1)) {
    if (is_too_large) single_rounds_ = round_.size();
    std::ranges::move(round_.rbegin(), round_.rend(), std::front_inserter(waiting_));
    return round_.clear();
  }
  if (error == ErrorCode::kCoordinatorNotAvailable) is_uncertain_ = true;
  // The end of the last classic member is not stored yet.
  if (error == ErrorCode::kGroupIdNotFound) error = ErrorCode::kCoordinatorLoadInProgress;
  answer_round(is_too_large ? ErrorCode::kGroupMaxSizeReached : error);
}

void ConsumerGroup::answer_round(ErrorCode error) {
  const Response failure{.error_code = error, .error_message = explanation_of(error)};
  for (const Heartbeat& heartbeat : std::exchange(round_, {}))
    heartbeat.answer(error == ErrorCode::kNone ? heartbeat.response : failure);
}

void ConsumerGroup::resign() {
  std::ranges::move(std::exchange(waiting_, {}), std::back_inserter(round_));
  answer_round(ErrorCode::kNotCoordinator);
}

bool ConsumerGroup::is_idle() const {
  return is_quiet() && state_.members_of(name_).members.empty();
}

std::int64_t ConsumerGroup::deadline_ms() const {
  return is_storing_ ? kNeverMs : std::max(retry_ms_, next_expiry_ms_);
}

// --- members -------------------------------------------------------------------------------------

ConsumerGroup::Member* ConsumerGroup::find(std::string_view id) {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

ConsumerGroup::Member* ConsumerGroup::find_instance(const Request& request) {
  if (!request.instance_id) return nullptr;
  Member* const sender = find(request.member_id);
  if (sender != nullptr && sender->instance_id == request.instance_id) return sender;
  for (auto& [id, member] : members_) {
    if (member.instance_id == request.instance_id) return &member;
  }
  return nullptr;
}

/// librdkafka repeats the instance id only in some heartbeats.
ErrorCode ConsumerGroup::identify(const Request& request, const Member* member,
                                  const Member* of_instance) const {
  if (member != nullptr && member->classic && request.member_epoch != kLeaves)
    return ErrorCode::kUnknownMemberId;
  if (request.member_epoch == kJoins) {
    // A static member of the classic protocol does not say when it ends.
    if (member == nullptr && of_instance != nullptr && of_instance->classic)
      return ErrorCode::kNone;
    if (member != nullptr)
      return member->instance_id == request.instance_id ? ErrorCode::kNone
                                                        : ErrorCode::kInvalidRequest;
    if (of_instance != nullptr)
      return of_instance->epoch == Member::kAway ? ErrorCode::kNone
                                                 : ErrorCode::kUnreleasedInstanceId;
    return members_.size() < kMembersMax ? ErrorCode::kNone : ErrorCode::kGroupMaxSizeReached;
  }
  if (of_instance != nullptr && of_instance != member) return ErrorCode::kFencedInstanceId;
  if (member == nullptr || (request.instance_id && of_instance == nullptr))
    return ErrorCode::kUnknownMemberId;
  const bool is_known_epoch =
      request.member_epoch >= member->previous_epoch && request.member_epoch <= member->epoch;
  return is_known_epoch || request.member_epoch < 0 ? ErrorCode::kNone
                                                    : ErrorCode::kFencedMemberEpoch;
}

ErrorCode ConsumerGroup::admit(const Heartbeat& heartbeat, std::int64_t now_ms) {
  const Request& request = heartbeat.request;
  Member* member = find(request.member_id);
  const Member* const of_instance = find_instance(request);
  const ErrorCode error = heartbeat.classic ? admit_classic(heartbeat, member, of_instance)
                                            : identify(request, member, of_instance);
  if (error != ErrorCode::kNone) return error;
  if (request.member_epoch < 0) {
    leave(*member, request.member_epoch);
  } else {
    static const TopicSubscription kNothing;
    const Member* const before = member != nullptr ? member : of_instance;
    const auto wish =
        new_subscription(request, before != nullptr ? before->subscription : kNothing);
    std::vector<const Topic*> topics;
    if (wish) topics = TopicMatcher(state_.view()).topics_of(*wish);
    if (wish && !fits(*wish, topics.size(), before)) return ErrorCode::kGroupMaxSizeReached;
    if (member == nullptr) member = &enter(request, of_instance);
    if (wish) {
      change(*member, member->subscription, *wish);
      subscribed_ = subscribed_ - member->topics.size() + topics.size();
      member->topics = std::move(topics);
      needs_epoch_ = true;
    }
    update(*member, heartbeat);
  }
  Timers& timers = timers_[request.member_id];
  timers.session_ends_ms =
      now_ms + (heartbeat.classic ? heartbeat.classic->session_ms : session_ms_);
  timers.join_ends_ms = kNeverMs;
  if (heartbeat.classic) timers.sync_ends_ms = now_ms + request.rebalance_timeout_ms;
  next_expiry_ms_ = std::min({next_expiry_ms_, timers.session_ends_ms, timers.sync_ends_ms});
  return ErrorCode::kNone;
}

bool ConsumerGroup::fits(const TopicSubscription& wish, std::size_t topic_count,
                         const Member* instead_of) const {
  const std::size_t count_before = instead_of != nullptr ? instead_of->topics.size() : 0;
  if (topic_count > count_before && subscribed_ - count_before + topic_count > kSubscribedMax)
    return false;
  if (wish.pattern.empty()) return true;
  std::set<std::string_view> patterns{wish.pattern};
  for (const auto& [id, member] : members_) {
    if (&member != instead_of && !member.subscription.pattern.empty())
      patterns.insert(member.subscription.pattern);
  }
  return patterns.size() <= kPatternsMax;
}

/// The next process of a static member gets its place, and the others notice nothing.
ConsumerGroup::Member& ConsumerGroup::enter(const Request& request, const Member* predecessor) {
  Member member;
  if (predecessor != nullptr) {
    member = std::move(members_.extract(predecessor->id).mapped());
    changed_.erase(member.id);
    removed_.insert(member.id);
  } else {
    needs_epoch_ = true;
  }
  member.id = request.member_id;
  member.instance_id = request.instance_id;
  changed_.insert(member.id);
  return members_.emplace(request.member_id, std::move(member)).first->second;
}

void ConsumerGroup::update(Member& member, const Heartbeat& heartbeat) {
  const Request& request = heartbeat.request;
  change(member, member.client_id, heartbeat.client_id);
  change(member, member.host, heartbeat.host);
  if (request.rack_id) change(member, member.rack_id, request.rack_id);
  if (request.rebalance_timeout_ms >= 0)
    change(member, member.rebalance_ms, request.rebalance_timeout_ms);
  change(member, member.classic, heartbeat.classic);
  if (request.server_assignor || request.member_epoch == kJoins) {
    needs_targets_ |= member.assignor != request.server_assignor.value_or("");
    change(member, member.assignor, request.server_assignor.value_or(""));
  }
  // A member gets partitions only at its own heartbeats, so never without this check.
  std::vector<GroupId> forbidden;
  for (const Topic* const topic : member.topics) {
    if (!heartbeat.may_read(*topic)) forbidden.push_back(topic->partitions.front().group);
  }
  std::ranges::sort(forbidden);
  needs_targets_ |= forbidden != member.forbidden;
  change(member, member.forbidden, forbidden);
}

void ConsumerGroup::leave(Member& member, std::int32_t epoch) {
  if (epoch == kLeaves) return remove(member.id);
  release(member.revoking);
  timers_.at(member.id).revocation_ends_ms = kNeverMs;
  change(member, member.epoch, Member::kAway);
}

void ConsumerGroup::remove(std::string id) {
  Member member = std::move(members_.extract(id).mapped());
  release(member.assigned);
  release(member.revoking);
  subscribed_ -= member.topics.size();
  changed_.erase(id);
  removed_.insert(std::move(id));
  needs_epoch_ = true;
}

void ConsumerGroup::expire(std::int64_t now_ms) {
  next_expiry_ms_ = kNeverMs;
  for (const auto& [id, timers] : timers_) {
    if (!members_.contains(id)) continue;
    std::int64_t ends_ms = std::min(timers.session_ends_ms, timers.revocation_ends_ms);
    ends_ms = std::min({ends_ms, timers.join_ends_ms, timers.sync_ends_ms});
    if (ends_ms <= now_ms && removed_.size() < kRoundMax) {
      remove(id);
    } else {
      next_expiry_ms_ = std::min(next_expiry_ms_, ends_ms);
    }
  }
}

}  // namespace sluice::kafka
