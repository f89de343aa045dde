// The GroupConfig record (group_config.fbs), as logs, requests and answers carry it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "wire/group_config.h"
#include "wire/group_names.h"
#include "wire/history_start.h"
#include "wire/result.h"
#include "wire/tenure.h"

namespace sluice {

inline constexpr std::size_t kConfigRecordBytesMax = 2048;

/// The fields of later releases, by their position in the table.
using UnknownFields = std::map<std::uint16_t, std::vector<std::uint8_t>>;

/// Sets the properties that it has, and leaves the others.
struct ConfigRecord {
  std::optional<GroupOwner> owner{};
  std::optional<Retention> retention{};
  std::optional<GroupOptions> options{};  // only in answers
  std::optional<TenureRecord> tenure{};
  std::optional<Naming> naming{};
  std::optional<Retention> local{};
  std::optional<HistoryStart> start{};  // only in the start of a log
  UnknownFields unknown{};

  bool operator==(const ConfigRecord&) const = default;
};

/// What the records of a log add up to. The options are in its table of producers (writers.h).
struct StoredConfig {
  GroupOwner owner{};
  Retention retention{};
  TenureRecord tenure{};
  Naming naming{};
  std::optional<Retention> local{};     // once it is set, any node may have evicted entries
  std::optional<HistoryStart> start{};  // of this node's copy, from its first eviction on
  UnknownFields unknown{};

  void apply(const ConfigRecord& record);
  /// True if it has more than a retention, and so needs the feature kGroupConfig.
  [[nodiscard]] bool needs_record() const {
    return owner != GroupOwner{} || tenure.last_token != 0 || naming.version != 0 || local ||
           !unknown.empty();
  }
  /// Returns the record with all properties but the retention.
  [[nodiscard]] ConfigRecord record() const;

  bool operator==(const StoredConfig&) const = default;
};

[[nodiscard]] std::vector<std::uint8_t> encode_config(const ConfigRecord& record);
/// `bytes` need no alignment.
/// Errors  kBadContent, also for an owner with invalid texts.
[[nodiscard]] Result<ConfigRecord> decode_config(std::span<const std::uint8_t> bytes);

/// Returns the properties in an answer. Those that it lacks have their defaults.
[[nodiscard]] GroupConfig config_in(const ConfigRecord& record);

/// True if the name and the topic are printable UTF-8 of at most GroupOwner::kTextBytesMax bytes.
[[nodiscard]] bool has_valid_texts(const GroupOwner& owner);
/// The same for the name of a tenure's owner, which is not empty.
[[nodiscard]] bool is_tenure_owner(std::string_view owner);

}  // namespace sluice
