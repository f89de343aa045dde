#include "engine/shard/shard.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/replication/outbox.h"
#include "engine/shard/common/units.h"
#include "engine/shard/inbound/gate.h"
#include "wire/check.h"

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
  const bool leaves = duties_.leadership().hands_over() && !stopping_;
  if (leaves &&
      duties_.leadership().hand_over(io_.now_ns(), client_requests_.appends().redirected_ns())) {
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
  names_.flush();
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
  const auto untouched = [this] {
    const segments::SegmentLog& log = commit_.log();
    return std::array<std::uint64_t, 5>{
        commit_.next_seq().value(), log.chunk_open() ? log.chunk_used_bytes() : 0,
        groups_.all().size(), members_.links().all().size(), leader_known_};
  };
  groups_.set_early_visits({.count = std::max(options_.many_groups / 4, 1u),
                            .accepts = [this](group::Group& group) { return is_routine(group); },
                            .visit = [this](group::Group& group) { look_after(group); },
                            .untouched = untouched});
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
         group.tier != group::Tier::kIdle && client_requests_.has_only_appends(group);
}

/// A new step here that does more than to fill a queue needs a condition in is_routine().
void Shard::look_after(group::Group& group) {
  raft::Raft& raft = group.raft;
  groups_.activity().visit(group);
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
  return !stopping_ && !duties_.leadership().hands_over() &&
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
  constexpr std::uint64_t kExpiryPauseNs = 1'000'000'000;
  const bool expires = now >= next_expiry_ns_ && takes_part() && !stopping_;
  if (expires) next_expiry_ns_ = now + kExpiryPauseNs;
  duties_.tick_before_groups(passed, /*is_new_second=*/expires);
  if (expires && (commit_.full() || states_.wants_space()) && options_.on_full_disk)
    options_.on_full_disk();
  if (takes_part() && !stopping_) connections_.close_lost();
  for_each_peer([this](replication::PeerSession& session) {
    const DiskPace::Times own = duties_.disk_pace().own();
    session.set_flushes(own.flush_ms, own.wait_ms);
    backlogs_.look_at(session, io_.now_ns());
  });
  look_at_load();
  const std::uint64_t claims = groups_.claims().revision();
  if (std::exchange(claims_seen_, claims) != claims) groups_.activity().add_news();
  bool unproven = groups_.activity().has_idle_unproven();
  groups_.tick_awake([&](group::Group& group) {
    const bool stays_awake = tick(group, passed);
    unproven |= group.raft.unproven();
    local_clients_.on_progress(group);
    return stays_awake;
  });
  backlogs_.clear();
  if (expires || (expiry_.log_has_grown() && takes_part() && !stopping_)) expiry_.look_at_active();
  if (!unproven) run_mark_->note_proven();
  cursor_.tick(now, /*may_move=*/!stopping_ && members_.is_admitted());
  duties_.tick_after_groups();
  if (expires) expiry_.look_at_resting();
  if (expires) tend_archive(now);
  groups_.archive().deliver();
  groups_.wake_some_trims();
  groups_.tally().tick();
  commit_.tick();
  cleaner_.expect_trims(states_.compacting_bytes());
  cleaner_.tick();
  upkeep_.tick();
  // Heartbeats come to the first shard, and `passed` leaves out a pause.
  if (options_.shard == ShardId(0) && members_.majority_answers()) {
    options_.node->leases->advance(passed * options_.config.tick_ms);
    connections_.hear_stalled_holders();
  }
  client_requests_.tick();
  local_clients_.tick();
  states_.tick();
  names_.tick();
  if (gate_) gate_->tick(connections_);
  if (duties_.disk_pace().has_times() && now >= next_signs_ns_) show_life_to_clients(now);
  for (const auto& link : members_.links().all()) link->tick();
  connections_.cut_off_slow_readers(members_.links().all());
  connections_.tick(static_cast<std::uint32_t>(passed));
  resume_ = true;
}

/// A disk is blocked for a moment whenever it is slow. Groups at rest hear of it if it lasts.
void Shard::watch_disk(std::uint64_t passed_ticks) {
  const std::uint32_t ticks_max = election_ticks(options_.config);
  DiskPace& pace = duties_.disk_pace();
  const auto has_lasted = [&] {
    const raft::Flushes fast;
    return std::pair(pace.overdue_ticks() >= ticks_max, pace.overdue_ticks(fast) >= ticks_max);
  };
  const auto before = has_lasted();
  pace.look(commit_.disk_times(), commit_.blocked(), commit_.full(), passed_ticks);
  disk_moved_ |= pace.overdue_ticks() == 0;
  if (has_lasted() != before) groups_.wake_all();
  if (std::exchange(disk_was_full_, commit_.full()) != commit_.full()) groups_.wake_all();
}

