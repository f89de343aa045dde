#include "tools/listeners/kafka/transactions/limits.h"

#include <cstddef>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace {

constexpr std::string_view kRaiseLimits = "'sluice upgrade' raises it";

template <class Number>
double part_of(Number used, Number limit) {
  return static_cast<double>(used) / static_cast<double>(limit);
}

void note_fill(LimitFill& fullest, double fill, std::string_view what, std::string_view name,
               std::string_view way_out) {
  if (fill <= fullest.fill) return;
  fullest = {fill,
             std::string(what) + std::string(name) + " use " +
                 std::to_string(static_cast<long>(fill * 100)) +
                 " % of their limit, at which new ones are refused: " + std::string(way_out),
             way_out == kRaiseLimits};
}

/// An upgraded state has the older limits only until its next transaction.
bool has_shares(const State& state) {
  return state.transactions().is_upgraded() || state.view().format >= 3;
}

}  // namespace

LimitFill fill_of_ranges(const State& state) {
  const Transactions& all = state.transactions();
  constexpr std::string_view kOfTopic = "the aborted transactions of topic ";
  LimitFill fullest;
  if (all.range_count() == 0) return fullest;
  if (has_shares(state)) {
    for (const auto& [name, topic] : state.view().topics)
      note_fill(fullest, all.range_share(*topic).fill(), kOfTopic, name,
                "shorten its retention, or trim it");
    return fullest;
  }
  note_fill(fullest, part_of(all.range_count(), Transactions::kRangesMax), "aborted transactions",
            "", kRaiseLimits);
  for (const auto& [log, known] : all.logs()) {
    if (const State::Place place = state.place_of(log))
      note_fill(fullest, part_of(known.aborted.size(), Transactions::kPartitionRangesMax), kOfTopic,
                place.topic->name, kRaiseLimits);
  }
  return fullest;
}

LimitFill nearest_limit(const State& state) {
  const Transactions& all = state.transactions();
  LimitFill fullest = fill_of_ranges(state);
  std::size_t partitions = 0;
  for (const auto& [name, topic] : state.view().topics) partitions += topic->partitions.size();
  note_fill(fullest, part_of(partitions, State::kPartitionsMax), "partitions", "",
            "delete unused topics");
  if (!has_shares(state)) {
    note_fill(fullest, part_of(all.ids().size(), Transactions::kIdsMax), "transactional ids", "",
              kRaiseLimits);
    note_fill(fullest, part_of(all.ids().total().running_bytes, Transactions::kRunningBytesMax),
              "open transactions", "", kRaiseLimits);
    // The early expiry keeps the ids below their limit, so it needs a warning of its own.
    if (fullest.fill < LimitFill::kNear &&
        part_of(all.ids().size(), Transactions::kIdsCrowded) >= LimitFill::kNear) {
      return {LimitFill::kNear,
              std::to_string(all.ids().size()) + " transactional ids are near the limit of " +
                  std::to_string(Transactions::kIdsCrowded) +
                  ", above which unused ones expire after an hour: " + std::string(kRaiseLimits),
              /*ends_with_upgrade=*/true};
    }
    return fullest;
  }
  for (std::size_t user = 0; user < all.ids().users().size(); ++user) {
    const std::string& name = all.ids().users()[user].name;
    note_fill(fullest, all.id_share(user).fill(), "the transactional ids of user ", name,
              "reuse ids, because an unused one stays for 7 days");
    note_fill(fullest, all.running_share(user).fill(), "the open transactions of user ", name,
              "end them sooner");
  }
  return fullest;
}

}  // namespace sluice::kafka
