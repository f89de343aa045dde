#include "engine/group/recovered_group.h"

#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "wire/checksum.h"
#include "wire/data_count.h"

namespace sluice::group {
namespace {

/// What was trimmed away and is still to be remembered. False: the snapshot makes no sense.
bool restore_remembered(const segments::GroupState& state, RecoveredGroup& group) {
  const segments::TrimPoint& start = group.index.start();
  group.data_ends = DataEnds({start.prev_index, start.prev_term});
  group.counts = DataCounts(start.prev_index, std::nullopt, {start.prev_index, start.prev_term});
  if (state.producers.empty()) return true;
  std::vector<std::byte> all;
  for (const segments::SnapshotPiece& piece : state.producers) {
    group.producers_at.push_back(piece.location);
    all.insert(all.end(), piece.bytes.begin(), piece.bytes.end());
  }
  group.producers_checksum = checksum(all);
  auto found = decode_remembered(state.producers.back().bytes, group.producers);
  if (!found) return false;
  if (found->data_end) group.data_ends = DataEnds(*found->data_end);
  group.counts = DataCounts(start.prev_index, found->members.without_data,
                            group.data_ends.below(group.index, start.prev_index.next()));
  if (found->members.configuration) {
    group.configurations.push_back({start.prev_index, std::move(*found->members.configuration)});
  }
  group.deleted = found->members.deleted;
  group.config = std::move(found->members.config);
  group.compacted_from = found->members.compacted_from;
  group.has_state = found->members.has_state;
  group.machine_version = found->members.machine_version;
  if (found->members.catalogue != nullptr) {
    group.catalogues.push_back({start.prev_index, std::move(found->members.catalogue)});
  }
  return true;
}

/// Precondition: batch `i` is not of kind kData.
std::span<const std::byte> bytes_of(const segments::GroupState& state, const RecoveredGroup& group,
                                    std::size_t i) {
  return state.others.at(group.index.batch(i).first_index);
}

/// The members that a group's surviving batches name. False: one makes no sense.
bool replay_members(const segments::GroupState& state, RecoveredGroup& group) {
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    const segments::BatchFacts& batch = state.batches[i];
    const Index index = group.index.batch(i).last_index();
    if (batch.kind == BatchKind::kConfiguration) {
      auto found = decode_configuration(*BatchView::trusted(bytes_of(state, group, i)).begin());
      if (!found) return false;
      group.configurations.push_back({index, std::move(*found)});
    } else if (batch.kind == BatchKind::kCatalogue) {
      auto found = catalogue::decode(*BatchView::trusted(bytes_of(state, group, i)).begin());
      if (!found) return false;
      // A leader appends a catalogue only behind a committed one, so the older ones are of no use.
      if (group.catalogues.size() > 1) group.catalogues.erase(group.catalogues.begin());
      group.catalogues.push_back(
          {index, std::make_shared<const catalogue::Catalogue>(std::move(*found))});
    }
  }
  return true;
}

void replay_controls(const segments::GroupState& state, RecoveredGroup& group) {
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    if (state.batches[i].kind == BatchKind::kData) continue;
    const BatchView batch = BatchView::trusted(bytes_of(state, group, i));
    group.counts.add(batch);
    if (auto control = PendingTrim::of(batch)) group.pending_trims.push_back(std::move(*control));
  }
}

/// A start knows the times of batches to a second or two. A producer must not seem older than it
/// is.
std::uint64_t latest_ns(const segments::BatchFacts& batch) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000;
  return (std::uint64_t{batch.stamp_s} + 2) * kSecondNs;
}

/// Returns the index up to which the table has the batches.
Index restore_checkpoint(const ProducersAt* checkpoint, RecoveredGroup& group) {
  const Index trimmed = group.index.start().prev_index;
  const auto* const entry = checkpoint != nullptr ? group.index.find(checkpoint->index) : nullptr;
  if (entry == nullptr || entry->term != checkpoint->term) return trimmed;
  ProducerTable table = group.producers.empty_copy();
  if (!table.restore(checkpoint->table)) return trimmed;
  group.producers = std::move(table);
  return checkpoint->index;
}

