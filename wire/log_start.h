// What the start of a trimmed log remembers: perhaps the group's fields, and then perhaps a
// snapshot of its producers. This is the only parser of all versions (README.md, "The start of a
// log"). engine/group/producer_snapshot.cc gives the rows of the snapshot their meaning.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "wire/config_record.h"
#include "wire/history_start.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice {

/// group::Membership explains them. The spans refer to the parsed bytes.
struct StartFields {
  std::span<const std::byte> configuration{};
  std::span<const std::byte> catalogue{};
  StoredConfig config{};
  bool deleted = false;
  bool has_state = false;
  std::uint32_t machine_version = 0;
  std::optional<std::uint64_t> without_data{};
  Index compacted_from{};
};

/// Uses the lowest version that can hold the fields.
[[nodiscard]] std::vector<std::byte> encode_start_fields(const StartFields& fields);
/// Takes them off the front of `bytes`. A start without them gives the defaults.
/// Errors  kBadContent, kBadSize.
[[nodiscard]] Result<StartFields> take_start_fields(std::span<const std::byte>& bytes);

/// It stands before the rows of a snapshot of producers.
struct ProducersHead {
  Index data_index{};  // the last trimmed entry with data; 0: none
  Term data_term{};
  /// When the newest forgotten producer appended last. With it, each row has a time.
  std::optional<std::uint64_t> forgotten_ns{};
};

void put_producers_head(std::vector<std::byte>& out, const ProducersHead& head);
/// Takes it off the front of `bytes`. Returns nothing if they are empty, or are of version 1, which
/// has only rows.
/// Errors  kBadSize, kBadVersion.
[[nodiscard]] Result<std::optional<ProducersHead>> take_producers_head(
    std::span<const std::byte>& bytes);

/// Returns the head in a whole start. Nothing: data reaches to the start, or the bytes make no
/// sense.
[[nodiscard]] std::optional<ProducersHead> producers_head_in(std::span<const std::byte> start);

/// A row of a snapshot. Its time follows if the head has one, and then its ranges.
struct ProducerRow {
  std::uint64_t id, begun_at, start, forgotten_to;
  std::uint32_t range_count;
  std::uint16_t epoch;
  std::uint16_t flags;
};
struct ProducerRange {
  std::uint64_t first, first_index, term, count;
};
static_assert(sizeof(ProducerRow) == 40 && sizeof(ProducerRange) == 32);

/// True if the ranges of the row are a writer's records, or gaps (gaps.h).
[[nodiscard]] bool has_positions(const ProducerRow& row);

/// The last entry with data, or gap, before some place of a log.
struct LastMissing {
  Index index{};          // 0: there is none
  Term term{};            // 0: not known
  Sequence sequence{};    // 0: the entry has no writer, or release 0.5.0 has forgotten it
  bool is_plain = false;  // it surely has no writer
};
/// Returns that of a whole start, behind the entry with this index and term.
[[nodiscard]] LastMissing last_missing_in(std::span<const std::byte> start, Index prev_index,
                                          Term prev_term);
/// Lets a whole start name the last missing entry of `history`. Precondition: it remembers the
/// producers below that start.
void add_last_missing(std::vector<std::byte>& start, const HistoryStart& history);

}  // namespace sluice
