#include "engine/shard/expiry.h"

#include <algorithm>

namespace sluice::shard {
namespace {

/// A trim is an entry, a record, and what is remembered of producers.
bool gives_back_more_than_it_writes(const group::Group& group, Index first) {
  std::uint64_t written = 1024;
  for (const segments::Location& at : group.producers_at) written += at.size_bytes;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < group.index.batch_count() && bytes <= written; ++i) {
    const auto& entry = group.index.batch(i);
    if (entry.folded != 0 ? entry.first_index >= first : entry.last_index() >= first) break;
    bytes += group.index.batch(i).location.size_bytes;
  }
  return bytes > written;
}

}  // namespace

void Expiry::look_at_resting() {
  constexpr std::size_t kRounds = 16;
  const auto groups = groups_.all();
  for (std::size_t left = (groups.size() + kRounds - 1) / kRounds; left > 0; --left) {
    next_ = (next_ + 1) % groups.size();
    group::Group& group = *groups[next_];
    if (group.raft.role() == raft::Role::kLeader && group.raft.at_rest()) look_at(group);
  }
}

void Expiry::look_at(group::Group& group) {
  // A newer rule may be among them, and a trim moves the first index soon.
  if (group.deleted || !group.pending_trims.empty()) return;
  const Retention rule = group::fill_in(group.retention, Retention::kAsConfigured, configured_);
  const auto retained = [&](Index last) {
    return group::first_retained(group.index, last, rule, clock_.time_for(rule.age_ns));
  };
  Index first = retained(group.raft.commit_index());
  // A folded run would go whole or not at all, and may be much of the log. The next look is exact.
  const bool is_over =
      rule.bytes != Retention::kAll && group.index.size_bytes() > rule.bytes + rule.bytes / 16;
  const auto* const kept = is_over ? group.index.find(first) : nullptr;
  if (kept != nullptr && kept->folded != 0) commit_.obstacles().want_unfolded(group.id, *kept);
  if (const Index limit = group::trim_limit(group); first > limit) {
    if (first > group.index.first_index() && group::needs_mark(group, first))
      (void)groups_.propose_mark(group);
    first = retained(limit.prev());
  }
  // The entries before a span go first. Then it stays unfolded until the next look, however late.
  const auto* const span = group.index.find(first);
  if (span != nullptr && span->spans && span->first_index > group::first_after_trims(group) &&
      (!commit_.full() || gives_back_more_than_it_writes(group, span->first_index))) {
    first = span->first_index;
  }
  if (first <= group::first_after_trims(group)) return;
  if (groups_.trim_problem(group, first) != Errc::kOk) return;
  if (commit_.full() && !gives_back_more_than_it_writes(group, first)) return;
  // Without room, or while the leadership moves: at the next look.
  (void)groups_.propose_trim(group, first);
}

}  // namespace sluice::shard
