// What the classes of this folder use of their shard.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "engine/catalogue/age_pauses.h"
#include "engine/config.h"
#include "engine/group/groups.h"
#include "engine/replication/peer_link.h"
#include "engine/serving/request_events.h"
#include "engine/state/log_id.h"
#include "engine/state/room_board.h"

namespace sluice::state {

inline constexpr std::uint64_t kNsPerMs = 1'000'000;

struct Context {
  io::Io& io;
  const Config& config;
  NodeId self;
  std::uint32_t shards = 0;
  group::Groups& groups;
  storage::GroupCommit& commit;
  serving::RequestEvents& events;
  std::function<std::span<const std::unique_ptr<replication::PeerLink>>()> links;
  std::function<std::size_t()> peer_count;
  std::function<void(const Notice&)> on_notice;
  std::function<Founded()> founded{};
  /// See ClusterClock::time_for().
  std::function<std::optional<std::uint64_t>(std::uint64_t age_ns)> time_for{};
  std::function<catalogue::AgePauses()> age_pauses{};
  RoomBoard* room_board = nullptr;  // of the node
  bool stopping = false;

  [[nodiscard]] GroupId offsets_group() const { return groups.cluster_demand().offsets_group; }
  [[nodiscard]] ClusterId cluster() const { return commit.log().options().cluster; }
  [[nodiscard]] std::uint64_t election_ns() const { return config.election_timeout_ms * kNsPerMs; }

  void tell(Notice::Level level, std::string_view event, GroupId group, std::string text) const {
    Notice notice(level, event, std::move(text));
    notice.groups = std::to_string(group.value());
    if (on_notice) on_notice(notice);
  }

  /// Queues a frame for another node's shard of `group`. It can get lost. False: the link is down
  /// or has no room.
  bool send(NodeId to, GroupId group, FrameKind kind,
            const flatbuffers::FlatBufferBuilder& envelope,
            std::span<const std::byte> rest = {}) const {
    for (const auto& link : links()) {
      if (link->leads_to(to, group)) return link->queue_frame(kind, envelope, rest);
    }
    return false;
  }
};

}  // namespace sluice::state
