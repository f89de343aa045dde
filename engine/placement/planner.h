// Decides when a Round runs, and remembers what the reports do not show yet. It stores nothing: the
// next leader of group 0 begins with a new one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "engine/placement/freed_space.h"
#include "engine/placement/move.h"
#include "engine/placement/standing.h"

namespace sluice::placement {

class Planner {
 public:
  static constexpr std::uint64_t kPauseNs = 1'000'000'000;
  /// By then the reports show an order, also one of the planner before. Otherwise it is lost.
  static constexpr std::uint64_t kOrderNs = 3 * kPauseNs;
  /// A newcomer that does not answer for so long is given up.
  static constexpr std::uint64_t kPatienceNs = 15 * kPauseNs;

  using Visit = std::function<void(const GroupReport&)>;

  explicit Planner(std::uint64_t now_ns) : next_ns_(now_ns + kOrderNs) {}

  [[nodiscard]] bool is_due(std::uint64_t now_ns) const { return now_ns >= next_ns_; }
  /// `nodes`: as for Round. `reports` calls its argument for each report.
  [[nodiscard]] std::vector<Move> plan(std::uint64_t now_ns, const std::vector<Node>& nodes,
                                       const std::function<void(const Visit&)>& reports);

 private:
  struct Sent {
    MoveOrder order;
    std::uint64_t time_ns = 0;
  };
  /// The orders for a group since its stamp has last changed.
  struct Tried {
    LogStamp stamp{};
    std::set<std::vector<NodeId>> voters;
  };
  using Waits = std::map<std::pair<GroupId, NodeId>, std::uint64_t>;  // since when

  [[nodiscard]] NodeId failed_in(const GroupReport& report, const Waits& before,
                                 std::uint64_t now_ns);

  std::uint64_t next_ns_;
  std::map<GroupId, Sent> sent_;
  std::map<GroupId, Tried> tried_;
  Waits waits_;
  FreedSpace freed_space_;
  GroupId search_from_{};
};

}  // namespace sluice::placement
