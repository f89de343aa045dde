// One replicated log on this node: its Raft state, the places of its batches, and its producers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/data_counts.h"
#include "engine/group/data_end.h"
#include "engine/group/holds.h"
#include "engine/group/producer_table.h"
#include "engine/group/retention.h"
#include "engine/group/state_rules.h"
#include "engine/raft/raft.h"
#include "segments/group_index.h"
#include "wire/control.h"
#include "wire/ids.h"
#include "wire/ring.h"

namespace sluice::group {

using sluice::kWholeLog;

/// A control record in the log that is not applied yet.
struct PendingTrim {
  /// Returns nothing if the batch has no control record.
  [[nodiscard]] static std::optional<PendingTrim> of(BatchView batch);

  Index index;
  Index first;                         // of the log, when the batch is committed
  std::optional<ConfigRecord> config;  // in force then
  bool is_mark = false;                // it trims nothing (state_rules.h)
  std::uint32_t machine_version = 0;   // of a mark
  std::optional<CompactionMark> compaction{};
  std::optional<HistoryStart> start{};  // as in Trim
};

/// A catalogue in the log of group 0.
struct CatalogueAt {
  Index index;
  std::shared_ptr<const catalogue::Catalogue> catalogue;
};

/// What a group adds to the totals of its shard (tally.h).
struct Tallied {
  static constexpr std::uint64_t kBytesMax = (std::uint64_t{1} << 60) - 1;
  std::uint64_t bytes : 60 = 0;
  bool counts : 1 = false;  // false: it is open, and adds nothing
  bool leads : 1 = false;
  bool is_dormant : 1 = false;
  bool demands : 1 = false;
};

/// See activity.h.
enum class Tier : std::uint8_t {
  kInUse,    // it hears all news at once, and always has a leader
  kVisited,  // likewise, but it may be dormant, and is idle as soon as it rests
  kIdle,     // it gets no news and no ticks
};

struct alignas(64) Group {
  Group(GroupId group_id, raft::Options options, raft::HardState hard_state, raft::LogView log,
        segments::GroupIndex group_index, ProducerTable producer_table)
      : id(group_id),
        raft(std::move(options), hard_state, std::move(log)),
        index(std::move(group_index)),
        producers(std::move(producer_table)) {}

  // The members before `raft` are read in each visit, and are fetched together (fetch_ahead.h).
  GroupId id;
  std::uint32_t position = 0;  // in Groups::all(): for those who keep something of each group
  std::vector<PendingTrim> pending_trims;  // by index
  /// The newest that is committed, and those behind it (Groups::settle_catalogues()).
  std::vector<CatalogueAt> catalogues;
  std::unique_ptr<StateFacts> state;  // nullptr: no sign of a state machine
  std::unique_ptr<Holds> holds;       // nullptr: the index has no deleted entries
  Index leader_commit;                // as the last request of a leader named it; for monitors

  bool dirty = false;                // in Groups::dirty_
  bool awake = false;                // in Groups::awake_
  bool tick_is_owed = false;         // there: TickWheel::spare() leaves it
  std::uint8_t tick_slot = 0;        // there
  bool hard_state_due = false;       // changed, not yet in a chunk
  bool leader_awaited = false;       // requests stay in their sockets until it is known who leads
  bool deleted = false;              // for good: clients find no such group
  bool awaits_archive = false;       // it is deleted, and stays until the archive has all of it
  bool leaves = false;               // the object is about to be destroyed (Groups::mark_leaving())
  bool due = false;                  // in Groups::due_
  bool trim_sleeps = false;          // in Groups::sleeping_trims_
  bool expiry_due = false;           // its retention is to be looked at (upkeep/expiry.h)
  mutable bool has_waiters = false;  // false: no client waits for it (serving/waiting.h)
  bool is_hidden = false;            // from clients: this copy has only begun, or is being dropped
  bool awaits_disk = false;          // false: it has nothing in Groups::unsynced_
  bool waits_for_consumer = false;   // its retention did, when this node last looked as leader
  bool awaits_copies = false;        // a client waits for more copies than a majority has
  Tier tier = Tier::kInUse;
  bool was_used = true;            // since shard::Cursor last looked
  bool idles_unproven = false;     // Activity counts it so
  std::uint32_t news_seen = 0;     // Activity::news(), while it is idle
  std::uint32_t tick_place = 0;    // in its tick_slot
  std::uint64_t links_wanted = 0;  // bit per peer: something may have to be sent
  Tallied tallied;

