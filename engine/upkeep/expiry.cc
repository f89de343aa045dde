#include "engine/upkeep/expiry.h"

#include <algorithm>
#include <utility>

#include "engine/group/owner_rules.h"
#include "wire/check.h"

namespace sluice::upkeep {
namespace {

/// A trim is an entry, a record, and what is remembered of producers.
bool gives_back_more_than_it_writes(const group::Group& group, Index first) {
  std::uint64_t written = 1024;
  for (const segments::Location& at : group.producers_at) written += at.size_bytes;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < group.index.batch_count() && bytes <= written; ++i) {
    const auto& entry = group.index.batch(i);
    if (entry.folded != 0 ? entry.first_index >= first : entry.last_index() >= first) break;
    bytes += group.index.batch(i).location.size_bytes;
  }
  return bytes > written;
}

/// No trim drops only entries of the node itself. So the data behind them decides.
Index first_data_from(const segments::GroupIndex& log, Index from) {
  for (std::size_t i = log.position_of(from).value_or(0); i < log.batch_count(); ++i) {
    if (log.batch(i).kind == BatchKind::kData) return std::max(from, log.batch(i).first_index);
  }
  return from;
}

}  // namespace

bool Expiry::log_has_grown() const {
  return commit_.counters().bytes_written - looked_at_bytes_ >=
         commit_.log().options().segment_bytes / 2;
}

void Expiry::look_at_active() {
  looked_at_bytes_ = commit_.counters().bytes_written;
  for (const GroupId id : active_) {
    group::Group* const group = groups_.find(id);
    if (group == nullptr) continue;
    group->expiry_due = false;
    if (group->raft.role() == raft::Role::kLeader) look_at(*group);
  }
  active_.clear();
}

void Expiry::look_at_resting() {
  constexpr std::size_t kRounds = 16;
  const auto look_if_resting = [this](group::Group& group) {
    if (group.raft.role() == raft::Role::kLeader && group.raft.at_rest()) look_at(group);
  };
  for (const GroupId id : std::exchange(awaiting_, {})) {
    if (group::Group* const group = groups_.find(id)) look_if_resting(*group);
  }
  history_.tidy();
  const auto groups = groups_.activity().in_use();
  for (std::size_t left = (groups.size() + kRounds - 1) / kRounds; left > 0; --left) {
    next_ = (next_ + 1) % groups.size();
    look_if_resting(*groups[next_]);
  }
}

void Expiry::await_unfolding(const group::Group& group, Index index) {
  const auto* const entry = group.index.find(index);
  if (entry == nullptr || entry->folded == 0 || commit_.obstacles().is_lost(*entry)) return;
  commit_.obstacles().want_unfolded(group.id, *entry);
  awaiting_.insert(group.id);
}

/// Entries with wrong stamps at the end of a log would stay for ever. A trim of nothing gives them
/// its own time, so they expire with it.
void Expiry::date_last_entries(group::Group& group, std::uint64_t age_ns) {
  const Index first = group.start();
  if (lacks_time(group, age_ns) && groups_.trim_problem(group, first) == Errc::kOk)
    (void)groups_.propose_trim(group, first);
}

bool Expiry::lacks_time(const group::Group& group, std::uint64_t age_ns) const {
  constexpr std::uint64_t kPauseNsMin = 1'000'000'000;
  if (age_ns == Retention::kAll || !clock_.is_known() || commit_.full()) return false;
  const std::uint64_t now_ns = clock_.stamp_ns();
  const std::uint64_t since_ns = now_ns - std::min(now_ns, std::max(age_ns / 16, kPauseNsMin));
  return group.index.times().lacks_time(since_ns, now_ns);
}

