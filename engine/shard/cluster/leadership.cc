#include "engine/shard/cluster/leadership.h"

#include <algorithm>
#include <utility>

namespace sluice::shard {
namespace {

/// The leadership is on its way from this node, or to it.
bool moves(const raft::Raft& raft) { return raft.between_leaders() || raft.takes_over(); }

/// A claimant with a full disk would pass the leadership on if a majority has room. And it may
/// never store the entries that it lacks, while its transfer keeps trims waiting.
bool may_lead_though_full(const raft::Raft& raft, const raft::Progress& follower) {
  return raft.room_of_majority() == raft::Raft::Room::kNo &&
         follower.counted_index() >= raft.log().last_index();
}

/// Unlike group::hand_over(), it asks no other node than one of `nodes`. True if the transfer has
/// begun.
bool hand_to_one_of(const std::vector<NodeId>& nodes, group::Group& group, bool also_full = false) {
  raft::Raft& raft = group.raft;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const NodeId node = nodes[(group.position + i) % nodes.size()];
    const raft::Progress* const progress = raft.progress(node);
    if (progress == nullptr) continue;
    if (progress->disk_full() && !(also_full && may_lead_though_full(raft, *progress))) continue;
    if (progress->next_index() > raft.commit_index() && raft.transfer_leadership(node)) return true;
  }
  return false;
}
}  // namespace

bool Leadership::has_expired() const {
  return options_.certificates != nullptr && options_.certificates->has_expired();
}

group::Members Leadership::without_expired(group::Members members) const {
  if (options_.certificates == nullptr) return members;
  std::erase_if(members.voters,
                [this](NodeId node) { return options_.certificates->has_expired(node); });
  return members;
}

// --- before the node stops -------------------------------------------------------------------

void Leadership::begin_hand_over(std::uint64_t now_ns) {
  if (hands_over()) return;
  deadline_ns_ = now_ns + kHandOverNsMax;
  groups_.activity().for_each_active([this](group::Group& group) {
    group.raft.decline_leadership();
    // A transfer adds an entry, and a group that nobody uses needs no leader.
    const bool leads =
        group.raft.role() == raft::Role::kLeader && group.tier == group::Tier::kInUse;
    if (leads || moves(group.raft)) leaving_.push_back(&group);
  });
}

bool Leadership::hand_over(std::uint64_t now_ns, std::uint64_t redirected_ns) {
  if (now_ns >= deadline_ns_) return true;
  const bool is_late = now_ns + kHandOverNsMax / 2 >= deadline_ns_;
  std::erase_if(leaving_, [&](group::Group* group) {
    if (!settle(*group, is_late)) return false;
    if (group->raft.role() != raft::Role::kLeader) handed_over_ns_ = now_ns;
    return true;
  });
  if (!leaving_.empty()) return false;
  // Clients may also be on their way because of a transfer just before the stop.
  const std::uint64_t last_ns = std::max(handed_over_ns_, redirected_ns);
  return last_ns == 0 || now_ns >= last_ns + kFarewellNs;
}

/// True if there is nothing more to do for this group.
bool Leadership::settle(group::Group& group, bool is_late) {
  raft::Raft& raft = group.raft;
  if (moves(raft)) return false;
  if (raft.role() != raft::Role::kLeader) return true;
  const group::LeadersOf leaders(group, options_.members);
  Result<void> asked = groups_.claims().hand_over(group, *leaders);
  if (!asked && options_.members.shuns(raft.successor())) {
    // An expired leader serves the connected clients, which is better than none.
    if (!is_late && reaches_valid_voter(raft, *leaders)) return false;
    asked = raft.transfer_leadership(raft.successor());
  }
  if (asked) groups_.mark_dirty(group);
  return !asked && !may_find_successor(raft, *leaders);
}

bool Leadership::reaches_valid_voter(const raft::Raft& raft, const group::Members& members) const {
  return std::ranges::any_of(members.voters, [&](NodeId node) {
    const raft::Progress* progress = raft.progress(node);
    return progress != nullptr && progress->link_up() && !options_.members.shuns(node);
  });
}

/// Who has just been elected does not know yet who follows closely.
bool Leadership::may_find_successor(const raft::Raft& raft, const group::Members& members) const {
  if (raft.log().has(raft.commit_index(), raft.term())) return false;
  return std::ranges::any_of(members.voters, [&](NodeId node) {
    const raft::Progress* progress = raft.progress(node);
    return progress != nullptr && progress->link_up();
  });
}

// --- while it runs ---------------------------------------------------------------------------

