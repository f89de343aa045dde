#include "engine/shard/shard.h"

#include <algorithm>
#include <utility>

#include "engine/access/node_access.h"
#include "engine/replication/outbox.h"
#include "engine/shard/inbound/gate.h"

namespace sluice::shard {
namespace {

constexpr std::uint64_t kStopNsMax = 3'000'000'000;
/// A reader of a follower may pause for so long, and still gets each commit as early as possible.
constexpr std::uint64_t kReaderPauseNs = 10'000'000'000;
/// A state machine counts as a reader only so long after its group had uncommitted entries. So an
/// idle one costs the shard's other groups no frames.
constexpr std::uint64_t kStateReaderNs = 200'000'000;
/// A shard is crowded if so many groups are awake, and so many batches come in a tick.
constexpr std::uint64_t kCrowdedGroups = 128;

std::string copy_without_peers(const Config& config) {
  return "data directory " + config.data_dir +
         " is an old copy from the time when this node was the only member, so it cannot catch up. "
         "Appends that it has acknowledged as a copy are not in the cluster. Start the node with "
         "its newest directory, or replace it: --join with an empty one, and 'sluice member "
         "replace'. If all other nodes are permanently lost, use 'sluice recover'";
}

}  // namespace

// --- the loop --------------------------------------------------------------------------------

void Shard::run() {
  while (!stopped_) step();
  end();
}

void Shard::step() {
  if (local_clients_.has_ports() || states_.has_ports()) {
    mailbox_->doze();
    // What came before we said so rang for nobody.
    if (local_clients_.has_work() || (states_.has_ports() && states_.is_called())) mailbox_->ring();
  }
  io_.run_once();
  mailbox_->rouse();
  keep_time();
  settle();
}

void Shard::settle() {
  const bool leaves = leadership_.hands_over() && !stopping_;
  if (leaves && leadership_.hand_over(io_.now_ns(), client_requests_.appends().redirected_ns())) {
    begin_stop();
  }
  members_.do_due_work();
  resume_stalled();
  groups_.do_due_work();
  groups_.move_old_states();
  peer_directories_.write_due_records();
  // Looking after a group may make another one dirty or the same again (a commit that applies a
  // trim); the list takes what comes.
  local_clients_.take_batches();
  visit_groups();
  // The clients of this thread go on at once: what they append now leaves in this very loop. A
  // second turn brings the reads that the first one asked for. No more, for a client that answers
  // each refusal with another append would keep us here.
  for (int turns = 0; turns < 2 && local_clients_.turn(); ++turns) {
    local_clients_.take_batches();
    visit_groups();
  }
  if (states_.has_ports()) {
    states_.turn();
    visit_groups();
  }
  for (const auto& link : members_.links().all()) link->pump();
  if (stopping_) commit_.sync_now();
  commit_.pump();
  connections_.flush();
  connections_.sweep();
  upkeep_.settle();
  if (stopping_ && may_end()) take_leave();
}

/// Room comes in small portions: peers first, then everybody in turn. The clients of this process
/// are one more: before the sockets every other time, behind them (in settle()) otherwise.
void Shard::resume_stalled() {
  if (!std::exchange(resume_, false)) return;
  client_requests_.appends().resume();
  local_clients_.resume();
  for (const auto& link : members_.links().all()) {
    net::Connection* connection = link->connection();
    if (connection != nullptr && connection->stalled()) connection->resume();
  }
  connections_.resume_peers();
  if (std::exchange(local_first_, !local_first_)) local_clients_.take_batches();
  connections_.resume_clients();
}

/// Requests that wait to hear who leads a group go on in the very loop that knows it.
void Shard::visit_groups() {
  const auto visit = [this](group::Group& group) { look_after(group); };
  groups_.drain_dirty(visit);
  while (std::exchange(leader_known_, false)) {
    resume_ = true;
    resume_stalled();
    local_clients_.take_batches();
    groups_.drain_dirty(visit);
  }
}

/// Measured with 10,000 groups and the default of `many_groups`: 16 groups stay in the cache.
void Shard::allow_early_visits() {
  groups_.set_early_visits({.count = std::max(options_.many_groups / 4, 1u),
                            .accepts = [this](group::Group& group) { return is_routine(group); },
                            .visit = [this](group::Group& group) { look_after(group); }});
}

/// True if look_after() only queues messages and the results of appends. It then writes no record,
/// sends nothing, and changes no log, link or list of groups. So it may run inside of any loop.
bool Shard::is_routine(group::Group& group) {
  raft::Raft& raft = group.raft;
  const raft::Outbox& outbox = raft.outbox();
  const bool writes = outbox.hard_state_changed || group.hard_state_due || raft.noop_due() ||
                      raft.configuration_due() != nullptr;
  const bool trims =
      !group.pending_trims.empty() || raft.leader_begins_at() != Index{} || group.deleted;
  const bool changes_members = outbox.members_changed || group.id == GroupId(0);
  const bool changes_leader =
      raft.role() != group.role_seen || raft.between_leaders() || group.leader_awaited;
  return !writes && !trims && !changes_members && !changes_leader && !stopping_ &&
         client_requests_.has_only_appends(group);
}

/// A new step here that does more than to fill a queue needs a condition in is_routine().
void Shard::look_after(group::Group& group) {
  raft::Raft& raft = group.raft;
  client_requests_.ask_read_index(group);
  raft::Outbox& outbox = raft.outbox();
  if (outbox.hard_state_changed) {
    group.hard_state_due = true;
    outbox.hard_state_changed = false;
    report_leader(group);
    groups_.note_awake(group);  // a tick tells the other parts of the new term
  }
  if (group.hard_state_due) groups_.write_hard_state(group);
  if (raft.noop_due()) report_election(group);
  if (raft.noop_due()) groups_.propose_noop(group);
  if (raft.configuration_due() != nullptr) groups_.propose_configuration(group);
  if (outbox.members_changed) members_.on_configuration(group);
  const auto links = members_.links().all();
  const bool leads = raft.role() == raft::Role::kLeader;
  if (!leads && group.has_waiters && group.role_seen != raft::Role::kLeader) {
    readers_until_ns_ = io_.now_ns() + kReaderPauseNs;
  }
  if (!leads && states_.has_ports() && raft.commit_index() < raft.log().last_index() &&
      states_.may_read(group.id)) {
    readers_until_ns_ = std::max(readers_until_ns_, io_.now_ns() + kStateReaderNs);
  }
  if (!outbox.empty()) {
    const bool has_readers = io_.now_ns() < readers_until_ns_;
    replication::queue_messages(group, links, *this, commit_.full(), has_readers);
    outbox.clear();
  }
  if (leads) replication::queue_entries(group, links);

  if (!group.pending_trims.empty() || raft.leader_begins_at() != Index{} || group.deleted) {
    groups_.apply_trims(group);
  }
  if (!group.catalogues.empty()) members_.follow(group);
  client_requests_.on_progress(group);
  local_clients_.on_progress(group);
  if (group.leader_awaited && !raft.between_leaders()) {
    group.leader_awaited = false;
    leader_known_ = true;
  }
  if (!raft.at_rest()) {
    groups_.note_busy(group);
  } else if (!leads) {
    groups_.note_resting(group);
  }
}

// --- the time --------------------------------------------------------------------------------

void Shard::keep_time() {
  if (stopped_) return;
  const std::uint64_t now = io_.now_ns();
  tick_pace_.set_lazy(ticks_may_be_rare());
  if (const std::uint64_t passed = tick_pace_.on_round(now); passed > 0) on_tick(passed);
  if (!tick_.pending()) {
    io_.timer(tick_, tick_pace_.set_timer(now, ticks_may_be_late()));
  } else if (tick_pace_.timer_is_late() && !ticks_may_be_late()) {
    io_.cancel(tick_);
  }
}

/// Ticks tell followers of commits, and time the election after a leader's process has ended.
bool Shard::ticks_may_be_late() const {
  const auto is_calm = [](const auto& link) { return link->up() && !link->has_readers(); };
  return !stopping_ && !leadership_.hands_over() &&
         std::ranges::all_of(members_.links().all(), is_calm);
}

bool Shard::ticks_may_be_rare() const {
  constexpr std::size_t kLinksMin = 16;
  constexpr std::uint32_t kHeartbeatTicksMin = 20;
  return members_.links().all().size() >= kLinksMin && commit_.resting() &&
         options_.config.heartbeat_ms >= kHeartbeatTicksMin * options_.config.tick_ms &&
         ticks_may_be_late();
}

void Shard::on_tick(std::uint64_t passed) {
  const std::uint64_t now = io_.now_ns();
  if (reporter_.due(now)) report_states(now);
  watch_disk(passed);
  admission_.tick(passed);
  // A copy's own catalogue gave the first answer. By a newer one, its vote may be needed.
  const bool is_copy = upkeep_.rejoins() && admission_.is_behind();
  if (is_copy && copy_abstains_ && !doubt_.copy_abstains()) let_copy_vote();
  look_at_doubt(passed);
  if (!stopping_ && tuning_.tick()) look_at_members();
  if (std::exchange(wakes_leaders_, false)) {
    // A node hears of newer members only from those that it dials.
    if (members_.links().all().empty()) fail(copy_without_peers(options_.config));
    for (const auto& link : members_.links().all()) connections_.close_those_of(link->peer());
  }
  constexpr std::uint64_t kExpiryPauseNs = 1'000'000'000;
  const bool expires = now >= next_expiry_ns_ && takes_part() && !stopping_;
  if (expires) {
    next_expiry_ns_ = now + kExpiryPauseNs;
    look_at_clocks();
    compare_disks();
    if (commit_.full() && options_.on_full_disk) options_.on_full_disk();
  }
  if (takes_part() && !stopping_) connections_.close_lost();
  if (gate_ && now >= next_certificate_ns_ && !stopping_) look_at_certificate(now);
  look_at_backlogs();
  look_at_load();
  bool unproven = false;
  groups_.tick_awake([&](group::Group& group) {
    const bool stays_awake = tick(group, passed);
    unproven |= group.raft.unproven();
    local_clients_.on_progress(group);
    return stays_awake;
  });
  backlogs_.clear();
  if (expires || (expiry_.log_has_grown() && takes_part() && !stopping_)) expiry_.look_at_active();
  if (!unproven) run_mark_->note_proven();
  const bool disk_ails = commit_.blocked() || commit_.full() || slow_disk_.is_slow();
  if (!leadership_.hands_over()) leadership_.spread(now, disk_ails);
  look_at_own_claim();
  if (!leadership_.hands_over()) leadership_.follow_claims(now, disk_ails);
  members_.tick();
  hellos_.tell_identity(connections_);
  upgrade_.tick();
  if (!stopping_ && deletions_.tick()) forget_groups();
  if (!stopping_) tick_placement();
  if (expires) expiry_.look_at_resting();
  groups_.wake_some_trims();
  commit_.tick();
  cleaner_.expect_trims(states_.compacting_bytes());
  cleaner_.tick();
  upkeep_.tick();
  client_requests_.tick();
  local_clients_.tick();
  states_.tick();
  if (gate_) gate_->tick(connections_);
  for (const auto& link : members_.links().all()) link->tick();
  connections_.cut_off_slow_readers(members_.links().all());
  connections_.tick(static_cast<std::uint32_t>(passed));
  resume_ = true;
}

/// A disk is blocked for a moment whenever it is slow. Groups at rest hear of it if it lasts.
void Shard::watch_disk(std::uint64_t passed_ticks) {
  const std::uint32_t ticks_max = election_ticks(options_.config);
  const std::uint64_t blocked_before = std::exchange(
      disk_blocked_ticks_, commit_.blocked() ? disk_blocked_ticks_ + passed_ticks : 0);
  disk_moved_ |= disk_blocked_ticks_ == 0;
  const bool lasted = blocked_before >= ticks_max;
  if (lasted != (disk_blocked_ticks_ >= ticks_max)) wake_all();
  if (std::exchange(disk_was_full_, commit_.full()) != commit_.full()) wake_all();
}

/// False: the group is at rest, and needs no ticks.
bool Shard::tick(group::Group& group, std::uint64_t passed_ticks) {
  raft::Raft& raft = group.raft;
  // A group that gets no further tick would keep a blockage of a moment (watch_disk()).
  const bool sleeps = raft.at_rest() && raft.role() != raft::Role::kLeader;
  const bool blocked = disk_blocked_ticks_ >= (sleeps ? election_ticks(options_.config) : 1);
  raft.on_storage_blocked(blocked || upkeep_.holds_back(group.id));
  if (doubt_.suspicion() != nullptr) [[unlikely]]
    tell_suspicion(group);
  raft.on_disk_full(disk_was_full_);
  if (disk_was_full_) [[unlikely]]
    raft.on_own_clients(leadership_.has_own_clients(group));
  // A state machine at a follower proposes its next command only when it has heard of the commit.
  raft.on_crowded(crowded_ && !group.may_have_replicas());
  raft.on_followers_apply(group.may_have_replicas());
  raft.on_many_groups(groups_.all().size() >= options_.many_groups);
  backlogs_.tell(group.id, raft);
  if (!stopping_ && members_.is_admitted()) {
    if (raft.term() == Term{}) [[unlikely]]
      leadership_.start_group(group, disk_was_full_ || slow_disk_.is_slow());
    for (std::uint64_t i = 0; i < passed_ticks; ++i) raft.tick();
  }
  report_leader(group);
  const auto& outbox = raft.outbox();
  const bool leads = raft.role() == raft::Role::kLeader;
  const bool settles = leads && members_.settle(group);
  const bool demands = leads && groups_.cluster_demand().settle(group);
  if (leads) expiry_.note_active(group);
  if (raft.configuration().configuration.wish) reports_.look_at(group);
  const bool speaks = outbox.hard_state_changed || !outbox.vote_requests.empty() ||
                      !outbox.vote_replies.empty() || !outbox.append_replies.empty() ||
                      !outbox.controls.empty();
  const bool stepped_down = group.role_seen == raft::Role::kLeader && !leads;
  // While a learner copies, thousands of groups are awake and have nothing to do in most ticks.
  const bool has_work = leads && (group.leader_awaited || !replication::is_between_heartbeats(
                                                              group, members_.links().all()));
  if (has_work || speaks || stepped_down || demands) groups_.mark_dirty(group);
  return !raft.at_rest() || settles || demands;
}

void Shard::look_at_doubt(std::uint64_t passed_ticks) {
  const auto reaches = [this](NodeId voter) { return members_.reaches(voter); };
  const auto groups = groups_.all();
  Doubt::Facts facts{.rejoins = upkeep_.rejoins(), .is_copy = admission_.is_behind()};
  facts.may_elect = facts.rejoins && members_.is_admitted() && !groups.empty() &&
                    !groups.front()->raft.awaits_term_bound() &&
                    std::ranges::all_of(members_.voters().voters, reaches);
  if (!doubt_.tick(facts, passed_ticks)) return;
  for (const auto& group : groups) tell_suspicion(*group);
}

void Shard::tell_suspicion(group::Group& group) {
  group.raft.on_suspicion(doubt_.suspicion(), groups_.whereabouts().reports.contains(group.id));
}

void Shard::look_at_load() {
  const std::uint64_t batches = groups_.counters().batches_appended;
  const std::uint64_t recent = batches - std::exchange(batches_at_tick_, batches);
  const std::uint64_t busy_groups = std::min<std::uint64_t>(recent, groups_.awake_count());
  crowded_ = busy_groups >= kCrowdedGroups;
  groups_.allow_skipped_ticks(busy_groups >= 2 * std::uint64_t{options_.many_groups});
}

void Shard::look_at_backlogs() {
  for (Inbound* const inbound : connections_.active()) {
    if (inbound->peer() != nullptr) backlogs_.look_at(*inbound->peer(), io_.now_ns());
  }
}

void Shard::compare_disks() {
  if (options_.node->placement.is_used()) {
    // The voters of group 0 may share no group that this node leads.
    std::vector<NodeId> nodes = slow_disk_.heard();
    nodes.push_back(options_.identity.node);
    slow_disk_.look(commit_.counters(), nodes);
  } else {
    slow_disk_.look(commit_.counters(), members_.voters().voters);
  }
  for (Inbound* const inbound : connections_.active()) {
    if (inbound->peer() != nullptr) inbound->peer()->write_us = slow_disk_.write_us();
  }
  leadership_.relieve(slow_disk_);
}

void Shard::look_at_certificate(std::uint64_t now_ns) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000;
  next_certificate_ns_ = now_ns + kSecondNs;
  const tls::Context* const context = options_.access.node->certificates();
  if (context == nullptr) return;
  const auto own = context->loaded();
  auto news = certificates_.look({own->warns_s, own->expires_s}, io_.wall_ns() / kSecondNs);
  if (news && options_.shard == ShardId(0)) reporter_.tell_now(std::move(*news));
  Hellos::tell_certificate(connections_, own->expires_s);
  members_.set_expired(certificates_.expired_nodes(options_.identity.node));
  leadership_.leave_if_expired();
}

