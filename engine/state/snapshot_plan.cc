#include "engine/state/snapshot_plan.h"

#include <algorithm>
#include <string>

namespace sluice::state {
namespace {
constexpr std::uint64_t kEarlyPauseTimeouts = 10;
constexpr std::uint32_t kFailuresMax = 6;     // the pause doubles with each of them
constexpr std::uint64_t kSettleTimeouts = 2;  // the news of all replicas have arrived by then
constexpr std::uint32_t kComparisonsMax = 3;
}  // namespace

Index SnapshotPlan::last_point() const {
  return std::max(group_.state->mark, group_.first_index().prev());
}

Index SnapshotPlan::own_index() const {
  const segments::Snapshot* const own = snapshots_.usable();
  return own != nullptr ? index_of(*own) : Index{};
}

bool SnapshotPlan::is_full() const {
  return context_.commit.full() || group_.raft.full_node() != kNoNode;
}

void SnapshotPlan::answer(std::uint64_t asked, bool follows, Facts& facts) {
  if (asked == facts.snapshots_answered) return;
  if (asked_ == facts.snapshots_answered) {
    asked_ = asked;
    asked_at_.reset();
    asked_ns_ = context_.io.now_ns();
  }
  if (follows && !asked_at_) asked_at_ = group_.raft.commit_index();
  const Index held = std::min(own_index(), group::snapshot_floor(group_));
  const bool writes =
      follows && asked_at_ && last_point() > *asked_at_ && own_index() <= *asked_at_;
  if (writes) asked_ns_ = context_.io.now_ns();
  if (asked_at_ && held > *asked_at_) {
    facts.snapshot_code = Errc::kOk;
  } else if (context_.io.now_ns() - asked_ns_ > port_.timeout_ns) {
    facts.snapshot_code = Errc::kTimeout;
  } else {
    return;
  }
  facts.snapshots_answered = asked_;
  facts.snapshot_index = held;
}

void SnapshotPlan::send_wishes(const Facts& facts) {
  const bool is_asked = asked_ != facts.snapshots_answered && asked_at_;
  growth_.count(group_, last_point());
  if (context_.io.now_ns() < wish_after_ns_) return;
  if (!began_) began_ = {group_.raft.commit_index(), context_.io.now_ns()};
  const auto wish = [this](wire::WishKind kind, Index index) {
    to_leader_.send(group_, kind, index);
    wish_after_ns_ = context_.io.now_ns() + context_.config.heartbeat_ms * kNsPerMs;
  };
  // A disk can stay full for other reasons, and must not cause one snapshot after the other.
  const bool has_paused = context_.io.now_ns() >= early_after_ns_;
  const bool needs_room = snapshots_.shorten_log &&
                          ((is_full() && has_paused) || snapshots_.needs_early_one(has_paused));
  const bool grown = growth_.bytes() >= (needs_room ? 1 : snapshots_.interval_bytes());
  if (const std::uint32_t version = version_due(); version != 0) {
    wish(wire::WishKind::Version, Index(version));
  } else if (delays_first_mark()) {
    return;
  } else if (!group_.state->marked || (grown && own_index() >= last_point()) ||
             wants_comparison()) {
    wish(wire::WishKind::Mark, last_point());
  } else if (is_asked && last_point() <= *asked_at_) {
    wish(wire::WishKind::Mark, *asked_at_);
  }
  const Index first = trim_target();
  if (first > group::first_after_trims(group_)) wish(wire::WishKind::Trim, first);
}

void SnapshotPlan::wish_for_mark(Index index) {
  // A mark before `index` would not serve, and one would follow the other.
  if (last_point() >= index || group_.raft.commit_index().next() < index) return;
  if (context_.io.now_ns() < wish_after_ns_) return;
  to_leader_.send(group_, wire::WishKind::Mark, last_point());
  wish_after_ns_ = context_.io.now_ns() + context_.config.heartbeat_ms * kNsPerMs;
}

std::uint32_t SnapshotPlan::version_due() const {
  const std::uint32_t newest = group::version_after(group_, group::kWholeLog);
  if (port_.version <= newest) return 0;
  const std::uint32_t common = snapshots_.replicas.common_version();
  return common > newest ? common : 0;
}

/// Commands wait for the first mark. If it has the version, none of them is applied without one.
bool SnapshotPlan::delays_first_mark() const {
  return !group_.state->marked && port_.version != 0 &&
         context_.io.now_ns() - began_->ns < kSettleTimeouts * context_.election_ns();
}

/// A replica that starts after a difference may be repaired or not, and only a snapshot tells. If
/// a replica is late for that one, another one follows.
bool SnapshotPlan::wants_comparison() {
  if (!snapshots_.replicas.has_difference_up_to(began_->commit_index)) return false;
  if (own_index() < last_point() || context_.io.now_ns() < compare_after_ns_) return false;
  if (std::exchange(compared_after_, last_point()) != last_point()) ++comparisons_;
  return comparisons_ <= kComparisonsMax;
}

/// A trim ends with a batch of data: a state on disk knows no position behind its last one.
Index SnapshotPlan::trim_target() {
  if (!snapshots_.shorten_log) return {};
  const Index floor = group::snapshot_floor(group_);
  const std::uint64_t keep_bytes = is_full() || snapshots_.lacks_room() ? 0 : port_.keep_bytes;
  if (floor == floor_ && keep_bytes == keep_bytes_) return target_;
  const auto last = group_.index.position_of(floor);
  if (!last || floor > group_.raft.commit_index()) return {};
  Index target;
  std::uint64_t kept_bytes = 0;
  for (std::size_t i = *last + 1; i > 0 && target == Index{}; --i) {
    const auto& batch = group_.index.batch(i - 1);
    const bool ends_inside =
        batch.last_index() > floor ||
        (kept_bytes < keep_bytes && kept_bytes + batch.location.size_bytes > keep_bytes);
    if (batch.folded != 0 && ends_inside) {
      context_.commit.obstacles().want_unfolded(group_.id, batch);
      return {};
    }
    if (kept_bytes >= keep_bytes && batch.kind == BatchKind::kData) {
      target = batch.last_index().next();
    }
    kept_bytes += batch.location.size_bytes;
  }
  floor_ = floor;
  keep_bytes_ = keep_bytes;
  target_ = target;
  return target_;
}

/// The index stays until it is reached. A replica that lags would never reach the newest mark.
Index SnapshotPlan::due() {
  if (!group_.state->marked || context_.io.now_ns() < write_after_ns_) return {};
  const Index own = own_index();
  if (due_ <= own || due_ < group_.first_index().prev()) due_ = last_point();
  return due_ > own ? due_ : Index{};
}

void SnapshotPlan::on_written(const Reports::Written& written, Facts& facts) {
  if (written.problem.empty()) {
    failures_ = 0;
    early_after_ns_ = context_.io.now_ns() + kEarlyPauseTimeouts * context_.election_ns();
    compare_after_ns_ = context_.io.now_ns() + kSettleTimeouts * context_.election_ns();
    snapshots_.add(written.snapshot);
    snapshots_.replicas.on_snapshot(written.snapshot.position, written.digest);
    context_.tell(Notice::Level::kDebug, "snapshot_taken", group_.id,
                  "took a snapshot of " + std::to_string(written.snapshot.size_bytes) +
                      " bytes at index " + std::to_string(index_of(written.snapshot).value()));
    return;
  }
  snapshots_.spare_bytes = 0;  // the unfinished file
  write_after_ns_ = context_.io.now_ns() + (context_.election_ns() << failures_);
  failures_ = std::min(failures_ + 1, kFailuresMax);
  context_.tell(Notice::Level::kWarning, "snapshot_failed", group_.id,
                "taking a snapshot failed: " + written.problem);
  if (asked_ == facts.snapshots_answered) return;
  facts.snapshots_answered = asked_;
  facts.snapshot_code = Errc::kIo;
}

}  // namespace sluice::state
