// Who belongs to the cluster: its nodes, where they listen, and who votes.
//
// Group 0 keeps it: each change is an entry of its log (BatchKind::kCatalogue) with the whole
// catalogue. The catalogue says who shall take part. Each group's own log says who does
// (raft/configuration.h), and each leader changes that step by step (next_step.h). So a change is
// one entry, whatever the number of groups, and it goes on by itself after any crash.
//
// The number of a node is never used again: a node that lost its disk has forgotten its votes and
// what it acknowledged, so it comes back as another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/catalogue/age_pauses.h"
#include "engine/config.h"
#include "wire/access_mark.h"
#include "wire/group_names.h"
#include "wire/ids.h"
#include "wire/result.h"
#include "wire/settings.h"
#include "wire/standby.h"

namespace sluice::catalogue {

/// A removal leaves so many voters, unless it names another number.
inline constexpr std::uint32_t kSafeVoters = 3;
inline constexpr std::size_t kVotersMax = 7;
inline constexpr std::size_t kMembersMax = 12;       // voters and learners
inline constexpr std::size_t kLargeMembersMax = 64;  // see Catalogue::is_large
inline constexpr std::uint32_t kLargeBatchBytesMin = 64u << 10;
inline constexpr std::size_t kZoneBytesMax = 63;
inline constexpr std::size_t kRangesMax = 16;
inline constexpr std::size_t kCreationsMax = 64;
/// The only voter of a group whose members a node does not know yet. It does not exist.
inline constexpr NodeId kNobody{0xFFFF'FFFF};

[[nodiscard]] constexpr bool is_replica_count(std::size_t count) {
  return count == 3 || count == 5 || count == 7;
}

enum class State : std::uint8_t { kVoter = 1, kLearner = 2, kRemoved = 3 };

enum class Fill : std::uint8_t { kIfVoter = 0, kFilled = 1, kDrained = 2 };

struct Member {
  NodeId node;
  std::string address;
  State state{};
  std::uint64_t token = 0;  // that it chose when it joined; 0: a founder
  std::string zone{};       // empty: it shares none
  Fill fill{};
  bool in_maintenance = false;  // automatic membership leaves it alone
  /// Of a removed one: the node that took its place. Of another: the last to join at its address.
  NodeId successor{};

  /// True if it takes placed groups.
  [[nodiscard]] bool is_fit() const {
    return fill == Fill::kIfVoter ? state == State::kVoter
                                  : fill == Fill::kFilled && state != State::kRemoved;
  }
  bool operator==(const Member&) const = default;
};

/// Groups that were created later began with the voters of that time.
struct GroupRange {
  GroupId first;
  std::vector<NodeId> voters;
  std::uint8_t replicas = 0;          // not 0: each group is placed on so many of `voters`
  std::vector<std::uint8_t> zones{};  // then as `voters`: equal numbers are one zone
  bool operator==(const GroupRange&) const = default;
};

/// The groups that one request has created.
struct Creation {
  std::uint64_t token = 0;
  GroupId first{};
  std::uint32_t count = 0;
  bool operator==(const Creation&) const = default;
};

struct Catalogue {
  std::uint64_t revision = 0;
  std::vector<NodeId> founders;  // by rising number
  NodeId last_node;
  std::vector<Member> members;  // by rising number; the newest removed ones too
  std::uint32_t groups = 0;     // 0: as the nodes were started
  std::vector<GroupRange> ranges{};
  std::uint64_t groups_token = 0;  // of the request that made the newest groups
  AccessMark access{};             // of the users and rights that count
  std::uint64_t founding = 0;      // identifies the cluster (README.md); 0: not known
  GroupId offsets_group{};         // the default one of consumers; 0: none
  /// The last revision that drained or removed a node. Each placed group confirms it with a new
  /// configuration. After that, no leader with an older catalogue can add such a node.
  std::uint64_t fence_revision = 0;
  bool is_large = false;    // it may have 32 KiB and 64 members, and needs kLargeBatchBytesMin
  bool has_placed = false;  // a group was placed at the time of some change
  /// The latest creations, oldest first. They get only the bytes that the other fields leave.
  std::vector<Creation> creations{};
  ClusterSettings settings{};
  ClusterSettings trial{};         // they win over `settings` until `trial_end_ns`
  std::uint64_t trial_end_ns = 0;  // since 1970
  /// The last revision that changed the fsync policy. Each group that it makes demand `always`
  /// confirms it with a new configuration. After that, no leader with an older catalogue can end
  /// the demand.
  std::uint64_t fsync_revision = 0;
  /// Until the directory has them. With any, the catalogue is large. Some groups may be deleted.
  GroupNames names{};
  AgePauses age_pauses{};
  std::vector<Standby> standbys{};  // by prefix and name
  DirectoryPlace directory{};

  /// nullptr: it never belonged to the cluster, or was removed long ago.
  [[nodiscard]] const Member* find(NodeId node) const;
  /// Numbers are given in order, so one that is not listed and not new was removed.
  [[nodiscard]] bool was_removed(NodeId node) const;
  [[nodiscard]] std::vector<NodeId> with(State state) const;
  /// Who voted in a group when it began. All nodes have to know the same: two answers could have
  /// two majorities.
  [[nodiscard]] std::vector<NodeId> first_voters(GroupId group) const;
  /// True if the group was created placed, and its first voters are not forgotten yet.
  [[nodiscard]] bool starts_placed(GroupId group) const;
  /// Returns what an earlier request with this token has created, if that is remembered. `count`
  /// is the number of groups that the request asks for.
  [[nodiscard]] std::optional<Creation> creation_of(std::uint64_t token, std::uint32_t count) const;
  [[nodiscard]] bool is_fit(NodeId node) const;
  [[nodiscard]] std::vector<NodeId> fit_nodes() const;
  [[nodiscard]] bool share_zone(NodeId one, NodeId other) const;
  /// True if it shows a sign of placed groups. Placing a group leaves none until the next change.
  [[nodiscard]] bool uses_placement() const;
  /// It has to fit into a batch, and beside the producers into the record of a trim. The
  /// names have a limit of their own, so that they never displace a member.
  [[nodiscard]] std::size_t bytes_max() const;
  bool operator==(const Catalogue&) const = default;
};

/// The catalogue of a cluster that is founded by `peers`.
[[nodiscard]] Catalogue founded_by(std::span<const PeerAddress> peers);

/// `now` after all members but `node` were lost. Its revision is above that of every change that
/// may have been under way.
[[nodiscard]] Catalogue left_alone(Catalogue now, NodeId node);

/// As a FlatBuffers buffer (wire::Catalogue).
[[nodiscard]] std::vector<std::byte> encode(const Catalogue& catalogue);
/// Errors  kBadContent.
[[nodiscard]] Result<Catalogue> decode(std::span<const std::byte> bytes);

/// The smallest Config::groups_max of the members, and whose it is.
struct GroupLimit {
  std::uint32_t groups = 0;  // 0: there is none
  NodeId node{};
};

struct Change {
  enum class Kind : std::uint8_t {
    kNone = 0,
    kJoin = 1,
    kPromote = 2,
    kRemove = 3,
    kReplace = 4,
    kMove = 5,
    kAddGroups = 6,
    kAddOffsetsGroup = 8,
    kFill = 9,
    kDrain = 10,
    kSetZone = 11,
    kConfigure = 16,
    kSetName = 18,
    kSetMaintenance = 19,
    kSetStandby = 30,
    kBeginDirectory = 43,
    kFinishDirectory = 44,
    kDistrustDirectory = 45,
    kAssignDirectory = 46,
    /// `node` becomes a learner, and `by` a voter unless it is kNoNode. No client can ask for it.
    kDemote = 200,
    /// AgePauses::end_at(now_ns). No client can ask for it.
    kEndAgePause = 201,
    kUnknown = 255
  };
  Kind kind{};
  NodeId node{};
  NodeId by{};               // kReplace
  std::string address{};     // kJoin, kMove
  std::uint64_t token = 0;   // kJoin, kAddGroups: random, the same when it is asked again
  std::uint32_t groups = 0;  // kAddGroups: how many. kAddOffsetsGroup: the one to replace
  std::uint32_t shards = 1;  // kAddGroups: of the node that applies it
  // kAddGroups, of the node that applies it:
  std::uint32_t groups_now = 0;                   // if the catalogue has none
  std::uint32_t groups_configured = 0;            // the groups below have a committed configuration
  std::vector<std::uint32_t> groups_forgotten{};  // by shard; empty: none
  std::uint32_t shards_fewest = 0;                // of any member; 0: as `shards`

  std::string zone{};           // kJoin, kSetZone
  std::vector<NodeId> nodes{};  // kFill, kDrain
  std::uint32_t replicas = 0;   // kAddGroups; 0: everywhere
  // Of the node that applies it:
  bool may_be_large = false;          // all members take kLargeBatchBytesMin
  std::uint32_t replicas_most = 0;    // of any placed group
  std::vector<NodeId> unreachable{};  // kMove: at their listed addresses
  std::vector<NodeId> elsewhere{};    // they have named other addresses than the listed ones

  // kConfigure:
  ClusterSettings settings{};
  std::vector<ClusterSetting> unset{};
  std::uint32_t trial_ms = 0;  // not 0: `settings` replace those of the trial
  std::uint64_t now_ns = 0;    // since 1970, of the node that applies it

  GroupId group{};     // kSetName, and the changes of the directory
  std::string name{};  // kSetName, kAddGroups; empty: none
  // Of the node that applies it:
  bool takes_large_batches = false;  // all members take kLargeBatchBytesMin
  std::vector<GroupId> deleted{};    // their names are free

  bool maintenance = false;      // kSetMaintenance
  std::uint32_t voters_min = 1;  // kRemove of a voter: so many must remain
  Standby standby{};             // kSetStandby

  // kAddGroups, of the node that applies it:
  bool has_pages = false;  // all members send lists of groups in pages, so a thread has no limit
  GroupLimit limit{};
};

/// Returns how many more groups one kAddGroups with these facts can create.
[[nodiscard]] std::uint32_t groups_left(const Catalogue& now, Change change);

struct Changed {
  Catalogue catalogue;                // the same revision: there was nothing to change
  NodeId node;                        // that it was about; of kJoin the new one
  std::optional<Creation> created{};  // kAddGroups: by this request, now or when it first came
};
/// Errors  one line for people.
[[nodiscard]] std::expected<Changed, std::string> apply(const Catalogue& now, const Change& change);
/// Returns as much as a client without the feature placement can read.
[[nodiscard]] Catalogue for_older_client(Catalogue catalogue);

/// The next catalogue, with another mark. Errors  one line for people.
[[nodiscard]] std::expected<Catalogue, std::string> with_access(Catalogue now,
                                                                const AccessMark& mark);

}  // namespace sluice::catalogue
