#include "engine/state/replica_driver.h"

#include <cerrno>
#include <cstring>
#include <mutex>
#include <string>
#include <utility>

#include "engine/group/owner_rules.h"

namespace sluice::state {
namespace {

/// It only looks for the file of storage/restore_mark.h. A read would run the shard's loop inside
/// this turn, and its handlers would change the log and the snapshots under place().
Restored restored_as_known(const Context& context) {
  int error = 0;
  if (context.io.file_size((context.config.data_dir + "/restored").c_str(), error)) {
    return Restored::kYes;
  }
  return error == ENOENT && context.founded().by_this_node ? Restored::kNo : Restored::kNotKnown;
}

}  // namespace

ReplicaDriver::ReplicaDriver(Context& context, Deliveries& deliveries, ToLeader& to_leader,
                             GroupSnapshots& snapshots, const std::shared_ptr<ReplicaPort>& port)
    : Driver(context, deliveries, snapshots.group, port),
      context_(context),
      snapshots_(snapshots),
      replica_(*port),
      proposer_(context, to_leader, group_, port->timeout_ns),
      plan_(context, to_leader, snapshots, *port) {
  snapshots_.needs = {.fetches = false,
                      .log_from = {},
                      .lag_bytes_max = port->lag_bytes_max,
                      .snapshot_every = port->snapshot_every,
                      .snapshot_every_max = port->snapshot_every_max};
  snapshots_.shorten_log = port->keep_bytes != ReplicaPort::kKeepAll;
  group::state_of(group_).may_use_reserve = port->may_use_reserve;
  group_.state->has_replica = true;
  snapshots_.replicas.on_start(port->version);
  start_.question = group_.raft.ask_read_index();
  context_.groups.mark_dirty(group_);
}

void ReplicaDriver::turn(bool called) {
  const std::uint32_t batch_bytes_max = context_.groups.batch_limit().bytes();
  if (replica_.batch_bytes_max != batch_bytes_max) replica_.batch_bytes_max = batch_bytes_max;
  // The tick clears it. A caller that hears of a commit must know if the next one finds no space.
  if (context_.commit.full() || group_.raft.full_node() != kNoNode) replica_.is_full = true;
  if (called) take_reports();
  if (ended_) return;
  if (group_.raft.is_frozen()) return end(Errc::kElsewhere);
  if (group_.deleted) return end(Errc::kUnknownGroup);
  if (!group_.state->marked && context_.groups.whereabouts().is_placed(group_))
    return end(Errc::kElsewhere);
  if (group::is_compacted(group_) && group_.pending_trims.empty()) return end(Errc::kConflict);
  if (phase_ == Phase::kPlacing && !group::is_compacted(group_)) place();
  // Until it is placed, this node may lack the first mark.
  if (phase_ != Phase::kPlacing && !group_.state->marked &&
      !group::allows_machine(group_, context_.offsets_group()))
    return end(Errc::kForbidden);
  if (phase_ == Phase::kFollowing) follow();
  if (!guard_.admits(feed_.deliveries())) return end(Errc::kInvalidRequest);
  snapshots_.needs.follows = phase_ == Phase::kFollowing;
  // Before the first mark, a trim could take a command that no snapshot has.
  proposer_.pump(phase_ == Phase::kFollowing && group_.state->marked, verdicts_);
  ask_read_index();
  publish();
}

void ReplicaDriver::tick() {
  Driver::tick();
  replica_.is_full = proposer_.lacks_space();
  proposer_.tick();
  watch_replicas();
  if (uses_files_)
    snapshots_.writing_bytes = std::max(snapshots_.writing_bytes, replica_.written_bytes.load());
  plan_.answer(snapshots_asked_, phase_ == Phase::kFollowing, facts_);
  const bool may_mark =
      !ended_ && (guard_.is_decided() || feed_.next() > group_.raft.commit_index());
  if (phase_ == Phase::kFollowing && !group_.deleted && may_mark) {
    plan_.send_wishes(facts_);
    snapshot_due_ = plan_.due();
  }
  if (snapshots_.needs.only_from != kNoNode && !group_.deleted) {
    plan_.wish_for_mark(replica_.replace_index);
  }
  const std::lock_guard lock(replica_.mutex);
  note_status();
  const segments::Snapshot* const own = snapshots_.usable();
  replica_.status.snapshot_index = own != nullptr ? index_of(*own) : Index{};
  replica_.status.differs_index = snapshots_.replicas.differs_at();
}

void ReplicaDriver::watch_replicas() {
  if (phase_ != Phase::kFollowing) return;
  if (const Index index = snapshots_.replicas.outvoted_at(); index != Index{}) {
    return stop(
        ReplicaState::kDiverged,
        "its state differs from that of a majority at index " + std::to_string(index.value()) +
            "; find the cause, delete the state if it is on disk, and start the replica again");
  }
  const std::uint32_t active = group::version_after(group_, group_.raft.commit_index());
  if (std::exchange(active_version_, active) == active) return;
  context_.tell(Notice::Level::kInfo, "machine_version", group_.id,
                "version " + std::to_string(active) + " of the state machine is active");
}

void ReplicaDriver::stop(ReplicaState cause, std::string problem) {
  orders_.stop = Stop{cause, std::move(problem)};
  phase_ = Phase::kStopped;
}

void ReplicaDriver::close() {
  take_reports();
  use_files(false);
  group_.raft.on_own_stream(false);
  group_.state->may_use_reserve = nullptr;
  group_.state->has_replica = false;
  snapshots_.needs = {};
  snapshots_.shorten_log = true;
  snapshots_.replicas.on_close();
  snapshots_.spare_bytes = 0;  // a write that was interrupted leaves its file as the spare one
  const std::lock_guard lock(replica_.mutex);
  replica_.deliveries.clear();
}

void ReplicaDriver::use_files(bool uses) {
  if (std::exchange(uses_files_, uses) == uses) return;
  snapshots_.busy = uses;
  replica_.written_bytes = snapshots_.writing_bytes = 0;
}

void ReplicaDriver::take_reports() {
  std::unique_lock lock(replica_.mutex);
  std::swap(commands_, replica_.commands);
  Reports& reports = replica_.reports;
  const auto standing = std::exchange(reports.standing, std::nullopt);
  const auto written = std::exchange(reports.written, std::nullopt);
  const auto stopped = std::exchange(reports.stop, std::nullopt);
  const Index stopped_at = reports.stopped_at;
  reads_asked_ = reports.reads_asked;
  snapshots_asked_ = reports.snapshots_asked;
  lock.unlock();

  proposer_.add(commands_);
  if (written) {
    use_files(false);
    plan_.on_written(*written, facts_);
    snapshot_due_ = {};
  }
  if (standing) on_standing(*standing);
  if (stopped) {
    phase_ = Phase::kStopped;
    snapshots_.replicas.on_stop(stopped->cause, stopped_at);
    context_.tell(Notice::Level::kError, "replica_stopped", group_.id,
                  "the replica has stopped: " + stopped->problem);
  }
}

void ReplicaDriver::on_standing(const Reports::Standing& standing) {
  use_files(false);
  position_ = standing.position;
  phase_ = Phase::kPlacing;
  if (!std::exchange(has_opened_, true) && position_ && position_->prev_index != Index{}) {
    store_ = Store{*position_, standing.log_id};
  }
  const bool is_news = std::exchange(read_error_, standing.error) != standing.error;
  if (is_damage(standing.error) &&
      (snapshots_.has_other_source() || snapshots_.stored.size() > 1)) {
    snapshots_.reject(restores_from_, "it is damaged");
  } else if (standing.error != 0) {
    place_after_ns_ = context_.io.now_ns() + 2 * context_.election_ns();
    if (!is_news || standing.error == ECANCELED) return;
    context_.tell(Notice::Level::kError, "snapshot_failed", group_.id,
                  "reading " + snapshots_.paths.whole(restores_from_) +
                      " failed, and is tried again: " +
                      (standing.error == kDamaged ? "it is damaged, and no node offers another"
                                                  : std::strerror(standing.error)));
  }
}

void ReplicaDriver::place() {
  // After the read index, a position above the commit index is one that the log has lost.
  if (!start_.is_over(group_.raft) || !snapshots_.is_known()) return;
  if (context_.io.now_ns() < place_after_ns_) return;
  const segments::Snapshot* const snapshot = snapshots_.usable();
  if (awaits_replacement(snapshot)) return;
  const auto is_folded = [this](const segments::TrimPoint& position) {
    return look_up(position, group_, context_.commit.obstacles()) == Place::kFolded;
  };
  if (position_ && is_folded(*position_)) return;
  if (snapshot != nullptr && snapshot != snapshots_.held() && is_folded(snapshot->position)) return;
  const bool in_log = position_ && position_->prev_index >= replica_.replace_index &&
                      place_of(*position_, group_) == Place::kInLog;
  if (!in_log && refuses_store()) return;
  // An empty state is filled sooner from a snapshot than from the whole log.
  const bool has_shortcut = in_log && position_->prev_index == Index{} && snapshot != nullptr &&
                            index_of(*snapshot) != Index{};
  const bool lacks_snapshot = !in_log && snapshot == nullptr && group_.first_index() > Index(1);
  const bool lacked = std::exchange(snapshots_.needs.fetches, lacks_snapshot);
  restores_ = !in_log || has_shortcut;
  if (!restores_) {
    feed_.seek(position_->prev_index.next());
    orders_.follow = {group::version_after(group_, position_->prev_index), log_id().text()};
    store_.reset();
    phase_ = Phase::kFollowing;
    snapshot_due_ = plan_.due();
  } else if (!lacks_snapshot) {
    if (!snapshots_.busy) restore(snapshot);
  } else if (!group::has_state(group_)) {
    end(Errc::kTrimmed);
  } else if (!lacked) {
    context_.tell(Notice::Level::kInfo, "snapshot_needed", group_.id,
                  "the replica waits for a snapshot from another node: the log begins at index " +
                      std::to_string(group_.first_index().value()));
  }
}

bool ReplicaDriver::awaits_replacement(const segments::Snapshot* own) {
  const Index wanted = replica_.replace_index;
  const bool awaits = (own != nullptr ? index_of(*own) : Index{}) < wanted &&
                      (!position_ || position_->prev_index < wanted);
  const NodeId before =
      std::exchange(snapshots_.needs.only_from, awaits ? replica_.replace_from : kNoNode);
  if (!awaits) return false;
  snapshots_.needs.index_min = wanted;
  snapshots_.needs.fetches = restores_ = true;
  if (before == kNoNode) {
    context_.tell(Notice::Level::kInfo, "snapshot_needed", group_.id,
                  "the replica waits for a snapshot of node " +
                      std::to_string(replica_.replace_from.value()) + ", at index " +
                      std::to_string(wanted.value()) + " or later");
  }
  return true;
}

LogId ReplicaDriver::log_id() const {
  return {group_.id.value(), context_.founded().founding, context_.config.cluster_name};
}

bool ReplicaDriver::refuses_store() {
  if (!store_) return false;
  if (!store_->why_foreign) {
    store_->why_foreign = why_foreign(store_->log_id, log_id(), restored_as_known(context_));
  }
  if (store_->why_foreign->empty() || replica_.clear_foreign_state) return false;
  stop(ReplicaState::kForeignState,
       *store_->why_foreign + ", and was left as it is. Check the paths of the store and of " +
           context_.config.data_dir + ", or discard the state with the option clear_foreign_state");
  return true;
}

/// `by`: nullptr if the state is cleared.
void ReplicaDriver::tell_of_replacement(const segments::Snapshot* by) {
  const auto store = std::exchange(store_, std::nullopt);
  if (!store && by != nullptr) return;
  std::string why = "it cannot be continued, and there is no usable snapshot";
  bool is_routine = false;
  if (store) {
    why = store->why_foreign.value_or("");
    is_routine = why.empty() && place_of(store->position, group_) == Place::kTrimmed;
    if (store->position.prev_index < replica_.replace_index) why = "its program asks for that";
    if (why.empty()) {
      why = is_routine ? "the entries after it are trimmed" : "the log does not have its position";
    }
    why += " (it has index " + std::to_string(store->position.prev_index.value()) + ", term " +
           std::to_string(store->position.prev_term.value()) + ")";
  }
  if (by == nullptr) {
    return context_.tell(Notice::Level::kWarning, "state_cleared", group_.id,
                         "the replica clears its state, and applies the whole log: " + why);
  }
  context_.tell(is_routine ? Notice::Level::kInfo : Notice::Level::kWarning, "state_replaced",
                group_.id,
                "the replica replaces its stored state by the snapshot at index " +
                    std::to_string(index_of(*by).value()) + ": " + why);
}

void ReplicaDriver::restore(const segments::Snapshot* from) {
  tell_of_replacement(from);
  // If the whole log is there, a damaged snapshot must leave an empty state empty.
  orders_.restore = Orders::Restore{.verify_first = group_.first_index() == Index(1)};
  if (from != nullptr) {
    orders_.restore->from = *from;
    restores_from_ = index_of(*from);
    orders_.restore->version = group::version_after(group_, restores_from_);
    const NodeId source = snapshots_.stored.at(restores_from_).source;
    if (source != kNoNode) snapshots_.replicas.on_copy(source, from->position);
  } else {
    snapshots_.replicas.on_clear();
  }
  use_files(true);
  phase_ = Phase::kAsking;
}

void ReplicaDriver::follow() {
  if (!feed_.pump()) {
    position_.reset();
    phase_ = Phase::kPlacing;
    return;
  }
  snapshots_.needs.log_from = feed_.next();
  if (std::exchange(mark_seen_, group_.state->mark) != group_.state->mark) {
    snapshot_due_ = plan_.due();
  }
  if (snapshot_due_ == Index{} || snapshot_due_ >= feed_.next() || snapshots_.busy) return;
  if (!snapshots_.part.empty()) return;  // it has the reserved room, and gives it back soon
  use_files(true);
  snapshots_.writing_bytes = std::exchange(snapshots_.spare_bytes, std::nullopt).value_or(0);
  orders_.snapshot_at = snapshot_due_;
}

void ReplicaDriver::ask_read_index() {
  raft::Raft& raft = group_.raft;
  while (facts_.reads_answered != reads_asked_) {
    if (question_ == 0) {
      question_ = raft.ask_read_index();
      question_reads_ = reads_asked_;
      context_.groups.mark_dirty(group_);
    }
    if (raft.reads_answered() < question_) return;
    question_ = 0;
    facts_.reads_answered = question_reads_;
    facts_.read_index = raft.read_index();
  }
}

void ReplicaDriver::publish() {
  facts_.leads = group_.raft.role() == raft::Role::kLeader;
  facts_.term = group_.raft.term();
  facts_.producer = proposer_.id();
  const bool has_orders =
      orders_.stop || orders_.follow || orders_.snapshot_at != Index{} || orders_.restore;
  if (!has_orders && !feed_.has_deliveries() && verdicts_.empty() && facts_ == published_) return;
  replica_.tell([this] {
    feed_.hand_over();
    replica_.facts = published_ = facts_;
    replica_.verdicts.insert(replica_.verdicts.end(), verdicts_.begin(), verdicts_.end());
    if (orders_.stop) replica_.orders.stop = orders_.stop;
    if (orders_.follow) replica_.orders.follow = orders_.follow;
    if (orders_.snapshot_at != Index{}) replica_.orders.snapshot_at = orders_.snapshot_at;
    if (orders_.restore) replica_.orders.restore = orders_.restore;
    note_status();
  });
  verdicts_.clear();
  orders_ = {};
}

/// Call it under the port's lock.
void ReplicaDriver::note_status() {
  replica_.status.restores = restores_;
  replica_.status.leader = group_.raft.leader();
  replica_.status.commit_index = group_.raft.commit_index();
  replica_.status.first_index = group_.first_index();
  replica_.status.active_version = group::version_after(group_, group_.raft.commit_index());
}

}  // namespace sluice::state
