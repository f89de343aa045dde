#include "engine/session/watch.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace sluice::session {
namespace {

/// An idle shard answers so often.
constexpr std::uint32_t kPollMs = 5000;
constexpr std::uint64_t kPauseMsMax = 1000;

std::vector<wire::FollowPosition> take_front(std::vector<wire::FollowPosition>& list) {
  const auto end =
      list.begin() + static_cast<std::ptrdiff_t>(std::min(list.size(), kFollowPositionsMax));
  std::vector<wire::FollowPosition> front(list.begin(), end);
  list.erase(list.begin(), end);
  return front;
}

}  // namespace

Watch::Watch(Cluster& cluster, Options options, Listener& listener)
    : cluster_(cluster), options_(std::move(options)), listener_(listener) {
  learner_ = learn_members();
}

Watch::~Watch() {
  for (const Member& member : members_) {
    for (const auto& source : member.shards) {
      if (source->failure == Errc::kOk) send_end(*source);
    }
  }
}

// --- members -------------------------------------------------------------------------------------

/// It also asks while no majority serves the subscription: other nodes may have replaced them.
Chore Watch::learn_members() {
  for (bool goes_on = true; goes_on;) {
    const client::MembersOutcome outcome = co_await cluster_.members();
    members_failure_ = outcome.code;
    if (outcome.code == Errc::kOk && outcome.revision >= revision_) take_members(outcome);
    // Thousands of changes of the catalogue leave the members as they are.
    goes_on = co_await cluster_.sleep(revision_ ? kPauseMsMax : kRetryMs);
    goes_on = goes_on && !revision_;
  }
}

void Watch::take_members(const client::MembersOutcome& outcome) {
  revision_ = outcome.revision;
  using State = client::Member::State;
  for (Member& member : members_) {
    const auto now = std::ranges::find(outcome.members, member.node, &client::Member::node);
    if (now != outcome.members.end() && now->state != State::kRemoved) continue;
    for (const auto& source : member.shards) lose(*source);
    member = {};
  }
  for (const client::Member& now : outcome.members) {
    if (now.state == State::kRemoved) continue;
    auto member = std::ranges::find(members_, now.node, &Member::node);
    if (member == members_.end()) member = std::ranges::find(members_, kNoNode, &Member::node);
    if (member == members_.end()) break;
    member->votes = now.state == State::kVoter;
    if (std::exchange(member->node, now.node) == kNoNode)
      add_source(*member, {.node = Nodes{1} << (member - members_.begin())});
  }
}

void Watch::add_source(Member& member, const Place& place) {
  Source& source = *member.shards.emplace_back(std::make_unique<Source>(member.node, place));
  source.runner = run(source);
}

/// Shard 0 tells the number, which can change with a restart.
void Watch::set_shards(Source& first, std::uint32_t shards) {
  Member& member = members_[static_cast<std::size_t>(std::countr_zero(first.place.node))];
  if (shards == member.shards.size()) return;
  for (; member.shards.size() > 1; member.shards.pop_back()) lose(*member.shards.back());
  first.place.shards = shards;
  for (std::uint32_t shard = 1; shard < shards; ++shard)
    add_source(member, {first.place.node, shard, shards});
}

NodeId Watch::first_of(Nodes nodes) const {
  return members_.at(static_cast<std::size_t>(std::countr_zero(nodes))).node;
}

Watch::Standing Watch::standing() const {
  if (!revision_)
    return {.is_starting = members_failure_ == Errc::kOk, .problem = members_failure_};
  Standing standing{.is_listed = true};
  std::size_t voters = 0, serving = 0, failed = 0;
  Errc problem = Errc::kUnreachable;
  for (const Member& member : members_) {
    bool serves = true, has_failed = false;
    for (const auto& source : member.shards) {
      serves &= source->serves;
      has_failed |= source->failure != Errc::kOk;
      if (source->failure != Errc::kOk && problem == Errc::kUnreachable) problem = source->failure;
      standing.is_starting |= !source->serves && source->failure == Errc::kOk;
      standing.is_listed &= !source->serves || source->is_listed;
    }
    if (!member.votes) continue;
    ++voters;
    serving += serves ? 1 : 0;
    failed += has_failed ? 1 : 0;
  }
  standing.has_majority = serving > voters / 2;
  standing.is_listed &= standing.has_majority;
  if (voters - failed <= voters / 2) standing.problem = problem;
  return standing;
}

// --- one shard -----------------------------------------------------------------------------------

client::FollowRequest Watch::request_to(const Source& source) {
  return {source.node, ShardId(source.place.shard), source.subscription};
}

