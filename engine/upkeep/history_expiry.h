// Applies the retention of a log to its history. Only the archive knows the sizes and times there,
// so the leader asks it, and again when the answer may have changed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "engine/group/groups.h"

namespace sluice::upkeep {

class HistoryExpiry {
 public:
  /// `groups` outlives this.
  explicit HistoryExpiry(group::Groups& groups) : groups_(groups) {}

  /// `kept`: the entries from here on stay in any case. `wall_ns` is as in first_retained().
  /// Precondition: this node leads the group, which has history and no pending trim.
  void look_at(const group::Group& group, const Retention& rule, Index kept,
               std::optional<std::uint64_t> wall_ns);
  /// Forgets some logs that this node no longer leads.
  void tidy();

 private:
  /// All that an answer depends on, but the time.
  struct Basis {
    Index start{}, kept{};
    Retention rule{};
    Index local{};  // these two only with a limit on bytes
    std::uint64_t size_steps = 0;
    bool operator==(const Basis&) const = default;
  };
  struct Look {
    Basis basis{};
    std::uint64_t oldest_ns = 0;  // 0: no age calls for another question
    bool is_asking = false;
  };

  void on_answer(GroupId id, const Retention& own_rule, const HistoryAnswer& answer);

  group::Groups& groups_;
  std::map<GroupId, Look> looks_;
  GroupId tidied_{};
};

}  // namespace sluice::upkeep
