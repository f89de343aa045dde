#include "tools/listeners/kafka/transactions/descriptions.h"

#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <utility>

namespace sluice::kafka {
namespace {

/// Kafka's names: by Decision for a running transaction, then for a complete one. No id has the
/// last two here.
constexpr std::array<std::string_view, 8> kTransactionStates{
    "Ongoing",        "PrepareCommit", "PrepareAbort", "Empty",
    "CompleteCommit", "CompleteAbort", "Dead",         "PrepareEpochFence"};

std::string_view state_name(const TransactionalId& owner, const Transaction* running) {
  return running != nullptr ? kTransactionStates[static_cast<std::size_t>(running->decision)]
                            : kTransactionStates[3 + static_cast<std::size_t>(owner.last_decision)];
}

}  // namespace

ListTransactionsResponse list_transactions(const ListTransactionsRequest& request,
                                           const Transactions& state, const MaySeeId& may_see,
                                           std::int64_t now_ms) {
  const std::set<std::string_view> names(request.state_filters.begin(),
                                         request.state_filters.end());
  const std::set<std::int64_t> producers(request.producer_id_filters.begin(),
                                         request.producer_id_filters.end());
  ListTransactionsResponse response;
  for (const std::string_view name : names) {
    if (std::ranges::count(kTransactionStates, name) == 0)
      response.unknown_state_filters.emplace_back(name);
  }
  const auto add = [&](const std::string& id, const TransactionalId& owner) {
    if (!producers.empty() && !producers.contains(owner.producer.id)) return;
    const Transaction* const running = state.find_running(id);
    const std::string_view name = state_name(owner, running);
    if (!names.empty() && !names.contains(name)) return;
    if (request.duration_filter_ms >= 0 &&
        (running == nullptr || now_ms - running->started_ms <= request.duration_filter_ms))
      return;
    if (may_see(id)) response.transactions.push_back({id, owner.producer.id, std::string(name)});
  };
  // Monitors ask for the running ones, which are few among millions of ids.
  const bool wants_idle =
      names.empty() || std::ranges::any_of(std::span(kTransactionStates).subspan(3, 3),
                                           [&](auto name) { return names.contains(name); });
  if (wants_idle && request.duration_filter_ms < 0) {
    for (const auto& [id, owner] : state.ids().all()) add(id, owner);
  } else {
    for (const auto& [id, running] : state.running()) add(id, state.ids().at(id));
  }
  return response;
}

DescribeTransactionsResponse describe_transactions(
    const DescribeTransactionsRequest& request, const State& state, const MaySeeId& may_see,
    const std::function<bool(const Topic&)>& may_see_topic) {
  DescribeTransactionsResponse response;
  std::set<std::string_view> seen;  // a short request must not get a huge answer
  for (const std::string& id : request.transactional_ids) {
    if (!seen.insert(id).second) continue;
    auto& entry =
        response.transactions.emplace_back(ErrorCode::kTransactionalIdAuthorizationFailed, id);
    if (!may_see(id)) continue;
    entry.error_code = ErrorCode::kTransactionalIdNotFound;
    const TransactionalId* const owner = state.transactions().find_id(id);
    if (owner == nullptr) continue;
    const Transaction* const running = state.transactions().find_running(id);
    entry = {.transactional_id = id,
             .state = std::string(state_name(*owner, running)),
             .timeout_ms = owner->timeout_ms,
             .producer_id = owner->producer.id,
             .producer_epoch = owner->producer.epoch};
    if (running == nullptr) continue;
    entry.start_time_ms = running->started_ms;
    std::map<std::string, std::vector<std::int32_t>> topics;
    for (const auto& [log, part] : running->parts) {
      const auto [topic, partition] = state.place_of(log);
      if (part.marker < 0 && may_see_topic(*topic)) topics[topic->name].push_back(partition);
    }
    for (auto& [name, partitions] : topics) entry.topics.push_back({name, std::move(partitions)});
  }
  return response;
}

}  // namespace sluice::kafka
