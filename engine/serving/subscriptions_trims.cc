// Subscriptions: how far named standbys let a trim go.
//
// A position is known only to a leader that has asked for it, and only as long as the standby's
// subscription lasts. An unknown position holds everything.
#include <algorithm>
#include <optional>
#include <string_view>

#include "engine/access/guest.h"
#include "engine/access/needs.h"
#include "engine/serving/subscriptions.h"

namespace sluice::serving {

Subscriptions::TrimLimit Subscriptions::limit_trim(const group::Group& group, Index first) {
  TrimLimit limit{first};
  const std::string_view name = group.config.naming.name;
  if (name.empty() || first <= group.start() || first == kWholeLog) return limit;
  const auto members = cluster_.members();
  for (const Standby& standby : members->standbys) {
    if (!name.starts_with(standby.prefix)) continue;
    const TrimLimit own = limit_of(standby, group, first);
    limit = {std::min(limit.first, own.first), limit.is_asking || own.is_asking};
  }
  return limit;
}

Subscriptions::TrimLimit Subscriptions::limit_of(const Standby& standby, const group::Group& group,
                                                 Index first) {
  // Entries without data need no confirmation.
  const Index wanted = std::min(first, group.data_ends.below(group.index, first).last_index.next());
  if (wanted <= group.start()) return {first};
  // While a standby restarts, it can have two subscriptions.
  std::optional<Index> confirmed;
  const auto [begin, end] = by_prefix_.equal_range(standby.prefix);
  for (auto at = begin; at != end; ++at) {
    Subscription& each = *at->second;
    if (each.standby != standby.name || !shows(each, &group)) continue;
    if (each.guest != nullptr &&
        !access::allows(each.guest->rights(), access::Act::kTrim, group.id))
      continue;
    Subscription::Position& position = each.positions[group.id];
    if (position.confirmed < wanted && position.wanted < wanted) {
      position.wanted = wanted;
      add_due(each, group.id, /*is_urgent=*/true);
    }
    confirmed = std::min(confirmed.value_or(position.confirmed), position.confirmed);
  }
  if (confirmed >= wanted) return {first};
  const Index within_limit = groups_.start_within(group, standby.keep_bytes);
  // A folded run goes whole or not at all. The next trim is exact.
  const auto* const run = group.index.find(within_limit);
  const std::uint64_t surplus =
      group.size_bytes() - std::min(group.size_bytes(), standby.keep_bytes);
  if (run != nullptr && run->folded != 0 && surplus > standby.keep_bytes / 16 &&
      !commit_.obstacles().is_lost(*run))
    commit_.obstacles().want_unfolded(group.id, *run);
  const Index allowed = std::min(first, std::max(within_limit, confirmed.value_or(Index{})));
  return {allowed, allowed < first && confirmed.has_value()};
}

}  // namespace sluice::serving
