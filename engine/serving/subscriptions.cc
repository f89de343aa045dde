#include "engine/serving/subscriptions.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "engine/access/guest.h"
#include "engine/access/needs.h"
#include "engine/group/tenure.h"
#include "engine/net/frames.h"
#include "wire/copy_notes.h"
#include "wire/group_names.h"
#include "wire/writers.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kSubscriptionsMax = 16'384, kOfConnectionMax = 1024;
constexpr std::size_t kAwaitedMax = 1u << 20;
constexpr std::uint32_t kPollMsMax = 60'000;
constexpr std::uint64_t kOneMsNs = 1'000'000;
/// A subscription ends if its client asks nothing for so long.
constexpr std::uint64_t kSilenceNsMax = 30'000 * kOneMsNs;
/// The commits of so long a time share one reply, so most appends meet none.
constexpr std::uint64_t kTurnNs = 2 * kOneMsNs;
/// Followers tell the same as the leader. That matters only if it fails, so they take their time.
constexpr std::uint64_t kRoundNs = 100 * kOneMsNs;
/// With the longest names and labels these rows fit into an envelope.
constexpr std::size_t kRowsMax = 1024;
constexpr std::size_t kReviewedPerTurn = 1024;

/// A pending record is not in force.
std::string_view committed_name(const group::Group& group) { return group.config.naming.name; }

bool may_read(const Subscription& subscription, GroupId id) {
  return subscription.guest == nullptr ||
         access::allows(subscription.guest->rights(), access::Act::kRead, id);
}

/// A feed that could never show a log is a mistake.
bool may_read_under(const access::Rights& rights, std::string_view prefix) {
  const auto reads = [](const auto& grant) {
    return (grant.rights & (Grant::kRead | Grant::kAdmin)) != 0;
  };
  return std::ranges::any_of(rights.grants, reads) ||
         std::ranges::any_of(rights.name_grants, [&](const NameGrant& grant) {
           return grant.kind == NameKind::kLog && reads(grant) &&
                  (grant.name.starts_with(prefix) ||
                   (grant.is_prefix && prefix.starts_with(grant.name)));
         });
}

LogRow row_of(group::Group& group) {
  const raft::Raft& raft = group.raft;
  const Index commit = raft.commit_index();
  const group::DataEnd data = group.data_ends.committed(group.index, commit);
  LogRow row{.group = group.id,
             .voters = static_cast<std::uint8_t>(raft.configuration().configuration.voters.size()),
             .commit = {raft.log().term_at(commit).value_or(Term{}), commit},
             .data = {data.term, data.last_index},
             .name = std::string(committed_name(group))};
  const auto writer = group.producers.standing(kWriterProducer, /*with_epochs=*/true, commit);
  if (writer && writer->last_index != Index{} && writer->last_index == data.last_index)
    row.data_sequence = writer->next.prev();
  if (raft.role() == raft::Role::kLeader) row.flags |= LogRow::kLeads;
  if (group.producers.standing(kCopyClaim, /*with_epochs=*/false, commit))
    row.flags |= LogRow::kCopy;
  return row;
}

}  // namespace

using Taken = net::Connection::Taken;

// --- requests ------------------------------------------------------------------------------------

Taken Subscriptions::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientFollow>(frame);
  if (!envelope) return Taken::kClose;
  const wire::ClientFollow& request = **envelope;
  for (const auto* const list : {request.awaited(), request.confirmed()}) {
    if (!is_aligned(list) || flatbuffers::VectorLength(list) > kFollowPositionsMax)
      return Taken::kClose;
  }
  Errc code = request.begins() ? begin(from, request) : Errc::kOk;
  const auto found = all_.find({from.ref.slot, from.ref.generation, request.subscription()});
  if (code == Errc::kOk)
    code = found == all_.end() ? Errc::kConflict : take_positions(found->second, request);
  if (found != all_.end() && (code != Errc::kOk || request.ends())) end(found, Errc::kConflict);
  if (code != Errc::kOk || request.ends() || request.wait_ms() == 0) {
    reply(from, request.request_id(), code);
    return Taken::kYes;
  }
  Subscription& subscription = found->second;
  if (subscription.poll) answer_poll(subscription, /*even_empty=*/true);
  subscription.heard_ns = io_.now_ns();
  subscription.poll = {request.request_id(),
                       io_.now_ns() + std::min(request.wait_ms(), kPollMsMax) * kOneMsNs};
  if (subscription.is_urgent) set_turn();
  return Taken::kYes;
}

