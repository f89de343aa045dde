#include "engine/serving/tenures.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/access/guest.h"
#include "engine/group/tenure.h"
#include "engine/group/writer_rules.h"
#include "wire/config_record.h"

namespace sluice::serving {
namespace {

constexpr std::uint64_t kLeaseUnitNs = 1'000'000;
/// Further acquisitions are answered at once, and their clients ask again.
constexpr std::size_t kWaitingAcquisitionsMax = 65'536;
constexpr std::uint32_t kAcquisitionWaitMsMax = 60'000;

/// Only some nodes of an open cluster may know that a client is anonymous.
LeaseHolder holder_of(const ClientSession& from, std::uint64_t session) {
  const bool has_user = from.guest != nullptr && from.guest->rights().user != kAnonymous;
  return {has_user ? from.guest->rights().user : std::string(), session};
}

bool is_opening(Sequence sequence) { return sequence == writer_token(sequence.value()); }

}  // namespace

net::Connection::Taken Tenures::take(ClientSession& from, const wire::ClientEnd& asked) {
  const wire::TenureRequest& tenure = *asked.tenure();
  LeaseHolder holder = holder_of(from, tenure.session());
  if (tenure.session() != 0) from.holder = holder;
  if (tenure.change() == wire::TenureChange::Alive) {
    at_.leases.hear(holder);
    at_.log_ends.answer_at_once(from.ref, asked.request_id(), Errc::kOk);
    return Taken::kYes;
  }
  const std::uint64_t wait_ns = std::min(tenure.wait_ms(), kAcquisitionWaitMsMax) * kLeaseUnitNs;
  Request request{.client = from.ref,
                  .id = asked.request_id(),
                  .group = GroupId(asked.group()),
                  .change = tenure.change(),
                  .wanted = {.last_token = tenure.last_token(),
                             .owner = flatbuffers::GetString(tenure.owner()),
                             .holder = std::move(holder),
                             .lease_ms = tenure.lease_ms(),
                             .opening = Sequence(tenure.opening()),
                             .previous = Sequence(tenure.previous())},
                  .token_min = tenure.token_min(),
                  .force = tenure.force(),
                  .give_up_ns = at_.io.now_ns() + wait_ns};
  if (!from.may_write() || !is_valid(request)) {
    at_.log_ends.answer_at_once(from.ref, request.id,
                                from.may_write() ? Errc::kInvalidRequest : Errc::kWrongCluster);
    return Taken::kYes;
  }
  const bool releases = request.change == wire::TenureChange::Release;
  if (releases) withdraw(request.group, request.wanted.opening);
  if (waiting_.size() >= kWaitingAcquisitionsMax) request.give_up_ns = 0;
  const Verdict verdict = serve(from, request);
  if (verdict.kind == Verdict::Kind::kWaitsForRoom) return Taken::kLater;
  if (verdict.kind == Verdict::Kind::kWaitsForLease) {
    set_due(request, verdict.lease_left_ms);
    waiting_.emplace(GroupId(asked.group()), std::move(request));
  } else if (releases) {
    review(request.group);
  }
  return Taken::kYes;
}

bool Tenures::is_valid(const Request& request) {
  const TenureRecord& wanted = request.wanted;
  switch (request.change) {
    case wire::TenureChange::Acquire:
      return is_opening(wanted.opening) && wanted.previous == kNoWriter &&
             is_tenure_owner(wanted.owner) && wanted.lease_ms >= Tenure::kLeaseMsMin &&
             wanted.lease_ms <= Tenure::kLeaseMsMax;
    case wire::TenureChange::Reopen:
      return is_opening(wanted.opening) && is_opening(wanted.previous) &&
             wanted.opening != wanted.previous;
    case wire::TenureChange::Release:
      return request.token_min <= kRaisedTokenMax;
    default:
      return false;
  }
}

/// Answers the request, unless it waits.
Tenures::Verdict Tenures::serve(ClientSession& from, const Request& request) {
  group::Group* const group = at_.groups.find_log(request.group);
  // The first entry of a term can raise the last token.
  if (group != nullptr && (at_.groups.awaits_leader(*group) || group->raft.noop_due()))
    return {Verdict::Kind::kWaitsForRoom};
  if (group == nullptr || group->raft.role() != raft::Role::kLeader) {
    answer(request);
    return {};
  }
  const Verdict verdict = judge(from, *group, request);
  if (verdict.kind != Verdict::Kind::kAnswer) return verdict;
  if (verdict.refusal == Errc::kOk) {
    answer(request);
  } else {
    at_.log_ends.answer_at_once(request.client, request.id, verdict.refusal);
  }
  return verdict;
}

Tenures::Verdict Tenures::judge(ClientSession& from, group::Group& group, const Request& request) {
  if (request.change == wire::TenureChange::Release) return release(from, group, request);
  return request.change == wire::TenureChange::Acquire ? acquire(from, group, request)
                                                       : reopen(from, group, request);
}

Tenures::Verdict Tenures::acquire(ClientSession& from, group::Group& group,
                                  const Request& request) {
  if (!at_.groups.is_active(kGroupConfig)) return {.refusal = why_inactive(at_.view)};
  // So each request is granted once at most, however late it comes.
  const std::uint64_t last_token = group::tenure_record(group).last_token;
  if (request.wanted.last_token != last_token) return {};
  if (const std::uint32_t left_ms = request.force ? 0 : at_.leases.left_ms(group); left_ms > 0) {
    if (at_.io.now_ns() >= request.give_up_ns) return {};
    return {.kind = Verdict::Kind::kWaitsForLease, .lease_left_ms = left_ms};
  }
  TenureRecord tenure = request.wanted;
  tenure.last_token = tenure.token = token_after(last_token, at_.groups.stamp_ns());
  at_.leases.hear(tenure.holder);
  return begin_epoch(from, group, tenure.opening, tenure);
}

Tenures::Verdict Tenures::reopen(ClientSession& from, group::Group& group, const Request& request) {
  if (group::opening_of(group) != request.wanted.previous) return {};
  std::optional<TenureRecord> tenure;
  if (const TenureRecord* const now = group::newest_tenure(group)) {
    tenure = *now;
    tenure->opening = request.wanted.opening;
    tenure->previous = request.wanted.previous;
  }
  return begin_epoch(from, group, request.wanted.opening, tenure);
}

Tenures::Verdict Tenures::release(ClientSession& from, group::Group& group,
                                  const Request& request) {
  if (request.wanted.names(group::opening_of(group)))
    return begin_epoch(from, group, kNoWriter, std::nullopt);
  TenureRecord tenure = group::tenure_record(group);
  if (tenure.last_token >= request.token_min) return {};
  tenure.last_token =
      std::max(request.token_min, token_after(tenure.last_token, at_.groups.stamp_ns()));
  return verdict_of(at_.groups.propose_config(group, {.tenure = std::move(tenure)}));
}

Tenures::Verdict Tenures::begin_epoch(ClientSession& from, group::Group& group, Sequence opening,
                                      const std::optional<TenureRecord>& tenure) {
  // The rest of such a batch would lie behind the fence.
  if (at_.appends.has_parts_for(group.id)) return {Verdict::Kind::kWaitsForRoom};
  const ProducerEpoch newest = group.producers.check_epoch({kWriterProducer}, true).epoch;
  group::WriterEpoch epoch(at_.cluster, group.id, newest, opening);
  const Errc problem = at_.appends.problem_of_opening(from, group, epoch.batch());
  if (problem != Errc::kOk) return {.refusal = problem};
  return verdict_of(tenure ? at_.groups.propose_opening(group, epoch.bytes(), *tenure)
                           : at_.groups.propose(group, epoch.bytes()));
}

Tenures::Verdict Tenures::verdict_of(const group::Proposed& proposed) {
  if (proposed.answer == group::Proposed::Answer::kLater) return {Verdict::Kind::kWaitsForRoom};
  return {.refusal = proposed.refusal};
}

void Tenures::answer(const Request& request) {
  at_.log_ends.ask(request.client, request.id,
                   {.group = request.group,
                    .producer = kWriterProducer,
                    .with_epochs = true,
                    .reply = EndReply::kEndWithConfig});
}

/// The clock of the leases moves in ticks, so this looks a little earlier than the lease ends.
void Tenures::set_due(Request& request, std::uint32_t lease_left_ms) {
  const std::uint64_t left_ns = lease_left_ms * kLeaseUnitNs;
  request.due_ns = std::min(request.give_up_ns, at_.io.now_ns() + left_ns - left_ns / 4);
  due_ns_ = std::min(due_ns_, request.due_ns);
}

bool Tenures::try_again(Request& request) {
  ClientSession* const from = at_.events.find(request.client);
  if (from == nullptr) return true;
  const Verdict verdict = serve(*from, request);
  if (verdict.kind == Verdict::Kind::kAnswer) return true;
  set_due(request, verdict.lease_left_ms);
  return false;
}

void Tenures::review(GroupId group) {
  for (auto [at, end] = waiting_.equal_range(group); at != end;)
    at = try_again(at->second) ? waiting_.erase(at) : std::next(at);
}

void Tenures::withdraw(GroupId group, Sequence opening) {
  for (auto [at, end] = waiting_.equal_range(group); at != end;) {
    const bool is_meant = at->second.wanted.opening == opening;
    if (is_meant) answer(at->second);
    at = is_meant ? waiting_.erase(at) : std::next(at);
  }
}

void Tenures::tick() {
  const std::uint64_t now_ns = at_.io.now_ns();
  if (now_ns < due_ns_) return;
  due_ns_ = ~std::uint64_t{0};
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    if (at->second.due_ns <= now_ns && try_again(at->second)) {
      at = waiting_.erase(at);
    } else {
      due_ns_ = std::min(due_ns_, at++->second.due_ns);
    }
  }
}

}  // namespace sluice::serving
