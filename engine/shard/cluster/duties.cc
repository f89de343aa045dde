#include "engine/shard/cluster/duties.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/access/node_access.h"

namespace sluice::shard {
namespace {

std::string copy_without_peers(const Config& config) {
  return "data directory " + config.data_dir +
         " is an old copy from the time when this node was the only member, so it cannot catch up. "
         "Appends that it has acknowledged as a copy are not in the cluster. Start the node with "
         "its newest directory, or replace it: --join with an empty one, and 'sluice member "
         "replace'. If all other nodes are permanently lost, use 'sluice recover'";
}

}  // namespace

Duties::Duties(const Parts& parts, const storage::CopiesFile& copies)
    : io_(parts.io),
      options_(parts.options),
      commit_(parts.commit),
      groups_(parts.groups),
      group_maker_(parts.group_maker),
      reporter_(parts.reporter),
      directories_(parts.directories),
      members_(parts.members),
      requests_(parts.requests),
      upkeep_(parts.upkeep),
      events_(parts.events),
      stopping_(parts.stopping),
      tuning_(io_, options_, parts.run_mark, commit_, groups_, reporter_),
      admission_(io_, options_, members_, groups_, commit_, parts.sessions, reporter_, *this),
      upgrade_(io_, options_, members_, directories_, parts.sessions, reporter_),
      deletions_(io_, options_, members_, groups_, parts.sessions),
      leadership_({.members = members_.voters(),
                   .spread = options_.config.spread_leaders,
                   .certificates = &certificates_},
                  groups_),
      reports_(io_, options_, members_, groups_, reporter_,
               [this](GroupId id, bool has_new_stamp) { on_report(id, has_new_stamp); }),
      orders_(io_, options_, members_, groups_, fitness_, parts.sessions, reporter_),
      auto_membership_(io_, options_, members_, groups_, parts.requests, orders_, reporter_),
      copies_(io_, options_, groups_, commit_, upkeep_, reporter_, events_, copies) {}

void Duties::tick_before_groups(std::uint64_t passed_ticks, bool is_new_second) {
  admission_.tick(passed_ticks);
  // A copy's own catalogue gave the first answer. By a newer one, its vote may be needed.
  const bool is_copy = upkeep_.rejoins() && admission_.is_behind();
  if (is_copy && copy_abstains_ && !doubt_.copy_abstains()) let_copy_vote();
  look_at_doubt(passed_ticks);
  if (!stopping_ && tuning_.tick()) look_at_members();
  if (std::exchange(wakes_leaders_, false)) wake_leaders();
  if (stopping_) return;
  if (is_new_second) {
    look_at_clocks();
    compare_disks();
  }
  end_age_pause();
  if (io_.now_ns() >= next_certificate_ns_) look_at_certificate();
}

void Duties::tick_after_groups() {
  const std::uint64_t now = io_.now_ns();
  departure_.look();
  fitness_.tick({.stops = leadership_.hands_over() || stopping_,
                 .disk_hangs = disk_pace_.is_hung(),
                 .disk_is_full = commit_.full(),
                 .disk_is_slow = slow_disk_.is_slow(),
                 .awaits_relief = departure_.awaits_relief()});
  // On slow disks, a transfer that only spreads the leaders would stop a group for seconds.
  const bool disk_ails =
      commit_.blocked() || disk_pace_.is_slow() || !fitness_of(fitness_.of_shard()).may_lead;
  if (!leadership_.hands_over()) leadership_.spread(now, disk_ails);
  look_at_own_claim();
  if (!leadership_.hands_over()) leadership_.follow_claims(now, disk_ails);
  members_.tick();
  scout_.tick();
  // This closes the connections of another cluster, which must hear none of the following news.
  events_.tell_identity();
  events_.for_each_peer([this](replication::PeerSession& to) { fitness_.tell(to); });
  upgrade_.tick();
  if (!stopping_ && deletions_.tick()) events_.forget_groups();
  if (!stopping_) tick_placement();
}

void Duties::let_groups_go() {
  leadership_.let_groups_go();
  reports_.let_groups_go();
}

void Duties::on_wake(bool is_to_stop) {
  if (!is_to_stop) return departure_.look();
  options_.node->vitals.set_asked_to_stop();
  options_.node->vitals.allow_stop();
  leadership_.begin_hand_over(io_.now_ns());
}

void Duties::stop() {
  fitness_.stop();
  upgrade_.stop();
  admission_.stop();
  scout_.stop();
}

// --- logs in doubt -------------------------------------------------------------------------------

/// A leader at rest sends nothing until it has dialled again. So its connection has to end, but not
/// here, where one may be in the middle of its hello.
void Duties::on_rolled_back() {
  doubt_groups(/*is_lost=*/true);
  directories_.set_forgetful(true);
  wakes_leaders_ = true;
}

void Duties::wake_leaders() {
  // A node hears of newer members only from those that it dials.
  if (members_.links().all().empty()) events_.fail(copy_without_peers(options_.config));
  for (const auto& link : members_.links().all()) events_.close_connections_of(link->peer());
}

void Duties::doubt_groups(bool is_lost) {
  copy_abstains_ = is_lost && doubt_.copy_abstains();
  group_maker_.doubt(copy_abstains_);
  for (const auto& group : groups_.all()) {
    const bool abstain = copy_abstains_ || (group_maker_.is_cut() && group->raft.abstains());
    group->raft.doubt(abstain);
    if (group->tier != group::Tier::kIdle) groups_.note_awake(*group);
    groups_.mark_dirty_unless_idle(*group);
  }
  upkeep_.begin_rejoin(is_lost);
  look_at_doubt(/*passed_ticks=*/0);
  copies_.judge_all_again();
}

/// The terms are not asked for again: that would wait for a removed voter, which no group can drop
/// while this node takes no message.
void Duties::let_copy_vote() {
  copy_abstains_ = false;
  group_maker_.doubt(/*abstain=*/false);
  if (group_maker_.is_cut()) return;
  for (const auto& group : groups_.all()) group->raft.end_abstention();
  groups_.activity().add_news();
}

void Duties::look_at_doubt(std::uint64_t passed_ticks) {
  const auto reaches = [this](NodeId voter) { return members_.reaches(voter); };
  const auto groups = groups_.all();
  Doubt::Facts facts{.rejoins = upkeep_.rejoins(), .is_copy = admission_.is_behind()};
  facts.may_elect = facts.rejoins && members_.is_admitted() && !groups.empty() &&
                    !groups.front()->raft.awaits_term_bound() &&
                    std::ranges::all_of(members_.voters().voters, reaches);
  if (!doubt_.tick(facts, passed_ticks)) return;
  for (const auto& group : groups) tell_suspicion(*group);
  groups_.activity().add_news();
}

void Duties::tell_suspicion(group::Group& group) {
  group.raft.on_suspicion(doubt_.suspicion(), groups_.whereabouts().reports.contains(group.id));
}

// --- clocks, disks, certificates and claims ------------------------------------------------------

void Duties::on_clock(NodeId peer, std::uint64_t wall_ns) {
  clock_.hear(peer, wall_ns, io_.boot_ns());
  look_at_clocks();
}

void Duties::look_at_clocks() {
  clock_.set_pauses(members_.catalogue()->age_pauses);
  clock_.look(members_.voters().voters, io_.wall_ns(), io_.boot_ns());
  groups_.set_stamp_offset(clock_.stamp_offset_ns());
  if (clock_.is_known()) reporter_.see_clock(clock_.error_ns());
}

/// The pause of a restore lasts until the cluster runs, and a majority agrees on the time. If those
/// clocks were far ahead, it ends again when they are set.
void Duties::end_age_pause() {
  if (options_.shard != ShardId(0) || options_.config.recover_alone || !clock_.is_known()) return;
  if (members_.catalogue()->age_pauses.lasts_beyond(groups_.stamp_ns(),
                                                    upkeep::ClusterClock::kErrorNsMax))
    (void)requests_.propose({.kind = catalogue::Change::Kind::kEndAgePause});
}

void Duties::compare_disks() {
  if (options_.node->placement.is_used()) {
    // The voters of group 0 may share no group that this node leads.
    std::vector<NodeId> nodes = slow_disk_.heard();
    nodes.push_back(options_.identity.node);
    slow_disk_.look(commit_.counters(), nodes);
  } else {
    slow_disk_.look(commit_.counters(), members_.voters().voters);
  }
  events_.for_each_peer(
      [this](replication::PeerSession& to) { to.write_us = slow_disk_.write_us(); });
  leadership_.relieve(slow_disk_);
}

void Duties::look_at_certificate() {
  constexpr std::uint64_t kSecondNs = 1'000'000'000;
  next_certificate_ns_ = io_.now_ns() + kSecondNs;
  const tls::Context* const context = options_.access.node->certificates();
  if (context == nullptr) return;
  const auto own = context->loaded();
  auto news = certificates_.look({own->warns_s, own->expires_s}, io_.wall_ns() / kSecondNs);
  if (news && options_.shard == ShardId(0)) reporter_.tell_now(std::move(*news));
  events_.tell_certificate(own->expires_s);
  members_.set_expired(certificates_.expired_nodes(options_.identity.node));
  leadership_.leave_if_expired();
}

void Duties::look_at_own_claim() {
  const ListenerBoard& board = options_.node->listeners;
  const std::uint64_t revision = board.claim_revision();
  if (std::exchange(claim_revision_, revision) == revision) return;
  groups_.claims().set(options_.identity.node, board.claimed());
  leadership_.set_unspread(board.unspread());
  events_.tell_claim();
  look_at_members();
}

// --- members and links ---------------------------------------------------------------------------

void Duties::look_at_members() {
  const NodeId self = options_.identity.node;
  const catalogue::Catalogue& members = *members_.catalogue();
  group::BatchLimit& limit = groups_.batch_limit();
  const std::uint32_t before = limit.bytes();
  limit.update([&](NodeId node) {
    return node != self && members.find(node) != nullptr && !members.was_removed(node);
  });
  if (limit.bytes() != before && !stopping_) {
    events_.tell_members();  // its welcome tells each client the limit
    if (options_.shard == ShardId(0)) reporter_.on_batch_limit(limit.bytes(), limit.smallest());
  }
  ListenerBoard::Cluster cluster{.members = members_.catalogue(),
                                 .batch_bytes_max = limit.bytes(),
                                 .claims = groups_.claims(),
                                 .fsync = tuning_.fsync()};
  for (const catalogue::Member& member : members.members) {
    if (members_.reaches(member.node)) cluster.connected.push_back(member.node);
  }
  options_.node->listeners.tell(options_.shard, std::move(cluster));
}

void Duties::on_members() {
  arrival_.look_for_successor();
  std::erase_if(unlisted_, [this](NodeId node) { return members_.catalogue()->was_removed(node); });
  doubt_.on_members();
  look_at_doubt(/*passed_ticks=*/0);
  if (!stopping_) tuning_.follow(members_.catalogue());
  look_at_members();
  events_.tell_members();
  // The file `access` can be ahead of the catalogue.
  const access::NodeAccess& node = *options_.access.node;
  const std::string why =
      node.problem_with(std::max(members_.catalogue()->access, node.policy()->state.mark));
  if (!why.empty()) events_.fail(why);
}

void Duties::on_link_up(NodeId peer, replication::Lane lane) {
  disk_pace_.hear(peer, lane, {});
  slow_disk_.hear(peer, 0);        // its place is made here, and not among the answers
  groups_.claims().set(peer, {});  // it names its claim on each new connection
  fitness_.forget(peer);
  look_at_members();
  // While the link was down, welcomes have named the listed address.
  const bool is_unlisted = members_.links().unlisted().contains(peer);
  const bool was_unlisted = unlisted_.erase(peer) != 0;
  if (is_unlisted) unlisted_.insert(peer);
  if ((is_unlisted || was_unlisted) && !stopping_) events_.tell_members();
}

void Duties::on_link_down(NodeId peer, replication::Lane lane) {
  clock_.forget(peer);
  disk_pace_.on_link_down(peer, lane);
  reports_.on_link_down(peer, lane);
  const auto is_up = [](const replication::PeerLink& link) { return link.up(); };
  if (!members_.links().any_to(peer, is_up)) {
    certificates_.hear(peer, 0);
    fitness_.forget(peer);
    groups_.claims().set(peer, {});
  }
  look_at_members();
  slow_disk_.hear(peer, 0);
}

void Duties::on_released(NodeId peer, replication::Lane lane,
                         std::span<const std::uint8_t> groups) {
  const group::DeletedGroups& deleted = groups_.deleted();
  std::vector<GroupId> kept;
  for (GroupId id = deleted.next_kept(GroupId(0)); id.value() < groups_.made_below();
       id = deleted.next_kept(GroupId(id.value() + 1)))
    kept.push_back(id);
  if (release_.hear(peer, lane, groups, kept)) members_.leave();
}

bool Duties::hear(NodeId peer, replication::Lane lane, const wire::PeerMessages& messages) {
  if (const wire::FlushTimes* const times = messages.flushes())
    disk_pace_.hear(peer, lane, {times->flush_ms(), times->wait_ms()});
  if (messages.write_us() != 0) slow_disk_.hear(peer, messages.write_us());
  if (messages.append_replies() == nullptr && !hear_news(peer, messages)) return false;
  if (messages.features() != nullptr) upgrade_.hear(peer, *messages.features());
  if (messages.deleted() != nullptr && !deletions_.hear(messages)) return false;
  return members_.hear(messages);
}

/// These come in frames of their own.
bool Duties::hear_news(NodeId peer, const wire::PeerMessages& messages) {
  if (!reports_.hear(messages) || !orders_.hear(peer, messages)) return false;
  if (messages.certificate_end_s() != 0) certificates_.hear(peer, messages.certificate_end_s());
  if (messages.vitals() != 0) fitness_.hear(peer, messages.vitals());
  if (messages.incarnation() != nullptr) admission_.witness(peer, *messages.incarnation());
  if (const auto* const claimed = messages.claimed()) {
    group::GroupBounds bounds(claimed->begin(), claimed->end());
    if (!group::are_bounds(bounds)) return false;
    groups_.claims().set(peer, std::move(bounds));
    look_at_members();
  }
  return true;
}

// --- placed groups (engine/placement/README.md) --------------------------------------------------

void Duties::tick_placement() {
  const bool has_placed = options_.node->placement.is_used();
  if (!has_placed) copies_.reserve_in_time();
  if (!members_.is_admitted()) return;
  if (has_placed) reports_.tick();
  arrival_.tick();
  auto_membership_.tick();
  if (has_placed || auto_membership_.is_on()) orders_.tick();
  if (!has_placed) return;
  events_.for_each_peer([this](replication::PeerSession& to) { reports_.tell(to); });
  copies_.tick();
}

void Duties::on_report(GroupId id, bool has_new_stamp) {
  events_.on_report(id);
  if (!has_new_stamp) return;
  copies_.on_report(id);
  members_.on_report();
  // The next leader may never speak to a follower that rests under an older one.
  group::Group* const group = groups_.find(id);
  if (group == nullptr || group->raft.term() >= groups_.whereabouts().report_of(id).stamp.term)
    return;
  groups_.activity().visit(*group);
  group->raft.on_node_silent(group->raft.leader(), 0);
  groups_.mark_dirty(*group);
}

}  // namespace sluice::shard