  // What those who wait for this group were told last (serving::ClientRequests::on_progress()).
  Index commit_seen;
  std::uint64_t reads_seen = 0;  // Raft::reads_answered()
  raft::Role role_seen = raft::Role::kFollower;
  std::uint16_t name_version_seen = 0;  // its low bits, by serving::Subscriptions
  // What the operator's log was told last (shard::Reporter). At first no real state is like it.
  NodeId leader_reported;
  Term term_reported{~std::uint64_t{0}};

  raft::Raft raft;
  segments::GroupIndex index;
  ProducerTable producers;

  /// Where the records of this node's own state lie. Each is released when a newer one replaces it.
  /// seq 0: there is none.
  segments::Location hard_state_at, trim_at;
  std::vector<segments::Location> producers_at;  // the snapshot that belongs to the trim
  std::uint64_t producers_checksum = 0;          // of its bytes, as a start found them
  Epoch oldest_cut;  // the oldest segment with batches that were cut, as a start found it; 0: none
  /// The start built `producers` as if the log were committed up to here.
  Index producers_settled;

  DataEnds data_ends;
  DataCounts counts;
  StoredConfig config;  // the newest that is committed
  Index trim_due;       // the first index of a trim that waits for room in a chunk; 0: none

  /// The part of the log that is on this node, as its readers see it. The index can also have
  /// earlier batches, for holds.
  [[nodiscard]] Hidden hidden() const {
    const bool hides = holds != nullptr && holds->hidden().first > index.first_index();
    return hides ? holds->hidden() : Hidden{index.first_index()};
  }
  [[nodiscard]] Index first_index() const { return hidden().first; }
  [[nodiscard]] std::uint64_t size_bytes() const {
    return index.size_bytes() - std::min(index.size_bytes(), hidden().size_bytes);
  }
  [[nodiscard]] std::uint64_t trimmed_count() const {
    return holds != nullptr ? counts.before(first_index()) : counts.trimmed();
  }
  /// True if readers see entries before first_index(), which only the archive has.
  [[nodiscard]] bool has_history() const {
    return config.start && config.start->first < index.first_index();
  }
  /// Where the log begins for its readers.
  [[nodiscard]] Index start() const { return has_history() ? config.start->first : first_index(); }
  /// The same for the reader with this hold.
  [[nodiscard]] Index start_for(std::uint64_t token) const {
    if (has_history()) return start();
    if (token == kArchiveHold) return index.first_index();
    const Index from = holds != nullptr ? holds->from_of(token) : Index{};
    if (from == Index{} || from >= first_index()) return first_index();
    return std::max(entry_start(index, from), index.first_index());
  }

  /// Raft has something to say, or those who wait for this group have something to hear.
  [[nodiscard]] bool has_news() {
    return raft.commit_index() != commit_seen || raft.role() != role_seen || leader_awaited ||
           awaits_copies || !raft.outbox().empty();
  }

  /// True if followers may run a state machine, which waits for each commit.
  [[nodiscard]] bool may_have_replicas() const {
    return state != nullptr && (state->marked || state->has_replica);
  }

  /// True if its log has local limits, committed or not.
  [[nodiscard]] bool may_have_history() const {
    return config.local || std::ranges::any_of(pending_trims, [](const PendingTrim& pending) {
             return pending.config && pending.config->local;
           });
  }

  /// Its deletion is in the log, and perhaps committed. What is appended now would go with it.
  [[nodiscard]] bool is_being_deleted() const {
    return std::ranges::any_of(pending_trims,
                               [](const PendingTrim& trim) { return trim.first == kWholeLog; });
  }

  /// Folds a run of its index, unless a trim is about to end inside of it.
  bool fold(const segments::GroupIndex::Entry& run) { return !trim_splits(run) && index.fold(run); }
  bool fold(const segments::GroupIndex::Entry& span,
            std::span<const segments::GroupIndex::Run> runs) {
    return !trim_splits(span) && index.fold(span, runs);
  }
  [[nodiscard]] bool trim_splits(const segments::GroupIndex::Entry& entry) const {
    const auto splits = [&](Index first) {
      return first > entry.first_index && first <= entry.last_index();
    };
    return splits(trim_due) || std::ranges::any_of(pending_trims, splits, &PendingTrim::first) ||
           (holds != nullptr && holds->split(entry));
  }

  /// The last name in its log, committed or not. Empty: none.
  [[nodiscard]] std::string_view name() const {
    for (auto pending = pending_trims.rbegin(); pending != pending_trims.rend(); ++pending) {
      if (pending->config && pending->config->naming) return pending->config->naming->name;
    }
    return config.naming.name;
  }

  /// What its log says last, committed or not.
  [[nodiscard]] StoredConfig newest_config() const {
    StoredConfig newest = config;
    for (const PendingTrim& pending : pending_trims) {
      if (pending.config) newest.apply(*pending.config);
    }
    return newest;
  }
};

}  // namespace sluice::group
