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
#include "wire/gaps.h"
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
Task<std::optional<Index>> end_of_first(LogAt log, Index from, Index last, std::uint32_t count_max,
                                        const Found& found) {
  while (from <= last) {
    const Piece piece = co_await log.ask_piece(from, count_max);
    from = std::max(from, piece.first_index);
    for (const BatchView batch : batches_in(piece.batches)) {
      if (batch.first_index() <= last && found(batch)) co_return batch.last_index();
      from = batch.last_index().next();
    }
  }
  co_return std::nullopt;
}

Task<Index> last_of(LogAt log) {
  const client::LogEndOutcome end = co_await log.ask_end(kNoProducer);
  co_return end.commit_index;
}

/// Returns the last trimmed index. Empty: the log remembers nothing.
Task<std::optional<Index>> read_remembered(LogAt log, group::ProducerTable& producers) {
  const Piece first = co_await log.ask_piece(Index(1), 1);
  if (!first.start || !group::decode_remembered(first.start->remembered, producers))
    co_return std::nullopt;
  co_return first.start->prev_index;
}

/// Times nearly always rise along a log. If they do not, all of it is read.
Task<std::optional<Index>> search_original(LogAt source, Index last, BatchView copy) {
  TimeSearch search(Index(1), last.next(), time_of(copy));
  while (!search.done()) {
    std::uint64_t time_ns = ~std::uint64_t{0};
    const auto has_time = [&](BatchView batch) {
      if (is_of_clients(batch)) time_ns = time_of(batch);
      return is_of_clients(batch);
    };
    (void)co_await end_of_first(source, search.probe(), last, 1, has_time);
    search.take(time_ns);
  }
  const auto is_original = [&](BatchView batch) { return is_copy_of(copy, batch); };
  const auto found = co_await end_of_first(source, search.found(), last, 0, is_original);
  if (found) co_return found;
  co_return co_await end_of_first(source, Index(1), search.found().prev(), 0, is_original);
}

/// The source remembers where the trimmed entries of a producer ended, before sequence `next`.
Task<std::optional<Index>> trimmed_original(LogAt source, group::Producer producer, Sequence next) {
  group::ProducerTable producers(kProducersAtMost);
  const auto trimmed_to = co_await read_remembered(source, producers);
  if (!trimmed_to) co_return std::nullopt;
  const auto known = producers.standing(producer.id, producer.with_epochs(), *trimmed_to);
  const bool ends_so = known && known->epoch == producer.epoch && known->next == next &&
                       known->last_index != Index{};
  co_return ends_so ? std::optional(known->last_index) : std::nullopt;
}

/// Returns its last index.
Task<std::optional<Index>> find_original(LogAt source, BatchView copy) {
  const Index last = co_await last_of(source);
  if (copy.producer() != kNoProducer) {
    if (copy.kind() == BatchKind::kData) {
      const group::Producer producer{copy.producer(), copy.producer_epoch()};
      const auto trimmed =
          co_await trimmed_original(source, producer, copy.first_sequence() + copy.entry_count());
      if (trimmed) co_return trimmed;
    }
    co_return co_await search_original(source, last, copy);
  }
  const Index first(copy.first_sequence().value());
  if (first == Index{} || first > last) co_return std::nullopt;
  const Piece there = co_await source.ask_piece(first, 1);
  if (!there.is_trimmed() && !is_copy_of(copy, there.front())) co_return std::nullopt;
  co_return first + (copy.entry_count() - 1);
}

struct Notes {
  NotedPlace place;
  Sequence check;
};

