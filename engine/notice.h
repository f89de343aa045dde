// The notices of a running node for its operator: one line for each change of its state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "wire/ids.h"

#pragma GCC visibility push(default)
namespace sluice {

struct Notice {
  enum class Level : std::uint8_t { kDebug, kInfo, kWarning, kError };

  /// A warning without an event name. The same text can be repeated.
  Notice(std::string words) : text(std::move(words)) {}  // NOLINT(google-explicit-constructor)
  /// A change of state. There is one notice for each change, or fewer if changes are frequent.
  Notice(Level how_bad, std::string_view kind, std::string words)
      : level(how_bad), event(kind), text(std::move(words)) {}

  Level level = Level::kWarning;
  /// A name for programs that read the log, such as "leader" or "peer_lost"
  /// (docs/reference/events.md has the list). It must be a literal. Empty: no name.
  std::string_view event;
  std::string text;
  std::optional<ShardId> shard;
  std::string groups;  // the groups whose state changed: "0-5,8"; empty: all, or none
  /// The numbers in the text, for programs: {"term", 7}. Names are literals.
  std::vector<std::pair<std::string_view, std::uint64_t>> numbers;

  /// Returns the text with its shard and groups: "shard 0, groups 0-5: node 2 leads in term 7".
  ///
  /// Thread    Any.
  [[nodiscard]] std::string line() const;
  /// The same, for a Config::on_notice that takes a std::string.
  operator std::string() const { return line(); }  // NOLINT(google-explicit-constructor)
};

/// Returns "0-2,5" for groups 0, 1, 2 and 5. `groups` ascend. Groups of one shard lie `step` apart:
/// "0-6/2" stands for 0, 2, 4, 6.
///
/// Thread    Any.
[[nodiscard]] std::string ranges_of(const std::vector<GroupId>& groups, std::uint32_t step = 1);

}  // namespace sluice
#pragma GCC visibility pop
