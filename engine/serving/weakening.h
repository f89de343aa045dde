// Kafka's transactions need the fsync policy `always`, so a change that may end it waits for them.
//
// The leader of group 0 first announces the weaker policy by a trial, which keeps new transactions
// out. The coordinator of the transactions allows the change when the open ones are complete. The
// client repeats its request meanwhile. If it gives up, the announcement expires.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/catalogue/catalogue.h"
#include "wire/ids.h"

namespace sluice::serving {

class Weakening {
 public:
  static constexpr std::uint32_t kAnnouncementMs = 20'000;

  struct Facts {
    Term term{};                // of group 0, which this node leads
    std::uint64_t wall_ns = 0;  // the clock of trials
    bool has_kafka = false;     // group 0 points to Kafka's state
  };

  struct Wait {
    std::optional<catalogue::Change> announcement;  // to propose now
  };

  /// Call it for each change of the settings, from the newest catalogue `now` to `next`. Returns
  /// nothing if the change may be made.
  [[nodiscard]] std::optional<Wait> check(const catalogue::Catalogue& now,
                                          const catalogue::Catalogue& next, const Facts& facts);

  /// The coordinator has seen the announcement at `revision`, and then no open transaction. Returns
  /// false if the announcement may have been interrupted since.
  [[nodiscard]] bool allow(const catalogue::Catalogue& now, std::uint64_t revision,
                           const Facts& facts);

 private:
  void follow(const catalogue::Catalogue& now, const Facts& facts);

  Term term_{};
  std::uint64_t since_revision_ = 0;  // from this one on, the announcement runs without a break
  bool is_allowed_ = false;
};

}  // namespace sluice::serving
