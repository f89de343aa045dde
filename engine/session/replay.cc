#include "engine/session/replay.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/session/data_path.h"
#include "engine/session/history.h"

namespace sluice::session {
namespace {

/// After this time a majority confirms the end of the log again, so a node that is cut off cannot
/// hold a standby back.
constexpr std::uint64_t kWaitMsMax = 500;

bool names_end_of(const client::Checkpoint& wanted, const client::Entry& entry) {
  const client::Checkpoint found = entry.checkpoint();
  return !entry.internal && found.index == wanted.index &&
         (wanted.term == Term{} || found.term == wanted.term) &&
         (wanted.sequence == Sequence{} || found.sequence == wanted.sequence);
}

/// For a checkpoint below the start of the log, which names only the index and the term of the last
/// deleted record.
bool is_trimmed_and_lost(const client::Checkpoint& wanted, const Probe& found) {
  if (wanted.index == Index{} || wanted.index >= found.first) return false;
  if (found.deleted_data != wanted.index) return found.deleted_data < wanted.index;
  return wanted.term != Term{} && found.deleted_term != Term{} && found.deleted_term != wanted.term;
}

/// A writer's record enters a log only behind its predecessor, which proves the checkpoint.
bool continues(const client::Checkpoint& after, const Batch& batch) {
  return after.sequence != Sequence{} && batch.entries.front().sequence == after.sequence.next();
}

std::unexpected<Error> lost(const Cluster& cluster, GroupId group,
                            const client::Checkpoint& after) {
  return refusal(Errc::kConflict,
                 cluster.name_of(group) + " does not have the checkpoint's record at index " +
                     std::to_string(after.index.value()) +
                     ": the log was restored or recovered, or the checkpoint is of another log");
}

/// Returns the start of the log, if a trim has deleted only entries of the cluster behind the
/// checkpoint.
Task<Outcome<Index>> pass_trimmed(Cluster& cluster, GroupId group, client::Checkpoint after) {
  const Probe found = co_await probe(cluster, group, std::max(after.index, Index(1)));
  if (found.code != Errc::kOk) co_return cluster.failure(group, found.code);
  if (is_trimmed_and_lost(after, found)) co_return lost(cluster, group, after);
  if (found.deleted_data <= after.index) co_return found.first;
  co_return refusal(Errc::kTrimmed, cluster.name_of(group) + ": records after index " +
                                        std::to_string(after.index.value()) +
                                        " are deleted; the log begins at " +
                                        std::to_string(found.first.value()));
}

/// It comes after the read. So a log that was replaced before the read is found out.
Task<Outcome<Batch>> verify(Cluster& cluster, GroupId group, client::Checkpoint after,
                            Batch batch) {
  if (after.index == Index{}) co_return batch;
  const Probe found = co_await probe(cluster, group, after.index);
  if (found.code != Errc::kOk) co_return cluster.failure(group, found.code);
  const bool is_gone = after.index < found.first ? is_trimmed_and_lost(after, found)
                                                 : !found.kept || !names_end_of(after, *found.kept);
  if (is_gone) co_return lost(cluster, group, after);
  co_return batch;
}

Task<admin::Read> read_from(Cluster& cluster, GroupId group, Index from, std::uint32_t wait_ms) {
  return cluster.read(
      {.group = group, .from = from, .wait_ms = wait_ms, .level = client::ReadLevel::kLinearizable},
      std::max(cluster.timeout_ms(), cluster.timeout_ms() + wait_ms));
}

}  // namespace

Task<Outcome<Batch>> replay(Cluster& cluster, GroupId group, client::Checkpoint after,
                            std::uint32_t wait_ms, const bool& is_closing) {
  const std::uint64_t deadline_ms = cluster.turn_ms() + wait_ms;
  Index start = after.index.next();  // no record lies between the checkpoint and this index
  Index from = start;
  for (bool may_wait = true;;) {
    const std::uint64_t left_ms = deadline_ms - std::min(deadline_ms, cluster.turn_ms());
    const auto held_ms = static_cast<std::uint32_t>(may_wait ? std::min(left_ms, kWaitMsMax) : 0);
    admin::Read read = co_await read_from(cluster, group, from, held_ms);
    if (read.code == Errc::kTrimmed) {
      const Outcome<Index> first = co_await pass_trimmed(cluster, group, after);
      if (!first) co_return std::unexpected(first.error());
      from = start = std::max(start, *first);
      may_wait = true;
      continue;
    }
    if (read.code != Errc::kOk) co_return cluster.failure(group, read.code);
    if (read.commit_index < after.index) co_return lost(cluster, group, after);
    const Index next = read.entries.empty() ? from : read.entries.back().next();
    Batch batch = take_entries(read, read.entries, {group, next});
    if (batch.entries.empty()) {
      may_wait = next > read.commit_index;
      if (may_wait && (cluster.turn_ms() >= deadline_ms || is_closing))
        co_return co_await verify(cluster, group, after, std::move(batch));
      from = std::min(next, read.commit_index.next());
      continue;
    }
    if (continues(after, batch)) co_return batch;
    if (held_ms == 0 || from == start)
      co_return co_await verify(cluster, group, after, std::move(batch));
    // The entries of the cluster that this call has skipped may have been replaced meanwhile.
    from = start;
    may_wait = false;
  }
}

}  // namespace sluice::session
