// Chooses the names that nobody has used for some time. No IO and no clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/session/ledger.h"

namespace sluice::session {

/// Returns true if the name has had no record for `age_ms`, and none of its members can be alive.
/// Without `age_ms` the name's own age applies, if it has one.
[[nodiscard]] bool is_idle(const Team& team, std::uint64_t now_ns,
                           std::optional<std::uint64_t> age_ms);

/// An outage makes live members look dead. So a name with members is chosen only if it is still
/// idle some seconds after a first look.
class IdleNames {
 public:
  static constexpr std::uint64_t kSecondLookMs = 3000;

  explicit IdleNames(std::optional<std::uint64_t> age_ms = {}) : age_ms_(age_ms) {}

  /// `now_ns` is the time of a record that the offsets group has just taken.
  [[nodiscard]] std::vector<std::string> choose(const Ledger& ledger, std::uint64_t now_ns);
  /// Returns true if the last choice has left names for a second look.
  [[nodiscard]] bool waits() const { return waits_; }

 private:
  struct Look {
    std::uint64_t active_ns = 0;  // of the name
    std::uint64_t at_ns = 0;
  };

  const std::optional<std::uint64_t> age_ms_;
  std::map<std::string, Look> first_looks_;
  bool waits_ = false;
};

}  // namespace sluice::session
