// AccessKeeper: the steps of a change, on the leader of group 0.

#include "engine/access/changes.h"
#include "engine/access/node_access.h"
#include "engine/shard/inbound/access_keeper.h"
#include "engine/tls/scram.h"

namespace sluice::shard {
namespace {

/// An offer whose client has not asked for so long makes way for another one.
constexpr std::uint64_t kOfferNsMax = 300'000'000;
constexpr std::uint64_t kRedialNs = 2'000'000'000;

/// The first member for which `holds` is false: "node 3". Empty: there is none.
std::string first_without(const catalogue::Catalogue& catalogue, const auto& holds) {
  for (const catalogue::Member& member : catalogue.members) {
    if (member.state != catalogue::State::kRemoved && !holds(member.node)) {
      return "node " + std::to_string(member.node.value());
    }
  }
  return {};
}

}  // namespace

/// Group 0, if this node leads it, and knows of every offer that is or can be committed.
group::Group* AccessKeeper::ready_group() {
  group::Group* const group = groups_.find(GroupId(0));
  if (group == nullptr || group->raft.role() != raft::Role::kLeader) return nullptr;
  const Index committed = group->raft.commit_index();
  if (!group->raft.log().has(committed, group->raft.term())) return nullptr;
  const bool is_changing =
      !group->catalogues.empty() &&
      group->catalogues.back().catalogue->revision > members_.catalogue()->revision;
  users_.on_committed(members_.catalogue()->access);
  return is_changing || users_.is_behind() ? nullptr : group;
}

AccessKeeper::Answer AccessKeeper::step(const std::optional<access::Change>& change,
                                        const access::Proof& by) {
  const raft::Raft& raft = groups_.find(GroupId(0))->raft;
  if (raft.role() != raft::Role::kLeader)
    return {.code = Errc::kNotLeader, .leader = raft.leader()};
  group::Group* const group = ready_group();
  // The client's right was checked against the published state.
  if (group == nullptr || published_ != std::pair(state().mark, true)) {
    return {Errc::kTimeout, "the leader waits for a majority of the nodes"};
  }
  if (!change) return {};
  auto next = access::apply(state(), *change, by, io_.wall_ns() / 1'000'000'000);
  if (!next) return {Errc::kInvalidRequest, next.error()};
  const auto has_logs = [](const access::User& user) {
    return std::ranges::count(user.name_grants, NameKind::kLog, &NameGrant::kind) > 0;
  };
  if (!groups_.is_active(kGroupConfig) && std::ranges::any_of(next->users, has_logs)) {
    if (serving::why_inactive(members_) == Errc::kOverloaded)
      return {Errc::kOverloaded, "the cluster is activating its features"};
    return {Errc::kVersionInactive, "rights on the names of logs need 'sluice upgrade' first"};
  }
  const bool is_of_mode = change->kind == AccessChangeKind::kMode;
  if (*next == state()) return wait_for_nodes(is_of_mode && !state().mark.is_open());
  if (auto why = is_of_mode ? why_not_all_use_tls() : ""; !why.empty()) {
    return {.code = Errc::kOverloaded, .message = why, .may_wait = false};
  }
  if (auto refusal = is_of_mode ? refusal_of(next->mark.mode) : std::nullopt) return *refusal;
  return offer(*group, std::move(*next), change->token);
}

/// A member that does not permit the mode would stop. One that has not spoken yet does so before
/// its copy of the offer counts.
std::optional<AccessKeeper::Answer> AccessKeeper::refusal_of(AccessMode mode) const {
  NodeId last;
  const std::string node = first_without(*members_.catalogue(), [&](NodeId id) {
    last = id;
    if (id == options_.identity.node) return options_.access.node->exposure().permits(mode);
    return !loosest_modes_.contains(id) || mode >= loosest_modes_.at(id);
  });
  if (node.empty()) return std::nullopt;
  // The word of a peer that has just restarted may still be on its way.
  const bool may_be_stale = members_.links().any_to(last, [this](replication::PeerLink& link) {
    return link.up() && io_.now_ns() < link.connection()->opened_ns() + kRedialNs;
  });
  return Answer{.code = may_be_stale ? Errc::kOverloaded : Errc::kInvalidRequest,
                .message = node + " runs without --open: restart all nodes with that option " +
                           "before the mode changes to " + std::string(mode_name(mode)),
                .may_wait = false};
}

/// A node that missed a change of the mode would stay open.
std::string AccessKeeper::why_not_all_use_tls() {
  const auto uses_tls = [](replication::PeerLink& link) {
    return link.up() && link.connection()->tls() != nullptr;
  };
  NodeId last;
  const std::string node = first_without(*members_.catalogue(), [&](NodeId id) {
    last = id;
    return id == options_.identity.node || members_.links().all_to(id, uses_tls);
  });
  if (node.empty()) return {};
  for (const auto& link : members_.links().all()) {
    if (link->peer() != last || !link->up() || uses_tls(*link)) continue;
    // The peer's certificate may have been mended since.
    if (io_.now_ns() > link->connection()->opened_ns() + kRedialNs) link->dial_anew();
  }
  return node + " is not connected with TLS: the mode changes when all members run with --tls-dir";
}

AccessKeeper::Answer AccessKeeper::offer(group::Group& group, access::State next,
                                         std::uint64_t token) {
  const std::uint64_t term = group.raft.term().value();
  const bool has_offer = offered_.term == term && offered_ == users_.held().offer.mark;
  const bool is_of_mode = next.mark.mode != state().mark.mode;
  if (!has_offer || offered_token_ != token) {
    if (has_offer && io_.now_ns() < offer_wanted_ns_ + kOfferNsMax) {
      return {Errc::kOverloaded, "another change is under way"};
    }
    offered_ = next.mark = {state().mark.revision + 1, term, offered_.attempt + 1,
                            options_.access.node->origin(), next.mark.mode};
    offered_token_ = token;
    if (!next.mark.is_open()) {
      if (next.secret == access::Key{}) tls::fill_random(next.secret);
      if (next.tokens.size() == access::kTokensMax) next.tokens.erase(next.tokens.begin());
      next.tokens.push_back(token);
    }
    users_.offer(std::move(next));
    advance();
  }
  offer_wanted_ns_ = io_.now_ns();
  if (offered_ != users_.held().offer.mark) return {Errc::kNotLeader};
  const std::string lacking =
      first_without(*members_.catalogue(), [&](NodeId node) { return users_.has_offer(node); });
  // While members change, the voters that leave may still decide.
  const raft::Configuration& now = group.raft.configuration().configuration;
  const auto has_it = [&](const std::vector<NodeId>& voters) {
    return voters.empty() || users_.majority(voters, &access::Register::has_offer);
  };
  const bool is_stored =
      has_it(members_.voters().voters) && has_it(now.voters) && has_it(now.outgoing);
  if (is_stored && (lacking.empty() || !is_of_mode)) return propose(group, offered_);
  return {Errc::kOverloaded, (lacking.empty() ? "a removed node" : lacking) +
                                 " has not stored the change: it is down, or its disk is full"};
}

AccessKeeper::Answer AccessKeeper::propose(group::Group& group, const AccessMark& mark) {
  const auto next = catalogue::with_access(*members_.catalogue(), mark);
  if (!next) return {Errc::kInvalidRequest, next.error()};
  (void)groups_.propose_catalogue(group, *next);  // if it finds no room, the next step tries again
  return {Errc::kTimeout, "the change is not committed yet"};
}

AccessKeeper::Answer AccessKeeper::wait_for_nodes(bool for_all) const {
  if (state().mark.revision == 0) return {};
  const std::string node = first_without(*members_.catalogue(), [&](NodeId id) {
    return users_.has_current(id) || (!for_all && !members_.reaches(id));
  });
  if (node.empty() && users_.majority(members_.voters().voters, &access::Register::has_current)) {
    return {};
  }
  return {Errc::kTimeout, "the change is made, but " + (node.empty() ? "a majority" : node) +
                              " has not confirmed it yet"};
}

}  // namespace sluice::shard
