// What a shard is started with, and the values that follow from it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/serving/leases.h"
#include "engine/shard/common/access_start.h"
#include "engine/shard/common/address_book.h"
#include "engine/shard/common/deleted_board.h"
#include "engine/shard/common/listener_board.h"
#include "engine/shard/common/mailbox.h"
#include "engine/shard/common/node_admission.h"
#include "engine/shard/common/placement_board.h"
#include "engine/shard/common/survey_board.h"
#include "engine/shard/common/vitals_board.h"
#include "engine/state/room_board.h"
#include "engine/storage/disk_scheduler.h"
#include "engine/storage/identity.h"
#include "engine/storage/stub_room.h"
#include "engine/storage/write_policy.h"
#include "engine/upkeep/consumer_floors.h"
#include "segments/segment_log.h"
#include "wire/feature_set.h"

namespace sluice::shard {

inline constexpr std::uint32_t kIncarnationTimeouts = 10;

/// What the shards of a node know together.
struct NodeFacts {
  explicit NodeFacts(std::uint32_t shards)
      : shards_needed(shards), configured_below(shards), forgotten(shards), vitals(shards) {}

  /// Shards that a group may still need after the node was removed (Release).
  std::atomic<std::uint32_t> shards_needed;
  /// By shard: its groups below this number have a committed configuration in their logs.
  std::vector<std::atomic<std::uint32_t>> configured_below;
  /// By shard: deleted groups that do not count against the limits.
  std::vector<std::atomic<std::uint32_t>> forgotten;
  /// The groups that have a copy on this node, on all shards.
  std::atomic<std::int64_t> groups_held{0};
  /// As both copies of the identity have them. Shard 0 changes them, `raised_features` first.
  std::atomic<Features> raised_features{0}, active_features{0};
  /// The connections that others dialled, on all shards.
  std::atomic<std::size_t> inbound_count{0};
  /// These two are by ShardOptions::device.
  std::array<storage::StubRoom::Keepers, kNodeShardsMax> room_keepers{};
  std::array<storage::DiskBoard, kNodeShardsMax> disks;
  state::RoomBoard room;
  ListenerBoard listeners;
  NodeAdmission admission;
  PlacementBoard placement;
  SurveyBoard surveys;
  VitalsBoard vitals;
  AddressBook addresses;
  DeletedBoard deleted;
  upkeep::ConsumerFloors consumer_floors;
  std::shared_ptr<serving::Leases> leases = std::make_shared<serving::Leases>();
};

struct ShardOptions {
  Config config;  // with `shards` resolved
  storage::DirectoryIdentity identity;
  ShardId shard;
  std::shared_ptr<const catalogue::Catalogue> members;  // of the cluster, at the start
  bool members_are_new = false;                         // the data directory has others, or none
  std::uint64_t restored_digest = 0;  // of logs from a backup, until the cluster is founded
  /// Shard 0 takes the connections and hands them over by their hello.
  std::vector<io::Handle> listeners = {};
  std::function<void(ShardId, net::Connection::Moved)> hand_over;
  /// Shard 0: the members changed. The other shards are to be told (Mailbox::tell()).
  std::function<void(const Mailbox::News&)> on_members;
  /// This shard has no room on its disk. The others there are to give back the spare files that
  /// they do not need (Mailbox::want_space()). Called once a second while that lasts.
  std::function<void()> on_full_disk;
  /// Used part of the shard's disk in percent, for the status. May be empty.
  std::function<std::uint32_t()> disk_percent;
  /// Adds the figures that no shard knows. May be empty.
  std::function<void(Figures&)> node_figures;
  /// The node must stop; called at most once, from the shard's thread.
  std::function<void(const std::string&)> on_failure;
  std::shared_ptr<NodeFacts> node;
  /// Something that the operator should know.
  std::function<void(const Notice&)> on_notice;
  std::uint64_t identity_counter = 0;  // storage::NodeRecord::counter, at the start
  /// False: in a new cluster, the features above the floor wait for `sluice upgrade`.
  bool founds_with_features = true;
  /// From this number of groups on a shard, they rest between their entries (engine/raft/rest.cc).
  std::uint32_t many_groups = 64;
  /// From this number on, groups are idle that nobody has used for so long (engine/shard/cursor.h).
  std::uint32_t idle_groups = 4096;
  std::uint64_t idle_after_ns = 10'000'000'000;
  /// How small chunks are written. If it is empty, trials decide.
  std::optional<storage::WritePolicy::Mode> small_writes{};
  AccessStart access{};
  bool is_restored = false;                // `sluice restore` has made the directory
  std::vector<GroupId> restored_always{};  // storage::RestoreMark::always
  /// A node that writes makes a new incarnation after this number of election time-outs.
  std::uint32_t incarnation_timeouts = kIncarnationTimeouts;
  /// Returns the space of the shard's own disk. May be empty.
  std::function<wire::DiskSpace()> disk_space{};
  /// Returns the space of the whole node, for the planner. Its used fraction is that of the fullest
  /// disk. Empty: `disk_space` answers.
  std::function<wire::DiskSpace()> node_space{};
  /// Shards whose directories share a filesystem have the same number, below kNodeShardsMax.
  std::uint32_t device = 0;
  /// The data directory with the shard's log: its number, and its path. The path is empty if the
  /// node has only one.
  std::uint32_t directory_number = 0;
  std::string directory_path{};
  /// The node's limit for new batches, if take_stored_batches() has raised the one in `config`.
  std::optional<std::uint32_t> new_batch_bytes_max{};
  std::uint16_t port = 0;  // at which the node listens
  std::string tls_dir{};   // Config::tls_dir, as an absolute path
};

/// Raises Config::batch_bytes_max, by which the shard sizes its chunks and frames. It then takes
/// the batches that logs got under a higher limit: those of `largest_bytes`, and with large
/// segments all that the default allows.
void take_stored_batches(ShardOptions& options, std::uint32_t largest_bytes);

/// Of the shard's stream.
[[nodiscard]] std::string directory_of(const ShardOptions& options);
[[nodiscard]] segments::Options segment_options(const ShardOptions& options);
/// Producers that a group remembers: as many as a trim can write down.
[[nodiscard]] std::uint32_t producers_max(const ShardOptions& options);
/// The shortest election time-out.
[[nodiscard]] std::uint32_t election_ticks(const Config& config);
/// Answers that a client may leave unread.
[[nodiscard]] std::size_t send_queue_bytes_max(const Config& config);

}  // namespace sluice::shard