Task<std::optional<Notes>> read_notes(const Origin& origin, LogAt target,
                                      const client::LogEndOutcome& target_end) {
  auto check_asked = target.ask_end(kCopyCheck);
  const client::LogEndOutcome of_place = co_await target.ask_end(kCopyPlace);
  const client::LogEndOutcome of_check = co_await check_asked;
  const auto& place = of_place.producer;
  const auto& check = of_check.producer;
  if (!place || !check || check->last_index != place->last_index.next()) co_return std::nullopt;
  const Sequence noted(check->next.value() - 1);
  const Index next(place->next.value() - 1);
  if (noted != check_note(origin, next, noted.value())) co_return std::nullopt;
  if (target_end.data_index >= check->last_index) co_return Notes{{next, false}, noted};
  const auto later =
      co_await end_of_first(target, check->last_index, target_end.commit_index, 0, tells_place);
  co_return Notes{{next, !later}, noted};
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

Task<std::optional<NotedPlace>> noted_place(LogAt source, const Origin& origin, LogAt target,
                                            const client::LogEndOutcome& target_end) {
  const auto notes = co_await read_notes(origin, target, target_end);
  if (!notes) co_return std::nullopt;
  const Sequence noted = notes->check;
  const Index next = notes->place.next;
  const auto check_with = [&](std::uint64_t source_checksum) {
    return check_note(origin, next, source_checksum);
  };
  const Index last = co_await last_of(source);
  bool continues = next <= last.next();
  if (continues && noted != check_with(0)) {
    const Piece before = co_await source.ask_piece(next.prev(), 1);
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
  co_return notes->place;
}

Task<std::optional<NotedPlace>> noted_place(const Origin& origin, LogAt target) {
  const client::LogEndOutcome end = co_await target.ask_end(kCopyFounding);
  if (is_of_other_founding(origin, end)) co_return std::nullopt;
  const auto notes = co_await read_notes(origin, target, end);
  co_return notes ? std::optional(notes->place) : std::nullopt;
}

Task<std::optional<Index>> find_next_after_trim(LogAt source, Index noted, LogAt target,
                                                const client::LogEndOutcome& target_end) {
  group::ProducerTable producers(kProducersAtMost);
  const auto trimmed_to = co_await read_remembered(target, producers);
  if (!trimmed_to) co_return std::nullopt;
  const auto producer = producers.ending_at(target_end.data_index);
  if (!producer) co_return std::nullopt;
  const auto kept =
      co_await end_of_first(target, Index(1), target_end.commit_index, 0, tells_place);
  const auto known = producers.standing(producer->id, producer->with_epochs(), *trimmed_to);
  if (kept || !known) co_return std::nullopt;
  auto original = co_await trimmed_original(source, *producer, known->next);
  if (!original || *original < noted) {
    const Index last = co_await last_of(source);
    const auto is_original = [&](BatchView batch) {
      return batch.kind() == BatchKind::kData && batch.producer() == producer->id &&
             batch.producer_epoch() == producer->epoch &&
             batch.first_sequence() + batch.entry_count() == known->next;
    };
    original = co_await end_of_first(source, noted, last, 0, is_original);
  }
  co_return original ? std::optional(original->next()) : std::nullopt;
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

Task<bool> is_offsets_group(LogAt log) {
  bool is_record = false;  // of engine/session/offsets.fbs
  const auto is_data = [&](BatchView batch) {
    if (batch.kind() != BatchKind::kData) return false;
    if (batch.is_atomic()) return true;
    codec::Decompressor decompressor;
    const auto entry = *plain_form(batch, decompressor).begin();
    is_record = entry.size() >= 8 && std::memcmp(entry.data() + 4, "SLOF", 4) == 0;
    return true;
  };
  const Index last = co_await last_of(log);
  (void)co_await end_of_first(log, Index(1), last, 64, is_data);
  co_return is_record;
}

Task<std::optional<OptionsEntry>> options_before(LogAt log, Index next) {
  const client::LogEndOutcome end = co_await log.ask_end(kOptionsProducer);
  if (!end.producer) co_return std::nullopt;
  std::optional<OptionsEntry> found;
  const auto is_newest = [&] {
    return found && found->epoch == end.producer->epoch && found->value == end.producer->next;
  };
  for (Index from(1); from < next && from <= end.commit_index && !is_newest();) {
    const Piece piece = co_await log.ask_piece(from, 0);
    if (piece.is_trimmed()) found = trimmed_options(*piece.start);
    from = std::max(from, piece.first_index);
    for (const BatchView batch : batches_in(piece.batches)) {
      if (batch.first_index() < next && has_options(batch))
        found = {batch.producer_epoch(), batch.first_sequence()};
      from = batch.last_index().next();
    }
  }
  co_return found;
}

Task<Bytes> options_at_end(LogAt log, const client::LogEndOutcome& end) {
  Bytes found;
  const auto collect = [&](BatchView batch) {
    if (has_options(batch)) found.insert(found.end(), batch.bytes().begin(), batch.bytes().end());
    return false;
  };
  (void)co_await end_of_first(log, end.data_index.next(), end.commit_index, 0, collect);
  co_return found;
}

Task<bool> has_writer_epoch(LogAt log, Index from, Index last) {
  const auto is_epoch = [](BatchView batch) {
    return batch.kind() == BatchKind::kEpoch && batch.producer() == kWriterProducer;
  };
  const auto found = co_await end_of_first(log, from, last, 0, is_epoch);
  co_return found.has_value();
}

bool is_copy_of(BatchView copy, BatchView original) {
  const auto content = [](BatchView batch) {
    const wire::BatchHeader& header = batch.header();
    return std::tuple(header.kind(), header.producer(), header.timestamp_ns(), header.entry_count(),
                      plain_checksum(batch));
  };
  return content(copy) == content(original) && copy.first_sequence() == sequence_of_copy(original);
}

Task<std::optional<Index>> find_next_to_copy(LogAt source, LogAt target,
                                             const client::LogEndOutcome& target_end) {
  Bytes last;
  const auto remember = [&](BatchView batch) {
    if (tells_place(batch)) last.assign(batch.bytes().begin(), batch.bytes().end());
    return false;
  };
  const Index from = std::max(target_end.data_index, Index(1));
  (void)co_await end_of_first(target, from, target_end.commit_index, 0, remember);
  if (last.empty())
    co_return target_end.data_index == Index{} ? std::optional(Index{}) : std::nullopt;
  const auto original = co_await find_original(source, BatchView::trusted(last));
  co_return original ? std::optional(original->next()) : std::nullopt;
}

Task<LastMissing> last_before(LogAt log, Index next) {
  const LastMissing unknown{next.prev()};
  const Index end = co_await last_of(log);
  if (next.prev() > end) co_return unknown;
  LastMissing before_notes;  // see OldCopyStart
  for (Index at = next.prev(); at != Index{};) {
    const Piece piece = co_await log.ask_piece(at, 1);
    if (piece.is_trimmed()) {
      const LastMissing last = last_before(piece);
      co_return last.index < next ? last : unknown;
    }
    const BatchView batch = piece.front();
    if (batch.kind() == BatchKind::kData)
      co_return LastMissing{at, batch.term(), writer_sequence(batch, at)};
    if (gap_sequence(batch) != Sequence{})
      co_return LastMissing{at, batch.term(), gap_sequence(batch)};
    if (batch.producer() == kCopyPlace)
      before_notes.index = internal_sequence(batch) == kLaterPlace ? at : Index{};
    at = batch.first_index().prev();
  }
  co_return before_notes;
}

LastMissing last_before(const Piece& trimmed) {
  const client::LogStart& start = *trimmed.start;
  return last_missing_in(start.remembered, start.prev_index, start.prev_term);
}

Sequence gap_up_to(const LastMissing& last) {
  if (last.index == Index{}) return kNoRecord;
  return last.sequence == Sequence{} ? kUnknownRecord : last.sequence;
}

bool OldCopyStart::take(BatchView batch) {
  const Sequence note = internal_sequence(batch);
  const bool is_first = is_before_notes_ || batch.first_index() == Index(1);
  is_before_notes_ = is_first && note == Sequence{} && batch.kind() != BatchKind::kData;
  return is_first && note == kLaterPlace;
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
