// The name of a log, as a state on disk stores it: "GROUP/FOUNDING/CLUSTER". Users keep these
// texts, so the format never changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sluice::state {

/// What a node knows of the beginning of its cluster.
struct Founded {
  std::uint64_t founding = 0;  // as in catalogue::Catalogue; 0: not known
  bool by_this_node = false;   // it is a founder
};

struct LogId {
  std::uint32_t group = 0;
  std::uint64_t founding = 0;
  std::string cluster;

  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<LogId> parse(std::string_view text);
};

/// Only a founder knows if its cluster was restored from a backup.
enum class Restored : std::uint8_t { kNo, kYes, kNotKnown };

/// Returns why a store with the id `stored` cannot belong to the log `own`; empty if it can. A
/// restored cluster has a new name, and its nodes may have kept the stores of the old one.
[[nodiscard]] std::string why_foreign(std::string_view stored, const LogId& own, Restored restored);

}  // namespace sluice::state
