// The replicated state for a command outside the nodes. It loads the newest snapshot, and applies
// the log after it. Reading needs the right `read` on group 0 and on the state group, and changing
// needs `admin`.
#pragma once

#include <optional>

#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

class RemoteStore final : public Store {
 public:
  /// `cluster` outlives the store. `group` comes from find_state_group().
  RemoteStore(Cluster& cluster, GroupId group) : cluster_(cluster), state_(group) {}

  /// Transactions can be nearly all of the state, so a command that needs only the topics leaves
  /// them out. The offsets of consumer groups are wrong then. The next call loads the state anew.
  void set_with_transactions(bool with_them) { with_transactions_ = with_them, applied_ = Index{}; }

  /// Returns the state, with every command that was answered before. It changes with the next call.
  [[nodiscard]] const State& current();

  void read(const std::function<void(const State&)>& reader) override { reader(current()); }
  [[nodiscard]] Verdict submit(const Command& command) override;

 private:
  [[nodiscard]] GroupId group() const { return state_.view().state_group; }
  /// Takes a snapshot that is newer than the state, if a node has one.
  void load_snapshot();
  [[nodiscard]] bool load_snapshot_of(NodeId node);
  /// Returns the verdict of the entry at `wanted`, if it applied that one.
  std::optional<Verdict> catch_up(Index last, Index wanted);

  Cluster& cluster_;
  State state_;
  Index applied_{};
  bool with_transactions_ = true;
};

}  // namespace sluice::kafka
