#include "tools/backup/copy_place.h"

#include <algorithm>
#include <tuple>

#include "engine/group/remembered.h"
#include "tools/client/time_search.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint32_t kProducersAtMost = 1u << 20;

/// Visits the batches with indexes `from` to `last` that are not trimmed, until `found` says yes.
template <class Found>
std::optional<Index> end_of_first(LogAt log, Index from, Index last, std::uint32_t count_max,
                                  Found found) {
  while (from <= last) {
    const Remote::Piece piece = log.cluster.read(log.group, from, count_max);
    from = std::max(from, piece.first_index);
    for (const BatchView batch : batches_in(piece.batches)) {
      if (batch.first_index() <= last && found(batch)) return batch.last_index();
      from = batch.last_index().next();
    }
  }
  return std::nullopt;
}

/// Times nearly always rise along a log. If they do not, all of it is read.
std::optional<Index> search_original(LogAt source, Index last, BatchView copy) {
  TimeSearch search(Index(1), last.next(), time_of(copy));
  while (!search.done()) {
    std::uint64_t time_ns = ~std::uint64_t{0};
    end_of_first(source, search.probe(), last, 1, [&](BatchView batch) {
      if (is_of_clients(batch)) time_ns = time_of(batch);
      return is_of_clients(batch);
    });
    search.take(time_ns);
  }
  const auto is_original = [&](BatchView batch) { return is_copy_of(copy, batch); };
  const auto found = end_of_first(source, search.found(), last, 0, is_original);
  return found ? found : end_of_first(source, Index(1), search.found().prev(), 0, is_original);
}

/// The source remembers where the trimmed entries of a producer ended.
std::optional<Index> trimmed_original(LogAt source, BatchView copy) {
  const auto start = source.cluster.read(source.group, Index(1), 1).start;
  group::ProducerTable producers(kProducersAtMost);
  if (!start || copy.kind() != BatchKind::kData ||
      !group::decode_remembered(start->remembered, producers))
    return std::nullopt;
  const auto known =
      producers.standing(copy.producer(), copy.producer_epoch() != kNoEpoch, start->prev_index);
  const bool ends_so = known && known->epoch == copy.producer_epoch() &&
                       known->next == copy.first_sequence() + copy.entry_count() &&
                       known->last_index != Index{};
  return ends_so ? std::optional(known->last_index) : std::nullopt;
}

/// Returns its last index.
std::optional<Index> find_original(LogAt source, BatchView copy) {
  const Index last = source.cluster.end(source.group).commit_index;
  if (copy.producer() != kNoProducer) {
    const auto trimmed = trimmed_original(source, copy);
    return trimmed ? trimmed : search_original(source, last, copy);
  }
  const Index first(copy.first_sequence().value());
  if (first == Index{} || first > last) return std::nullopt;
  const Bytes there = source.cluster.read(source.group, first, 1).batches;
  if (!there.empty() && !is_copy_of(copy, BatchView::trusted(there))) return std::nullopt;
  return first + (copy.entry_count() - 1);
}

}  // namespace

bool is_copy_of(BatchView copy, BatchView original) {
  const auto content = [](BatchView batch) {
    const wire::BatchHeader& header = batch.header();
    return std::tuple(header.kind(), header.producer(), header.timestamp_ns(), header.entry_count(),
                      plain_checksum(batch));
  };
  return content(copy) == content(original) && copy.first_sequence() == sequence_of_copy(original);
}

std::optional<Index> find_next_to_copy(LogAt source, LogAt target,
                                       const client::LogEndOutcome& target_end) {
  Bytes last;
  end_of_first(target, std::max(target_end.data_index, Index(1)), target_end.commit_index, 0,
               [&](BatchView batch) {
                 if (is_of_clients(batch)) last.assign(batch.bytes().begin(), batch.bytes().end());
                 return false;
               });
  if (last.empty()) return target_end.data_index == Index{} ? std::optional(Index{}) : std::nullopt;
  const auto original = find_original(source, BatchView::trusted(last));
  return original ? std::optional(original->next()) : std::nullopt;
}

Index last_trimmed_data(const Remote::Piece& trimmed) {
  if (trimmed.start) {
    group::ProducerTable producers(kProducersAtMost);
    const auto found = group::decode_remembered(trimmed.start->remembered, producers);
    if (found && found->data_end) return found->data_end->last_index;
  }
  return trimmed.first_index.prev();
}

}  // namespace sluice::tools::backup
