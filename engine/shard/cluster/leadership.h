// Moves the leaderships of a shard's groups on purpose: to the other nodes before this one stops,
// while its disk is slow or its certificate has expired, and back to where they belong when a node
// was away.
//
// Every group has a preferred node, and the preferred nodes are spread evenly. A node asks the
// leader of a group for which it is preferred to hand over, unless its disk is slow. Nobody else
// asks, so two nodes never pull at the same group.
//
// A new group starts at its preferred node, which campaigns without waiting for a time-out.
//
// A group that listeners claim (group/claims.h) moves only among their nodes. Another node that has
// won its election hands it to one of them. Each move costs a listener's clients an error, so
// claimed groups return to theirs together.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/group/successor.h"
#include "engine/shard/cluster/certificate_watch.h"
#include "engine/shard/cluster/slow_disk.h"
#include "engine/shard/common/rota.h"
#include "wire/ids.h"

namespace sluice::shard {

class Leadership {
 public:
  struct Options {
    const group::Members& members;  // outlives this, and may change
    bool spread = true;
    const CertificateWatch* certificates = nullptr;  // outlives this
  };

  /// A group moves to its preferred node when that has followed one leader for so long.
  static constexpr std::uint32_t kCalmSecondsMin = 10;
  /// The same after an operator took the leadership from the preferred node: time for maintenance.
  static constexpr std::uint32_t kCalmSecondsMax = 600;
  /// A shard asks for so many claimed groups in a second. Of other groups it asks for one.
  static constexpr std::uint32_t kClaimedPerSecondMax = 500;
  /// Between two transfers of a group to a full claimant. Each one uses the disks' reserve.
  /// The pause doubles while the group comes back.
  static constexpr std::uint64_t kFullPauseNs = 10'000'000'000;
  static constexpr std::uint64_t kFullPauseNsMax = 32 * kFullPauseNs;
  /// Handing everything over takes no longer than this; then the node stops as it is.
  static constexpr std::uint64_t kHandOverNsMax = 1'000'000'000;
  /// Clients that have not heard of the next leader yet are still answered for so long.
  static constexpr std::uint64_t kFarewellNs = 20'000'000;

  Leadership(const Options& options, group::Groups& groups) : options_(options), groups_(groups) {}

  /// The node is about to stop.
  void begin_hand_over(std::uint64_t now_ns);
  [[nodiscard]] bool hands_over() const { return deadline_ns_ != 0; }
  /// Asks a follower of each group that this node leads to take over. Once per loop.
  /// redirected_ns: when a client was last told that another node leads.
  /// Returns true when all is handed over, or nobody is there who could take it.
  [[nodiscard]] bool hand_over(std::uint64_t now_ns, std::uint64_t redirected_ns);

  /// Once per tick: asks for the leaderships that belong to this node.
  /// disk_blocked: this node's disk takes nothing at present, or is slow.
  void spread(std::uint64_t now_ns, bool disk_blocked);
  /// Names the groups that spread() leaves alone, in ascending order.
  void set_unspread(std::vector<GroupId> groups) { unspread_ = std::move(groups); }
  /// Before each tick of a group in term 0. The node that should lead the group campaigns at
  /// once. `disk_blocked` as above.
  void start_group(group::Group& group, bool disk_blocked) const;
  /// Once per tick: moves claimed groups to nodes that claim them. `disk_blocked` as above.
  void follow_claims(std::uint64_t now_ns, bool disk_blocked);
  /// For raft::Conditions::own_clients: this node can serve its claim, and its successor has none.
  [[nodiscard]] bool has_own_clients(const group::Group& group) const;
  /// Once a second: while `disk` is slow, gives the leaderships to nodes with faster disks.
  void relieve(const SlowDisk& disk);
  /// Once a second: while the certificate of this node has expired, gives the leaderships to nodes
  /// with valid ones. Without such a node it keeps them, for the connections that are open.
  void leave_if_expired();
  [[nodiscard]] bool has_expired() const;
  /// An operator takes the leadership of this group from this node.
  void on_given_away(const group::Group& group);
  /// See Groups::mark_leaving().
  void let_groups_go();
  void on_inserted(const group::Group& group) { group::Groups::make_place_in(watches_, group); }

 private:
  static constexpr std::uint64_t kLookPauseNs = 1'000'000'000;

  /// What is known of a group for which this node is preferred. Looked at once a second.
  struct Watch {
    Term term;
    std::uint32_t calm_s = 0;  // it has followed the leader of this term for so long
    std::uint32_t calm_s_min = kCalmSecondsMin;  // before it asks
    std::uint32_t led_s = 0;                     // it has led for so long
    bool is_claimed = false;                     // by this node
    std::uint64_t next_full_ns = 0;              // no full claimant is asked earlier
    std::uint64_t full_pause_ns = 0;             // the pause that ends then
  };

  [[nodiscard]] group::Members without_expired(group::Members members) const;
  [[nodiscard]] bool settle(group::Group& group, bool is_late);
  [[nodiscard]] bool reaches_valid_voter(const raft::Raft& raft,
                                         const group::Members& members) const;
  [[nodiscard]] bool may_find_successor(const raft::Raft& raft,
                                        const group::Members& members) const;
  [[nodiscard]] bool follow_claim(group::Group& group, std::uint64_t now_ns, bool disk_blocked);
  [[nodiscard]] bool wants(const group::Group& group, Watch& watch, bool disk_blocked) const;
  [[nodiscard]] bool take_turn(std::uint64_t now_ns, bool is_claimed);

  Options options_;
  group::Groups& groups_;
  std::vector<Watch> watches_;  // by Group::position
  std::vector<GroupId> unspread_;
  Rota rota_{kLookPauseNs};
  std::uint64_t next_request_ns_ = 0;
  std::uint64_t second_end_ns_ = 0;
  std::uint32_t claimed_requests_ = 0;                    // in the second before `second_end_ns_`
  std::uint32_t relief_wait_s_ = 0;                       // until relieve() tries again
  std::uint32_t relief_pause_s_ = 0;                      // the whole of that wait
  std::uint32_t expiry_wait_s_ = 0, expiry_pause_s_ = 0;  // the same for leave_if_expired()

  std::uint64_t next_claims_ns_ = 0;                    // when follow_claims() begins its next pass
  std::uint64_t claims_calm_ns_ = 0;                    // until then its pass pauses
  std::size_t claims_at_ = 0;                           // the next group of its pass
  std::uint64_t claims_seen_ = 0, elections_seen_ = 0;  // the counters at its last call

  std::vector<group::Group*> leaving_;  // groups that are not handed over yet
  std::uint64_t deadline_ns_ = 0;       // 0: the node is not about to stop
  std::uint64_t handed_over_ns_ = 0;    // the last group; 0: none was
};

}  // namespace sluice::shard