Errc Subscriptions::begin(const ClientSession& from, const wire::ClientFollow& request) {
  if (stopping_ || !cluster_.takes_part()) return Errc::kUnreachable;
  const Standby standby{flatbuffers::GetString(request.prefix()),
                        flatbuffers::GetString(request.standby())};
  if (request.prefix() != nullptr && !is_name_prefix(standby.prefix)) return Errc::kInvalidRequest;
  if (request.prefix() != nullptr && !groups_.is_active(kGroupConfig))
    return cluster_.founds_with_features() ? Errc::kOverloaded : Errc::kVersionInactive;
  if (from.guest != nullptr && !may_read_under(from.guest->rights(), standby.prefix))
    return Errc::kForbidden;
  if (!standby.name.empty()) {
    if (request.prefix() == nullptr || standby_problem(standby) != nullptr)
      return Errc::kInvalidRequest;
    if (!from.may_write()) return Errc::kWrongCluster;
  }
  const ClientRef& ref = from.ref;
  const auto own = static_cast<std::size_t>(
      std::distance(all_.lower_bound({ref.slot, ref.generation, 0}),
                    all_.upper_bound({ref.slot, ref.generation, ~std::uint64_t{0}})));
  if (all_.size() >= kSubscriptionsMax || own >= kOfConnectionMax) return Errc::kOverloaded;
  const auto [at, is_new] = all_.try_emplace({ref.slot, ref.generation, request.subscription()},
                                             Subscription{.client = ref,
                                                          .guest = from.guest,
                                                          .serial = ++serials_,
                                                          .standby = standby.name,
                                                          .logs = ShownLogs(shards_),
                                                          .heard_ns = io_.now_ns()});
  if (!is_new) return Errc::kInvalidRequest;
  if (request.prefix() == nullptr) return Errc::kOk;
  Subscription& subscription = at->second;
  subscription.prefix = standby.prefix;
  by_prefix_.emplace(standby.prefix, &subscription);
  begin_review(subscription);
  return Errc::kOk;
}

Errc Subscriptions::take_positions(Subscription& of, const wire::ClientFollow& request) {
  for (std::uint32_t i = 0; i < flatbuffers::VectorLength(request.confirmed()); ++i) {
    const wire::FollowPosition& told = *request.confirmed()->Get(i);
    const auto asked = of.positions.find(GroupId(told.group()));
    if (asked != of.positions.end()) asked->second.confirmed = Index(told.next());
  }
  for (std::uint32_t i = 0; i < flatbuffers::VectorLength(request.awaited()); ++i) {
    if (of.prefix) return Errc::kInvalidRequest;
    const GroupId id(request.awaited()->Get(i)->group());
    const Index next(request.awaited()->Get(i)->next());
    if (!groups_.is_of_shard(id)) return Errc::kInvalidRequest;
    if (awaited_.size() >= kAwaitedMax || of.logs.due_count() >= kAwaitedMax)
      return Errc::kOverloaded;
    const group::Group* const group = groups_.find(id);
    const bool is_readable = may_read(of, id);
    // Only a replica knows the name on which the right may depend.
    if (!is_readable && groups_.is_elsewhere(id)) continue;
    if (!is_readable || is_over(group, id, next)) {
      add_due(of, id, /*is_urgent=*/true);
    } else if (awaited_.insert_or_assign({id, of.serial}, Awaited{&of, next}).second) {
      ++of.awaited_count;
    }
  }
  return Errc::kOk;
}

Subscriptions::All::iterator Subscriptions::end(All::iterator subscription, Errc code) {
  Subscription* const ended = &subscription->second;
  if (ClientSession* const to = ended->poll ? events_.find(ended->client) : nullptr)
    reply(*to, ended->poll->request_id, code);
  if (ended->prefix) {
    const auto [first, last] = by_prefix_.equal_range(*ended->prefix);
    by_prefix_.erase(
        std::find_if(first, last, [&](const auto& each) { return each.second == ended; }));
    if (by_prefix_.empty()) owners_.clear();
  }
  if (ended->awaited_count > 0)
    std::erase_if(awaited_, [&](const auto& each) { return each.second.by == ended; });
  if (ended->is_urgent) std::erase(urgent_, ended);
  if (ended->review_end) std::erase(reviewed_, ended);
  return all_.erase(subscription);
}

void Subscriptions::on_closing(const ClientSession& client) {
  const ClientRef& ref = client.ref;
  for (auto at = all_.lower_bound({ref.slot, ref.generation, 0});
       at != all_.end() && at->second.client == ref;) {
    at->second.poll.reset();
    at = end(at, Errc::kOk);
  }
}