Task<client::FollowOutcome> Watch::begin(Source& source) {
  constexpr std::uint64_t kLearnMsMax = 1000, kLearnPauseMs = 10;
  source.subscription = cluster_.io().random();
  client::FollowRequest first = request_to(source);
  first.begins = true;
  first.prefix = options_.prefix;
  first.standby = options_.standby;
  client::FollowOutcome outcome = co_await cluster_.follow(first);
  const client::FollowRequest again = request_to(source);
  admin::Retry retry(cluster_, kLearnMsMax, kLearnPauseMs);
  while (outcome.code == Errc::kOk && outcome.members_revision < options_.revision_min) {
    const bool has_time = co_await retry.again();
    if (!has_time) break;
    outcome = co_await cluster_.follow(again);
  }
  if (outcome.code == Errc::kOk && source.place.shard == 0)
    set_shards(source, std::max(outcome.shards, 1u));
  if (outcome.code == Errc::kOk && outcome.shards != source.place.shards)
    outcome.code = Errc::kUnreachable;
  co_return outcome;
}

Chore Watch::run(Source& source) {
  std::uint64_t pause_ms = kRetryMs;
  for (bool goes_on = true; goes_on; pause_ms = std::min(2 * pause_ms, kPauseMsMax)) {
    client::FollowOutcome outcome = co_await begin(source);
    if (outcome.code == Errc::kOk) {
      source.serves = true;
      source.failure = Errc::kOk;
      listener_.on_begun(source.place);
    }
    client::FollowRequest poll = request_to(source);
    poll.wait_ms = kPollMs;
    while (outcome.code == Errc::kOk) {
      newest_revision_ = std::max(newest_revision_, outcome.members_revision);
      outcome = co_await cluster_.follow(poll, std::max(cluster_.timeout_ms(), kPollMs) + kPollMs);
      if (outcome.code != Errc::kOk) break;
      pause_ms = kRetryMs;
      source.is_listed = outcome.listed;
      listener_.on_rows(source.place, outcome.rows);
    }
    if (outcome.code == Errc::kTimeout) send_end(source);
    lose(source);
    const bool is_passing = outcome.code == Errc::kConflict || is_unknown(outcome.code);
    source.failure = is_passing ? Errc::kUnreachable : outcome.code;
    goes_on = co_await cluster_.sleep(pause_ms);
  }
}

void Watch::lose(Source& source) {
  source.teller = {};
  source.awaited = {};
  source.confirmed = {};
  source.is_listed = false;
  if (std::exchange(source.serves, false)) listener_.on_lost(source.place);
}

/// Nobody waits for the answer.
void Watch::send_end(const Source& source) {
  client::FollowRequest last = request_to(source);
  last.ends = true;
  (void)cluster_.follow(last);
}

// --- positions -----------------------------------------------------------------------------------

void Watch::await(Nodes nodes, GroupId group, Index next) {
  add(nodes, group, next, &Source::awaited);
}

void Watch::confirm(Nodes nodes, GroupId group, Index next) {
  add(nodes, group, next, &Source::confirmed);
}

void Watch::add(Nodes nodes, GroupId group, Index next, Positions Source::* list) {
  for (; nodes != 0; nodes &= nodes - 1) {
    const auto& shards = members_[static_cast<std::size_t>(std::countr_zero(nodes))].shards;
    if (shards.empty()) continue;
    Source& source = *shards[group.value() % shards.size()];
    if (source.serves) (source.*list).emplace_back(next.value(), group.value(), 0);
  }
  has_positions_ = true;
}

void Watch::step() {
  if (cluster_.closing()) return;
  if (learner_.done() && (newest_revision_ > revision_ || standing().problem != Errc::kOk))
    learner_ = learn_members();
  if (!std::exchange(has_positions_, false)) return;
  for (const Member& member : members_) {
    for (const auto& source : member.shards) {
      if (source->teller.done()) source->teller = tell(*source);
    }
  }
}

/// One request at a time, so the positions arrive in order.
Chore Watch::tell(Source& source) {
  while (!source.awaited.empty() || !source.confirmed.empty()) {
    client::FollowRequest request = request_to(source);
    request.awaited = take_front(source.awaited);
    request.confirmed = take_front(source.confirmed);
    const client::FollowOutcome outcome = co_await cluster_.follow(request);
    if (outcome.code == Errc::kOk) continue;
    // That ends the poll too, and the next subscription is told everything again.
    send_end(source);
    break;
  }
}

}  // namespace sluice::session
