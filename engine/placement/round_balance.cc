// Round: the moves that even out bytes, numbers of groups, and topics. Each kind leaves the kinds
// before it as good as they were. So the moves end.
#include <algorithm>
#include <tuple>

#include "engine/placement/round.h"

namespace sluice::placement {
namespace {

/// Bytes count when placed groups take this part of a disk. Below it, sizes swing with each trim,
/// and following them gains nothing.
constexpr double kCalmLoadMax = 0.25;
/// Other moves stop here, so that a swing does not undo them.
constexpr double kCalmTargetLoadMax = 0.2;
/// A node with so much of the mean load still counts as even.
constexpr double kEvenLoadMax = 1.05;
/// A node that goes down shifts the mean of the others. That alone must move nothing.
constexpr double kMarginWhileDown = 0.05;
/// The first voters of new groups hardly ever differ by more, so they stay.
constexpr double kCrowdDifferenceMax = 0.5;
/// To copy a hundredth of a disk, a swap must lower the crowding by two groups more.
constexpr double kCrowdPerDisk = 200;

// These bound the time of a round.
constexpr std::size_t kCandidatesMax = 256, kPartnerVisitsMax = 1u << 18;

}  // namespace

/// Commands do not know the disk of a node that is down, so neither it nor its copies count.
void Round::find_levels() {
  const Set down = fit_ & ~up_;
  margin_ = down != 0 ? kMarginWhileDown : 0;
  double disk_bytes = 0;
  each_of(fit_ & up_ & ~full_, [&](std::size_t i) { disk_bytes += hosts_[i].disk_bytes; });
  // The copies on drained, removed and full nodes count too, because they are to come.
  for (const Item& item : items_) {
    const int copies = std::popcount(item.wish & ~down) + item.removed;
    for (const Measure by : {kBytes, kCount}) mean_[by] += copies * item.weight[by];
  }
  for (double& mean : mean_) mean /= std::max(disk_bytes, 1.0);
  level_ = {std::max(mean_[kBytes], kCalmTargetLoadMax), mean_[kCount]};
}

bool Round::keeps_bytes_even(std::size_t host, double more_bytes) const {
  return more_bytes <= 0 ||
         hosts_[host].load(kBytes, more_bytes) <=
             std::max(kCalmTargetLoadMax, (kEvenLoadMax - margin_) * mean_[kBytes]);
}

void Round::balance(Measure by) {
  const double load_min =
      by == kBytes ? std::max(kCalmLoadMax, (kEvenLoadMax + margin_) * mean_[by]) : 0;
  for (Set sources = fit_ & up_; sources != 0 && !is_complete();) {
    auto from = static_cast<std::size_t>(std::countr_zero(sources));
    each_of(sources,
            [&](std::size_t i) { from = hosts_[i].load(by) > hosts_[from].load(by) ? i : from; });
    if (hosts_[from].load(by) <= load_min) return;
    if (const auto [item, to] = choose_from(from, by); item != nullptr) {
      const bool may_start = !item->is_moving && !relies_on_postponed(only(from), only(to));
      move(*item, (item->wish & ~only(from)) | only(to),
           by == kBytes ? Reason::kBytes : Reason::kCount, may_start);
    } else {
      sources &= ~only(from);
    }
  }
}

/// A target stays emptier than the source was, so each move lowers the highest of their loads.
Round::Set Round::takers_of(const Item& item, std::size_t from, Set emptier, Measure by) const {
  Set takers = 0;
  each_of(emptier & successors_of(item, from), [&](std::size_t i) {
    // Each group without a report may be on the target.
    const double difference = hosts_[from].load(by) - hosts_[i].load(by, unheard_);
    // The whole of it would only turn the difference around.
    if (item.weight[by] / hosts_[i].disk_bytes > 0.75 * difference) return;
    if (by == kBytes || keeps_bytes_even(i, item.weight[kBytes])) takers |= only(i);
  });
  return takers;
}

Round::Choice Round::choose_from(std::size_t from, Measure by) {
  Host& source = hosts_[from];
  const double mean = mean_[by];
  Set emptier = 0;
  each_of(fit_ & up_ & ~full_, [&](std::size_t i) {
    if (source.load(by) - hosts_[i].load(by) - margin_ * mean > mean / 10) emptier |= only(i);
  });
  Choice best;
  std::tuple<double, double, double> best_cost;
  std::size_t candidates = 0;
  for (auto left = source.items.size(); emptier != 0 && left > 0 && candidates < kCandidatesMax;
       --left) {
    Item& item = items_[source.items[source.next_item++ % source.items.size()]];
    const double weight = item.weight[by];
    if ((item.wish & only(from)) == 0 || weight == 0 || !is_free_to_move(item)) continue;
    const auto to = best_of(takers_of(item, from, emptier, by), item, /*staying=*/0);
    if (!to) continue;
    ++candidates;
    // Any move that takes neither node past the mean will do, or else the one that does so least.
    const std::tuple cost(std::max(hosts_[*to].load(by, weight), level_[by]),
                          -std::min(source.load(by, -weight), mean),
                          cost_at(item, *to) - cost_at(item, from));
    if (best.item != nullptr && cost >= best_cost) continue;
    best = {&item, *to};
    best_cost = cost;
  }
  return best;
}

/// Two groups trade places, which leaves the numbers of groups as they are.
void Round::spread_neighbours() {
  if ((fit_ & ~up_) != 0) return;
  const auto first = static_cast<std::size_t>(
      std::ranges::lower_bound(items_, search_from_, {}, &Item::group) - items_.begin());
  std::size_t visits = 0;
  for (std::size_t step = 0; step < items_.size() && !is_complete(); ++step) {
    Item& item = items_[(first + step) % items_.size()];
    if (visits >= kPartnerVisitsMax) {
      plan_.unsearched = item.group;
      return;
    }
    if (item.is_moving || !is_free_to_move(item)) continue;
    double least = std::numeric_limits<double>::max();
    each_of(fit_ & up_ & ~full_ & ~item.wish,
            [&](std::size_t i) { least = std::min(least, crowd_at(item, i)); });
    each_of(item.wish & fit_, [&](std::size_t i) {
      if (!item.is_moving && crowd_at(item, i) - least > kCrowdDifferenceMax)
        swap_away(item, i, visits);
    });
  }
}

void Round::swap_away(Item& item, std::size_t from, std::size_t& visits) {
  each_of(successors_of(item, from), [&](std::size_t to) {
    if (item.is_moving || !hosts_[to].has_room(item.bytes)) return;
    if (crowd_at(item, from) - crowd_at(item, to) <= kCrowdDifferenceMax) return;
    visits += hosts_[to].items.size();
    Item* const partner = partner_for(item, from, to);
    if (partner == nullptr) return;
    const Set both = only(from) | only(to);
    const Set wish = item.wish ^ both, partners_wish = partner->wish ^ both;
    // One move without the other could be undone for balance.
    if (relies_on_postponed(both, both) ||
        (busy_among(workers_for(item, wish), item.bytes) |
         busy_among(workers_for(*partner, partners_wish), partner->bytes)) != 0) {
      postpone(item, wish);
      postpone(*partner, partners_wish);
      ++plan_.postponed;
      return;
    }
    order(item, wish, Reason::kSpread);
    order(*partner, partners_wish, Reason::kSpread);
  });
}

/// Both moves together lower the crowding, summed over all copies.
Round::Item* Round::partner_for(const Item& item, std::size_t from, std::size_t to) {
  const auto gain_of = [this](const Item& one, std::size_t source, std::size_t target) {
    return crowd_at(one, source) - crowd_at(one, target) -
           kCrowdPerDisk * static_cast<double>(one.bytes) / usual_disk_bytes_;
  };
  double best_gain = kCrowdDifferenceMax - gain_of(item, from, to);
  Item* best = nullptr;
  for (const std::uint32_t position : hosts_[to].items) {
    Item& other = items_[position];
    const double gain = gain_of(other, to, from);
    if (gain <= best_gain || other.is_moving || !is_free_to_move(other)) continue;
    if ((successors_of(other, to) & only(from)) == 0 || !hosts_[from].has_room(other.bytes))
      continue;
    const double net_bytes = item.weight[kBytes] - other.weight[kBytes];
    if (!keeps_bytes_even(to, net_bytes) || !keeps_bytes_even(from, -net_bytes)) continue;
    best = &other;
    best_gain = gain;
  }
  return best;
}

}  // namespace sluice::placement
