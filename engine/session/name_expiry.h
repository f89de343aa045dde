// While a session has consumers, it deletes the names that have been idle for longer than their
// age.
#pragma once

#include <algorithm>
#include <cstdint>

#include "engine/session/forgetter.h"
#include "engine/session/idle_names.h"

namespace sluice::session {

class NameExpiry {
 public:
  NameExpiry(Cluster& cluster, OffsetsLog& log)
      : cluster_(cluster), log_(log), forgetter_(cluster, log) {}

  /// Call it in each loop, before OffsetsLog::step().
  void step(bool has_members) {
    if (has_members && idle() && cluster_.turn_ms() >= next_ms_ && log_.is_current()) look();
  }
  [[nodiscard]] bool idle() const { return forgetting_.done(); }

 private:
  /// This machine's clock only decides whether to ask. A failure waits for the next look.
  void look() {
    next_ms_ = cluster_.turn_ms() + IdleNames::kSecondLookMs + kRetryMs;
    const std::uint64_t now_ns = cluster_.io().wall_ns();
    const auto is_due = [&](const auto& each) { return is_idle(each.second, now_ns, {}); };
    if (std::ranges::none_of(log_.ledger().teams(), is_due)) return;
    forgetting_ = forgetter_.forget(
        [this](const Ledger& ledger, std::uint64_t ns) { return names_.choose(ledger, ns); });
  }

  Cluster& cluster_;
  OffsetsLog& log_;
  Forgetter forgetter_;
  IdleNames names_;
  std::uint64_t next_ms_ = 0;
  Task<Outcome<Forgetter::Names>> forgetting_;
};

}  // namespace sluice::session
