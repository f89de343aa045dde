// The groups of a shard and the stream that they share: everything that enters or leaves a log
// passes here, so that Raft's view, the index, the producers' table and the segments' counts never
// disagree.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "engine/group/activity.h"
#include "engine/group/archive_link.h"
#include "engine/group/batch_limit.h"
#include "engine/group/claims.h"
#include "engine/group/cluster_demand.h"
#include "engine/group/deleted_groups.h"
#include "engine/group/dirty_groups.h"
#include "engine/group/fetch_ahead.h"
#include "engine/group/group.h"
#include "engine/group/refusals.h"
#include "engine/group/remembered.h"
#include "engine/group/reserve_use.h"
#include "engine/group/tally.h"
#include "engine/group/tick_wheel.h"
#include "engine/group/whereabouts.h"
#include "engine/io/io.h"
#include "engine/storage/group_commit.h"
#include "wire/batch.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/result.h"
#include "wire/retention.h"
#include "wire/ring.h"

namespace sluice::group {

struct LogCounters {
  std::uint64_t batches_appended = 0;
  std::uint64_t entries_appended = 0;
  std::uint64_t elections_won = 0;
};

/// Of a producers' snapshot: it has to fit into one chunk, with the trim record.
[[nodiscard]] std::size_t snapshot_bytes_max(const segments::Options& options);

/// Who takes part, as far as it is committed and not what the founders of the group began with.
[[nodiscard]] Membership committed_members(const Group& group);
/// The same for a log that begins at `first`, which is not below the start of the index.
[[nodiscard]] Membership members_below(const Group& group, Index first);

/// Returns the end of the batch before `first`, which begins an entry of the index or follows it.
[[nodiscard]] segments::TrimPoint point_before(const Group& group, Index first);

/// What became of a batch that was proposed.
struct Proposed {
  enum class Answer : std::uint8_t {
    kPlaced,   // it is in the leader's log, from `place` on, and not committed yet
    kLater,    // there is no room in a chunk now, or the leadership is being handed over; nothing
               // was done
    kRefused,  // `refusal` says why; nothing was done
  };
  Answer answer = Answer::kLater;
  raft::Proposal place{};
  Errc refusal = Errc::kOk;
};

class Groups {
 public:
  /// Groups of this shard: shard, shard + shards, shard + 2 * shards, ... below the total.
  Groups(io::Io& io, ShardId shard, std::uint32_t shards, storage::GroupCommit& commit)
      : io_(io),
        shard_(shard),
        shards_(shards),
        commit_(commit),
        stamp_offset_ns_(io.wall_ns() - io.boot_ns()) {}

  /// `active` outlives this object. Until this call no feature is active.
  void watch_features(const std::atomic<Features>& active) { active_features_ = &active; }
  [[nodiscard]] bool is_active(Features features) const {
    return active_features_ != nullptr && has_all(*active_features_, features);
  }

  [[nodiscard]] BatchLimit& batch_limit() { return batch_limit_; }
  /// For groups without a rule of their own (node_retention.h).
  [[nodiscard]] Retention& node_retention() { return node_retention_; }
  [[nodiscard]] Claims& claims() { return claims_; }
  /// The groups that it covers wait for the disk at once, also before their logs say so.
  [[nodiscard]] ClusterDemand& cluster_demand() { return cluster_demand_; }

