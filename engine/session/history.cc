#include "engine/session/history.h"

#include <algorithm>
#include <utility>

#include "wire/log_start.h"

namespace sluice::session {
namespace {

Probe probe_of(Index index, const client::ReadOutcome& outcome) {
  Probe found{.code = outcome.code, .first = outcome.first_index, .last = outcome.commit_index};
  if (outcome.code == Errc::kOk && !outcome.entries.empty()) {
    found.entry = {index, outcome.entries.front().term, outcome.entries.front().time_ns};
    found.kept.emplace(outcome.entries.front()).data = {};
  }
  if (outcome.code != Errc::kTrimmed) return found;
  found.code = Errc::kOk;
  found.deleted_data = found.missing.index = found.first.prev();
  if (outcome.start) {
    found.entry = {outcome.start->prev_index, outcome.start->prev_term};
    const auto head = producers_head_in(outcome.start->remembered);
    found.deleted_data = head ? head->data_index : found.entry.index;
    found.missing = last_missing_in(outcome.start->remembered, found.entry.index, found.entry.term);
  }
  return found;
}

}  // namespace

Task<admin::Read> read_at(Cluster& cluster, NodeId node, client::ReadOptions options) {
  constexpr std::uint32_t kNodeMsMax = 2000;  // another node can serve it too
  const std::uint32_t timeout_ms = cluster.timeout_ms();
  options.node = node;
  options.level =
      node == kNoNode ? client::ReadLevel::kLinearizable : client::ReadLevel::kCommitted;
  return cluster.read(options, node == kNoNode ? std::max(timeout_ms, timeout_ms + options.wait_ms)
                                               : std::min(timeout_ms, kNodeMsMax));
}

Task<Probe> probe(Cluster& cluster, GroupId group, Index index) {
  return probe(cluster, group, index, kNoNode);
}

Task<Probe> probe(Cluster& cluster, GroupId group, Index index, NodeId node) {
  client::ReadOptions question{.group = group, .from = index, .count_max = 1, .bytes_max = 1};
  const admin::Read plain = co_await read_at(cluster, node, question);
  if (plain.code != Errc::kTrimmed) co_return probe_of(index, plain);
  question.whole_batches = true;  // only such a read says how the log starts
  const admin::Read whole = co_await read_at(cluster, node, question);
  co_return probe_of(index, whole.code == Errc::kOk ? plain : whole);
}

bool is_lost(const EntryId& id, const Probe& found) {
  if (id.index > found.last) return true;
  const EntryId& other = found.entry;
  if (other.index != id.index) return other.index > id.index && other.term < id.term;
  const bool has_times = id.time_ns != 0 && other.time_ns != 0;
  return other.term != id.term || (has_times && other.time_ns != id.time_ns);
}

bool ForkSearch::is_new(const EntryId& entry) const {
  if (seeks_term_) return entry.term >= high_.term;
  return entry.term > lost_.term || entry.time_ns > lost_.time_ns;
}

void ForkSearch::take(const Probe& found) {
  SLUICE_CHECK(found.code == Errc::kOk);
  low_ = std::max(low_, found.first);
  if (wanted_ > found.last && found.last >= found.first) {
    // The log is shorter than it was. Its last entry is of the present leader, so it is new.
    wanted_ = found.last;
    high_ = {};
    return;
  }
  if (wanted_ >= found.first && wanted_ <= found.last) {
    if (!high_.is_known() || is_new(found.entry)) {
      high_ = found.entry;
    } else {
      low_ = wanted_.next();
    }
  }
  if (low_ >= high_.index && !std::exchange(seeks_term_, true)) low_ = found.first;
  if (low_ >= high_.index) {
    result_ = low_;
  } else {
    wanted_ = low_ + (high_.index - low_) / 2;
  }
}

}  // namespace sluice::session