void Leadership::spread(std::uint64_t now_ns, bool disk_blocked) {
  if (!options_.spread ||
      (options_.members.voters.size() == 1 && groups_.whereabouts().reports.empty()))
    return;
  const bool is_unfit = disk_blocked || has_expired();
  const auto groups = groups_.activity().in_use();
  watches_.resize(groups_.all().size());
  for (auto [at, end] = rota_.due(now_ns, groups.size()); at < end; ++at) {
    group::Group& group = *groups[at];
    if (std::ranges::binary_search(unspread_, group.id)) continue;
    Watch& watch = watches_[group.position];
    const bool is_claimed = groups_.claims().has(options_.members.self, group.id);
    if (!std::exchange(watch.is_claimed, is_claimed) && is_claimed) {
      // Until now it had to yield to listeners that started earlier, and that transfer may still be
      // under way. Such a loss is no reason to wait longer.
      watch.led_s = 0;
      continue;
    }
    if (groups_.claims().preferred_node(group.id, *group::LeadersOf(group, options_.members)) !=
        options_.members.self)
      continue;
    if (!wants(group, watch, is_unfit) || !take_turn(now_ns, is_claimed)) continue;
    group.raft.ask_leadership();
    groups_.mark_dirty(group);
    // In vain, perhaps: the leader stops taking entries while it waits for this node.
    watch.calm_s = 0;
    std::uint32_t& wait_s = watch.calm_s_min;
    // Claimed groups ask together, so one short stall can make the leaders refuse many of them.
    const bool retries_soon = is_claimed && wait_s == kCalmSecondsMin;
    wait_s = std::min(retries_soon ? wait_s + wait_s / 4 : 2 * wait_s, kCalmSecondsMax);
  }
}

/// False: this shard has asked for enough groups in this second.
bool Leadership::take_turn(std::uint64_t now_ns, bool is_claimed) {
  if (!is_claimed) {
    if (now_ns < next_request_ns_) return false;
    next_request_ns_ = now_ns + kLookPauseNs;
    return true;
  }
  if (now_ns >= second_end_ns_) {
    second_end_ns_ = now_ns + kLookPauseNs;
    claimed_requests_ = 0;
  }
  return ++claimed_requests_ <= kClaimedPerSecondMax;
}

/// This moves no leadership, so it also holds without Options::spread.
void Leadership::start_group(group::Group& group, bool disk_blocked) const {
  if (disk_blocked || hands_over()) return;
  if (groups_.claims().first_leader(group.id, *group::LeadersOf(group, options_.members)) ==
      options_.members.self)
    group.raft.hurry_first_election();
}

void Leadership::follow_claims(std::uint64_t now_ns, bool disk_blocked) {
  constexpr std::uint64_t kRetryNs = 100'000'000;
  constexpr std::size_t kGroupsPerTick = 512;
  const group::Claims& claims = groups_.claims();
  if (claims.empty()) return;
  const std::uint64_t elections = groups_.counters().elections_won;
  const bool has_listener = !claims.of(options_.members.self).empty();
  const bool has_won = std::exchange(elections_seen_, elections) != elections;
  const bool has_changed = std::exchange(claims_seen_, claims.revision()) != claims.revision();
  // The listeners hear of a new group at slightly different times. That must not move it.
  if (has_listener && has_changed) claims_calm_ns_ = now_ns + kLookPauseNs;
  if (has_listener && now_ns < claims_calm_ns_) return;
  if (!has_listener && (has_won || has_changed)) next_claims_ns_ = now_ns;
  if (claims_at_ == 0 && now_ns < next_claims_ns_) return;
  if (claims_at_ == 0) next_claims_ns_ = now_ns + kLookPauseNs;
  const auto groups = groups_.activity().in_use();
  const std::size_t end = std::min(claims_at_ + kGroupsPerTick, groups.size());
  for (; claims_at_ < end; ++claims_at_) {
    if (!follow_claim(*groups[claims_at_], now_ns, disk_blocked))
      next_claims_ns_ = std::min(next_claims_ns_, now_ns + kRetryNs);
  }
  if (end == groups.size()) claims_at_ = 0;
}

/// False: this node leads a group that it should not lead.
bool Leadership::follow_claim(group::Group& group, std::uint64_t now_ns, bool disk_blocked) {
  raft::Raft& raft = group.raft;
  const group::Claims& claims = groups_.claims();
  if (raft.leader() == kNoNode || group.deleted || !claims.shuns(raft.leader(), group.id)) {
    return true;
  }
  const auto claimants = claims.claimants(group.id, *group::LeadersOf(group, options_.members));
  if (!claimants) return true;
  if (raft.role() == raft::Role::kLeader) {
    watches_.resize(groups_.all().size());
    Watch& watch = watches_[group.position];
    if (moves(raft)) return false;
    if (!hand_to_one_of(claimants->voters, group)) {
      if (now_ns < watch.next_full_ns ||
          !hand_to_one_of(claimants->voters, group, /*also_full=*/true))
        return false;
      const bool was_in_vain = now_ns < watch.next_full_ns + watch.full_pause_ns;
      watch.full_pause_ns =
          was_in_vain ? std::min(2 * watch.full_pause_ns, kFullPauseNsMax) : kFullPauseNs;
      watch.next_full_ns = now_ns + watch.full_pause_ns;
    }
    groups_.mark_dirty(group);
    return false;
  }
  // The leader may not have heard of the claim.
  if (!disk_blocked && group::preferred_node(group.id, *claimants) == claimants->self) {
    raft.ask_leadership();
    groups_.mark_dirty(group);
  }
  return true;
}

