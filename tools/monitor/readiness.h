// Decides /readyz. Kubernetes starts or replaces the next node when this one is ready. So a node is
// ready when it has caught up, and also when it cannot catch up before the next node runs. A
// node that has joined also waits for the votes and replicas of absent ones (placement/arrival.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "wire/fitness.h"
#include "wire/placement_figures.h"

namespace sluice::tools {

class Readiness {
 public:
  struct Verdict {
    bool ready = false;
    std::string_view why;
  };

  /// `connect_ns`: by this time after its start, a node has reached the others that run.
  explicit Readiness(std::uint64_t connect_ns) : connect_ns_(connect_ns) {}

  [[nodiscard]] Verdict judge(const Figures& node) {
    if (node.of(Figure::kStopping) != 0) return {false, "stops"};
    if (node.of(Figure::kRemoved) != 0) return {false, "was removed from the cluster"};
    // For a node that serves, it means that absent peers have lost their names or addresses.
    if (!caught_up_ && node.of(Figure::kPeersRefused) != 0 &&
        node.of(Figure::kMajorityMissing) != 0)
      return {false, "is refused by other nodes: see its log"};
    // While it leads, or if no other node is better, its open connections are all that serves.
    const bool has_expired = node.of(Figure::kCertificateExpired) != 0;
    has_left_ = has_expired && node.of(Figure::kValidVoterConnected) != 0 &&
                (has_left_ || node.of(Figure::kGroupsLed) == 0);
    if (has_left_ || (has_expired && node.of(Figure::kMajorityMissing) != 0))
      return {false, "has an expired certificate"};
    // A disruption budget has to count it, or the next eviction takes the majority.
    if (node.of(fitness_figure::kHungNs) >= Vitals::kSurelyHungNs)
      return {false, "has a disk that hangs"};
    if (has_expired) return {true, "serves its open connections with an expired certificate"};
    const bool founds = node.of(Figure::kFounding) != 0;
    // Later elections do not count: they would take all nodes out of service at once.
    caught_up_ |=
        !founds && node.of(Figure::kGroupsLeaderless) + node.of(Figure::kGroupsBehind) == 0;
    if (vitals_of(node).is_new)
      return {false,
              caught_up_ ? "waits until all groups survive the loss of a node" : "catches up"};
    if (caught_up_) return {true, "serves"};
    const bool has_own_work = node.of(Figure::kGroupsLeaderless) + node.of(Figure::kGroupsBehind) >
                              node.of(placed_figure::kAwaitingOthers);
    if (!founds && has_own_work && node.of(Figure::kMajorityMissing) == 0)
      return {false, "catches up"};
    if (node.of(Figure::kUptimeNs) < connect_ns_) return {false, "connects to the other nodes"};
    return {true, founds ? "waits for the nodes of a new cluster" : "waits for a majority"};
  }

 private:
  std::uint64_t connect_ns_;
  bool caught_up_ = false;
  bool has_left_ = false;  // it has given its leaderships away because of its certificate
};

}  // namespace sluice::tools
