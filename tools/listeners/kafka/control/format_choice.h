// Chooses the format of a new topic. The choice holds for the whole cluster, so it does not depend
// on the node that a client happens to ask.
#pragma once

#include <string>

#include "tools/listeners/kafka/control/cluster.h"

namespace sluice::kafka {

struct FormatChoice {
  TopicFormat format = TopicFormat::kOld;
  /// Says why the format is the old one, although a node runs as `sluice kafka`. Otherwise empty.
  std::string obstacle{};
};

/// Returns the new format if the cluster is upgraded, and all its listeners run as `sluice kafka`.
/// A member that is down counts as it ran last. Throws Refusal.
[[nodiscard]] FormatChoice choose_format(const View& view, Cluster& cluster);

/// Returns View::format, or the format that the listeners are about to announce, in a new cluster
/// or after `sluice upgrade`. Throws Refusal.
[[nodiscard]] int coming_state_format(const View& view, Cluster& cluster);

/// Returns true if the cluster may have topics of the new format. Throws Refusal.
[[nodiscard]] bool allows_new_format(const View& view, Cluster& cluster);

/// Returns true if a member runs a listener now, also one that is not in View::brokers yet. Throws
/// Refusal.
[[nodiscard]] bool has_running_listener(Cluster& cluster);

}  // namespace sluice::kafka
