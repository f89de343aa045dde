#include "engine/upkeep/history_expiry.h"

#include <algorithm>
#include <iterator>

namespace sluice::upkeep {
namespace {

bool leads_history(const group::Group* group) {
  return group != nullptr && !group->deleted && group->has_history() &&
         group->raft.role() == raft::Role::kLeader;
}

}  // namespace

void HistoryExpiry::look_at(const group::Group& group, const Retention& rule, Index kept,
                            std::optional<std::uint64_t> wall_ns) {
  constexpr std::uint32_t kPatienceMs = 60'000;
  HistoryQuestion::Keep keep{.from = std::min(kept, group.first_index())};
  Basis basis{.start = group.start(), .kept = keep.from, .rule = rule};
  if (rule.bytes != Retention::kAll) {
    keep.bytes = rule.bytes - std::min(rule.bytes, group.size_bytes());
    basis.local = group.first_index();
    basis.size_steps = group.size_bytes() / (rule.bytes / 16 + 1);
  }
  if (rule.age_ns != Retention::kAll && wall_ns > rule.age_ns)
    keep.since_ns = *wall_ns - rule.age_ns;
  if ((!keep.bytes && !keep.since_ns) || keep.from <= group.start()) return;

  Look& look = looks_[group.id];
  const bool has_aged = look.oldest_ns != 0 && keep.since_ns > look.oldest_ns + rule.age_ns / 16;
  if (look.is_asking || (look.basis == basis && !has_aged)) return;
  look = {.basis = basis, .is_asking = true};
  groups_.archive().ask(group, {.keep = keep, .patience_ms = kPatienceMs},
                        [this, id = group.id, own_rule = group.config.retention](
                            const HistoryAnswer& answer) { on_answer(id, own_rule, answer); });
}

void HistoryExpiry::on_answer(GroupId id, const Retention& own_rule, const HistoryAnswer& answer) {
  group::Group* const group = groups_.find(id);
  // A newer rule may keep more.
  const bool holds = answer.code == Errc::kOk && leads_history(group) &&
                     group->pending_trims.empty() && group->config.retention == own_rule;
  if (!holds ||
      (answer.start.first > group->start() &&
       groups_.propose_start(*group, answer.start).answer != group::Proposed::Answer::kPlaced)) {
    looks_.erase(id);
    return;
  }
  Look& look = looks_[id];
  look.basis.start = answer.start.first;
  // What a consumer holds back needs no question before that one has moved.
  look.oldest_ns = answer.start.first < look.basis.kept ? answer.oldest_ns : 0;
  look.is_asking = false;
}

void HistoryExpiry::tidy() {
  constexpr int kAtOnce = 256;
  auto at = looks_.lower_bound(tidied_);
  for (int left = kAtOnce; left > 0 && at != looks_.end(); --left) {
    const bool stays = at->second.is_asking || leads_history(groups_.find(at->first));
    at = stays ? std::next(at) : looks_.erase(at);
  }
  tidied_ = at != looks_.end() ? at->first : GroupId(0);
}

}  // namespace sluice::upkeep
