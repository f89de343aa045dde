// One request of a subscription, for Client::follow(). Programs use Session::follow().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/follow.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::client {

/// As wire::ClientFollow. It is sent once, because the subscription ends with the connection.
struct FollowRequest {
  NodeId node{};
  ShardId shard{};
  std::uint64_t subscription = 0;
  bool begins = false, ends = false;
  std::optional<std::string> prefix{};
  std::string standby{};
  std::vector<wire::FollowPosition> awaited{}, confirmed{};
  std::uint32_t wait_ms = 0;
  std::uint32_t timeout_ms = 5000;
};

struct FollowOutcome {
  /// kConflict: the shard does not have the subscription. kVersionInactive: the node has none.
  Errc code = Errc::kOk;
  std::uint32_t shards = 0;
  std::uint64_t members_revision = 0;
  bool listed = false;
  std::vector<LogRow> rows{};
};

}  // namespace sluice::client
