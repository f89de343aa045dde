#include "tools/listeners/etcd/server/conditions.h"

namespace sluice::etcd::server {

ListenerReport conditions_of(const Context& context, bool serves) {
  using enum ListenerCondition::Severity;
  constexpr std::uint32_t kSilenceMsMax = 5000;
  const StoreFacts facts = context.backend.facts();
  const bool runs = serves && context.has_caught_up;
  // The facts of a node without a leader may be old.
  const bool is_current = runs && !context.is_leaderless;
  ListenerReport report{.listener = "etcd"};
  report.add_if(!serves, "stopped", kNotServing,
                "the node stops, or its store has failed (etcd_failed in its log): restart it");
  report.add_if(serves && !runs, "starting", kNotServing,
                "the store has not caught up yet. If this lasts, the log says why (etcd_waits)");
  report.add_if(runs && context.is_leaderless, "no_leader", kNotServing,
                "the store has no leader, or cannot follow it");
  report.add_if(runs && context.backend.is_tick_late(), "store_busy", kNotServing,
                "the store does not answer: it loads a snapshot, or its thread hangs",
                kSilenceMsMax);
  report.add_if(is_current && facts.availability == Status::kImporting, "importing", kOutage,
                "the store serves nobody until 'sluice etcd import' has succeeded");
  report.add_if(is_current && facts.is_full, "full", kOutage,
                "the store is full, and refuses writes: delete keys and compact it, or raise "
                "--quota-backend-bytes");
  return report;
}

}  // namespace sluice::etcd::server
