// Member: joining, heartbeats, and the moves of logs between members.
//
// Clocks only decide when a member proposes a change. The ledger decides if the change holds. So a
// paused process or a wrong clock can move logs needlessly, but cannot give a log two owners.
#include <utility>

#include "engine/session/member.h"

namespace sluice::session {

void Member::follow_ledger() {
  if (std::exchange(revision_, log_.revision()) == log_.revision()) return;
  if (log_.was_forgotten(id_)) return end({Errc::kFenced, "the name of this consumer was deleted"});
  const Team& now = team();
  const bool was_member = std::exchange(joined_, now.members.contains(id_));
  if (was_member && !joined_ && alone_) {
    announced_ = false;
    return end({Errc::kFenced, "another consumer of this name has taken over"});
  }
  std::erase_if(owned_, [&](const auto& each) {
    return !joined_ || now.places.at(each.first).token != each.second.feed.token();
  });
  std::erase_if(sightings_, [&](const auto& each) { return !now.members.contains(each.first); });
  if (!joined_) return;
  plan_ = plan_owners(now);
  for (const auto& [group, place] : now.places) {
    if (place.owner != id_) continue;
    const Offset stored{group, place.next, place.token};
    Owned& owned = owned_.try_emplace(group, calls_, options_, stored).first->second;
    if (plan_.at(group) == id_) {
      owned.leaves_since_ms.reset();
    } else if (!owned.leaves_since_ms) {
      owned.leaves_since_ms = calls_.now_ms();
    }
  }
}

void Member::keep_membership() {
  const std::uint64_t now_ms = calls_.now_ms();
  const bool stuck = !alone_ && !next_ && options_.work_ms_max != 0 &&
                     now_ms - answered_ms_ > options_.work_ms_max;
  if (stuck) return leave();
  if (proposals_ > 0 || now_ms < retry_at_ms_) return;
  if (!joined_) {
    if (std::exchange(announced_, true)) watch_others();
    return propose({.kind = Record::Kind::kJoin,
                    .logs = groups_,
                    .alone = alone_,
                    .lease_ms = options_.lease_ms});
  }
  move_logs();
  watch_others();
}

void Member::leave() {
  owned_.clear();
  sightings_.clear();
  joined_ = false;
  if (!std::exchange(announced_, false)) return;
  write({.kind = Record::Kind::kLeave}, [](const Outcome<void>&) {});
  id_ = calls_.io().random() | 1;  // the ledger still gives logs to the old one
}

/// If the record fails, the next round sees the same need, and proposes it again.
void Member::propose(Record record) {
  ++proposals_;
  const bool fences = alone_ && record.kind == Record::Kind::kJoin;
  write(std::move(record), lifetime_.guard([this, fences](const Outcome<void>& verdict) {
    --proposals_;
    // The next record may fence this member already. It must not join a second time then.
    if (verdict && fences) joined_ = true;
    if (!verdict) on_failure(verdict.error());
  }));
}

void Member::watch_others() {
  const std::uint64_t now_ms = calls_.now_ms();
  bool is_watched = !alone_;  // also by members that come later
  const std::uint64_t own_ns = joined_ ? team().members.at(id_).seen_ns : 0;
  for (const auto& [id, other] : team().members) {
    if (id == id_) continue;
    is_watched |= !other.alone;
    if (joined_ ? alone_ : other.alone) continue;
    Sighting& sighting = sightings_[id];
    if (sighting.index != other.seen) {
      // The silence before this member came counts too, by the clock of the leader.
      const bool is_older = !other.alone && own_ns > other.seen_ns;
      sighting = {other.seen, now_ms, is_older ? (own_ns - other.seen_ns) / 1'000'000 : 0};
    }
    if (now_ms - sighting.at_ms + sighting.age_ms > other.lease_ms) {
      propose({.kind = Record::Kind::kExpire, .other = id, .index = other.seen});
    }
  }
  if (joined_ && is_watched && now_ms - wrote_ms_ >= options_.lease_ms / 4) {
    propose({.kind = Record::Kind::kBeat});
  }
}

void Member::move_logs() {
  for (auto& [group, owned] : owned_) {
    // The application may finish and commit its entries first, so that nobody gets them again. One
    // that waits for more without a commit has the time of a lease.
    if (owned.leaves_since_ms) {
      const bool overdue = next_ && calls_.now_ms() - *owned.leaves_since_ms > options_.lease_ms;
      owned.released |= owned.feed.is_settled() || overdue;
    }
    if (owned.released) {
      propose({.kind = Record::Kind::kRelease, .logs = {group}, .token = owned.feed.token()});
    }
  }
  std::vector<GroupId> free = logs_to_claim();
  if (!free.empty()) propose({.kind = Record::Kind::kClaim, .logs = std::move(free)});
}

std::vector<GroupId> Member::logs_to_claim() const {
  std::vector<GroupId> free;
  const Team& now = team();
  for (const auto& [group, owner] : plan_) {
    if (owner == id_ && now.places.at(group).owner == 0) free.push_back(group);
  }
  return free;
}

}  // namespace sluice::session
