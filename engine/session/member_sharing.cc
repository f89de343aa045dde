// Member: joining, heartbeats, and the moves of logs between members.
//
// Clocks only decide when a member proposes a change. The ledger decides if the change holds. So a
// paused process or a wrong clock can move logs needlessly, but cannot give a log two owners.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "engine/session/member.h"

namespace sluice::session {
namespace {

/// After an outage, a session finds the leader and writes its record within this time.
constexpr std::uint64_t kReconnectMs = 3000;
/// So many gaps without a record of another member are a slow network, and no outage.
constexpr std::uint32_t kSlowRoundsMax = 5;

std::string own_process() {
  std::array<char, 65> host{};
  (void)::gethostname(host.data(), host.size() - 1);
  return std::string(host.data()) + ":" + std::to_string(::getpid());
}

}  // namespace

void Member::follow_ledger() {
  if (!std::exchange(has_new_plan_, false)) return;
  if (log_.was_forgotten(id_)) return end({Errc::kFenced, "the name of this consumer was deleted"});
  const Team& now = team();
  const bool was_member = std::exchange(joined_, now.members.contains(id_));
  if (was_member && !joined_ && alone_) {
    announced_ = false;
    return end({Errc::kFenced, "another consumer of this name has taken over"});
  }
  for (auto next = owned_.begin(); next != owned_.end();) {
    const auto& [group, owned] = *next++;
    if (joined_ && now.places.at(group).token == owned.feed.token()) continue;
    ++*losses_;
    drop(group);
  }
  std::erase_if(sightings_, [&](const auto& each) { return !now.members.contains(each.first); });
  to_claim_.clear();
  if (!joined_) return;
  const Plan::Share& share = plan_.shares.at(id_);
  to_claim_ = share.free;
  for (const GroupId group : share.owned) {
    if (!owned_.contains(group)) {
      const Team::Place& place = now.places.at(group);
      start_feed({{group, place.next, place.token},
                  place.entry,
                  std::exchange(from_, std::nullopt),
                  rewound_.erase(group) > 0});
    }
    Owned& owned = owned_.at(group);
    if (std::ranges::binary_search(share.leaving, group)) {
      leaving_.try_emplace(group, cluster_.turn_ms());
    } else if (!owned.released && leaving_.erase(group) > 0) {
      touch(group, owned);
    }
  }
}

void Member::keep_membership() {
  const std::uint64_t now_ms = cluster_.turn_ms();
  if (is_stuck()) {
    if (!owned_.empty()) {
      overdue_tokens_.clear();
      for (const auto& [group, owned] : owned_) overdue_tokens_.insert(owned.feed.token());
      overdue_since_ms_ = answered_ms_;
      overdue_limit_ms_ = work_ms_max_;
    }
    return leave();
  }
  if (proposals_ > 0 || now_ms < retry_at_ms_) return;
  if (!joined_) {
    if (std::exchange(announced_, true)) watch_others();
    return propose({.kind = Record::Kind::kJoin,
                    .logs = groups_,
                    .alone = alone_,
                    .lease_ms = options_.lease_ms,
                    .process = own_process(),
                    .forget_after_ms = options_.forget_after_ms});
  }
  move_logs();
  watch_others();
}

/// The only member keeps its logs: nobody else would work on them.
bool Member::is_stuck() const {
  return !alone_ && !next_ && work_ms_max_ != 0 &&
         cluster_.turn_ms() - answered_ms_ > work_ms_max_ &&
         (!joined_ || team().members.size() > 1);
}

void Member::leave() {
  ++*losses_;
  while (!owned_.empty()) drop(owned_.begin()->first);
  to_claim_.clear();
  sightings_.clear();
  joined_ = false;
  if (!std::exchange(announced_, false)) return;
  write({.kind = Record::Kind::kLeave}, [](const Outcome<void>&) {});
  id_ = cluster_.io().random() | 1;  // the ledger still gives logs to the old one
}

/// If the record fails, the next round sees the same need, and proposes it again.
void Member::propose(Record record) {
  ++proposals_;
  const bool fences = alone_ && record.kind == Record::Kind::kJoin;
  write(std::move(record), lifetime_.guard([this, fences](const Outcome<void>& verdict) {
    SLUICE_CHECK(proposals_ > 0);
    --proposals_;
    // The next record may fence this member already. It must not join a second time then.
    if (verdict && fences) joined_ = true;
    if (!verdict) on_failure(verdict.error());
  }));
}

/// A shared member writes often enough to notice an outage within the shortest lease.
std::uint64_t Member::beat_ms() const {
  return (alone_ ? options_.lease_ms : std::min(options_.lease_ms, plan_.shortest_lease_ms)) / 4;
}

/// The silence of others counts only while this member's own records come back. Otherwise the
/// cluster may be down or full, and then nobody can write. Returns true after such a gap.
bool Member::notice_outage() {
  constexpr std::uint64_t kLatencyMs = 250;
  const std::uint64_t now_ms = cluster_.turn_ms();
  const std::uint64_t gap_ms = now_ms - heard_ms_.value_or(now_ms);
  if (gap_ms <= kLatencyMs || gap_ms <= beat_ms() + std::max(beat_ms(), kLatencyMs)) return false;
  for (auto& [id, sighting] : sightings_) {
    sighting.at_ms = now_ms;
    sighting.age_ms = 0;
  }
  patient_until_ms_ = now_ms + std::min(gap_ms, kReconnectMs);
  return true;
}

/// A record of this member has come back.
void Member::on_heard() {
  const bool was_slow = notice_outage();
  heard_ms_ = cluster_.turn_ms();
  if (!was_slow) return;
  for (auto& [id, sighting] : sightings_) {
    if (sighting.slow_rounds++ == 0) sighting.slow_since_ms = *heard_ms_;
  }
}

void Member::expire_silent() {
  const std::uint64_t now_ms = cluster_.turn_ms();
  // Each member looks at all others, so those of a large team do that less often.
  const std::uint64_t pause_ms = std::min<std::uint64_t>(team().members.size() / 4, beat_ms() / 2);
  if ((joined_ && alone_) || now_ms - sighted_ms_ < pause_ms) return;
  sighted_ms_ = now_ms;
  const std::uint64_t own_ns = joined_ ? team().members.at(id_).seen_ns : 0;
  for (const auto& [id, other] : team().members) {
    if (id == id_ || (!joined_ && other.alone)) continue;
    Sighting& sighting = sightings_[id];
    if (sighting.index != other.seen) {
      // The silence before this member came counts too, by the clock of the leader. That may have
      // been an outage, so the other one still gets the time to reconnect.
      const bool is_older = !other.alone && own_ns > other.seen_ns && patient_until_ms_ == 0;
      sighting = {other.seen, now_ms, is_older ? (own_ns - other.seen_ns) / 1'000'000 : 0};
    }
    const std::uint64_t watched_ms = now_ms - sighting.at_ms;
    const bool is_silent = watched_ms + sighting.age_ms > other.lease_ms &&
                           watched_ms > std::min<std::uint64_t>(other.lease_ms, kReconnectMs);
    const bool is_outlasted =
        sighting.slow_rounds >= kSlowRoundsMax &&
        *heard_ms_ - sighting.slow_since_ms > std::max<std::uint64_t>(other.lease_ms, kReconnectMs);
    if ((is_silent && heard_ms_ && now_ms >= patient_until_ms_) || is_outlasted) {
      propose({.kind = Record::Kind::kExpire, .other = id, .index = other.seen});
    }
  }
}

void Member::watch_others() {
  notice_outage();
  expire_silent();
  const bool is_watched = !alone_ || plan_.has_sharers;  // a sharer also by those that come later
  // A checkpoint of version 0.2.0 drops the age, but only in the sessions that load it.
  const std::uint64_t age_ms =
      team().forget_after_ms != 0 ? team().forget_after_ms : options_.forget_after_ms;
  const std::uint64_t quiet_ms = cluster_.turn_ms() - wrote_ms_;
  if (joined_ &&
      ((is_watched && quiet_ms >= beat_ms()) || (age_ms != 0 && quiet_ms >= age_ms / 4))) {
    propose({.kind = Record::Kind::kBeat});
  }
}

void Member::move_logs() {
  for (const auto& [group, since_ms] : leaving_) {
    // The application may finish and commit its entries first, so that nobody gets them again. One
    // that waits for more without a commit has the time of a lease.
    Owned& owned = owned_.at(group);
    const bool overdue = next_ && cluster_.turn_ms() - since_ms > options_.lease_ms;
    // The position of a seek is stored after the first read.
    const bool seeks = owned.feed.committed() == Index(0) && !owned.feed.is_placed();
    owned.released |= (owned.feed.is_settled() && !seeks) || overdue;
    if (owned.released) {
      propose({.kind = Record::Kind::kRelease, .logs = {group}, .token = owned.feed.token()});
    }
  }
  if (!to_claim_.empty()) propose({.kind = Record::Kind::kClaim, .logs = to_claim_});
}

}  // namespace sluice::session
