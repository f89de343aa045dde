#include "engine/session/idle_names.h"

#include <algorithm>
#include <utility>

namespace sluice::session {
namespace {

std::uint64_t ms_between(std::uint64_t from_ns, std::uint64_t to_ns) {
  return to_ns > from_ns ? (to_ns - from_ns) / 1'000'000 : 0;
}

}  // namespace

bool is_idle(const Team& team, std::uint64_t now_ns, std::optional<std::uint64_t> age_ms) {
  if (!age_ms && team.forget_after_ms == 0) return false;
  std::uint64_t wait_ms = age_ms.value_or(team.forget_after_ms);
  for (const auto& [id, member] : team.members) {
    // A consumer that is alone sends heartbeats only if its name has an age.
    if (member.alone && team.forget_after_ms == 0) return false;
    wait_ms = std::max(wait_ms, member.alone ? team.forget_after_ms : member.lease_ms);
  }
  return ms_between(team.active_ns, now_ns) > wait_ms;
}

std::vector<std::string> IdleNames::choose(const Ledger& ledger, std::uint64_t now_ns) {
  std::vector<std::string> names;
  const auto earlier = std::exchange(first_looks_, {});
  waits_ = false;
  for (const auto& [name, team] : ledger.teams()) {
    if (!is_idle(team, now_ns, age_ms_)) continue;
    if (!team.members.empty()) {
      const auto found = earlier.find(name);
      const bool is_same = found != earlier.end() && found->second.active_ns == team.active_ns;
      const Look first = first_looks_[name] =
          is_same ? found->second : Look{team.active_ns, now_ns};
      if (ms_between(first.at_ns, now_ns) < kSecondLookMs) {
        waits_ = true;
        continue;
      }
    }
    names.push_back(name);
  }
  return names;
}

}  // namespace sluice::session