void Subscriptions::stop() {
  stopping_ = true;
  while (!all_.empty()) end(all_.begin(), Errc::kUnreachable);
}

// --- which logs need a row -----------------------------------------------------------------------

template <class Visit>
void Subscriptions::for_each_over(const group::Group& group, Visit&& visit) {
  const std::string_view name = committed_name(group);
  if (name.empty()) return;
  std::size_t size = 0;
  do {
    const auto [first, last] = by_prefix_.equal_range(name.substr(0, size));
    for (auto at = first; at != last; ++at) visit(*at->second);
    size = name.find('/', size) + 1;
  } while (size != 0);
}

bool Subscriptions::shows(const Subscription& to, const group::Group* group) const {
  if (group == nullptr || group->deleted || group->leaves || group->is_hidden) return false;
  const std::string_view name = committed_name(*group);
  return !name.empty() && name.starts_with(*to.prefix) && may_read(to, group->id);
}

/// True if a client need not wait for the entry `next` any more.
bool Subscriptions::is_over(const group::Group* group, GroupId id, Index next) const {
  if (group == nullptr) return groups_.is_deleted(id);
  const raft::Raft& raft = group->raft;
  const Index commit = raft.commit_index();
  const bool has_lost_end = raft.role() == raft::Role::kLeader &&
                            raft.log().has(commit, raft.term()) && commit.next() < next;
  return group->deleted || group->leaves || commit >= next || has_lost_end;
}

void Subscriptions::note(group::Group& group) {
  const GroupId id = group.id;
  const bool leads = group.raft.role() == raft::Role::kLeader;
  for (auto at = awaited_.lower_bound({id, 0}); at != awaited_.end() && at->first.first == id;) {
    if (!is_over(&group, id, at->second.next)) {
      ++at;
      continue;
    }
    --at->second.by->awaited_count;
    add_due(*at->second.by, id, leads);
    at = awaited_.erase(at);
  }
  for_each_over(group, [&](Subscription& over) { add_due(over, id, leads); });
  const bool has_gone = group.deleted || group.leaves;
  if (has_gone) owners_.forget(id);
  const auto version = static_cast<std::uint16_t>(group.config.naming.version);
  const bool is_renamed = std::exchange(group.name_version_seen, version) != version;
  if (!has_gone && !is_renamed) return;
  // Its name no longer tells who knows it.
  for (const auto& [prefix, subscription] : by_prefix_) {
    if (subscription->logs.is_known(id)) add_due(*subscription, id, leads);
  }
}

void Subscriptions::add_due(Subscription& to, GroupId id, bool is_urgent) {
  if (to.prefix && !to.logs.is_known(id) && !shows(to, groups_.find(id))) return;
  to.logs.add_due(id);
  if (is_urgent) hurry(to);
}

void Subscriptions::hurry(Subscription& subscription) {
  if (!std::exchange(subscription.is_urgent, true)) urgent_.push_back(&subscription);
  if (subscription.poll) set_turn();
}

void Subscriptions::on_rights_changed() {
  for (const auto& [prefix, subscription] : by_prefix_) begin_review(*subscription);
}

/// All reviews share one cursor, and each lasts for one lap from wherever that is.
void Subscriptions::begin_review(Subscription& subscription) {
  if (!subscription.review_end) reviewed_.push_back(&subscription);
  subscription.review_end = {cursor_.count + 1, cursor_.next};
  set_turn();
}

/// Finds the logs that a client should know and does not, and the reverse.
void Subscriptions::review_some() {
  const auto groups = groups_.all();
  auto at = std::ranges::lower_bound(groups, cursor_.next, {},
                                     [](const auto& group) { return group->id; });
  for (std::size_t left = kReviewedPerTurn; left > 0 && at != groups.end(); --left, ++at) {
    const group::Group& group = **at;
    for_each_over(group, [&](Subscription& over) {
      if (over.review_end && over.logs.is_known(group.id) != shows(over, &group))
        add_due(over, group.id, /*is_urgent=*/true);
    });
  }
  using Lap = Subscription::Lap;
  cursor_ = at == groups.end() ? Lap{cursor_.count + 1} : Lap{cursor_.count, (*at)->id};
  std::erase_if(reviewed_, [this](Subscription* subscription) {
    if (cursor_ < *subscription->review_end) return false;
    subscription->review_end.reset();
    if (!subscription->listing_rows) subscription->listing_rows = subscription->logs.due_count();
    hurry(*subscription);
    return true;
  });
}

// --- answers -------------------------------------------------------------------------------------

