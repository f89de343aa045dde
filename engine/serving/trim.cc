#include "engine/serving/trim.h"

#include <algorithm>
#include <vector>

#include "engine/access/guest.h"
#include "engine/group/tenure.h"
#include "engine/net/frames.h"

namespace sluice::serving {
namespace {
/// Beyond this, trims wait in their sockets.
constexpr std::size_t kPostponedMax = 16'384;
/// Each has its turn long before its run is folded again.
constexpr std::size_t kRetriedPerTick = 2048;
/// A trim waits so long for standbys. Its client takes a second of silence for a dead node.
constexpr std::uint64_t kStandbyNsMax = 300'000'000;

group::Sender sender_of(const ClientSession& from, const wire::ClientTrim& trim) {
  if (trim.sender() == wire::Sender::Owner || from.may_be_any_owner()) return group::Sender::kOwner;
  return trim.sender() == wire::Sender::Application ? group::Sender::kApplication
                                                    : group::Sender::kOperator;
}
}  // namespace

using Taken = net::Connection::Taken;

Taken TrimRequests::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientTrim>(frame);
  if (!envelope) return Taken::kClose;
  Request request{.client = from.ref,
                  .id = (*envelope)->request_id(),
                  .group = GroupId((*envelope)->group()),
                  .first = Index((*envelope)->first_index()),
                  .retention = std::nullopt,
                  .sender = sender_of(from, **envelope),
                  .writer = Sequence((*envelope)->writer()),
                  .insists = (*envelope)->sender() == wire::Sender::Owner,
                  .came_ns = io_.now_ns()};
  request.is_local = (*envelope)->local() != nullptr;
  if (const auto* const rule = request.is_local ? (*envelope)->local() : (*envelope)->retention())
    request.retention = Retention{rule->bytes(), rule->age_ns()};
  const Taken taken = take(from, request);
  if (taken != Taken::kLater || request.retention || postponed_.size() >= kPostponedMax)
    return taken;
  const auto* const entry = groups_.find(request.group)->index.find(request.first);
  if (entry == nullptr || entry->folded == 0) return taken;
  postponed_.push_back(request);
  return Taken::kYes;
}

void TrimRequests::tick() {
  for (std::size_t left = std::min(postponed_.size(), kRetriedPerTick); left > 0; --left) {
    const Request request = postponed_.front();
    postponed_.pop_front();
    ClientSession* const from = events_.find(request.client);
    if (from != nullptr && take(*from, request) == Taken::kLater) postponed_.push_back(request);
  }
}

bool TrimRequests::owner_allows(const group::Group& group, const Request& request) const {
  const GroupId offsets_group = groups_.cluster_demand().offsets_group;
  return request.retention
             ? group::allows_retention(group, offsets_group, *request.retention, request.sender)
             : group::allows_trim(group, offsets_group, request.sender);
}

/// kLater only if the shard has the group.
Taken TrimRequests::take(ClientSession& from, const Request& request) {
  const std::uint64_t id = request.id;
  const Index first = request.first;
  group::Group* group = groups_.find(request.group);
  if (!from.may_write()) {
    reply(from, id, Errc::kWrongCluster);
  } else if (from.version < 2 && first == kWholeLog) {
    reply(from, id, Errc::kInvalidRequest);  // in version 1 this is an index beyond the log
  } else if (first == kWholeLog &&
             (group != nullptr ? group->deleted : groups_.is_deleted(request.group))) {
    reply(from, id, Errc::kOk,
          group != nullptr ? group->start() : Index(1));  // asked again
  } else if (group == nullptr || group->deleted || group->is_hidden) {
    reply(from, id, groups_.why_missing(request.group), Index{}, groups_.redirect(request.group));
  } else if (groups_.awaits_leader(*group)) {
    return Taken::kLater;
  } else if (group->raft.role() != raft::Role::kLeader) {
    reply(from, id, Errc::kNotLeader, Index{}, group->raft.leader());
  } else if (request.is_local) {
    return set_local_limits(from, request, *group);  // it deletes nothing, so no owner objects
  } else if (!owner_allows(*group, request)) {
    reply(from, id, Errc::kForbidden, group->start());
  } else if (group::is_fenced_out(*group, request.writer, request.insists)) {
    reply(from, id, Errc::kFenced, group->start());
  } else if (request.retention) {
    return on_proposed(from, id, *group, groups_.propose_retention(*group, *request.retention));
  } else if (first <= group->start()) {
    reply(from, id, Errc::kOk, group->start());
  } else if (first != kWholeLog && group::may_be_compacted(*group)) {
    reply(from, id, Errc::kInvalidRequest, group->start());  // its base would stay
  } else if (const Errc problem = groups_.trim_problem(*group, first); problem != Errc::kOk) {
    if (group::needs_mark(*group, first)) (void)groups_.propose_mark(*group);
    reply(from, id, problem, group->start());
  } else {
    return trim(from, request, *group);
  }
  return Taken::kYes;
}

