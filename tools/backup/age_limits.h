// The age limits of restored logs. Entries keep their times, so the new cluster deletes those that
// have passed the limit since the backup (docs/reference/backup.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "segments/time_index.h"
#include "tools/backup/plan.h"
#include "wire/retention.h"

namespace sluice::tools::backup {

class AgeLimits {
 public:
  /// `plan` outlives it. `suspends`: the restore lifts the limits.
  AgeLimits(const Plan& plan, bool suspends) : plan_(plan), suspends_(suspends) {}

  /// Takes each record of the backup, in order.
  void take(std::uint64_t number, const Record& record);
  /// Does so itself, for a restore that writes nothing.
  void read(const std::string& directory, const Manifest& manifest);

  /// Returns the rule that suspends the limit of the group, if it needs one. The result does not
  /// depend on a clock, because all nodes must restore the same logs.
  [[nodiscard]] std::optional<Retention> suspension_of(GroupId group) const;
  /// Returns sentences for the user.
  [[nodiscard]] std::vector<std::string> report(std::uint64_t now_ns) const;

 private:
  struct Log {
    Retention rule;
    segments::TimeIndex times;
    Index first_data, last_data;  // 0: clients have no entries in it
    std::uint64_t first_data_ns = 0;

    [[nodiscard]] bool can_expire() const {
      return first_data != Index{} && rule.age_ns != Retention::kAll;
    }
  };

  /// Returns the last entry that a cluster would delete now; 0: none of a client.
  [[nodiscard]] Index last_expired(GroupId group, std::uint64_t now_ns) const;
  [[nodiscard]] std::vector<std::string> report_suspended() const;

  const Plan& plan_;
  const bool suspends_;
  std::map<GroupId, Log> logs_;
};

}  // namespace sluice::tools::backup
