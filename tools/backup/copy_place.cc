#include "tools/backup/copy_place.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <tuple>

#include "engine/group/remembered.h"
#include "tools/client/time_search.h"
#include "wire/checksum.h"
#include "wire/copy_notes.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint32_t kProducersAtMost = 1u << 20;

bool has_options(BatchView batch) {
  return batch.kind() == BatchKind::kEpoch && batch.producer() == kOptionsProducer;
}

bool tells_place(BatchView batch) { return is_of_clients(batch) && !has_options(batch); }

/// Visits the batches with indexes `from` to `last` that are not trimmed, until `found` says yes.
template <class Found>
std::optional<Index> end_of_first(LogAt log, Index from, Index last, std::uint32_t count_max,
                                  Found found) {
  while (from <= last) {
    const Piece piece = log.read(from, count_max);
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

/// The source remembers where the trimmed entries of a producer ended, before sequence `next`.
std::optional<Index> trimmed_original(LogAt source, group::Producer producer, Sequence next) {
  const auto start = source.read(Index(1), 1).start;
  group::ProducerTable producers(kProducersAtMost);
  if (!start || !group::decode_remembered(start->remembered, producers)) return std::nullopt;
  const auto known = producers.standing(producer.id, producer.with_epochs(), start->prev_index);
  const bool ends_so = known && known->epoch == producer.epoch && known->next == next &&
                       known->last_index != Index{};
  return ends_so ? std::optional(known->last_index) : std::nullopt;
}

/// Returns its last index.
std::optional<Index> find_original(LogAt source, BatchView copy) {
  const Index last = source.end().commit_index;
  if (copy.producer() != kNoProducer) {
    const auto trimmed = copy.kind() != BatchKind::kData
                             ? std::nullopt
                             : trimmed_original(source, {copy.producer(), copy.producer_epoch()},
                                                copy.first_sequence() + copy.entry_count());
    return trimmed ? trimmed : search_original(source, last, copy);
  }
  const Index first(copy.first_sequence().value());
  if (first == Index{} || first > last) return std::nullopt;
  const Piece there = source.read(first, 1);
  if (!there.is_trimmed() && !is_copy_of(copy, there.front())) return std::nullopt;
  return first + (copy.entry_count() - 1);
}

struct Notes {
  NotedPlace place;
  Sequence check;
};

std::optional<Notes> read_notes(const Origin& origin, LogAt target,
                                const client::LogEndOutcome& target_end) {
  const auto place = target.end(kCopyPlace).producer;
  if (!place) return std::nullopt;
  const auto check = target.end(kCopyCheck).producer;
  if (!check || check->last_index != place->last_index.next()) return std::nullopt;
  const Sequence noted(check->next.value() - 1);
  const Index next(place->next.value() - 1);
  if (noted != check_note(origin, next, noted.value())) return std::nullopt;
  const bool is_current =
      target_end.data_index < check->last_index &&
      !end_of_first(target, check->last_index, target_end.commit_index, 0, tells_place);
  return Notes{{next, is_current}, noted};
}

std::optional<OptionsEntry> trimmed_options(const client::LogStart& start) {
  group::ProducerTable producers(kProducersAtMost);
  if (!group::decode_remembered(start.remembered, producers)) return std::nullopt;
  const auto known = producers.standing(kOptionsProducer, true, start.prev_index);
  return known ? std::optional(OptionsEntry{known->epoch, known->next}) : std::nullopt;
}

}  // namespace

Sequence check_note(const Origin& origin, Index next, std::uint64_t source_checksum) {
  const std::array<std::uint64_t, 3> facts{origin.cluster.value(), origin.group.value(),
                                           next.value()};
  const std::uint64_t upper = checksum(std::as_bytes(std::span(facts))) >> 34 | 1u << 30;
  return Sequence(upper << 32 | (source_checksum & 0xFFFF'FFFF));
}

std::optional<NotedPlace> noted_place(LogAt source, const Origin& origin, LogAt target,
                                      const client::LogEndOutcome& target_end) {
  const auto notes = read_notes(origin, target, target_end);
  if (!notes) return std::nullopt;
  const Sequence noted = notes->check;
  const Index next = notes->place.next;
  const auto check_with = [&](std::uint64_t source_checksum) {
    return check_note(origin, next, source_checksum);
  };
  bool continues = next <= source.end().commit_index.next();
  if (continues && noted != check_with(0)) {
    const Piece before = source.read(next.prev(), 1);
    if (!before.is_trimmed()) {
      continues = noted == check_with(before.front().header_checksum());
    } else if (before.start->prev_index == next.prev()) {
      continues = noted == check_with(before.start->prev_checksum);
    }
  }
  if (!continues)
    throw Failure(fmt::format(
        "group {0} does not continue its copy at index {1}: --cluster is another cluster, or it "
        "has lost entries. To go on: --group {0} --if-last {2} --from NEXT",
        source.group.value(), next.value(), target_end.data_index.value()));
  return notes->place;
}

std::optional<NotedPlace> noted_place(const Origin& origin, LogAt target) {
  const client::LogEndOutcome end = target.end(kCopyFounding);
  const auto notes =
      is_of_other_founding(origin, end) ? std::nullopt : read_notes(origin, target, end);
  return notes ? std::optional(notes->place) : std::nullopt;
}

std::optional<Index> find_next_after_trim(LogAt source, Index noted, LogAt target,
                                          const client::LogEndOutcome& target_end) {
  const auto start = target.read(Index(1), 1).start;
  group::ProducerTable producers(kProducersAtMost);
  if (!start || !group::decode_remembered(start->remembered, producers)) return std::nullopt;
  const auto producer = producers.ending_at(target_end.data_index);
  if (!producer || end_of_first(target, Index(1), target_end.commit_index, 0, tells_place))
    return std::nullopt;
  const auto known = producers.standing(producer->id, producer->with_epochs(), start->prev_index);
  if (!known) return std::nullopt;
  auto original = trimmed_original(source, *producer, known->next);
  if (!original || *original < noted) {
    const Index last = source.end().commit_index;
    original = end_of_first(source, noted, last, 0, [&](BatchView batch) {
      return batch.kind() == BatchKind::kData && batch.producer() == producer->id &&
             batch.producer_epoch() == producer->epoch &&
             batch.first_sequence() + batch.entry_count() == known->next;
    });
  }
  return original ? std::optional(original->next()) : std::nullopt;
}

Point add_note(ClusterId cluster, GroupId group, const Point& tip, std::uint64_t time_ns, Note note,
               Bytes& batches) {
  alignas(8) std::array<std::byte, 128> buffer{};
  BatchBuilder builder(
      buffer,
      {.kind = BatchKind::kNoop, .producer = note.producer, .first_sequence = note.sequence});
  (void)builder.append({});
  return end_of(reseal(builder.finish(),
                       {cluster, group, tip.prev_term, tip, note.sequence, time_ns}, batches));
}

Sequence claim_in(const client::LogEndOutcome& end) {
  return end.producer ? end.producer->next.prev() : Sequence{};
}

bool is_offsets_group(LogAt log) {
  bool is_record = false;  // of engine/session/offsets.fbs
  end_of_first(log, Index(1), log.end().commit_index, 64, [&](BatchView batch) {
    if (batch.kind() != BatchKind::kData) return false;
    if (batch.is_atomic()) return true;
    codec::Decompressor decompressor;
    const auto entry = *plain_form(batch, decompressor).begin();
    is_record = entry.size() >= 8 && std::memcmp(entry.data() + 4, "SLOF", 4) == 0;
    return true;
  });
  return is_record;
}

std::optional<OptionsEntry> options_before(LogAt log, Index next) {
  const client::LogEndOutcome end = log.end(kOptionsProducer);
  if (!end.producer) return std::nullopt;
  std::optional<OptionsEntry> found;
  const auto is_newest = [&] {
    return found && found->epoch == end.producer->epoch && found->value == end.producer->next;
  };
  for (Index from(1); from < next && from <= end.commit_index && !is_newest();) {
    const Piece piece = log.read(from);
    if (piece.is_trimmed()) found = trimmed_options(*piece.start);
    from = std::max(from, piece.first_index);
    for (const BatchView batch : batches_in(piece.batches)) {
      if (batch.first_index() < next && has_options(batch))
        found = {batch.producer_epoch(), batch.first_sequence()};
      from = batch.last_index().next();
    }
  }
  return found;
}

Bytes options_at_end(LogAt log, const client::LogEndOutcome& end) {
  Bytes found;
  end_of_first(log, end.data_index.next(), end.commit_index, 0, [&](BatchView batch) {
    if (has_options(batch)) found.insert(found.end(), batch.bytes().begin(), batch.bytes().end());
    return false;
  });
  return found;
}

bool has_writer_epoch(LogAt log, Index from, Index last) {
  const auto is_epoch = [](BatchView batch) {
    return batch.kind() == BatchKind::kEpoch && batch.producer() == kWriterProducer;
  };
  return end_of_first(log, from, last, 0, is_epoch).has_value();
}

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
                 if (tells_place(batch)) last.assign(batch.bytes().begin(), batch.bytes().end());
                 return false;
               });
  if (last.empty()) return target_end.data_index == Index{} ? std::optional(Index{}) : std::nullopt;
  const auto original = find_original(source, BatchView::trusted(last));
  return original ? std::optional(original->next()) : std::nullopt;
}

Index last_trimmed_data(const Piece& trimmed) {
  if (trimmed.start) {
    group::ProducerTable producers(kProducersAtMost);
    const auto found = group::decode_remembered(trimmed.start->remembered, producers);
    if (found && found->data_end) return found->data_end->last_index;
  }
  return trimmed.first_index.prev();
}

bool is_of_state_machine(const Piece& trimmed) {
  if (!trimmed.start) return false;
  group::ProducerTable producers(kProducersAtMost);
  const auto found = group::decode_remembered(trimmed.start->remembered, producers);
  return found && found->members.needs_snapshot();
}

}  // namespace sluice::tools::backup