/// Adds the surviving batches to the producers' table, in the order of the log. What lies so far
/// from its end that it can only be committed is remembered as a running node does.
void replay_producers(const segments::GroupState& state, const GroupSources& sources,
                      RecoveredGroup& group) {
  const Index known = restore_checkpoint(sources.checkpoint, group);
  Index& committed = group.producers_settled = known;
  const auto add = [&](const segments::GroupIndex::Entry& entry, const segments::BatchFacts& batch,
                       std::uint64_t stamp_ns) {
    if (entry.last_index() <= known) return;
    if (batch.kind == BatchKind::kNoop &&
        is_lost_data(BatchView::trusted(state.others.at(entry.first_index)))) {
      group.producers.add_lost(entry.last_index());
    }
    if (batch.producer == kNoProducer) return;
    group.producers.add({.producer = {batch.producer, batch.epoch},
                         .kind = batch.kind,
                         .fence = batch.kind == BatchKind::kEpoch &&
                                  BatchView::trusted(state.others.at(entry.first_index)).is_fence(),
                         .first_sequence = batch.first_sequence,
                         .first_index = entry.first_index,
                         .term = entry.term,
                         .count = entry.entry_count,
                         .stamp_ns = stamp_ns},
                        committed);
  };
  const auto add_run = [&](const segments::GroupIndex::Entry& entry, bool has_producers,
                           std::uint64_t stamp_ns) {
    if (!has_producers || entry.last_index() <= known) return;
    const auto run = sources.unfold(entry);
    for (std::size_t k = 0; run && k < run->entries.size(); ++k) {
      if (run->entries[k].is_gap() && run->entries[k].last_index() > known) {
        group.unknown_producers.push_back(entry.location.epoch);
      }
      add(run->entries[k], run->facts[k], stamp_ns);
    }
    group.unfolded_bytes += entry.location.size_bytes;
  };
  std::uint64_t bytes_behind = group.index.size_bytes();
  const auto pass = [&](const segments::GroupIndex::Entry& entry) {
    bytes_behind -= entry.location.size_bytes;
    if (bytes_behind > sources.uncommitted_bytes_max) {
      committed = std::max(committed, entry.last_index());
    }
  };
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    const auto& entry = group.index.batch(i);
    if (entry.folded == 0) {
      add(entry, state.batches[i], latest_ns(state.batches[i]));
    } else if (!entry.spans) {
      add_run(entry, state.batches[i].has_producers, latest_ns(state.batches[i]));
    } else if (state.batches[i].has_producers && entry.last_index() > known) {
      const auto runs = sources.unfold_span(sources.id, entry);
      for (std::size_t k = 0; runs && k < runs->size(); ++k) {
        add_run((*runs)[k].entry, (*runs)[k].has_producers, (*runs)[k].stamp_ns);
        pass((*runs)[k].entry);
      }
      continue;
    }
    pass(entry);
  }
}

}  // namespace

raft::LogView RecoveredGroup::log_view() const {
  raft::LogView log(index.start().prev_index, index.start().prev_term);
  for (std::size_t i = 0; i < index.batch_count(); ++i) {
    log.append(index.batch(i).term, index.batch(i).entry_count);
  }
  return log;
}

std::optional<RecoveredGroup> recover_group(segments::GroupState state,
                                            const GroupSources& sources) {
  RecoveredGroup group(sources.producers_max);
  group.hard_state = {state.hard_state.term, state.hard_state.vote};
  group.index = std::move(state.index);
  group.hard_state_at = state.hard_state_at.value_or(segments::Location{});
  group.trim_at = state.trim_at.value_or(segments::Location{});
  group.oldest_cut = state.oldest_cut;
  group.broken = state.broken;
  if (!restore_remembered(state, group) || !replay_members(state, group)) return std::nullopt;
  replay_controls(state, group);
  replay_producers(state, sources, group);
  return group;
}

}  // namespace sluice::group
