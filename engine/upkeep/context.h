// What the parts of this folder need of their shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/config.h"
#include "engine/group/groups.h"
#include "engine/io/io.h"
#include "engine/notice.h"
#include "engine/replication/peer_directories.h"
#include "engine/replication/peer_link.h"
#include "engine/storage/group_commit.h"

namespace sluice::wire {
struct RepairItem;
enum class RepairTopic : std::uint8_t;
}  // namespace sluice::wire

namespace sluice::upkeep {

inline constexpr std::uint64_t kMillisecondNs = 1'000'000, kSecondNs = 1'000'000'000;

/// A frame of wire/repair.fbs.
struct Message {
  std::uint64_t number = 0;
  wire::RepairTopic topic{};
  bool is_answer = false;
  std::span<const wire::RepairItem> items = {};
  std::span<const std::byte> batches = {};
  bool terms_lost = false;
  std::uint64_t members_revision = 0;
  replication::Lane lane{};  // on which it came, or is to leave
  std::span<const std::uint8_t> copies = {};
  bool in_pages = false;
  GroupId from_group{}, next_group{};
};

/// What a shard that rejoins has heard of a group. Zeros: it does not rejoin.
struct TermBounds {
  Term term{};             // it may have voted up to this term
  Term report_term_min{};  // it ignores older reports
  LogStamp voter_at{};     // the end of the best log, if that names it as a voter
};

struct Context {
  io::Io& io;
  const Config& config;
  NodeId self;
  ShardId shard{};
  std::uint32_t shards = 1;
  std::string directory;  // of the shard
  storage::GroupCommit& commit;
  group::Groups& groups;
  const replication::PeerDirectories& peers;
  std::function<std::span<const std::unique_ptr<replication::PeerLink>>()> links;
  std::function<const catalogue::Catalogue&()> members;
  /// True if the shard has made all groups that it knows of.
  std::function<bool()> has_all_groups;
  /// True if a start would cut the stream at damage of unknown content, and not refuse.
  std::function<bool()> can_rejoin = {};
  std::function<void(Notice)> tell;
  /// An obstacle is gone, so readers that wait should ask again.
  std::function<void()> on_readable;
  /// The shard has all entries again.
  std::function<void()> on_rejoined;
  /// The node must stop.
  std::function<void(const std::string&)> fail;
  /// True if the shard has made and dropped the copies that the reports ask for.
  std::function<bool()> copies_are_settled = [] { return true; };

  /// False: it cannot be sent now. Questions are repeated, so answers need not be.
  bool send(NodeId to, const Message& message) const;
};

}  // namespace sluice::upkeep
