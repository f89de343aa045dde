#include "tools/listeners/kafka/transactions/limits.h"

#include <cstddef>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace {

template <class Number>
double part_of(Number used, Number limit) {
  return static_cast<double>(used) / static_cast<double>(limit);
}

void note_fill(LimitFill& fullest, double fill, std::string_view what, std::string_view name,
               std::string_view way_out) {
  if (fill <= fullest.fill) return;
  fullest = {fill, std::string(what) + std::string(name) + " use " +
                       std::to_string(static_cast<long>(fill * 100)) +
                       " % of their limit, at which new ones are refused: " + std::string(way_out)};
}

}  // namespace

LimitFill fill_of_ranges(const State& state) {
  const Transactions& all = state.transactions();
  LimitFill fullest;
  if (all.range_count() == 0) return fullest;
  for (const auto& [name, topic] : state.view().topics)
    note_fill(fullest, all.range_share(*topic).fill(), "the aborted transactions of topic ", name,
              "shorten its retention, or trim it");
  return fullest;
}

LimitFill nearest_limit(const State& state) {
  const Transactions& all = state.transactions();
  LimitFill fullest = fill_of_ranges(state);
  std::size_t partitions = 0;
  for (const auto& [name, topic] : state.view().topics) partitions += topic->partitions.size();
  note_fill(fullest, part_of(partitions, State::kPartitionsMax), "partitions", "",
            "delete unused topics");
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