/// What standbys still need stays until a later trim. That one is checked against the owner anew.
Taken TrimRequests::trim(ClientSession& from, const Request& request, group::Group& group) {
  const Subscriptions::TrimLimit limit = subscriptions_.limit_trim(group, request.first);
  const bool may_wait =
      io_.now_ns() < request.came_ns + kStandbyNsMax && postponed_.size() < kPostponedMax;
  if (limit.is_asking && may_wait) {
    postponed_.push_back(request);
    return Taken::kYes;
  }
  if (limit.first <= group.start()) {
    reply(from, request.id, Errc::kOk, group.start());
    return Taken::kYes;
  }
  const bool is_in_history = limit.first < group.first_index();
  if (is_in_history && (!request.start || request.start->first > limit.first)) {
    ask_archive(request, group, limit.first);
    return Taken::kYes;
  }
  const group::Proposed proposed = is_in_history ? groups_.propose_start(group, *request.start)
                                                 : groups_.propose_trim(group, limit.first);
  // In its socket it would come anew each time, and wait for the standbys again.
  if (proposed.answer == group::Proposed::Answer::kLater && limit.first != request.first &&
      postponed_.size() < kPostponedMax) {
    postponed_.push_back(request);
    return Taken::kYes;
  }
  return on_proposed(from, request.id, group, proposed);
}

void TrimRequests::ask_archive(const Request& request, const group::Group& group, Index first) {
  const auto go_on = [this, again = request](const HistoryAnswer& answer) mutable {
    ClientSession* const from = events_.find(again.client);
    if (from == nullptr) return;
    if (answer.code != Errc::kOk) return reply(*from, again.id, answer.code);
    again.start = answer.start;
    if (take(*from, again) == Taken::kLater) postponed_.push_back(again);
  };
  groups_.archive().ask(group, {.keep = HistoryQuestion::Keep{.from = first}}, go_on);
}

Taken TrimRequests::set_local_limits(ClientSession& from, const Request& request,
                                     group::Group& group) {
  const Retention none{Retention::kAll, Retention::kAll};
  const Retention before = group.newest_config().local.value_or(none);
  const Retention limits =
      group::fill_in(group::fill_in(*request.retention, Retention::kAsBefore, before),
                     Retention::kAsConfigured, none);
  // A log that never had such limits stays free for a state machine or compaction.
  if (limits == before && (group.pending_trims.empty() || !group.may_have_history())) {
    reply(from, request.id, Errc::kOk, group.start());
    return Taken::kYes;
  }
  return on_proposed(from, request.id, group, groups_.propose_local_limits(group, limits));
}

Taken TrimRequests::on_proposed(ClientSession& from, std::uint64_t request_id, group::Group& group,
                                const group::Proposed& proposed) {
  switch (proposed.answer) {
    case group::Proposed::Answer::kPlaced:
      waiting_.of(group).trims.push_back({from.ref, request_id, proposed.place.first_index});
      return Taken::kYes;
    case group::Proposed::Answer::kLater:
      return Taken::kLater;
    case group::Proposed::Answer::kRefused:
      break;
  }
  if (proposed.refusal == Errc::kNoSpace) {
    reply(from, request_id, proposed.refusal, group.start());
  } else {
    reply(from, request_id, proposed.refusal, Index{}, group.raft.leader());
  }
  return Taken::kYes;
}

void TrimRequests::on_committed(group::Group& group) {
  std::erase_if(waiting_.of(group).trims, [&](const TrimWaiter& waiter) {
    if (waiter.index > group.raft.commit_index()) return false;
    if (ClientSession* to = events_.find(waiter.client)) {
      reply(*to, waiter.request_id, Errc::kOk, group.start());
    }
    return true;
  });
}

void TrimRequests::on_truncated(group::Group& group, Index from) {
  std::erase_if(waiting_.of(group).trims, [&](const TrimWaiter& waiter) {
    if (waiter.index < from) return false;
    if (ClientSession* to = events_.find(waiter.client)) {
      reply(*to, waiter.request_id, Errc::kLeadershipLost, Index{}, group.raft.leader());
    }
    return true;
  });
}

void TrimRequests::reply(ClientSession& to, std::uint64_t request_id, Errc code, Index first_index,
                         NodeId leader) {
  if (to.guest != nullptr) to.guest->on_answer(request_id, code);
  envelope_.Clear();
  envelope_.Finish(wire::CreateClientTrimReply(envelope_, request_id,
                                               static_cast<std::uint16_t>(code),
                                               first_index.value(), leader.value()));
  net::stage_frame(to.connection.out(), FrameKind::kClientTrimReply, envelope_, 0);
}

}  // namespace sluice::serving
