#include "engine/state/compaction_driver.h"

#include <algorithm>

#include "engine/group/owner_rules.h"
#include "wire/feature_set.h"

namespace sluice::state {

void CompactionDriver::tick() {
  take_news();
  if (!is_closed_ && !group_.deleted) {
    if (!is_behind() || !rules_.is_on) failures_ = cuts_ = 0;
    date_oldest_entry();
    send_wish();
    order_pass();
  }
  publish();
}

bool CompactionDriver::is_behind() const {
  return group::is_compacted(group_) &&
         (group::lacks_base(group_) ||
          group_.state->compaction.mark >= group::first_uncompacted(group_));
}

bool CompactionDriver::makes_bases() const {
  if (!rules_.is_on || group::lacks_base(group_)) return false;
  const auto is_newer = [this](const auto& offer) {
    return index_of(offer.second.snapshot) >= group::first_uncompacted(group_);
  };
  return failures_ == 0 || std::ranges::none_of(snapshots_.offers, is_newer);
}

Retention CompactionDriver::retention() const {
  return group::fill_in(group_.config.retention, Retention::kAsConfigured,
                        context_.groups.node_retention());
}

// --- marks -------------------------------------------------------------------------------------

/// The index has only rough times, and the result is never too early.
void CompactionDriver::date_oldest_entry() {
  const Index from = group::is_compacted(group_) ? group::first_uncompacted(group_) : Index{};
  if (std::exchange(dated_from_, from) != from) {
    oldest_ns_ = 0;
    turn_ns_.reset();
  }
  if (oldest_ns_ != 0 || from == Index{} || snapshots_.growth.bytes() == 0) return;
  const std::uint64_t now_ns = context_.groups.stamp_ns();
  oldest_ns_ = now_ns;
  for (std::uint64_t early_ns = 0; oldest_ns_ - early_ns > kNsPerMs;) {
    const std::uint64_t middle_ns = early_ns + (oldest_ns_ - early_ns) / 2;
    const Index end = group_.index.times().end_of_older(middle_ns, now_ns);
    (group_.counts.before(end) > group_.counts.before(from) ? oldest_ns_ : early_ns) = middle_ns;
  }
}

void CompactionDriver::send_wish() {
  const Index newest = std::max(group_.state->compaction.mark, group_.state->compaction.base.index);
  if (!rules_.is_on || (asked_at_ && newest > *asked_at_)) asked_at_.reset();
  if (context_.io.now_ns() < wish_after_ns_) return;
  if (group::has_machine(group_) || !snapshots_.is_known()) return;
  wire::WishKind kind = wire::WishKind::None;
  if (!group::is_compacted(group_)) {
    if (rules_.is_on) kind = wire::WishKind::BeginCompaction;
  } else if (rules_.is_on) {
    // A compactor judges ages by the time of the mark, so only a new one may give a smaller base.
    const bool has_failed = failures_ > 0 && failed_mark_ == newest && makes_bases();
    if ((!is_behind() || has_failed) && is_pass_due()) kind = wire::WishKind::Compact;
  } else if (rules_.drops_base || is_base_expired()) {
    kind = wire::WishKind::EndCompaction;
  }
  if (kind == wire::WishKind::None) return;
  to_leader_.send(group_, kind, group_.raft.commit_index());
  wish_after_ns_ = context_.io.now_ns() + context_.config.heartbeat_ms * kNsPerMs;
}

bool CompactionDriver::is_pass_due() const {
  if (asked_at_) return true;
  const group::Base* const own = group::base_of(group_);
  const group::Base base = own != nullptr ? *own : group::Base{};
  const std::uint64_t now_ns = context_.groups.stamp_ns();
  // A time in the past must not cause one pass after the other.
  const std::uint64_t again_ns =
      std::max(base.trailer.again_at_ns, base.trailer.time_ns + context_.election_ns());
  if (base.trailer.again_at_ns != 0 && now_ns >= again_ns) return true;

  const std::uint64_t bytes = snapshots_.growth.bytes();
  if (bytes == 0) return false;
  const std::uint64_t age_ms = (now_ns - std::min(now_ns, oldest_ns_)) / kNsPerMs;
  if (rules_.lag_ms_max != 0 && age_ms >= rules_.lag_ms_max) return true;
  return turn_ns_ && is_log_large();
}

/// On a disk that is short of room, the log would never reach its size.
bool CompactionDriver::is_log_large() const {
  if (snapshots_.needs_early_one(context_.io.now_ns() >= early_after_ns_)) return true;
  const group::Base* const base = group::base_of(group_);
  const std::uint64_t bytes = snapshots_.growth.bytes();
  const std::uint64_t all_bytes = bytes + (base != nullptr ? base->size_bytes : 0);
  return bytes > 0 && bytes >= rules_.log_bytes_min &&
         static_cast<double>(bytes) >= rules_.dirty_ratio * static_cast<double>(all_bytes);
}

/// A group that gets no mark, or makes no base, keeps its turn without holding up the others.
std::optional<std::uint64_t> CompactionDriver::waits_since_ns() const {
  if (group_.deleted || !rules_.is_on || !group::is_compacted(group_) || !is_log_large())
    return std::nullopt;
  if (turn_ns_ && !pass_ && context_.io.now_ns() - *turn_ns_ > context_.election_ns())
    return std::nullopt;
  return group_.state->compaction.base.trailer.time_ns;
}

bool CompactionDriver::is_base_expired() const {
  const Index first = group::first_after_trims(group_);
  if (first <= group::compacted_from(group_)) return true;  // the log has all entries
  const group::Base* const base = group::base_of(group_);
  if (base == nullptr || base->index.next() < first) return false;
  const Retention rule = retention();
  if (rule.bytes != Retention::kAll && snapshots_.growth.bytes() >= rule.bytes) return true;
  if (rule.age_ns == Retention::kAll) return false;
  const std::uint64_t now_ns = context_.time_for(rule.age_ns).value_or(0);
  return now_ns - std::min(now_ns, base->trailer.time_ns) > rule.age_ns;
}

// --- passes ------------------------------------------------------------------------------------

/// The passes after a base that was too large take a half, an eighth and a 32nd of the log.
CompactionDriver::Cut CompactionDriver::cut() const {
  if (cuts_ == 0) return {};
  const segments::GroupIndex& log = group_.index;
  const std::size_t first = log.position_of(group::first_uncompacted(group_)).value();
  const std::size_t end = log.position_of(group_.state->compaction.mark).value();
  const auto bytes_at = [&](std::size_t i) -> std::uint64_t {
    return log.batch(i).kind == BatchKind::kData ? log.batch(i).location.size_bytes : 0;
  };
  std::uint64_t all_bytes = 0;
  for (std::size_t i = first; i < end; ++i) all_bytes += bytes_at(i);
  Cut found;
  for (std::size_t i = first; i < end; ++i) {
    found = {&log.batch(i), found.log_bytes + bytes_at(i)};
    const bool is_enough = found.log_bytes >= all_bytes >> (2 * cuts_ - 1);
    if (is_enough && !group::is_void_base(group_, found.batch->last_index())) break;
  }
  return found.log_bytes < all_bytes ? found : Cut{};
}

PassOrder CompactionDriver::newest_order() const {
  const group::CompactionFacts& facts = group_.state->compaction;
  const Index from = group::first_uncompacted(group_);
  const Cut shorter = cut();
  const segments::GroupIndex::Entry& last =
      shorter.batch != nullptr ? *shorter.batch : *group_.index.find(facts.mark);
  PassOrder order{.from = from,
                  .mark = last.last_index(),
                  .position = {last.last_index(), last.term, last.header_checksum},
                  .time_ns = facts.mark_ns,
                  .first_count = group_.counts.before(from),
                  .log_bytes = snapshots_.growth.bytes(),
                  .previous_data_index = group_.data_ends.below(group_.index, from).last_index,
                  .retention = retention(),
                  .age_pauses = context_.age_pauses(),
                  .lacks_room = snapshots_.lacks_room() || cuts_ > 0,
                  .real_mark = facts.mark,
                  .bytes_max = snapshots_.room.file_bytes_max};
  order.end_count = group_.counts.before(order.end());
  order.data_index = group_.data_ends.below(group_.index, order.end()).last_index;
  if (order.is_shorter()) {
    order.log_bytes = shorter.log_bytes;
    // One that frees nothing would only turn free space into a larger spare file.
    order.bytes_max = std::min(order.bytes_max, facts.base.size_bytes + shorter.log_bytes / 4 * 3);
  }
  // A compactor compares the times of the entries with that of the mark.
  if (std::uint64_t& age_ns = order.retention.age_ns; age_ns != Retention::kAll)
    age_ns += order.age_pauses.paused_ns(age_ns, order.time_ns);
  if (const group::Base* const base = group::base_of(group_)) {
    order.old_file = snapshots_.stored.at(base->index).snapshot;
    order.old_base = serving::view_of(*base);
    order.old_needed = Index(base->trailer.needed_index());
  }
  return order;
}

void CompactionDriver::order_pass() {
  if (!is_behind() || !makes_bases() || context_.io.now_ns() < pass_after_ns_) return;
  if (snapshots_.busy || !snapshots_.part.empty() || snapshots_.obsolete()) return;
  if (!snapshots_.temporaries.empty()) return;
  // The older base becomes the spare file when a majority has the newer one.
  if (snapshots_.room.is_short_here && snapshots_.stored.size() > 1 && !snapshots_.spare_bytes)
    return;
  const Index from = group::first_uncompacted(group_);
  // A newer file is about to count, or to be set aside.
  const auto newer = snapshots_.stored.lower_bound(from);
  if (newer != snapshots_.stored.end() && newer->first <= group_.raft.commit_index()) return;
  // The base of a shorter pass relies on the entries up to the mark, so they must be durable first.
  const ChunkSeq mark_chunk = group_.index.find(group_.state->compaction.mark)->location.seq;
  if (cuts_ > 0 && mark_chunk > context_.commit.log().durable_seq())
    return context_.commit.sync_written();
  const PassOrder order = newest_order();
  pass_ = {from, order.real_mark, order.mark};
  snapshots_.busy = true;
  port_->written_bytes = 0;
  port_->cancelled = false;
  {
    const std::lock_guard lock(port_->mutex);
    port_->order = order;
  }
  port_->enqueue();
}

bool CompactionDriver::is_useless(const Pass& pass) const {
  return is_closed_ || group_.deleted || !rules_.is_on || group::is_void_base(group_, pass.mark) ||
         pass.from < group_.first_index() || pass.from != group::first_uncompacted(group_);
}

void CompactionDriver::take_news() {
  std::unique_lock lock(port_->mutex);
  rules_ = port_->rules;
  rules_.is_on &= !has_offsets_;
  is_closed_ = port_->closed;
  snapshots_.base_growth_max = rules_.is_on ? rules_.log_bytes_min : 0;
  if (std::exchange(port_->is_pass_asked, false)) asked_at_ = group_.raft.commit_index();
  if (!group_.state->has_replica) snapshots_.shorten_log = rules_.is_on || is_closed_;
  if (!pass_) return;
  snapshots_.writing_bytes = port_->written_bytes;
  if (is_useless(*pass_)) port_->cancelled = true;
  const bool is_withdrawn = port_->cancelled && std::exchange(port_->order, std::nullopt);
  // A node that is slower than the others leaves out a mark. A shorter pass needs a durable one.
  if (port_->order && cuts_ == 0 && group_.state->compaction.mark > pass_->mark) {
    port_->order = newest_order();
    pass_ = {pass_->from, port_->order->real_mark, port_->order->mark};
  }
  const auto report = std::exchange(port_->report, std::nullopt);
  lock.unlock();
  if (!is_withdrawn && !report) return;
  snapshots_.busy = false;
  snapshots_.writing_bytes = 0;
  if (report) on_report(*report);
  pass_.reset();
  snapshots_.review();
}

void CompactionDriver::on_report(const PassReport& report) {
  constexpr std::uint32_t kDoublings = 6, kTimeoutsBetweenEarlyPasses = 10;
  if (report.problem.empty()) {
    failures_ = cuts_ = 0;
    // The next pass needs the space that the trim frees.
    if (pass_->base != pass_->mark) pass_after_ns_ = context_.io.now_ns() + context_.election_ns();
    ++passes_;
    ++counters_.passes;
    counters_.bytes += report.snapshot.size_bytes;
    early_after_ns_ = context_.io.now_ns() + kTimeoutsBetweenEarlyPasses * context_.election_ns();
    snapshots_.spare_bytes.reset();
    snapshots_.add(report.snapshot);
    snapshots_.stored.at(pass_->base).trailer = report.trailer;
    return context_.tell(Notice::Level::kDebug, "compacted", group_.id,
                         "wrote a base of " + std::to_string(report.snapshot.size_bytes) +
                             " bytes at index " + std::to_string(pass_->base.value()));
  }
  int error = 0;  // the unfinished file is the spare one now
  snapshots_.spare_bytes =
      context_.io.file_size(snapshots_.paths.spare().c_str(), error).value_or(0);
  snapshots_.wipe_at_ns =
      std::min(snapshots_.wipe_at_ns, context_.io.now_ns() + context_.config.erase_period_ns / 2);
  if (port_->cancelled) return;
  if (report.has_offsets) {
    has_offsets_ = true;
    rules_.is_on = false;
    return context_.tell(Notice::Level::kWarning, "compaction_failed", group_.id, kHasOffsets);
  }
  if (report.is_too_large && shorten_pass()) return;
  cuts_ = 0;
  if (is_damage(report.read_error)) snapshots_.on_damage(pass_->from.prev());
  replace_failed_mark();
  pass_after_ns_ = context_.io.now_ns() + (context_.election_ns() << failures_);
  if (std::exchange(failure_, report.problem) != report.problem || failures_ == 0) {
    context_.tell(Notice::Level::kWarning, "compaction_failed", group_.id,
                  "compacting failed, and is tried again: " + report.problem);
  }
  failures_ = std::min(failures_ + 1, kDoublings);
}

/// False if no shorter pass is left to try.
bool CompactionDriver::shorten_pass() {
  constexpr std::uint32_t kCutsMax = 3;
  // The backups of version 0.5.0 would take such a base for a complete one.
  if (!context_.groups.is_active(kGroupConfig)) return false;
  if (++cuts_ > kCutsMax || !is_behind()) return false;
  const Cut next = cut();
  return next.batch != nullptr && next.batch->last_index() < pass_->base;
}

/// Marks take room in the reserve of a full disk, so their distance grows without a limit.
void CompactionDriver::replace_failed_mark() {
  const std::uint64_t now_ns = context_.io.now_ns();
  if (failures_ == 0) failing_since_ns_ = replace_after_ns_ = now_ns;
  if (now_ns < replace_after_ns_) return;
  replace_after_ns_ = now_ns + (now_ns - failing_since_ns_) / 2;
  failed_mark_ = pass_->mark;
}

std::string_view CompactionDriver::problem() const {
  if (has_offsets_) return kHasOffsets;
  if (!rules_.is_on) return {};
  if (group::has_machine(group_)) return "the group has a state machine; use another group";
  if (!group::allows_compaction(group_, context_.offsets_group()))
    return "the group is the WAL of PostgreSQL; use another group";
  return failures_ > 0 ? std::string_view(failure_) : std::string_view();
}

void CompactionDriver::publish() {
  const std::lock_guard lock(port_->mutex);
  CompactionPort::Status& status = port_->status;
  status.passes = passes_;
  status.problem = problem();
  status.view = serving::view_of(group_);
  status.view.retention = retention();
  status.log_bytes = status.view.compacted ? snapshots_.growth.bytes() : 0;
  status.oldest_ns = oldest_ns_;
  status.is_busy = port_->is_pass_asked || asked_at_ || (rules_.is_on && is_behind());
  if (group_.deleted && !group_.raft.is_frozen()) port_->end = Errc::kUnknownGroup;
}

}  // namespace sluice::state