/// Consumers keep the entries that they have not committed, as far as the log's limit allows.
Index Expiry::last_to_delete(const group::Group& group) {
  const Index committed = group.raft.commit_index();
  const std::uint64_t bytes_max = group.producers.options().consumer_bytes_max;
  const std::optional<Index> floor = bytes_max == 0 ? std::nullopt : consumers_.floor_of(group.id);
  if (!floor || *floor > committed) return committed;
  return std::min(committed, std::max(*floor, groups_.start_within(group, bytes_max)).prev());
}

Retention Expiry::rule_of(const group::Group& group) const {
  constexpr Retention kEverything{Retention::kAll, Retention::kAll};
  const bool follows_nodes =
      groups_.node_retention() != kEverything &&
      group::follows_retention_of_nodes(group, groups_.cluster_demand().offsets_group);
  return group::fill_in(group.config.retention, Retention::kAsConfigured,
                        follows_nodes ? groups_.node_retention() : kEverything);
}

/// Standbys do not count here, because only a leader learns how far they have come.
bool Expiry::is_due(const group::Group& group) {
  if (!group.pending_trims.empty()) return false;  // a newer rule may be among them
  const Retention rule = rule_of(group);
  // Only a leader asks the archive.
  if (group.has_history() && rule != Retention{Retention::kAll, Retention::kAll}) return true;
  const Index first = group::first_retained(group.index, last_to_delete(group), rule,
                                            clock_.time_for(rule.age_ns), group.hidden());
  return first > group.first_index() || lacks_time(group, rule.age_ns);
}

void Expiry::look_at(group::Group& group) {
  SLUICE_CHECK(group.raft.role() == raft::Role::kLeader);
  // A newer rule may be among them, and a trim moves the first index soon.
  if (group.deleted || !group.pending_trims.empty()) return;
  if (group::is_compacted(group)) return;  // its compactor decides what stays
  const Retention rule = rule_of(group);
  const auto retained = [&](Index last) {
    return group::first_retained(group.index, last, rule, clock_.time_for(rule.age_ns),
                                 group.hidden());
  };
  Index first = retained(group.raft.commit_index());
  const Index last = last_to_delete(group);
  group.waits_for_consumer = first > std::max(last.next(), group.first_index());
  if (group.waits_for_consumer) first = retained(last);
  if (group.waits_for_consumer) groups_.tally().open(group);
  // A folded run would go whole or not at all, and may be much of the log. The next look is exact.
  const std::uint64_t bytes_max =
      group.waits_for_consumer ? group.producers.options().consumer_bytes_max : rule.bytes;
  const bool is_over =
      bytes_max != Retention::kAll && group.size_bytes() > bytes_max + bytes_max / 16;
  const Index for_standbys = standby_limit_(group, first);
  const bool waits_for_standby = for_standbys < first;
  if (waits_for_standby) first = retained(for_standbys.prev());
  if (is_over && !waits_for_standby) await_unfolding(group, first_data_from(group.index, first));
  if (const Index limit = group::trim_limit(group); first > limit) {
    if (first > group.first_index() && group::needs_mark(group, first))
      (void)groups_.propose_mark(group);
    first = retained(limit.prev());
  }
  if (const auto* const entry = group.index.find(first);
      entry != nullptr && entry->folded != 0 && entry->first_index < first) {
    // The entries before it need not wait, and a lost one goes only whole.
    await_unfolding(group, first);
    first = entry->first_index;
  }
  if (first <= group::first_after_trims(group)) {
    // A backup's hold keeps no history.
    if (group.has_history() && (group.holds == nullptr || group.holds->empty()))
      history_.look_at(group, rule, std::min(last.next(), for_standbys),
                       clock_.time_for(rule.age_ns));
    return date_last_entries(group, rule.age_ns);
  }
  if (groups_.trim_problem(group, first) != Errc::kOk) return;
  if (commit_.full() && !gives_back_more_than_it_writes(group, first)) return;
  // Without room, or while the leadership moves: at the next look.
  (void)groups_.propose_trim(group, first);
}

}  // namespace sluice::upkeep
