// What the start of a trimmed log remembers: perhaps the group's fields, and then perhaps a
// snapshot of its producers. This is the only parser of all versions (README.md, "The start of a
// log"). engine/group/producer_snapshot.cc reads the rows of the snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "wire/config_record.h"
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

}  // namespace sluice