void Subscriptions::set_turn() {
  if (!turn_.pending() && !stopping_) io_.timer(turn_, std::max(io_.now_ns(), next_turn_ns_));
}

void Subscriptions::on_turn(std::int32_t) {
  next_turn_ns_ = io_.now_ns() + kTurnNs;
  if (!reviewed_.empty()) review_some();
  std::erase_if(urgent_, [this](Subscription* subscription) {
    if (subscription->poll) answer_poll(*subscription, /*even_empty=*/false);
    subscription->is_urgent = has_news(*subscription);
    if (subscription->is_urgent && subscription->poll) set_turn();
    return !subscription->is_urgent;
  });
  if (!reviewed_.empty()) set_turn();
}

void Subscriptions::tick() {
  if (all_.empty()) return;
  const std::uint64_t now_ns = io_.now_ns();
  for (const GroupId id : owners_.take_changes(now_ns)) {
    const group::Group* const group = groups_.find(id);
    if (group == nullptr) continue;
    for_each_over(*group, [&](Subscription& over) { add_due(over, id, /*is_urgent=*/true); });
  }
  if (now_ns < next_round_ns_) return;
  next_round_ns_ = now_ns + kRoundNs;
  for (auto at = all_.begin(); at != all_.end();) {
    Subscription& each = at->second;
    if (!cluster_.takes_part() || (!each.poll && now_ns > each.heard_ns + kSilenceNsMax)) {
      at = end(at, Errc::kUnreachable);
      continue;
    }
    if (each.poll) answer_poll(each, /*even_empty=*/now_ns >= each.poll->deadline_ns);
    ++at;
  }
}

bool Subscriptions::has_news(const Subscription& subscription) {
  return subscription.logs.has_due() ||
         (subscription.listing_rows == std::size_t{0} && !subscription.knows_listed);
}

/// The row is made when it is sent, so it has the newest state, and the rights of that moment.
std::optional<LogRow> Subscriptions::next_row(Subscription& to) {
  const GroupId id = to.logs.take_due();
  if (to.listing_rows > std::size_t{0}) --*to.listing_rows;
  group::Group* const group = groups_.find(id);
  const bool was_known = to.logs.is_known(id), is_shown = to.prefix && shows(to, group);
  to.logs.set_known(id, is_shown);
  if (!to.prefix) return LogRow{.group = id};
  if (!is_shown) {
    to.positions.erase(id);
    if (!was_known) return std::nullopt;
    const int deleted = groups_.is_deleted(id) ? LogRow::kDeleted : 0;
    return LogRow{.group = id, .flags = static_cast<std::uint8_t>(LogRow::kGone | deleted)};
  }
  LogRow row = row_of(*group);
  const TenureRecord* const tenure = group::committed_tenure(*group);
  if (owners_.watch(id, tenure, io_.now_ns())) row.flags |= LogRow::kLapsed;
  row.token = group::tenure_record(*group, row.commit.index).token;
  if (tenure != nullptr) {
    row.flags |= LogRow::kOwned;
    row.owner = tenure->owner;
  }
  if (const auto asked = to.positions.find(id); asked != to.positions.end())
    row.wanted = asked->second.wanted;
  return row;
}

void Subscriptions::answer_poll(Subscription& to, bool even_empty) {
  if (!even_empty && !has_news(to)) return;
  ClientSession* const client = events_.find(to.client);
  if (client == nullptr) return to.poll.reset();
  for (std::size_t left = kRowsMax; left > 0 && to.logs.has_due(); --left) {
    if (const auto row = next_row(to)) rows_.push_back(encode_row(*row, texts_));
  }
  const bool listed = to.listing_rows == std::size_t{0};
  if (!even_empty && rows_.empty() && listed == to.knows_listed) return;
  to.knows_listed = listed;
  to.heard_ns = io_.now_ns();
  reply(*client, std::exchange(to.poll, std::nullopt)->request_id, Errc::kOk, listed);
}

void Subscriptions::reply(ClientSession& to, std::uint64_t request_id, Errc code, bool listed) {
  envelope_.Clear();
  const auto rows = rows_.empty() ? 0 : envelope_.CreateVectorOfStructs(rows_);
  const auto texts = texts_.empty() ? 0 : envelope_.CreateString(texts_);
  envelope_.Finish(
      wire::CreateClientFollowReply(envelope_, request_id, static_cast<std::uint16_t>(code),
                                    shards_, cluster_.members()->revision, listed, rows, texts));
  net::stage_frame(to.connection.out(), kClientFollowReply, envelope_, 0);
  rows_.clear();
  texts_.clear();
}

}  // namespace sluice::serving
