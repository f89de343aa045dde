#include "engine/placement/round.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "wire/check.h"

namespace sluice::placement {
namespace {

// These bound the time of a round, which runs on a thread that serves clients.
constexpr std::size_t kOrdersMax = 1024, kPostponedMax = 256;

/// Returns a number from 0 to 1. A perfect alternation of groups would give a node the groups of
/// only some of its threads.
double lot_of(GroupId group, NodeId node) {
  const std::uint32_t mixed = (group.value() + (node.value() << 20)) * 0x9E37'79B1u;
  return (mixed ^ (mixed >> 15)) * 0x85EB'CA6Bu / 0x1p32;
}

double usual_disk_bytes(const std::vector<Node>& nodes) {
  double sum = 0, known = 0;
  for (const Node& node : nodes) {
    if (!node.is_fit || !node.is_up) continue;
    sum += static_cast<double>(node.disk_bytes);
    known += node.disk_bytes != 0 ? 1 : 0;
  }
  return known == 0 ? 1e12 : sum / known;
}

}  // namespace

/// The reading of a disk can be older than the end of the last move.
bool Round::Host::has_room(std::uint64_t bytes) const {
  return std::max(used_bytes, held_bytes) + incoming_bytes + bytes <= limit_bytes;
}

bool Round::Host::is_busy(std::uint64_t bytes) const {
  return moves >= kMovesPerNodeMax || (moves != 0 && move_bytes + bytes > kMoveBytesPerNodeMax);
}

Round::Round(const std::vector<Node>& nodes, GroupId search_from)
    : usual_disk_bytes_(usual_disk_bytes(nodes)), search_from_(search_from) {
  SLUICE_CHECK(nodes.size() <= std::size_t{std::numeric_limits<Set>::digits});
  for (const Node& node : nodes) {
    if (node.is_fit) fit_ |= only(hosts_.size());
    if (node.is_up) up_ |= only(hosts_.size());
    if (is_nearly_full(node)) full_ |= only(hosts_.size());
    const bool is_known = node.disk_bytes != 0;
    Host host{
        .id = node.id,
        .disk_bytes = is_known ? static_cast<double>(node.disk_bytes) : usual_disk_bytes_,
        .limit_bytes = is_known ? node.disk_bytes / 100 * kTargetPercentMax : ~std::uint64_t{0},
        .used_bytes = node.disk_bytes - std::min(node.free_bytes, node.disk_bytes)};
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (share_zone(node, nodes[i])) host.zone |= only(i);
    }
    hosts_.push_back(std::move(host));
  }
}

void Round::add(const GroupReport& report, NodeId failed) {
  unheard_ += !report.is_heard();
  if (!report.is_heard() || !report.is_placed()) return;
  Item item{.group = report.group,
            .stamp = report.stamp,
            .bytes = report.size_bytes,
            .wish = set_of(report.wish),
            .voters = set_of(report.voters),
            .leader = set_of({&report.leader, 1}),
            .is_pinned = report.pinned,
            .is_led = report.leader != kNoNode,
            .is_moving = report.move != MoveState::kNone};
  const Set newcomers = item.wish & ~item.voters;
  item.removed = static_cast<int>(report.wish.size()) - std::popcount(item.wish);
  // The planner has chosen the successor of a node that leaves, so the pin does not hold for it.
  const bool has_to_move = std::popcount(item.voters & fit_) < std::ssize(report.voters);
  if (!item.is_pinned || has_to_move) item.failed = set_of({&failed, 1}) & newcomers;
  each_of(item.wish, [&](std::size_t i) {
    hosts_[i].items.push_back(static_cast<std::uint32_t>(items_.size()));
  });
  each_of(item.voters, [&](std::size_t i) { hosts_[i].held_bytes += item.bytes; });
  each_of(newcomers, [&](std::size_t i) { hosts_[i].incoming_bytes += item.bytes; });
  each_of(item.voters & ~item.wish, [&](std::size_t i) { hosts_[i].outgoing_bytes += item.bytes; });
  // A move that copies nothing must not hold up the others.
  if (newcomers != 0 && item.is_led && !is_stuck(report))
    count_move(newcomers | item.leader, item.bytes);
  items_.push_back(item);
}

void Round::expect_freed(NodeId node, std::uint64_t bytes) {
  each_of(set_of({&node, 1}), [&](std::size_t i) { hosts_[i].outgoing_bytes += bytes; });
}

Plan Round::finish() {
  weigh();
  find_levels();
  replace_leaving_nodes();
  leave_full_nodes();
  for (Item& item : items_) spread_over_zones(item);
  if (unheard_ == 0) balance(kBytes);
  balance(kCount);
  if (unheard_ == 0 && plan_.orders.empty() && plan_.postponed == 0) spread_neighbours();
  std::ranges::sort(plan_.blocked);
  return std::move(plan_);
}

