// Finds the groups that a run has not taken at its cut. A checked run names them itself. For a run
// of version 0.4.0 or older, the records show where that may have happened.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/format.h"

namespace sluice::tools::backup {

/// A group that is not at the moment of the others.
struct Tear {
  GroupId group;
  bool is_certain = true;
  std::string why;

  /// "group 3 is torn: ...", or "group 3 may be torn: ..."
  [[nodiscard]] std::string text() const;
};

class TearFinder {
 public:
  /// Takes each record but a kEnd.
  void take(const Record& record);
  /// Returns the tears of the run that ends here, by rising group.
  [[nodiscard]] std::vector<Tear> end_run(const Record& end);

 private:
  /// A start that the open run has taken, with what follows it.
  struct Start {
    Index index{};
    bool has_state = false;                   // a snapshot stands for the entries before it
    bool is_trimmed = false;                  // the log has the trim that has led to it
    std::optional<std::uint64_t> first_ns{};  // of the first batch
    std::uint64_t latest_ns = 0;              // of the batches of clients
    std::optional<bool> has_offsets{};
  };

  void take_start(const Record& record);
  static void take_batch(Start& start, BatchView batch);
  [[nodiscard]] static std::optional<Tear> judge(GroupId group, const Start& start,
                                                 std::uint64_t cut_ns);

  RunVerdict verdict_;
  std::map<GroupId, Index> ends_;
  std::map<GroupId, Start> starts_;
};

}  // namespace sluice::tools::backup
