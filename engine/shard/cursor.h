// Brings what happens to a node to its groups: at once to those in use, and at a steady pace to the
// idle ones (engine/group/README.md, "Idle groups").
//
// The cursor goes round all groups. After news it hurries for one lap, and visits each idle group
// that has not heard it. Otherwise it only lets the shard look at them. A message or a request
// visits its group out of turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/group/groups.h"
#include "engine/replication/lane.h"
#include "wire/ids.h"

namespace sluice::shard {

class Cursor {
 public:
  struct Options {
    std::uint64_t idle_after_ns = 0;  // a group that is not used for once or twice this time
    std::uint64_t election_ns = 0;
    std::uint32_t election_ticks = 0;
  };

  class Events {
   public:
    /// True for a group that is always in use.
    [[nodiscard]] virtual bool is_in_service(const group::Group& group) = 0;
    /// False if the group may be dormant.
    [[nodiscard]] virtual bool needs_leader(group::Group& group) = 0;
    /// The cursor passes an idle group that has heard all news.
    virtual void look_at_idle(group::Group& group) = 0;
    /// Frees what the shard keeps for a group in use.
    virtual void on_idle(group::Group& group) = 0;

   protected:
    ~Events() = default;
  };

  /// What has happened to the connections with another node.
  struct News {
    enum class Kind : std::uint8_t { kLinkUp, kLinkDown, kGone, kSilent };
    Kind kind{};
    NodeId peer;
    replication::Lane lane;
    std::uint64_t silent_ticks = 0;
    std::uint32_t number = 0;  // Activity::news()
  };

  Cursor(const Options& options, group::Groups& groups, Events& events);
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;

  void tell(News news, std::uint64_t now_ns);
  /// The node takes part in no group any more.
  void forget(NodeId peer);
  /// Before each tick of a group that is not in use.
  void judge(group::Group& group);
  /// Once per tick, after those of the groups. `may_move`: they get ticks.
  void tick(std::uint64_t now_ns, bool may_move);

 private:
  void tell(const News& news, group::Group& group);
  void catch_up(group::Group& group);
  [[nodiscard]] bool is_done(group::Group& group);
  void end_uses(std::uint64_t passed_ns);
  void move(std::uint64_t passed_ns, std::size_t visits_max);

  const Options options_;
  group::Groups& groups_;
  Events& events_;
  std::vector<News> news_;  // the latest of each kind, peer and lane, by number
  std::uint64_t ticked_ns_ = 0;
  std::uint64_t pause_end_ns_ = 0;
  std::size_t at_ = 0;             // in Groups::all()
  std::uint32_t lap_news_ = 0;     // Activity::news() when the hurried lap began
  std::size_t lap_left_ = 0;       // groups of that lap
  std::uint64_t looks_owed_ = 0;   // of the slow lap, times its duration
  std::size_t use_at_ = 0;         // in Activity::in_use()
  std::size_t uses_in_round_ = 0;  // its size when that round began
  std::uint64_t uses_owed_ = 0;    // likewise
};

}  // namespace sluice::shard
