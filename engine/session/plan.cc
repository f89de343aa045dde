#include "engine/session/plan.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

namespace sluice::session {
namespace {

/// Each member claims what its own plan gives it, so a log on which two plans differ can stay
/// without an owner. The result must therefore be the same in every version.
class Planner {
 public:
  explicit Planner(const Team& team) {
    std::map<GroupId, Takers> takers;
    for (const auto& [id, member] : team.members) {
      if (member.alone) continue;
      for (const GroupId log : member.logs) takers[log].push_back(ids_.size());
      ids_.push_back(id);
    }
    loads_.resize(ids_.size());
    for (const auto& [log, place] : team.places) {
      if (place.owner == 0) continue;
      owners_[log] = place.owner;
      const auto sharer = std::ranges::lower_bound(ids_, place.owner);
      if (sharer == ids_.end() || *sharer != place.owner) continue;
      give(log, takers.at(log), static_cast<std::size_t>(sharer - ids_.begin()));
    }
    for (const auto& [log, its] : takers) {
      if (!owners_.contains(log)) give(log, its, least_loaded(its));
    }
    // Members with the highest load give first. Each move lowers the sum of the squares of the
    // loads.
    for (auto level = loads_.empty() ? 0 : std::ranges::max(loads_); level > 1; --level)
      relieve(level);
  }

  [[nodiscard]] std::map<GroupId, MemberId> owners() && { return std::move(owners_); }

 private:
  /// The members that want a log, as positions in ids_.
  using Takers = std::vector<std::size_t>;
  /// The logs with one owner and the same takers. If the first one cannot move, none can.
  using Piles = std::map<std::pair<std::size_t, Takers>, std::set<GroupId>>;
  using Pile = Piles::value_type;

  [[nodiscard]] std::size_t least_loaded(const Takers& takers) const {
    return std::ranges::min(takers, {}, [this](std::size_t taker) { return loads_[taker]; });
  }

  void give(GroupId log, const Takers& takers, std::size_t to) {
    owners_[log] = ids_[to];
    ++loads_[to];
    piles_[{to, takers}].insert(log);
  }

  /// The members with at least this load give logs away, in one pass over ascending numbers.
  void relieve(std::size_t level) {
    std::map<GroupId, Pile*> by_next_log;
    for (Pile& pile : piles_) {
      if (loads_[pile.first.first] >= level && !pile.second.empty())
        by_next_log[*pile.second.begin()] = &pile;
    }
    std::vector<Pile*> resting;  // until the loads change
    while (!by_next_log.empty()) {
      const auto [log, pile] = *by_next_log.begin();
      by_next_log.erase(by_next_log.begin());
      const auto& [owner, takers] = pile->first;
      if (loads_[owner] < level) continue;
      resting.push_back(pile);
      const std::size_t best = least_loaded(takers);
      if (loads_[best] + 1 >= loads_[owner]) continue;
      --loads_[owner];
      pile->second.erase(log);
      give(log, takers, best);
      if (loads_[best] == level) {
        for (auto at = piles_.lower_bound({best, {}}); at != piles_.end(); ++at) {
          if (at->first.first != best) break;
          resting.push_back(&*at);
        }
      }
      for (Pile* const each : std::exchange(resting, {})) {
        const auto next = each->second.upper_bound(log);
        if (next != each->second.end()) by_next_log[*next] = each;
      }
    }
  }

  std::vector<MemberId> ids_;  // of the members that are not alone, ascending
  std::vector<std::size_t> loads_;
  Piles piles_;
  std::map<GroupId, MemberId> owners_;
};

}  // namespace

std::map<GroupId, MemberId> plan_owners(const Team& team) { return Planner(team).owners(); }

Plan::Plan(const Team& team) {
  for (const auto& [id, member] : team.members) {
    shares.try_emplace(id);
    shortest_lease_ms = std::min(shortest_lease_ms, member.lease_ms);
    has_sharers |= !member.alone;
  }
  for (const auto& [log, planned] : plan_owners(team)) {
    const MemberId owner = team.places.at(log).owner;
    if (owner == 0) {
      shares.at(planned).free.push_back(log);
      continue;
    }
    shares.at(owner).owned.push_back(log);
    if (planned != owner) shares.at(owner).leaving.push_back(log);
  }
}

}  // namespace sluice::session
