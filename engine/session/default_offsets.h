// Finds the default offsets group of a cluster, or has the cluster create it.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/session/calls.h"

namespace sluice::session {

class DefaultOffsets {
 public:
  /// A group that answers, or nothing if the cluster has none.
  using Found = Outcome<std::optional<GroupId>>;

  /// Destroy it only after the client is closed.
  explicit DefaultOffsets(Calls& calls) : calls_(calls) {}

  /// Call it in each loop, until it returns a result. The next call then searches again.
  [[nodiscard]] std::optional<Found> step(bool creates);

 private:
  void on_members(const client::MembersOutcome& outcome);
  void on_end(Errc code);
  /// Returns true if the request is to be repeated.
  [[nodiscard]] bool waits();

  Calls& calls_;
  bool asks_ = false;
  bool is_missing_ = false;  // a node has said that the cluster has none
  std::optional<GroupId> group_;
  std::optional<std::uint64_t> give_up_ms_;
  std::uint64_t retry_at_ms_ = 0;
  std::optional<Found> result_;
};

}  // namespace sluice::session