void Shard::look_at_own_claim() {
  const ListenerBoard& board = options_.node->listeners;
  const std::uint64_t revision = board.claim_revision();
  if (std::exchange(claim_revision_, revision) == revision) return;
  groups_.claims().set(options_.identity.node, board.claimed());
  leadership_.set_unspread(board.unspread());
  hellos_.tell_claim(connections_);
  look_at_members();
}

/// After a change of the members, a link or a claim: finds the limit for batches, and tells the
/// listeners.
void Shard::look_at_members() {
  const NodeId self = options_.identity.node;
  const catalogue::Catalogue& members = *members_.catalogue();
  group::BatchLimit& limit = groups_.batch_limit();
  const std::uint32_t before = limit.bytes();
  limit.update([&](NodeId node) {
    return node != self && members.find(node) != nullptr && !members.was_removed(node);
  });
  if (limit.bytes() != before && !stopping_) {
    hellos_.tell_members(connections_);  // its welcome tells each client the limit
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

void Shard::look_at_clocks() {
  clock_.look(members_.voters().voters, io_.wall_ns(), io_.boot_ns());
  groups_.set_stamp_offset(clock_.stamp_offset_ns());
  if (clock_.is_known()) reporter_.see_clock(clock_.error_ns());
}

/// A group whose leader changes is awake, or has a new term.
void Shard::report_leader(group::Group& group) {
  if (group.deleted || group.is_hidden) return reporter_.skip_group(group.id);
  const raft::Raft& raft = group.raft;
  if (raft.leader() == group.leader_reported && raft.term() == group.term_reported) return;
  // A cluster that did not begin yet has no leaders: Members::tick() says what it waits for.
  if (!takes_part()) return;
  group.leader_reported = raft.leader();
  group.term_reported = raft.term();
  reporter_.see_group(group.id, raft.leader(), raft.term());
}

/// This node has just won the group's election.
void Shard::report_election(const group::Group& group) {
  const raft::Raft& raft = group.raft;
  if (!raft.may_have_lost_entries()) return;
  const Config& config = options_.config;
  const bool is_weak = config.fsync.kind != FsyncPolicy::Kind::kAlways || run_mark_->unproven();
  // Each of two voters has all committed entries, and at most one of them is an old copy.
  const bool has_two = raft.configuration().configuration.voters.size() == 2;
  if (has_two && !raft.unproven()) return;
  // Strict nodes elect by all votes after each stop of the whole cluster, and nothing is lost.
  const bool is_routine = config.strict_start || (has_two && admission_.is_behind());
  if (is_routine && !is_weak && !config.accept_data_loss) return;
  reporter_.on_possible_loss(group.id, raft.term(), is_weak);
}

void Shard::report_states(std::uint64_t now_ns) {
  if (stopping_) return;
  for (const auto& link : members_.links().all()) {
    if (!link->is_first()) continue;
    static const std::string kUnknown;
    const catalogue::Member* const member = members_.catalogue()->find(link->peer());
    reporter_.see_peer(link->peer(), members_.links().is_up(link->peer()),
                       member != nullptr ? member->address : kUnknown);
  }
  // After `may_stop`, their advice to keep this node running is wrong.
  if (options_.node->shards_needed == 0) reporter_.forget_link_refusals();
  // A slow disk is blocked at nearly every look, and yet completes writes between them.
  const bool hangs = !std::exchange(disk_moved_, false) && commit_.blocked();
  reporter_.see_disk(disk_was_full_ ? Reporter::Disk::kFull
                     : hangs        ? Reporter::Disk::kHung
                                    : Reporter::Disk::kWell);
  reporter_.see_slow_disk(slow_disk_.is_slow());
  reporter_.see_descriptors(connections_.lacks_descriptors() || commit_.files().open_refused());
  reporter_.tell(now_ns);
}

/// Every part that keeps a pointer to a group, or its position, is named here.
void Shard::forget_groups() {
  client_requests_.let_groups_go();
  local_clients_.let_groups_go();
  members_.let_groups_go();
  leadership_.let_groups_go();
  cleaner_.let_groups_go();
  reports_.let_groups_go();
  reporter_.forget_groups([this](GroupId id) { return groups_.has_left(id); });
  states_.let_groups_go(groups_.erase_leaving());
}

void Shard::wake_all() {
  for (const auto& group : groups_.all()) groups_.note_awake(*group);
}

// --- what one part finds out and another has to know -------------------------------------------

void Shard::on_chunks_stable(ChunkSeq seq) {
  groups_.on_chunks_stable(seq, commit_.log().durable_seq());
  resume_ = true;
}

void Shard::on_truncated(group::Group& group, Index from) {
  client_requests_.on_truncated(group, from);
}

void Shard::on_clock(NodeId peer, std::uint64_t wall_ns) {
  clock_.hear(peer, wall_ns, io_.boot_ns());
  look_at_clocks();
}

void Shard::on_link_up(NodeId peer, replication::Lane lane) {
  slow_disk_.hear(peer, 0);        // its place is made here, and not among the answers
  groups_.claims().set(peer, {});  // it names its claim on each new connection
  look_at_members();
  for (const auto& group : groups_.all()) {
    if (!lane.carries(group->id)) continue;
    group->raft.on_link_up(peer);
    groups_.mark_dirty(*group);
  }
}

void Shard::on_link_down(NodeId peer, replication::Lane lane) {
  // Before the cluster begins, connections are closed to say hello anew.
  if (!stopping_ && takes_part()) reporter_.on_link_down(peer);
  clock_.forget(peer);
  reports_.on_link_down(peer, lane);
  const auto is_up = [](const replication::PeerLink& link) { return link.up(); };
  if (!members_.links().any_to(peer, is_up)) {
    certificates_.hear(peer, 0);
    groups_.claims().set(peer, {});
  }
  look_at_members();
  slow_disk_.hear(peer, 0);
  for (const auto& group : groups_.all()) {
    if (!lane.carries(group->id)) continue;
    group->raft.on_link_down(peer);
    if (group->raft.role() == raft::Role::kLeader) groups_.mark_dirty(*group);
  }
}

/// A node that listens at another address now is not gone: its own connection to this node stands.
void Shard::on_peer_gone(NodeId peer, replication::Lane lane) {
  admission_.on_no_witness(peer);
  bool first = true;
  for (const auto& group : groups_.all()) {
    if (group->raft.leader() != peer || !lane.carries(group->id)) continue;
    if (std::exchange(first, false) && connections_.session_of(peer, group->id) != nullptr) return;
    group->raft.on_node_gone(peer);
    groups_.mark_dirty(*group);
  }
}

void Shard::on_link_refused(NodeId peer, const std::string& why) {
  admission_.on_no_witness(peer);
  reporter_.on_link_refused(peer, why);
}

bool Shard::on_replies(NodeId peer, replication::Lane lane, const wire::PeerMessages& messages) {
  if (messages.arriving()) backlogs_.hear(peer, lane);
  if (messages.write_us() != 0) slow_disk_.hear(peer, messages.write_us());
  if (messages.append_replies() == nullptr && !hear_news(peer, messages)) return false;
  if (messages.features() != nullptr) upgrade_.hear(peer, *messages.features());
  if (messages.deleted() != nullptr && !deletions_.hear(messages)) return false;
  return members_.hear(messages) && peer_requests_.on_replies(peer, messages);
}

/// These come in frames of their own.
bool Shard::hear_news(NodeId peer, const wire::PeerMessages& messages) {
  if (!reports_.hear(messages) || !orders_.hear(peer, messages)) return false;
  if (messages.certificate_end_s() != 0) certificates_.hear(peer, messages.certificate_end_s());
  if (messages.incarnation() != nullptr) admission_.witness(peer, *messages.incarnation());
  if (const auto* const claimed = messages.claimed()) {
    group::GroupBounds bounds(claimed->begin(), claimed->end());
    if (!group::are_bounds(bounds)) return false;
    groups_.claims().set(peer, std::move(bounds));
    look_at_members();
  }
  return true;
}

replication::PeerSession* Shard::session_of(NodeId peer, GroupId group) {
  return connections_.session_of(peer, group);
}

void Shard::on_peer_silent(const replication::PeerSession& session) {
  const NodeId peer = session.peer;
  for (const auto& group : groups_.all()) {
    if (group->raft.leader() != peer || !session.lane.carries(group->id)) continue;
    group->raft.on_node_silent(peer, session.silent_ticks);
    group->raft.on_backlog_lost(peer);
    groups_.mark_dirty(*group);
  }
}

void Shard::on_members() {
  doubt_.on_members();
  look_at_doubt(/*passed_ticks=*/0);
  if (!stopping_) tuning_.follow(members_.catalogue());
  look_at_members();
  hellos_.tell_members(connections_);
  const std::string why = options_.access.node->problem_with(members_.catalogue()->access);
  if (!why.empty()) fail(why);
}

/// A leader at rest sends nothing until it has dialled again. So its connection has to end, but not
/// here, where one may be in the middle of its hello.
void Shard::on_rolled_back() {
  doubt_groups(/*is_lost=*/true);
  peer_directories_.set_forgetful(true);
  wakes_leaders_ = true;
}

void Shard::doubt_groups(bool is_lost) {
  copy_abstains_ = is_lost && doubt_.copy_abstains();
  group_maker_.doubt(copy_abstains_);
  for (const auto& group : groups_.all()) {
    const bool abstain = copy_abstains_ || (group_maker_.is_cut() && group->raft.abstains());
    group->raft.doubt(abstain);
    groups_.note_awake(*group);
    groups_.mark_dirty(*group);
  }
  upkeep_.begin_rejoin(is_lost);
  look_at_doubt(/*passed_ticks=*/0);
  copies_.judge_all_again();
}

/// The terms are not asked for again: that would wait for a removed voter, which no group can drop
/// while this node takes no message.
void Shard::let_copy_vote() {
  copy_abstains_ = false;
  group_maker_.doubt(/*abstain=*/false);
  if (group_maker_.is_cut()) return;
  for (const auto& group : groups_.all()) group->raft.end_abstention();
}

void Shard::on_left(NodeId node) { connections_.close_those_of(node); }

serving::ClientSession* Shard::find(const serving::ClientRef& ref) {
  return connections_.find_client(ref);
}

void Shard::on_local_result(const serving::ClientRef& client, const wire::AppendResult& result) {
  local_clients_.answer(client, result);
}

void Shard::on_local_log_end(const serving::ClientRef& client, std::uint64_t request_id,
                             const serving::LogEnd& end) {
  local_clients_.answer(client, request_id, end);
}

// --- the end ---------------------------------------------------------------------------------

void Shard::fail(const std::string& why) {
  // What this node said before stays true on the others; what it would say from now on might not.
  if (std::exchange(failed_, true)) return;
  if (options_.on_failure) options_.on_failure(why);
  begin_stop();
}

void Shard::on_wake(std::int32_t) {
  if (stopped_) return;
  Mailbox::Mail mail = mailbox_->take_mail();
  read_port_mail(mail);
  if (mail.news.members != nullptr) members_.hear_news(mail.news);
  if (mail.space_wanted) commit_.give_back_spares();
  for (auto& moved : mail.moved) connections_.take_over(moved);
  for (const auto& answer : mail.monitors) answer(meter_.read());
  if (mail.stop) leadership_.begin_hand_over(io_.now_ns());
  io_.wait_for_wake(wake_, mailbox_->waker());
}

void Shard::read_port_mail(const Mailbox::Mail& mail) {
  for (const auto& port : mail.state_ports) states_.attach(port);
  for (const Mailbox::PortMail& port : mail.ports) {
    if (port.attach) {
      local_clients_.attach(*port.port);
    } else {
      local_clients_.close(*port.port);
    }
  }
}

void Shard::begin_stop() {
  if (std::exchange(stopping_, true)) return;
  stop_deadline_ns_ = io_.now_ns() + kStopNsMax;
  client_requests_.stop();
  states_.stop();
  cleaner_.stop();
  upkeep_.stop();
  // What is committed already is answered; the connections close behind it.
  connections_.stop();
  members_.stop();
  upgrade_.stop();
  admission_.stop();
}

bool Shard::may_end() const {
  const bool waits_for_readers = !connections_.all_sent() && io_.now_ns() < stop_deadline_ns_;
  return (failed_ || !waits_for_readers) && commit_.idle();
}

/// An append can always be on its way when the connection closes. Its client may send it to another
/// node only if it hears that this one did not take it.
void Shard::take_leave() {
  const bool all_answered = connections_.all_sent() && !client_requests_.waiting().has_appends();
  if (all_answered && !failed_) connections_.dismiss_clients();
  stopped_ = may_end();
}

void Shard::end() {
  mailbox_->refuse();
  const Mailbox::Mail mail = mailbox_->take_mail();
  read_port_mail(mail);
  local_clients_.close_all();
  local_clients_.stop();
  states_.end();
  for (const auto& moved : mail.moved) io_.close(moved.socket);
  cleaner_.stop();
  upkeep_.stop();
  upkeep_.end(/*clean=*/started_ && !failed_ && commit_.idle());
  // Nothing may be in flight when its owner goes: everything is cancelled and awaited.
  commit_.stop();
  io_.cancel(tick_);
  io_.cancel(wake_);
  connections_.close_all();
  if (gate_) gate_->stop();
  members_.stop();
  while (tick_.pending() || wake_.pending() || !connections_.gone() || !members_.gone() ||
         !client_requests_.gone() || !local_clients_.gone() || !cleaner_.gone() ||
         !upgrade_.gone() || !copies_.gone() || !admission_.gone() || !upkeep_.gone() ||
         !states_.gone() || (gate_ && !gate_->gone()) || !commit_.quiet()) {
    io_.run_once();
    connections_.sweep();
  }
  // What was acknowledged is durable now, unless the disk failed. A start that failed has not made
  // durable what a killed process left in memory.
  run_mark_->end(/*clean=*/started_ && !failed_ && commit_.idle());
}

}  // namespace sluice::shard