/// A group far below the mean size weighs no bytes. So it moves by number alone, on any disk.
void Round::weigh() {
  double bytes = 0;
  for (const Item& item : items_) bytes += static_cast<double>(item.bytes);
  std::vector<Set> wishes;
  for (Item& item : items_) {
    const auto own = static_cast<double>(item.bytes);
    item.weight = {32 * own * static_cast<double>(items_.size()) < bytes ? 0 : own, 1};
    each_of(item.wish, [&](std::size_t i) {
      for (const Measure by : {kBytes, kCount}) hosts_[i].weight[by] += item.weight[by];
    });
    wishes.push_back(item.wish);
  }
  crowding_ = Crowding(hosts_.size(), wishes);
}

Round::Set Round::set_of(std::span<const NodeId> nodes) const {
  Set set = 0;
  for (const NodeId node : nodes) {
    const auto at = std::ranges::lower_bound(hosts_, node, {}, &Host::id);
    if (at != hosts_.end() && at->id == node)
      set |= only(static_cast<std::size_t>(at - hosts_.begin()));
  }
  return set;
}

int Round::neighbours(std::size_t host, Set others) const {
  return std::popcount(hosts_[host].zone & others);
}

/// Returns the nodes that could join `staying`, with at most so many of them in their zone.
Round::Set Round::targets_for(const Item& item, Set staying, int neighbours_max) const {
  Set targets = fit_ & up_ & ~staying & ~item.wish;
  each_of(staying, [&](std::size_t i) {
    if (neighbours(i, staying) > neighbours_max) targets &= ~hosts_[i].zone;
  });
  return targets;
}

/// Returns the nodes that could take the place of `from`, and make no zone worse.
Round::Set Round::successors_of(const Item& item, std::size_t from) const {
  const Set staying = item.wish & ~only(from);
  return ~full_ & targets_for(item, staying, neighbours(from, staying));
}

/// Prefers another zone, then a node that has the log, then one that stays within its share of
/// bytes and of groups, and then one with few neighbours of the group.
std::optional<std::size_t> Round::best_of(Set targets, const Item& item, Set staying) const {
  const auto lacks_log = [&](std::size_t i) { return (item.voters & only(i)) == 0; };
  const auto cost = [&](std::size_t i) {
    const auto level = [&](Measure by) {
      const double weight = item.weight[by];
      return weight == 0 ? 0 : std::max(hosts_[i].load(by, weight), level_[by]);
    };
    return std::tuple(neighbours(i, staying), lacks_log(i), level(kBytes), level(kCount),
                      cost_at(item, i));
  };
  std::optional<std::size_t> best;
  decltype(cost(0)) best_cost;
  each_of(targets, [&](std::size_t i) {
    if (lacks_log(i) && !hosts_[i].has_room(item.bytes)) return;
    const auto own = cost(i);
    if (best && own >= best_cost) return;
    best = i;
    best_cost = own;
  });
  return best;
}

/// Returns the crowding that a copy of the group adds to the host. A larger disk bears more.
double Round::crowd_at(const Item& item, std::size_t host) const {
  const auto position = static_cast<std::size_t>(&item - items_.data());
  const double own = (item.wish & only(host)) != 0 ? -0.5 : 0.5;
  return (crowding_.around(position, host) + own) * usual_disk_bytes_ / hosts_[host].disk_bytes;
}

double Round::cost_at(const Item& item, std::size_t host) const {
  return crowd_at(item, host) + lot_of(item.group, hosts_[host].id) / 20;
}

/// Zones and balance can wait until all nodes of the group are back.
bool Round::is_free_to_move(const Item& item) const {
  return !item.is_pinned && item.is_led && item.removed == 0 && (item.wish & ~up_) == 0;
}

bool Round::is_complete() const {
  return plan_.orders.size() >= kOrdersMax || plan_.postponed >= kPostponedMax;
}

/// Groups that lack a copy come first. Then the large ones do, so that the small ones can even out
/// the targets.
void Round::replace_leaving_nodes() {
  std::vector<Item*> due;
  for (Item& item : items_) {
    if (item.is_led && (item.removed != 0 || (item.wish & (~fit_ | item.failed)) != 0))
      due.push_back(&item);
  }
  std::ranges::stable_sort(due, std::greater(), [this](const Item* item) {
    return std::pair(item->removed + std::popcount(item->wish & ~fit_ & ~up_), item->bytes);
  });
  for (Item* const item : due) {
    if (!is_complete()) replace_in(*item);
  }
}

void Round::replace_in(Item& item) {
  const Set leaving = item.wish & (~fit_ | item.failed);
  const int replicas = std::popcount(item.wish) + item.removed;
  Set wish = item.wish & ~leaving;
  while (std::popcount(wish) < replicas) {
    const auto target = best_of(targets_for(item, wish, kAnyNeighbours), item, wish);
    if (!target) break;
    wish |= only(*target);
  }
  if (std::popcount(wish) < replicas) plan_.blocked.push_back(item.group);
  // Drained voters stay for now, so that at least a removed or dead node is replaced.
  for (const Set preferred : {up_, ~up_}) {
    each_of(leaving & item.voters & preferred, [&](std::size_t i) {
      if (std::popcount(wish) < replicas) wish |= only(i);
    });
  }
  if (std::popcount(wish) != replicas || wish == item.wish) return;
  const Set unfit = item.wish & ~wish & ~fit_;
  const Reason reason = item.removed != 0 || (unfit & ~up_) != 0 ? Reason::kLost
                        : unfit != 0                             ? Reason::kDrained
                                                                 : Reason::kFailed;
  move(item, wish, reason, /*may_start=*/true);
}

