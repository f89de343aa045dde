#include "engine/serving/members.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "engine/access/guest.h"
#include "engine/access/needs.h"
#include "engine/catalogue/disasters.h"
#include "engine/catalogue/standbys.h"
#include "engine/net/frames.h"
#include "engine/serving/name_requests.h"
#include "wire/control.h"
#include "wire/follow.h"
#include "wire/recovery_step.h"
#include "wire/settings_format.h"

namespace sluice::serving {
namespace {

std::vector<ClusterSetting> unset_by(const wire::ClientMembers& request) {
  std::vector<ClusterSetting> settings;
  for (const SettingRule& rule : kSettingRules) {
    if (request.unset() != nullptr &&
        std::ranges::count(std::span(request.unset()->data(), request.unset()->size()),
                           std::to_underlying(rule.setting)) != 0)
      settings.push_back(rule.setting);
  }
  return settings;
}

catalogue::Change change_of(const wire::ClientMembers& request) {
  using Kind = catalogue::Change::Kind;
  const bool is_known = request.change() <= wire::MemberChange::MAX;
  return {.kind = is_known ? static_cast<Kind>(request.change()) : Kind::kUnknown,
          .node = NodeId(request.node()),
          .by = NodeId(request.by()),
          .address = request.address() != nullptr ? request.address()->str() : "",
          .token = request.token(),
          .groups = request.groups(),
          .zone = flatbuffers::GetString(request.zone()),
          .nodes = nodes_of(request),
          .replicas = request.replicas(),
          .settings = decode_settings(request.settings()),
          .unset = unset_by(request),
          .trial_ms = request.trial_ms(),
          .group = GroupId(request.group()),
          .name = flatbuffers::GetString(request.name()),
          .maintenance = request.maintenance(),
          .voters_min = request.voters() != 0 ? request.voters() : catalogue::kSafeVoters,
          .standby = decode_standby(request.standby()).value_or(Standby{})};
}

std::expected<catalogue::Changed, std::string> changed_by(catalogue::Catalogue now,
                                                          const catalogue::Change& change,
                                                          NodeId leader) {
  if (!is_step(change.kind, RecoveryStep::kRemoveLost)) return catalogue::apply(now, change);
  now.has_placed |= change.replicas_most != 0;
  return catalogue::Changed{catalogue::without_lost(std::move(now), change.nodes, leader), kNoNode};
}

/// Tenants must leave room for the standbys of those who run the cluster.
bool takes_last_standbys(const ClientSession& from, const catalogue::Catalogue& now,
                         const catalogue::Catalogue& next) {
  return next.standbys.size() > now.standbys.size() && from.guest != nullptr &&
         !from.guest->rights().on_all(Grant::kTrim) &&
         encode_standbys(next.standbys).size() > catalogue::kStandbysBytesMax / 4 * 3;
}

/// Returns those that a client of 0.5.0 can read.
GroupNames names_for_older_client(const GroupNames& names) {
  GroupNames kept;
  std::size_t size_bytes = 0;
  for (const auto& [group, name] : names) {
    constexpr std::uint32_t kOldNumbersMax = 1u << 22;
    if (!is_short_name(name) || group.value() >= kOldNumbersMax) continue;
    size_bytes += encode_names({{group, name}}).size();
    if (size_bytes <= kGroupNamesBytesMax) kept.emplace(group, name);
  }
  return kept;
}

}  // namespace

using Taken = net::Connection::Taken;

Taken MemberRequests::on_frame(ClientSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientMembers>(frame);
  if (!envelope) return Taken::kClose;
  const wire::ClientMembers& request = **envelope;
  const std::uint64_t id = request.request_id();
  group::Group* const group = groups_.find(GroupId(0));
  const bool only_asks = only_reads_names(request);
  const bool needs_names = is_about_names(request) || (only_asks && expects_names(from, group));
  if (only_asks && !needs_names) {
    send(from, id, {.leader = group != nullptr ? group->raft.leader() : kNoNode});
  } else if (!only_asks && !from.names_cluster) {
    reply(from, id, {.code = Errc::kWrongCluster});
  } else if (request.change() == wire::MemberChange::SetOwner ||
             request.change() == wire::MemberChange::BindName) {
    return owners_.take(from, request);
  } else if (request.change() == wire::MemberChange::Place ||
             request.change() == wire::MemberChange::SetFsync) {
    return places_.take(from, request);
  } else if (is_step_of_one_node(request.change())) {
    const auto [code, message] = events_.on_recovery_step(request);
    reply(from, id, {code, message});
  } else if (group == nullptr) {
    reply(from, id, {.code = Errc::kUnknownGroup, .message = "ask shard 0"});
  } else if (group->raft.role() != raft::Role::kLeader) {
    reply(from, id, {.code = Errc::kNotLeader, .leader = group->raft.leader()});
  } else if (needs_names) {
    return take_names(from, *group, request);
  } else if (request.change() == wire::MemberChange::BeginDirectory &&
             !groups_.is_active(kGroupConfig)) {
    reply(from, id, {.code = Errc::kVersionInactive});
  } else if (request.change() == wire::MemberChange::SetStandby &&
             !groups_.is_active(kGroupConfig)) {
    // A new cluster activates the feature in a moment, so the client asks again.
    reply(from, id,
          {.code = cluster_.founds_with_features() ? Errc::kOverloaded : Errc::kVersionInactive});
  } else if (request.change() == wire::MemberChange::Upgrade) {
    // A node may be on its way: the client asks again until its time-out.
    const std::string why = events_.on_upgrade_asked();
    reply(from, id, {.code = why.empty() ? Errc::kOk : Errc::kOverloaded, .message = why});
  } else if (request.change() == wire::MemberChange::AllowWeakening) {
    const auto now = newest_catalogue(*group);
    if (now == nullptr) return Taken::kLater;
    const bool allows = weakening_.allow(*now, request.token(), weakening_facts(*group));
    reply(from, id, {.code = allows ? Errc::kOk : Errc::kInvalidRequest});
  } else if (request.change() == wire::MemberChange::Join &&
             !has_all(request.features(), cluster_.features().raised)) {
    reply(from, id,
          {.code = Errc::kInvalidRequest,
           .message = "the cluster has formats that this program does not know: join with the "
                      "program of the other nodes"});
  } else if (is_step(request.change(), RecoveryStep::kRemoveLost)) {
    const auto [code, message] = events_.on_recovery_step(request);
    if (code == Errc::kOk) return change(from, id, *group, change_of(request));
    reply(from, id, {code, message});
  } else {
    return change(from, id, *group, change_of(request));
  }
  return Taken::kYes;
}

/// A client of 0.5.0 takes all names from the list of members. Without them, its `copy` would
/// remove those of the target, and its `bench` would write into named logs. So it is sent to the
/// keeper. But it must get the members also without a leader, and after a time-out it follows no
/// hint.
bool MemberRequests::expects_names(ClientSession& from, const group::Group* group) {
  constexpr std::uint64_t kHintPauseNs = 1'000'000'000;
  if (!from.is_of_last_release() || group == nullptr || group->raft.leader() == kNoNode ||
      cluster_.members()->directory.catalogue_has_names())
    return false;
  if (group->raft.role() == raft::Role::kLeader) return true;
  if (io_.now_ns() < from.next_hint_ns) return false;
  from.next_hint_ns = io_.now_ns() + kHintPauseNs;
  return true;
}

/// The catalogue answers questions until the directory is whole, and takes changes until the
/// feature is active.
Taken MemberRequests::take_names(ClientSession& from, group::Group& group,
                                 const wire::ClientMembers& request) {
  const std::uint64_t id = request.request_id();
  const DirectoryPlace directory = cluster_.members()->directory;
  if (only_reads_names(request) && directory.catalogue_has_names()) {
    return newest_catalogue(group) == nullptr ? Taken::kLater : look_up(from, id, group, {});
  }
  if (directory.state == DirectoryState::kHeld && request.change() == wire::MemberChange::SetName)
    return change(from, id, group, change_of(request));
  if (directory.catalogue_takes_names() && !groups_.is_active(kGroupConfig)) {
    // An activation that has begun ends in a moment, so the client asks again.
    const std::string_view name = flatbuffers::GetStringView(request.name());
    const bool waits =
        cluster_.founds_with_features() || (has_all(cluster_.features().raised, kGroupConfig) &&
                                            !name.empty() && !is_short_name(name));
    if (!waits) return change(from, id, group, change_of(request));
    reply(from, id, {.code = Errc::kOverloaded, .message = "the cluster activates its features"});
    return Taken::kYes;
  }
  const std::uint64_t ticket = next_ticket_++;
  name_waiters_[ticket] = {from.ref, id, io_.now_ns() + names::kAnswerMsMax * 1'000'000,
                           /*creates=*/request.change() == wire::MemberChange::AddGroups};
  auto wanted = name_request_of(from, request);
  if (wanted) {
    const bool hides =
        wanted->kind == names::Request::Kind::kFind && wanted->is_visible &&
        !from.guest->rights().on_name(NameKind::kLog, wanted->name, Grant::kAnyRight);
    events_.on_name_request(std::move(*wanted), [this, ticket, hides](names::Answer answer) {
      if (hides && answer.code == Errc::kOk) answer.message = "the user has no right on the name";
      on_name_answer(ticket, std::move(answer));
    });
  } else {
    on_name_answer(ticket, std::move(wanted.error()));
  }
  return Taken::kYes;
}

void MemberRequests::on_name_answer(std::uint64_t ticket, names::Answer answer) {
  const auto waiter = name_waiters_.extract(ticket);
  ClientSession* const to = waiter ? events_.find(waiter.mapped().client) : nullptr;
  if (to == nullptr) return;
  Answer told{.code = answer.code,
              .message = std::move(answer.message),
              .leader = groups_.find(GroupId(0))->raft.leader(),
              .names = std::move(answer.names),
              .has_more_names = answer.has_more};
  if (told.code == Errc::kForbidden && to->guest != nullptr) told.code = to->guest->forbidden;
  if (waiter.mapped().creates && told.code == Errc::kOk)
    told.created = catalogue::Creation{.first = told.names->begin()->first, .count = 1};
  reply(*to, waiter.mapped().request_id, told);
}

/// nullptr: the leader cannot change it now.
std::shared_ptr<const catalogue::Catalogue> MemberRequests::newest_catalogue(group::Group& group) {
  // A leader knows the newest catalogue when an entry of its own term is committed.
  const Index committed = group.raft.commit_index();
  const bool changing = !group.catalogues.empty() && group.catalogues.back().index > committed;
  if (changing || !group.raft.log().has(committed, group.raft.term())) return nullptr;
  auto now = groups_.settle_catalogues(group);
  auto known = cluster_.members();  // newer behind `sluice recover`
  if (now == nullptr || now->revision < known->revision) return known;
  // The answer has the catalogue that the node follows, which takes a new one in the next visit.
  return now->revision > known->revision ? nullptr : now;
}

bool MemberRequests::propose(catalogue::Change change) {
  group::Group& group = *groups_.find(GroupId(0));
  const auto now = group.raft.role() == raft::Role::kLeader ? newest_catalogue(group) : nullptr;
  if (now == nullptr) return false;
  add_facts(change);
  const auto changed = catalogue::apply(cluster_.with_founding(*now), change);
  return changed && changed->catalogue.revision > now->revision &&
         unreachable(*now, changed->catalogue).empty() &&
         groups_.propose_catalogue(group, changed->catalogue).answer ==
             group::Proposed::Answer::kPlaced;
}

Taken MemberRequests::change(ClientSession& from, std::uint64_t request_id, group::Group& group,
                             catalogue::Change change) {
  const auto now = newest_catalogue(group);
  if (now == nullptr) return Taken::kLater;
  if (auto why = change.kind == catalogue::Change::Kind::kJoin ? taken_by(*now, change) : "";
      !why.empty()) {
    // The old process may be ending: the client asks again until its time-out.
    reply(from, request_id, {.code = Errc::kOverloaded, .message = std::move(why)});
    return Taken::kYes;
  }
  add_facts(change);
  const auto changed = changed_by(cluster_.with_founding(*now), change, cluster_.voters().self);
  if (!changed) {
    if (change.kind == catalogue::Change::Kind::kAddGroups && waits_for_deletions(from))
      return Taken::kLater;
    reply(from, request_id, {.code = Errc::kInvalidRequest, .message = changed.error()});
    return Taken::kYes;
  }
  if (takes_last_standbys(from, *now, changed->catalogue)) {
    reply(from, request_id,
          {.code = Errc::kInvalidRequest,
           .message = "the cluster's standbys fill the 6 KiB that a right on a prefix may use: "
                      "'sluice standby forget' removes one"});
    return Taken::kYes;
  }
  from.refusal_ns = 0;
  if (const auto wait = change.kind == catalogue::Change::Kind::kConfigure
                            ? weakening_.check(*now, changed->catalogue, weakening_facts(group))
                            : std::nullopt) {
    // The client asks again until its time-out.
    if (wait->announcement) (void)propose(*wait->announcement);
    reply(from, request_id,
          {.code = Errc::kOverloaded,
           .message = "a weaker fsync policy waits until Kafka's listener has no open transaction; "
                      "'sluice config' names them, and needs no listener"});
    return Taken::kYes;
  }
  const Answer made{.node = changed->node, .created = changed->created};
  if (changed->catalogue.revision == now->revision) {
    if (!change.name.empty()) return look_up(from, request_id, group, made);
    reply(from, request_id, made);
    return Taken::kYes;
  }
  const bool same_voters =
      changed->catalogue.with(catalogue::State::kVoter) == now->with(catalogue::State::kVoter);
  if (auto why = same_voters ? "" : unreachable(*now, changed->catalogue); !why.empty()) {
    // They may be on their way: the client asks again until its time-out.
    reply(from, request_id, {.code = Errc::kOverloaded, .message = std::move(why)});
    return Taken::kYes;
  }
  const group::Proposed proposed = groups_.propose_catalogue(group, changed->catalogue);
  switch (proposed.answer) {
    case group::Proposed::Answer::kPlaced:
      waiters_.push_back({from.ref, request_id, proposed.place.first_index, made});
      return Taken::kYes;
    case group::Proposed::Answer::kLater:
      return Taken::kLater;
    case group::Proposed::Answer::kRefused:
      break;
  }
  reply(from, request_id, {.code = proposed.refusal, .leader = group.raft.leader()});
  return Taken::kYes;
}

Taken MemberRequests::look_up(ClientSession& from, std::uint64_t request_id, group::Group& group,
                              const Answer& answer) {
  constexpr std::size_t kLookupsMax = 4096;
  constexpr std::uint64_t kLookupNsMax = 600'000'000;  // below a client's patience with silence
  if (lookups_.size() >= kLookupsMax) return Taken::kLater;
  lookups_.push_back(
      {from.ref,
       request_id,
       answer,
       group.raft.term(),
       {.question = group.raft.ask_read_index(), .give_up_ns = io_.now_ns() + kLookupNsMax}});
  groups_.mark_dirty(group);
  on_read_index(group);
  return Taken::kYes;
}

void MemberRequests::tick() {
  places_.tick();
  while (!name_waiters_.empty() && name_waiters_.begin()->second.give_up_ns <= io_.now_ns())
    on_name_answer(name_waiters_.begin()->first, {.code = Errc::kTimeout});
  if (!lookups_.empty()) on_read_index(*groups_.find(GroupId(0)));
}

void MemberRequests::on_read_index(const group::Group& group) {
  const raft::Raft& raft = group.raft;
  std::erase_if(lookups_, [&](Lookup& lookup) {
    if (raft.role() != raft::Role::kLeader || raft.term() != lookup.term) {
      lookup.answer = {.code = Errc::kNotLeader, .leader = raft.leader()};
    } else if (!lookup.wait.is_over(raft)) {
      if (io_.now_ns() < lookup.wait.give_up_ns) return false;
      lookup.answer = {.code = Errc::kNotLeader};
    } else if (!cluster_.members()->directory.catalogue_has_names()) {
      lookup.answer = {.code = Errc::kOverloaded};  // the names have just left the catalogue
    }
    if (ClientSession* to = events_.find(lookup.client))
      reply(*to, lookup.request_id, lookup.answer);
    return true;
  });
}

Weakening::Facts MemberRequests::weakening_facts(const group::Group& group) const {
  const auto pointer = group.producers.standing(kAdminProducer, true, kWholeLog);
  return {group.raft.term(), groups_.stamp_ns(), /*has_kafka=*/pointer && pointer->fence};
}

void MemberRequests::add_facts(catalogue::Change& change) const {
  change.groups_now = options_.groups;
  change.groups_configured = cluster_.groups_configured();
  change.now_ns = groups_.stamp_ns();
  change.shards = options_.shards;
  change.shards_fewest = cluster_.shards_fewest();
  change.has_pages = groups_.is_active(kGroupConfig);
  change.limit = cluster_.group_limit();
  change.groups_forgotten = cluster_.groups_forgotten();
  change.may_be_large = groups_.batch_limit().bytes() >= catalogue::kLargeBatchBytesMin;
  change.replicas_most = cluster_.replicas_most();
  change.takes_large_batches = groups_.batch_limit().bytes() >= catalogue::kLargeBatchBytesMin;
  change.deleted = cluster_.deleted_with_names();
  const auto members = cluster_.members();
  const bool is_move = change.kind == catalogue::Change::Kind::kMove;
  for (const catalogue::Member& member : members->members) {
    if (is_move ? !cluster_.reaches_as_listed(member.node) : !cluster_.reaches(member.node))
      change.unreachable.push_back(member.node);
    if (change.kind == catalogue::Change::Kind::kJoin && cluster_.is_elsewhere(member.node))
      change.elsewhere.push_back(member.node);
  }
  // A node with a nearly full disk counts as down, but is the better choice if one is needed.
  if (change.kind != catalogue::Change::Kind::kAddGroups) return;
  for (const NodeId node : cluster_.full_nodes()) change.unreachable.push_back(node);
}

/// A client may create a group as soon as another leader has deleted one. This node hears of the
/// deletion a few ticks later, so a refusal waits for a moment.
bool MemberRequests::waits_for_deletions(ClientSession& from) const {
  constexpr std::uint64_t kWaitNs = 500'000'000;
  if (from.refusal_ns == 0) from.refusal_ns = io_.now_ns() + kWaitNs;
  if (io_.now_ns() < from.refusal_ns) return true;
  from.refusal_ns = 0;
  return false;
}

/// The learner that runs at the address of a new node, for people; empty if there is none. A join
/// takes its place, which would remove a node that somebody uses.
std::string MemberRequests::taken_by(const catalogue::Catalogue& now,
                                     const catalogue::Change& join) const {
  for (const catalogue::Member& member : now.members) {
    const bool is_there = member.state == catalogue::State::kLearner &&
                          member.address == join.address && member.token != join.token;
    if (is_there && cluster_.reaches(member.node) && !cluster_.is_elsewhere(member.node)) {
      return "node " + std::to_string(member.node.value()) + " runs at " + join.address +
             ": stop it first, or name another address";
    }
  }
  return {};
}

/// Why the voters of `next` could not go on alone; empty if they can. A change to voters without a
/// majority would never end, and nobody could take it back. A new voter must be there as well, or a
/// node that lives would lose its vote to one that is dead (S121).
std::string MemberRequests::unreachable(const catalogue::Catalogue& now,
                                        const catalogue::Catalogue& next) const {
  const auto voters = next.with(catalogue::State::kVoter);
  const auto old_voters = now.with(catalogue::State::kVoter);
  for (const NodeId node : voters) {
    const bool is_new = std::ranges::find(old_voters, node) == old_voters.end();
    if (is_new && !cluster_.reaches(node)) {
      return "node " + std::to_string(node.value()) + " cannot be reached: start it first";
    }
  }
  std::size_t there = 0;
  std::string missing;
  for (const NodeId node : voters) {
    if (cluster_.reaches(node)) {
      ++there;
    } else {
      missing += (missing.empty() ? "" : ", ") + std::to_string(node.value());
    }
  }
  if (there > voters.size() / 2) return {};
  return "only " + std::to_string(there) + " of the " + std::to_string(voters.size()) +
         " nodes that would vote can be reached: start node " + missing + " first";
}

void MemberRequests::on_committed(const group::Group& group) {
  if (group.id != GroupId(0)) return;
  std::erase_if(waiters_, [&](const Waiter& waiter) {
    if (waiter.index > group.raft.commit_index()) return false;
    if (ClientSession* to = events_.find(waiter.client)) {
      reply(*to, waiter.request_id, waiter.answer);
    }
    return true;
  });
}

void MemberRequests::on_truncated(const group::Group& group, Index from) {
  if (group.id != GroupId(0)) return;
  std::erase_if(waiters_, [&](const Waiter& waiter) {
    if (waiter.index < from) return false;
    if (ClientSession* to = events_.find(waiter.client)) {
      reply(*to, waiter.request_id, {.code = Errc::kLeadershipLost, .leader = group.raft.leader()});
    }
    return true;
  });
}

void MemberRequests::reply(ClientSession& to, std::uint64_t request_id, const Answer& answer) {
  if (to.guest != nullptr) to.guest->on_answer(request_id, answer.code);
  send(to, request_id, answer);
}

void MemberRequests::send(ClientSession& to, std::uint64_t request_id, const Answer& answer) {
  const auto members = cluster_.members();
  catalogue::Catalogue told = cluster_.with_founding(*members);
  if (told.directory.state != DirectoryState::kRestored) {
    for (const GroupId deleted : cluster_.deleted_with_names()) told.names.erase(deleted);
  }
  std::erase_if(told.names, [&](const auto& named) {
    return to.guest != nullptr &&
           !access::allows(to.guest->rights(), access::Act::kGroupStatus, named.first);
  });
  std::erase_if(told.standbys, [&](const Standby& standby) {
    constexpr std::uint32_t kSees = Grant::kRead | Grant::kTrim | Grant::kStatus;
    return to.guest != nullptr && !to.guest->rights().on_all(kSees) &&
           !to.guest->rights().on_name(NameKind::kLog, standby.prefix, kSees);
  });
  const bool has_own_field = answer.names && has_all(to.features, kGroupConfig);
  if (answer.names && !has_own_field) {
    told.names = names_for_older_client(*answer.names);
    told.is_large |= !told.names.empty();
  }
  if (!has_all(to.features, kPlacement)) told = catalogue::for_older_client(std::move(told));
  const auto bytes = catalogue::encode(told);
  // Older clients take the groups before this number for their own, also if others came since.
  const std::uint32_t groups = answer.created
                                   ? answer.created->first.value() + answer.created->count
                                   : std::max(options_.groups, members->groups);
  envelope_.Clear();
  const auto message = envelope_.CreateString(answer.message);
  const auto encoded =
      envelope_.CreateVector(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  const auto named = has_own_field ? envelope_.CreateString(encode_names(*answer.names)) : 0;
  envelope_.Finish(wire::CreateClientMembersReply(
      envelope_, request_id, static_cast<std::uint16_t>(answer.code), answer.leader.value(),
      message, answer.node.value(), options_.shards, groups, encoded, cluster_.features().active,
      answer.created ? answer.created->first.value() : 0, named, answer.has_more_names));
  net::stage_frame(to.connection.out(), FrameKind::kClientMembersReply, envelope_, 0);
}

}  // namespace sluice::serving