/// Where the disks of a majority are slow, no other node would answer sooner.
void Shard::show_life_to_clients(std::uint64_t now_ns) {
  next_signs_ns_ = now_ns + Connections::kQuietNsMax;
  bool some_are_slow = false;
  for (const group::Group* const group : groups_.activity().in_use()) {
    const raft::Raft& raft = group->raft;
    if (raft.role() != raft::Role::kLeader || raft.at_rest()) continue;
    const std::uint64_t ticks =
        duties_.disk_pace().of(group->id, raft.configuration().configuration).majority_ticks;
    if (ticks * options_.config.tick_ms * kNsPerMs < storage::kSlowWriteNs) continue;
    some_are_slow = true;
    client_requests_.for_each_that_awaits_commit(
        *group, [this](const serving::ClientRef& client) { connections_.show_life(client); });
  }
  if (some_are_slow) connections_.show_life_to_stalled();
}

/// False: the group is at rest, and needs no ticks.
bool Shard::tick(group::Group& group, std::uint64_t passed_ticks) {
  raft::Raft& raft = group.raft;
  if (group.tier != group::Tier::kInUse) cursor_.judge(group);
  // A group that gets no further tick would keep a blockage of a moment (watch_disk()).
  const bool sleeps = raft.at_rest() && raft.role() != raft::Role::kLeader;
  const DiskPace& pace = duties_.disk_pace();
  const raft::Flushes flushes = pace.of(group.id, raft.configuration().configuration);
  const bool blocked =
      pace.overdue_ticks(flushes) >= (sleeps ? election_ticks(options_.config) : 1);
  duties_.prepare(group);
  raft.on_conditions({.storage_blocked = blocked || upkeep_.holds_back(group.id),
                      .disk_full = disk_was_full_,
                      .own_clients = disk_was_full_ && duties_.leadership().has_own_clients(group),
                      // A state machine at a follower proposes its next command only when it has
                      // heard of the commit.
                      .crowded = crowded_ && !group.may_have_replicas(),
                      .followers_apply = group.may_have_replicas(),
                      .many_groups = groups_.all().size() >= options_.many_groups,
                      .flushes = flushes});
  backlogs_.tell(group.id, raft);
  if (!stopping_ && members_.is_admitted()) {
    if (raft.term() == Term{}) [[unlikely]]
      duties_.leadership().start_group(group, disk_was_full_ || duties_.slow_disk().is_slow());
    for (std::uint64_t i = 0; i < passed_ticks; ++i) raft.tick();
  }
  report_leader(group);
  const auto& outbox = raft.outbox();
  const bool leads = raft.role() == raft::Role::kLeader;
  const bool settles = leads && members_.settle(group);
  const bool demands = leads && groups_.cluster_demand().settle(group);
  if (leads) expiry_.note_active(group);
  if (raft.configuration().configuration.wish) duties_.reports().look_at(group);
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

void Shard::look_at_load() {
  const std::uint64_t batches = groups_.counters().batches_appended;
  const std::uint64_t recent = batches - std::exchange(batches_at_tick_, batches);
  const std::uint64_t busy_groups = std::min<std::uint64_t>(recent, groups_.awake_count());
  crowded_ = busy_groups >= kCrowdedGroups;
  groups_.allow_skipped_ticks(busy_groups >= 2 * std::uint64_t{options_.many_groups});
}

/// A group whose leader changes is awake, or has a new term.
void Shard::report_leader(group::Group& group) {
  const raft::Raft& raft = group.raft;
  const bool matters = raft.leader() != kNoNode || group.tier == group::Tier::kInUse;
  if (group.deleted || group.is_hidden || !matters) return reporter_.skip_group(group.id);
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
  const bool is_routine = config.strict_start || (has_two && duties_.admission().is_behind());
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
  reporter_.see_speed(duties_.slow_disk().is_slow()   ? Reporter::Speed::kOutrun
                      : duties_.disk_pace().is_slow() ? Reporter::Speed::kSlow
                                                      : Reporter::Speed::kWell);
  reporter_.see_descriptors(connections_.lacks_descriptors() || commit_.files().open_refused());
  reporter_.tell(now_ns);
}

/// Every part that keeps a pointer to a group, or its position, is named here.
void Shard::forget_groups() {
  client_requests_.let_groups_go();
  local_clients_.let_groups_go();
  members_.let_groups_go();
  duties_.let_groups_go();
  cleaner_.let_groups_go();
  for (const group::Group* const group : groups_.leaving()) reporter_.forget_group(group->id);
  states_.let_groups_go(groups_.erase_leaving());
}

/// Every part that keeps something by the position of a group is named here.
void Shard::make_copy(GroupId id) {
  SLUICE_CHECK(groups_.is_of_shard(id));
  group::Group& group = groups_.insert(
      group_maker_.make(id, *members_.catalogue(), &groups_.whereabouts().copies.at(id)));
  client_requests_.on_inserted(group);
  members_.on_inserted(group);
  duties_.leadership().on_inserted(group);
  cleaner_.on_inserted(group);
  groups_.mark_dirty(group);
}

// --- what one part finds out and another has to know -------------------------------------------

void Shard::on_chunks_stable(ChunkSeq seq) {
  groups_.on_chunks_stable(seq, commit_.log().durable_seq());
  resume_ = true;
}

void Shard::on_truncated(group::Group& group, Index from) {
  client_requests_.on_truncated(group, from);
}

void Shard::on_link_up(NodeId peer, replication::Lane lane) {
  duties_.on_link_up(peer, lane);
  cursor_.tell({Cursor::News::Kind::kLinkUp, peer, lane}, io_.now_ns());
}

void Shard::on_link_down(NodeId peer, replication::Lane lane) {
  // Before the cluster begins, connections are closed to say hello anew.
  if (!stopping_ && takes_part()) reporter_.on_link_down(peer);
  duties_.on_link_down(peer, lane);
  cursor_.tell({Cursor::News::Kind::kLinkDown, peer, lane}, io_.now_ns());
}

/// A node that listens at another address now is not gone: its own connection to this node stands.
void Shard::on_peer_gone(NodeId peer, replication::Lane lane) {
  duties_.admission().on_no_witness(peer);
  if (connections_.session_of(peer, lane.first_group()) != nullptr) return;
  cursor_.tell({Cursor::News::Kind::kGone, peer, lane}, io_.now_ns());
}

void Shard::on_link_refused(NodeId peer, const std::string& why) {
  duties_.admission().on_no_witness(peer);
  reporter_.on_link_refused(peer, why);
}

bool Shard::on_replies(NodeId peer, replication::Lane lane, const wire::PeerMessages& messages) {
  if (messages.arriving()) backlogs_.hear(peer, lane);
  return duties_.hear(peer, lane, messages) && peer_requests_.on_replies(peer, messages);
}

replication::PeerSession* Shard::session_of(NodeId peer, GroupId group) {
  return connections_.session_of(peer, group);
}

void Shard::on_peer_silent(const replication::PeerSession& session) {
  cursor_.tell({Cursor::News::Kind::kSilent, session.peer, session.lane, session.silent_ticks},
               io_.now_ns());
}

void Shard::for_each_peer(const std::function<void(replication::PeerSession&)>& visit) {
  for (Inbound* const inbound : connections_.active()) {
    if (inbound->peer() != nullptr) visit(*inbound->peer());
  }
}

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
  groups_.archive().deliver();
  duties_.on_wake(mail.stop);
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
  names_.stop();
  states_.stop();
  cleaner_.stop();
  upkeep_.stop();
  // What is committed already is answered; the connections close behind it.
  connections_.stop();
  members_.stop();
  duties_.stop();
}

bool Shard::may_end() const {
  const bool waits_for_readers = !connections_.all_sent() && io_.now_ns() < stop_deadline_ns_;
  return (failed_ || !waits_for_readers) && commit_.idle();
}

/// An append can always be on its way when the connection closes. Its client may send it to another
/// node only if it hears that this one did not take it.
void Shard::take_leave() {
  SLUICE_CHECK(stopping_);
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
  names_.stop();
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
         !duties_.gone() || !upkeep_.gone() || !states_.gone() || (gate_ && !gate_->gone()) ||
         !names_.gone() || !commit_.quiet()) {
    io_.run_once();
    connections_.sweep();
  }
  // What was acknowledged is durable now, unless the disk failed. A start that failed has not made
  // durable what a killed process left in memory.
  run_mark_->end(/*clean=*/started_ && !failed_ && commit_.idle());
}

}  // namespace sluice::shard