bool Leadership::has_own_clients(const group::Group& group) const {
  const group::Claims& claims = groups_.claims();
  return claims.has(options_.members.self, group.id) && !group::lacks_base(group) &&
         !claims.has(group.raft.successor(), group.id);
}

void Leadership::relieve(const SlowDisk& disk) {
  if (!disk.is_slow()) {
    relief_wait_s_ = relief_pause_s_ = 0;
    return;
  }
  if (relief_wait_s_ > 0 && --relief_wait_s_ > 0) return;
  bool asked = false;
  for (group::Group* const group : groups_.activity().in_use()) {
    if (group->raft.role() != raft::Role::kLeader) continue;
    const group::LeadersOf leaders(*group, options_.members);
    group::Members faster = without_expired(*leaders);
    const bool some_expired = faster.voters.size() < leaders->voters.size();
    std::erase_if(faster.voters, [&](NodeId node) { return !disk.is_outrun_by(node); });
    if (faster.voters.empty()) continue;
    bool begun = false;
    if (groups_.claims().has(faster.self, group->id)) {
      const auto claimants = groups_.claims().claimants(group->id, faster);
      begun = claimants && hand_to_one_of(claimants->voters, *group);
    } else {
      begun = some_expired ? hand_to_one_of(faster.voters, *group)
                           : group::hand_over(*group, faster).has_value();
    }
    if (!begun) continue;
    groups_.mark_dirty(*group);
    asked = true;
  }
  // Appends wait during a transfer, so one that fails is repeated less and less often.
  relief_wait_s_ = relief_pause_s_ =
      asked ? std::clamp(2 * relief_pause_s_, 2u, kCalmSecondsMax) : 0;
}

void Leadership::leave_if_expired() {
  constexpr std::uint32_t kPauseSecondsMax =
      8;  // new clients wait, and so do appends in a transfer
  if (!has_expired() || (expiry_wait_s_ > 0 && --expiry_wait_s_ > 0)) return;
  bool asked = false;
  for (group::Group* const group : groups_.activity().in_use()) {
    if (group->raft.role() != raft::Role::kLeader) continue;
    std::vector<NodeId> valid = group::LeadersOf(*group, options_.members)->voters;
    std::erase_if(valid, [this](NodeId node) { return !options_.certificates->may_succeed(node); });
    if (!hand_to_one_of(valid, *group)) continue;
    groups_.mark_dirty(*group);
    asked = true;
  }
  expiry_wait_s_ = expiry_pause_s_ =
      asked ? std::clamp(2 * expiry_pause_s_, 1u, kPauseSecondsMax) : 0;
}

void Leadership::on_given_away(const group::Group& group) {
  watches_.resize(groups_.all().size());
  watches_[group.position].calm_s_min = kCalmSecondsMax;
}

void Leadership::let_groups_go() {
  groups_.erase_leaving_of(watches_);
  std::erase_if(leaving_, [](const group::Group* group) { return group->leaves; });
}

/// Counts one more second. A node that keeps losing a leadership waits longer each time.
bool Leadership::wants(const group::Group& group, Watch& watch, bool disk_blocked) const {
  const raft::Raft& raft = group.raft;
  if (raft.role() == raft::Role::kLeader) {
    watch.calm_s = 0;
    if (++watch.led_s >= watch.calm_s_min) watch.calm_s_min = kCalmSecondsMin;
    return false;
  }
  if (std::exchange(watch.led_s, 0) != 0) {
    watch.calm_s_min = std::min(2 * watch.calm_s_min, kCalmSecondsMax);
  }
  const bool same_term = std::exchange(watch.term, raft.term()) == raft.term();
  const bool follows = raft.role() == raft::Role::kFollower && raft.leader() != kNoNode;
  if (group::lacks_base(group)) return false;  // it would hand over again
  // A busy disk is blocked for a moment again and again. Among thousands of claimed groups, some
  // would always begin anew, so only this second does not count for them.
  if (watch.is_claimed && disk_blocked && same_term && follows) return false;
  watch.calm_s = same_term && follows && !disk_blocked ? watch.calm_s + 1 : 0;
  return watch.calm_s >= watch.calm_s_min;
}

}  // namespace sluice::shard