/// Large groups come first, because few of them make room. If other files fill the disk, all go.
void Round::leave_full_nodes() {
  std::vector<Item*> due;
  for (Item& item : items_) {
    if ((item.wish & full_) != 0 && item.is_led && !item.is_pinned && !item.is_moving &&
        item.removed == 0)
      due.push_back(&item);
  }
  std::ranges::stable_sort(due, std::greater(), &Item::bytes);
  for (Item* const item : due) {
    if (is_complete()) return;
    Set wish = item->wish;
    each_of(wish & full_ & up_, [&](std::size_t from) {
      if (hosts_[from].used_bytes <= hosts_[from].limit_bytes + hosts_[from].outgoing_bytes) return;
      const Set staying = wish & ~only(from);
      if (const auto to = best_of(targets_for(*item, staying, kAnyNeighbours), *item, staying))
        wish = staying | only(*to);
    });
    if (wish != item->wish) move(*item, wish, Reason::kFull, /*may_start=*/true);
  }
}

void Round::spread_over_zones(Item& item) {
  if (is_complete() || item.is_moving || !is_free_to_move(item)) return;
  const auto urge = [&](std::size_t i) {
    return std::tuple(neighbours(i, item.wish), std::max(hosts_[i].load(kBytes), level_[kBytes]),
                      hosts_[i].load(kCount));
  };
  auto from = static_cast<std::size_t>(std::countr_zero(item.wish));
  each_of(item.wish, [&](std::size_t i) { from = urge(i) > urge(from) ? i : from; });
  const Set staying = item.wish & ~only(from);
  const int crowd = neighbours(from, staying);
  if (crowd == 0) return;
  if (const auto to = best_of(targets_for(item, staying, crowd - 1), item, staying))
    move(item, staying | only(*to), Reason::kZones, /*may_start=*/true);
}

void Round::move(Item& item, Set wish, Reason reason, bool may_start) {
  const Set busy = may_start ? busy_among(workers_for(item, wish), item.bytes) : 0;
  if (busy == 0 && may_start) return order(item, wish, reason);
  count_move(busy, item.bytes);  // less urgent moves must not overtake it
  postpone(item, wish);
  ++plan_.postponed;
}

void Round::postpone(Item& item, Set wish) {
  emptier_later_ |= item.wish & ~wish;
  fuller_later_ |= wish & ~item.wish;
  assume(item, wish);
}

/// The next round may plan other moves than the postponed ones. So a move for balance starts only
/// if it is a gain without them too.
bool Round::relies_on_postponed(Set sources, Set targets) const {
  return ((sources & fuller_later_) | (targets & emptier_later_)) != 0;
}

/// Returns the nodes that send or receive the log.
Round::Set Round::workers_for(const Item& item, Set wish) const {
  const Set newcomers = wish & ~item.wish & ~item.voters;
  return newcomers != 0 ? newcomers | item.leader : 0;
}

Round::Set Round::busy_among(Set hosts, std::uint64_t bytes) const {
  Set busy = 0;
  each_of(hosts, [&](std::size_t i) { busy |= hosts_[i].is_busy(bytes) ? only(i) : 0; });
  return busy;
}

/// The move counts as made for the rest of the round.
void Round::assume(Item& item, Set wish) {
  each_of(item.wish ^ wish, [&](std::size_t i) {
    const int copies = (wish & only(i)) != 0 ? 1 : -1;
    for (const Measure by : {kBytes, kCount}) hosts_[i].weight[by] += copies * item.weight[by];
    crowding_.add(static_cast<std::size_t>(&item - items_.data()), i, copies);
  });
  each_of(wish & ~item.wish & ~item.voters,
          [&](std::size_t i) { hosts_[i].incoming_bytes += item.bytes; });
  each_of(~wish & item.wish & item.voters,
          [&](std::size_t i) { hosts_[i].outgoing_bytes += item.bytes; });
  item.wish = wish;
  item.removed = 0;
  item.is_moving = true;
}

void Round::order(Item& item, Set wish, Reason reason) {
  count_move(workers_for(item, wish), item.bytes);
  assume(item, wish);
  Move move{{.group = item.group, .based_on = item.stamp, .pinned = item.is_pinned}, reason};
  each_of(wish, [&](std::size_t i) { move.voters.push_back(hosts_[i].id); });
  plan_.orders.push_back(std::move(move));
}

void Round::count_move(Set hosts, std::uint64_t bytes) {
  each_of(hosts, [&](std::size_t i) {
    ++hosts_[i].moves;
    hosts_[i].move_bytes += bytes;
  });
}

}  // namespace sluice::placement