  /// From this number of groups on, those that nobody uses become idle (activity.h).
  void set_idle_from(std::size_t count) { idle_from_ = count; }
  [[nodiscard]] bool are_many() const { return groups_.size() >= idle_from_; }
  /// Lengthens the pause of a duty that has to read every group, so that it takes about 1% of the
  /// time.
  [[nodiscard]] std::uint64_t pause_of_scan_ns(std::uint64_t pause_ns) const {
    return std::max<std::uint64_t>(pause_ns, are_many() ? groups_.size() * 10'000 : 0);
  }
  [[nodiscard]] Activity& activity() { return activity_; }
  [[nodiscard]] const Activity& activity() const { return activity_; }
  /// A request needs the group's leader. A dormant group elects one.
  void use(Group& group) {
    if (group.tier != Tier::kInUse) [[unlikely]]
      mark_dirty(group);
    activity_.use(group);
  }
  /// Each group gets a tick: the idle ones when the cursor comes.
  void wake_all();

  /// The group that add() takes next: the next number of this shard without a written bit.
  [[nodiscard]] GroupId next_id();
  void add(std::unique_ptr<Group> group);
  /// In the place of add(): this node has no copy of the next group.
  void skip() {
    made_below_ = next_id().value() + shards_;
    has_gaps_ = true;
  }
  /// Adds a new copy of a group below made_below(). The positions of the later ones rise.
  Group& insert(std::unique_ptr<Group> group);
  /// After insert(), for an array by Group::position.
  template <class T>
  static void make_place_in(std::vector<T>& by_position, const Group& group) {
    if (group.position < by_position.size())
      by_position.emplace(by_position.begin() + group.position);
  }
  [[nodiscard]] Whereabouts& whereabouts() { return whereabouts_; }
  [[nodiscard]] const Whereabouts& whereabouts() const { return whereabouts_; }
  [[nodiscard]] bool is_of_shard(GroupId id) const {
    return id.value() % shards_ == shard_.value();
  }
  /// True if the group exists, and this node has no copy that clients may see.
  [[nodiscard]] bool is_elsewhere(GroupId id);
  /// For a group that find() does not find: true if answers to this node's requests may still come.
  [[nodiscard]] bool has_left(GroupId id) { return is_deleted(id) || is_elsewhere(id); }
  /// Goes with why_missing(). kNoNode: no other node is known to have the group.
  [[nodiscard]] NodeId redirect(GroupId id) {
    return is_elsewhere(id) ? whereabouts_.redirect(id) : kNoNode;
  }
  /// The numbers of this shard below it are in all(), or elsewhere, or deleted.
  [[nodiscard]] std::uint32_t made_below() const { return made_below_; }
  /// The cluster has the numbers below `count`. Clients of those that are not made yet are sent to
  /// other nodes.
  void expect(std::uint32_t count) { expected_below_ = count; }

  [[nodiscard]] DeletedGroups& deleted() { return deleted_; }
  [[nodiscard]] const DeletedGroups& deleted() const { return deleted_; }
  [[nodiscard]] bool is_deleted(GroupId id) const { return deleted_.has(id); }
  /// Writes the new bits of deleted(), and sets Group::leaves. If true, everybody gives up the
  /// pointers to such groups at once, and then erase_leaving() destroys them.
  [[nodiscard]] bool mark_leaving();
  /// The same for a copy that is dropped.
  void mark_leaving(Group& group);
  /// Those with Group::leaves, by position.
  [[nodiscard]] std::span<Group* const> leaving() const { return leaving_; }
  /// Before erase_leaving(), for an array by Group::position.
  template <class T>
  void erase_leaving_of(std::vector<T>& by_position) const {
    std::size_t kept = 0;
    auto next = leaving_.begin();
    for (std::size_t i = 0; i < by_position.size(); ++i) {
      if (next != leaving_.end() && (*next)->position == i) {
        ++next;
        continue;
      }
      if (kept != i) by_position[kept] = std::move(by_position[i]);
      ++kept;
    }
    by_position.resize(kept);
    if (kept < by_position.capacity() / 4) by_position.shrink_to_fit();
  }
  /// Returns their objects, to which work in flight may still refer.
  std::vector<std::unique_ptr<Group>> erase_leaving();

  /// nullptr: not a group of this shard, or a deleted one that is forgotten.
  [[nodiscard]] Group* find(GroupId id);
  /// The same for a message of a peer: an idle group is visited.
  [[nodiscard]] Group* visit(GroupId id) {
    Group* const group = find(id);
    if (group != nullptr) activity_.visit(*group);
    return group;
  }
  /// For clients. nullptr: not a group of this shard, or a deleted one, or nobody is served.
  [[nodiscard]] Group* find_log(GroupId id) {
    Group* const group = visit(id);
    return group != nullptr && !group->deleted && !group->is_hidden && open_ ? group : nullptr;
  }
  [[nodiscard]] std::span<const std::unique_ptr<Group>> all() const { return groups_; }
  /// What a client hears of a group that find_log() does not find. A node that was away may have
  /// missed new groups: until it has heard of the others, it sends clients to them.
  [[nodiscard]] Errc why_missing(GroupId id) {
    if (!open_) return Errc::kNotLeader;
    if (is_elsewhere(id)) return Errc::kNotLeader;
    const bool perhaps_new = (!all_known_ || id.value() < expected_below_) &&
                             id.value() >= made_below_ && !is_deleted(id) &&
                             id.value() % shards_ == shard_.value();
    return perhaps_new ? Errc::kNotLeader : Errc::kUnknownGroup;
  }
  void set_all_known(bool all_known) { all_known_ = all_known; }
  /// False: this node takes no part in its cluster. What its logs say means nothing, so clients are
  /// sent to other nodes (S133).
  void set_open(bool open) { open_ = open; }
  /// New batches get the stamp boot_ns() plus this.
  void set_stamp_offset(std::uint64_t ns) { stamp_offset_ns_ = ns; }
  [[nodiscard]] std::uint64_t stamp_ns() const { return io_.boot_ns() + stamp_offset_ns_; }

  /// The way of every new batch into a leader's log: finds room for it, lets Raft give it its
  /// place, seals it there and puts it into the stream.
  ///
  /// batch_bytes  an unsealed batch of this group, of any kind. It is sealed in place and copied.
  /// stamp_ns     the time of a copied batch; 0: now.
  /// is_own       this node has made it, although it has a producer. A full disk takes it too.
  /// Refusals     kNoSpace, kTooLarge; kNotLeader and kOverloaded as Raft::propose() has them.
  [[nodiscard]] Proposed propose(Group& group, std::span<std::byte> batch_bytes,
                                 std::uint64_t stamp_ns = 0, bool is_own = false);
  /// Makes room for a batch from a leader, for which the room of ordinary entries is used up.
  [[nodiscard]] storage::GroupCommit::Room make_room_in_reserve(const Group& group,
                                                                BatchView batch);
  /// True while the leadership is being handed over. Whoever asks leaves its request where it is:
  /// in a few milliseconds the group is visited, and the next leader can be named. It calls use().
  [[nodiscard]] bool awaits_leader(Group& group);

  /// Proposes the first entry of a leader's term. Without room it stays due. If the log may have
  /// lost its end, that entry skips the lost tokens, so no later leader can miss it.
  /// Precondition: raft.noop_due().
  void propose_noop(Group& group);
  /// Any log of this node may have lost its end, by an operator's word.
  void accept_loss() { accepts_loss_ = true; }

  /// Proposes the entry that closes the log's writer. Precondition: producers.open_writer().
  void propose_closing(Group& group);

  /// Proposes a tenure, and the epoch of the writer with which it comes into force (tenure.cc).
  /// Unless that is placed, the log may still have got the record.
  [[nodiscard]] Proposed propose_opening(Group& group, std::span<std::byte> epoch,
                                         const TenureRecord& tenure);
  /// Precondition: the log has a TenureRecord.
  [[nodiscard]] Proposed propose_tenure_after_loss(Group& group);

  /// Makes the log counted (data_counts.h).
  [[nodiscard]] Proposed propose_count_mark(Group& group);

  /// Proposes the configuration that is due. Without room it stays due.
  /// Precondition: raft.configuration_due().
  void propose_configuration(Group& group);
  [[nodiscard]] Proposed propose_catalogue(Group& group, const catalogue::Catalogue& catalogue);
  /// Forgets the catalogues that a newer committed one replaced. Returns the newest committed one,
  /// or nullptr.
  std::shared_ptr<const catalogue::Catalogue> settle_catalogues(Group& group);

  /// Puts a sealed batch into the stream. Raft has it in its view of the log already.
  /// Precondition: make_room() said yes for its size; group.index.continues(batch).
  /// A follower's batch of data does not mark the group dirty.
  void append(Group& group, BatchView batch);

  /// Raft dropped the entries from `from` on, where a batch begins. append() of the batch that
  /// replaces it follows at once.
  void truncate(Group& group, Index from);

  /// Why a leader's log cannot be trimmed to `first` now, asked while the client can still be told:
  /// kInvalidRequest  not everything below is committed, or in the snapshots of a majority
  /// kOk              nothing speaks against it
  [[nodiscard]] Errc trim_problem(const Group& group, Index first) const;
  /// Proposes that every node's log begins at `first`. Precondition: trim_problem() found none.
  [[nodiscard]] Proposed propose_trim(Group& group, Index first);
  /// Proposes another rule for how much of the log stays. kAsBefore keeps a part of it.
  [[nodiscard]] Proposed propose_retention(Group& group, const Retention& retention);
  /// Why a leader cannot append this record, other than through propose_retention():
  /// kVersionInactive  the feature kGroupConfig is not active
  /// kInvalidRequest   it is empty, or has options or kAsBefore
  /// kTooLarge         the start of the log would have no room for the properties
  /// kOverloaded       the group is being deleted
  /// kNoSpace          a disk is full. The reserve is for the records that make room
  [[nodiscard]] Errc config_problem(const Group& group, const ConfigRecord& record) const;
  /// It can also be refused with a config_problem().
  [[nodiscard]] Proposed propose_config(Group& group, const ConfigRecord& record);
  /// Applies the control records of this log that are committed. Cheap if there is none.
  void apply_trims(Group& group);
  /// For a group with a state machine (state_rules.h).
  /// The mark names the newest version of the machine in the log, or `version` if that is higher.
  [[nodiscard]] Proposed propose_mark(Group& group, std::uint32_t version = 0);
  [[nodiscard]] Proposed propose_compaction(Group& group, const CompactionMark& mark);
  /// True if a compacted log has lost entries since the last call (state/eraser.h).
  [[nodiscard]] bool take_erasure_wish() { return std::exchange(wants_erasure_, false); }
  void resume_trim(Group& group) { trim(group, group.state->trim_wanted); }

  /// Begins, moves, renews or ends a reader's hold (holds.h).
  void hold(Group& group, const HoldRequest& request);
  [[nodiscard]] bool has_holds() const { return !held_.empty() || !awaiting_archive_.empty(); }
  /// Ends the holds that are overdue, and those of the largest logs until the rest keep at most
  /// `bytes_max`. Removes the batches that no hold needs any more.
  void review_holds(std::uint64_t bytes_max);

  [[nodiscard]] ArchiveLink& archive() { return archive_; }
  /// Removes the entries below `first` from this node, as far as the archive has them. Readers
  /// still see them. Precondition: the log has local limits.
  void evict(Group& group, Index first);
  /// Returns where a log may begin if it keeps its last `bytes`. Within its history, the result is
  /// that of an earlier moment.
  [[nodiscard]] Index start_within(const Group& group, std::uint64_t bytes);
  /// Proposes a trim that ends in the log's history.
  [[nodiscard]] Proposed propose_start(Group& group, const HistoryStart& start);
  /// It can be refused with a config_problem(), or with kConflict if the log can have no history.
  [[nodiscard]] Proposed propose_local_limits(Group& group, const Retention& limits);
  /// Appends a no-op, unless a disk is full. A clone of the cluster lacks it, or has another one.
  void propose_ticket(Group& group);

  /// Writes the hard state if it changed and there is room. Until it is durable Raft holds back
  /// what depends on it.
  void write_hard_state(Group& group);

  /// The place where a leader's log begins, and what is remembered of the entries before it.
  struct LogStart {
    segments::TrimPoint point;
    Membership members;
    ProducerTable producers;
    DataEnd data_end;
    std::vector<std::byte> snapshot;  // of all this, as this node writes it
  };
  /// `remembered`: from encode_remembered(). `producers`: from ProducerTable::encode_parts_below(),
  /// if not all of them are in `remembered`. Errors kBadContent, kBadSize, kBadVersion.
  [[nodiscard]] Result<LogStart> read_log_start(
      const Group& group, const segments::TrimPoint& point, std::span<const std::byte> remembered,
      std::span<const std::vector<std::byte>> producers = {}) const;
  /// Is there room for what begin_log() writes?
  [[nodiscard]] storage::GroupCommit::Room make_room_for(const LogStart& start);
  /// Replaces the log by an empty one that begins behind start.point, as Raft did. Precondition:
  /// make_room_for() said yes.
  void begin_log(Group& group, LogStart start);

  /// At a start that could not rebuild the group's log (RecoveredGroup::broken): writes down that
  /// its batches are void. False: there is no room now.
  [[nodiscard]] bool void_log(Group& group);

  /// Writes the hard states and trims that waited for room. Cheap if there are none.
  void do_due_work();
  /// A run or span of the group's index was unfolded. A trim that ends in it sleeps until then.
  void on_unfolded(Group& group) {
    if (group.trim_due != Index{}) set_due(group);
  }
  /// Once per tick. Some sleeping trims ask again, because an unfolding can be given up.
  void wake_some_trims();

  /// Moves the records of this node's own state out of old segments that nothing else holds.
  void move_old_states();
  /// Writes those that lie where `moves` says yes again. False: there was no room for all of them.
  [[nodiscard]] bool move_states(const std::function<bool(const segments::Location&)>& moves);

  /// Chunks up to `stable` may be acted upon by the fsync policy, those up to `durable` are on
  /// stable storage: tells Raft of the entries in the former, and of votes and terms in the latter.
  /// Begins a sync for the entries of groups that demand it.
  void on_chunks_stable(ChunkSeq stable, ChunkSeq durable);

  void mark_dirty(Group& group) {
    tally_.open(group);
    dirty_.add(group);
  }
  /// For a change of all groups. The idle ones have their turn when the cursor comes.
  void mark_dirty_unless_idle(Group& group) {
    if (group.tier != Tier::kIdle) return mark_dirty(group);
    tally_.open(group);
    activity_.on_changed(group);
  }
  /// After a step of Raft that leaves nothing new to send to a follower. Most such steps only count
  /// a copy or take a batch, and need no visit.
  void mark_dirty_if_news(Group& group) {
    if (group.has_news()) return mark_dirty(group);
    if (!group.raft.at_rest()) note_busy(group);
  }
  /// Loops over groups should use fetch_ahead().
  [[nodiscard]] bool are_cold() const { return groups_.size() >= kColdGroupsMin; }
  /// The same for the items of a message, each of which has a group().
  template <WithIndex kIndex = WithIndex::kNo, class Items>
  void fetch_ahead_of(const Items& items, std::size_t i) {
    if (!are_cold() || has_gaps_) return;
    fetch_ahead<kIndex>(i, items.size(), [&](std::size_t at) {
      return find(GroupId(items.Get(static_cast<std::uint32_t>(at))->group()));
    });
  }
  /// Calls visit(group) once for each dirty group, also for those that become dirty meanwhile.
  template <class F>
  void drain_dirty(F&& visit) {
    dirty_.drain(are_cold(), visit);
  }
  void set_early_visits(DirtyGroups::EarlyVisits early) {
    dirty_.set_early_visits(std::move(early));
  }
  /// Call it between two items of a loop over groups. It may visit some dirty groups, which only
  /// fills the queues of links, sessions and clients (README.md, "Thousands of busy groups").
  void visit_while_warm() { dirty_.offer(); }

  /// The group gets the next tick. Most of many thousands are at rest, and get none.
  void note_awake(Group& group) {
    tally_.open(group);
    awake_.add(group, 0);
  }
  /// Like note_awake(), but it skips the ticks that its Raft does not need, if that is allowed.
  void note_busy(Group& group) {
    if (group.tick_is_owed) return;
    tally_.open(group);
    awake_.add(group, skips_ticks_ ? group.raft.ticks_to_skip() : 0);
  }
  /// A follower is at rest again. If it has only skipped ticks since its last one, it gets none.
  void note_resting(Group& group) { awake_.spare(group); }
  /// The group becomes idle.
  void end_ticks(Group& group) { awake_.remove(group); }
  void allow_skipped_ticks(bool allowed) { skips_ticks_ = allowed; }
  [[nodiscard]] std::size_t awake_count() const { return awake_.size(); }
  /// Calls tick(group) for each group that is due. If it returns false, the group gets no more.
  template <class F>
  void tick_awake(F&& tick) {
    awake_.turn(are_cold(), [&](Group& group) {
      if (tick(group)) note_busy(group);
      visit_while_warm();
    });
  }

  [[nodiscard]] Tally& tally() { return tally_; }
  [[nodiscard]] const Tally& reviewed_tally() {
    tally_.review(groups_);
    return tally_;
  }

  [[nodiscard]] const LogCounters& counters() const { return counters_; }
  [[nodiscard]] Refusals& refusals() { return refusals_; }

 private:
  [[nodiscard]] Proposed propose_entry(Group& group, BatchKind kind,
                                       std::span<const std::byte> entry, Sequence sequence = {});
  [[nodiscard]] Proposed propose_control(Group& group, const Control& control);
  [[nodiscard]] bool awaits_successor(Group& group);
  void begin_activity(Group& group);
  void set_due(Group& group);
  void note_members_in(Group& group, ChunkSeq seq);
  [[nodiscard]] Group* find_between_gaps(GroupId id);
  void release_records(const Group& group);

  /// Trims the log to `first` or a little before, since batches go whole. Writes down where it
  /// begins, with a snapshot of the producers below, and releases the batches. Without room now the
  /// trim stays due (Group::trim_due), and do_due_work() tries again.
  void trim(Group& group, Index first);
  [[nodiscard]] bool can_begin_at(const Group& group, Index first);
  /// The second half of trim(), for a `first` at which an entry begins. False: there is no room.
  [[nodiscard]] bool remove_below(Group& group, Index first);
  void apply_trim(Group& group, const PendingTrim& pending);
  void give_up(Group& group);
  void note_end(const Group& group);
  Holds& holds_of(Group& group);

  // archived.cc
  [[nodiscard]] bool is_scratch(const Group& group) const;
  [[nodiscard]] bool waits_for_archive(const Group& group) const;
  /// The archive has this node's entries below the result. 0: that is not known.
  [[nodiscard]] Index first_unarchived(const Group& group);
  /// The deletion of the group is committed.
  void end_log(Group& group);
  void review_deletions();
  /// Precondition: as for point_before().
  [[nodiscard]] HistoryStart start_at(const Group& group, Index first) const;

  /// Writes the records of the last trim anew, to free the segment that they are in. False: there
  /// is no room now.
  [[nodiscard]] bool rewrite_trim(Group& group);
  [[nodiscard]] std::vector<std::byte> snapshot_below(const Group& group, Index first) const;
  /// `kind`: kTrim or kLogStart.
  void append_trim_records(Group& group, std::span<const std::byte> snapshot,
                           segments::RecordKind kind = segments::RecordKind::kTrim);
  void replace(segments::Location& at, const segments::Location& by, segments::RecordKind kind);

  /// The last batch of a group in a chunk that is not stable yet.
  struct Pending {
    ChunkSeq seq;
    Group* group = nullptr;
    Index last_index;
    Term term;
  };
  struct PendingState {
    ChunkSeq seq;
    Group* group = nullptr;
    raft::HardState state;
  };

  void tell_written(const Pending& pending);

  io::Io& io_;
  ShardId shard_;
  std::uint32_t shards_;
  storage::GroupCommit& commit_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::vector<GroupId> ids_;  // of groups_: a search touches no group
  bool accepts_loss_ = false;
  bool has_gaps_ = false;  // the position of a group does not follow from its number
  std::uint32_t made_below_ = shard_.value();
  std::uint32_t expected_below_ = 0;
  DeletedGroups deleted_{commit_, shard_, shards_};
  std::vector<Group*> leaving_;
  Activity activity_;
  std::size_t idle_from_ = ~std::size_t{0};
  DirtyGroups dirty_;
  TickWheel awake_;
  Tally tally_;
  bool skips_ticks_ = false;
  Ring<Group*> due_;                                    // groups that wait for room
  Ring<GroupId> sleeping_trims_;                        // groups whose trim waits for an unfolding
  std::vector<segments::GroupIndex::Entry> truncated_;  // batches that the next append() replaces
  std::set<GroupId> held_;                              // groups with Group::holds
  std::set<GroupId> awaiting_archive_;                  // groups with Group::awaits_archive
  ArchiveLink archive_{io_};
  Ring<Pending> pending_;
  Ring<Pending> unsynced_;  // in stable chunks, but their groups need the disk
  Ring<PendingState> pending_states_;
  LogCounters counters_;
  const std::atomic<Features>* active_features_ = nullptr;
  std::uint64_t stamp_offset_ns_;
  bool all_known_ = true;
  bool open_ = true;
  bool wants_erasure_ = false;
  Refusals refusals_;
  BatchLimit batch_limit_;
  Retention node_retention_{Retention::kAll, Retention::kAll};
  Claims claims_;
  ClusterDemand cluster_demand_;
  Whereabouts whereabouts_;
  Ring<ChunkSeq> barriers_;  // chunks that count only when they are durable
  ReserveUse reserve_{commit_.log().options()};
};

}  // namespace sluice::group
