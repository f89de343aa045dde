// What a node with Redis tells `sluice health`. docs/operating/monitor.md has the table of
// conditions.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "engine/listener/listener_host.h"

namespace sluice::redis {

struct HealthInputs {
  // The way to a primary.
  bool is_primary = false;
  bool knows_primary = false;  // another node leads the group, and its takeover counts
  std::string obstacle{};      // why this node cannot forward to it
  bool is_held = false;        // by an import

  std::uint64_t silence_ms = 0;  // since this node's Redis named its offset

  // Of the primary.
  bool runs_script = false;     // it answers BUSY
  bool lacks_follower = false;  // there are other voters, and none could take over

  // Of a follower.
  bool is_ready = false;        // its Redis runs, and follows the log closely
  bool has_been_ready = false;  // with this Redis

  // The alarms of the same names (repair/alarms.h).
  bool cannot_apply = false;
  bool differs = false;
  bool holds_replies = false;
  bool awaits_majority = false;
  bool snapshot_refused = false;
  bool snapshot_unchecked = false;
  bool not_compared = false;

  bool awaits_comparison = false;  // this follower was rebuilt, and the primary will compare it
};

/// Different settings and an untested version are no conditions: a rolling change of either waits
/// for the status 0 between its steps.
[[nodiscard]] ListenerReport conditions_of(const HealthInputs& inputs);

/// Passes the reports of the service's thread through the proxy's thread. So they end if either of
/// the two hangs.
class Reporter {
 public:
  /// It runs a function on the proxy's thread.
  using Post = std::function<void(std::function<void()>)>;

  /// Reports at once that nothing serves yet.
  Reporter(std::shared_ptr<ListenerHost> host, Post post);

  /// Does nothing while the last report is on its way.
  void tell(const HealthInputs& inputs);

 private:
  const std::shared_ptr<ListenerHost> host_;
  const Post post_;
  const std::shared_ptr<std::atomic<bool>> is_posted_ = std::make_shared<std::atomic<bool>>();
};

/// Returns HealthInputs::lacks_follower.
[[nodiscard]] bool lacks_follower(const ListenerHost& host, GroupId group, NodeId own);

}  // namespace sluice::redis
