// The client library: finds leaders, gathers entries into batches and retries.
//
// The client has no thread. It works while the caller runs its Io: io::make_uring_io() makes one
// (io/uring_io.h), and each run_once() waits for events and handles them.
//
// A request has a tag, which the caller chooses. Its outcome comes to Events with the same tag,
// inside run_once(). Call flush() once per loop, after run_once(): it sends all entries that were
// appended since the last call.
//
// Outcomes of an append:
//
//   ok          The entry is committed.
//   refused     The entry is in no log.
//   not_leader  The request named a node, and that node does not lead the group.
//   unknown     The entry may be in the log.
//
// Retries: without AppendOptions::node, the client finds the leader. It retries until the time-out
// if the entry was refused for a temporary reason (kOverloaded, kUnreachable, kNotLeader,
// kNoSpace). It retries an unknown entry only if the entry has a producer (an id that the caller
// chooses) and a sequence. Such an entry is appended only once.
//
// Nodes: Options::nodes needs one node that can be reached. This node names the other members.
// A node needs the active features of Sluice 0.5.0. Without them it is only asked for its state,
// its members and its upgrade. Other requests wait, and end with kVersionInactive (see
// last_refusal()).
//
// Order: entries of one producer and group are sent in the order of the append() calls, also after
// a leader change. They enter the log without gaps: if one is refused, those behind it are refused
// as a gap, until the caller has the first outcome. Without a producer, an unanswered entry is not
// sent again, and later entries do not wait for it.
//
// Time-outs: they count while the caller runs the Io. If the process was stopped, the client first
// reads the answers that arrived meanwhile, and counts the pause as 100 ms. The time in which an
// entry's bytes move over a slow network does not count.
//
// Exceptions: a handler of Events may throw. The exception leaves run_once(). Each outcome is
// reported once; the next run_once() reports the remaining ones.
//
// Each function lists its units, errors, thread and lifetime, in this order. A missing line means
// that there is nothing to say.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/client/outcome.h"
#include "wire/access.h"
#include "wire/acl.h"
#include "wire/figures.h"
#include "wire/group_config.h"
#include "wire/group_report.h"
#include "wire/ids.h"
#include "wire/result.h"
#include "wire/retention.h"
#include "wire/settings.h"
#include "wire/standby.h"

#pragma GCC visibility push(default)
namespace sluice::io {
class Io;
}  // namespace sluice::io

namespace sluice::client {

/// How a client proves who it is (docs/operating/secure.md). All empty: it comes without TLS.
struct Credentials {
  /// A directory with the cluster's `ca.crt`, and with the user's `tls.crt` and `tls.key` unless it
  /// has a password. Each new connection uses the files as they are then.
  std::string tls_dir{};
  std::string user{};  // for a login by password; empty: the certificate names the user
  std::string password{};
  /// A file whose first line is the password. Each new connection reads it again if it is a regular
  /// file, and keeps the last password if that fails. `password`, if set, is the first one.
  std::string password_file{};
};

struct Options {
  /// "host:port" of nodes of the cluster. Name several, so that one of them can be reached. One
  /// string can have several, with commas between them.
  std::vector<std::string> nodes{};
  /// The client refuses nodes of another cluster (kWrongCluster), so that a wrong address does not
  /// change another cluster. Empty: the nodes name the cluster. The client asks all of them,
  /// refuses to send anything if they belong to two clusters, and stays with this cluster.
  std::string cluster_name{};
  /// Nodes reserve some connections for operators. Set this for a command that a person runs to
  /// inspect or repair a cluster.
  bool from_operator = false;
  std::uint32_t batch_bytes_max = 1u << 20;       // 128 bytes to 16 MiB; the cluster may allow less
  std::uint64_t inflight_bytes_max = 256u << 20;  // sent or waiting; above it: kOverloaded
  /// If the nodes refuse them, requests end with kForbidden, and last_refusal() says why.
  Credentials credentials{};
  /// Compresses each batch of entries, on the thread of the client. Readers need no option. A batch
  /// that does not shrink is sent as it is, and so is an atomic one. All limits count the bytes
  /// before compression.
  Codec compression = Codec::kNone;
  /// Entries for these groups are not compressed. A session adds its offsets group.
  std::vector<GroupId> uncompressed_groups{};
  /// The client uses only nodes of the cluster with this identity (NodeStatus::cluster_identity),
  /// also if `nodes` has others with the same name. 0: the first node that names one decides.
  std::uint64_t cluster_identity = 0;
  /// The longest wait for name servers when the client is made. A name without an answer by then is
  /// no error: the client uses it as soon as it resolves.
  std::uint32_t lookup_ms = 500;
};

struct AppendOptions {
  GroupId group{};
  ProducerId producer{};  // kNoProducer: none
  Sequence sequence{};    // from 1; with an epoch from 0
  std::uint32_t timeout_ms = 5000;
  NodeId node{};          // asks only this node, without retries; kNoNode: finds the leader
  ProducerEpoch epoch{};  // begun by begin_epoch(); kNoEpoch: the producer has no epochs
  Condition condition{};  // needs an epoch
};

/// Gives a producer's id to a new owner. After this, entries of older epochs are refused.
struct EpochOptions {
  GroupId group{};
  ProducerId producer{};  // 1 to kProducerIdMax
  ProducerEpoch epoch{};  // higher than the newest epoch of this id; 65,535 closes the id
  Sequence first{};       // sequence of the first entry in this epoch
  /// The group remembers the epoch until a later one begins without this flag. Set it if several
  /// owners may use the id. Otherwise the group may forget a producer that has not appended for a
  /// long time, and an older owner could begin an epoch again.
  bool fence = false;
  std::uint32_t timeout_ms = 5000;
  Sequence writer{};  // for the options of a log: the opening of the writer that sets them
};

/// The request behind Session::acquire(). wire/README.md, "Tenures", explains the fields.
struct TenureOptions {
  enum class Change : std::uint8_t { kAcquire = 1, kReopen = 2, kRelease = 3 };
  Change change = Change::kAcquire;
  GroupId group{};
  Sequence opening{};
  Sequence previous{};
  std::uint64_t session = 0;
  std::uint64_t last_token = 0;
  std::string owner{};
  std::uint32_t lease_ms = 0;
  std::uint32_t wait_ms = 0;  // a part of `timeout_ms`
  bool force = false;
  std::uint64_t token_min = 0;
  std::uint32_t timeout_ms = 5000;
};

/// A trim or a deletion that fails with kFenced unless the log's writer has this opening.
struct FencedTrimOptions {
  GroupId group{};
  std::optional<Index> first{};  // nothing: deletes the group
  Sequence writer{};
  std::uint32_t timeout_ms = 5000;
};

struct LogEndOptions {
  GroupId group{};
  ProducerId producer{};     // the answer includes the position of this producer; kNoProducer: none
  bool with_epochs = false;  // true if the producer has epochs
  std::uint32_t timeout_ms = 5000;
  std::uint64_t find_count = 0;  // asks for Counts::found_index
  Index find_index{};            // asks for Counts::found_count
  bool with_config = false;      // asks for LogEndOutcome::config
};

/// Chooses which committed entries a read returns. The entry at an index is the same at every
/// level.
enum class ReadLevel : std::uint8_t {
  /// All entries that the answering node knows to be committed. A follower is a little behind its
  /// leader. A node without a connection to the others does not learn of new entries.
  kCommitted,
  /// All entries that were acknowledged to any client before the read. Any node answers, also a
  /// follower, after a majority has confirmed the leader. This takes a round trip between nodes,
  /// and no write. Errors: kTimeout without a majority.
  kLinearizable,
};

/// Keeps entries readable that the cluster trims, on the node that answers and only for reads with
/// the same token. The node ends a hold early if its disk fills, and forgets it at a restart.
struct ReadHold {
  static constexpr Index kEnd{~std::uint64_t{0}};
  std::uint64_t token = 0;     // random; 0: no hold
  Index from{};                // the reader needs no earlier entry any more; kEnd ends the hold
  std::uint32_t lease_ms = 0;  // above 0: begins or renews the hold, for at most five minutes
};

/// An answer can have fewer entries than `count_max`, even if the log has more. It has at least one
/// if `from` is committed. The last readable entry is ReadOutcome::commit_index. client::Cursor
/// (cursor.h) reads a whole log.
struct ReadOptions {
  GroupId group{};
  Index from{1};
  std::uint32_t count_max = 1000;
  std::uint32_t bytes_max = 0;  // after decompression; 0: the node's limit
  std::uint32_t timeout_ms = 5000;
  std::uint32_t wait_ms = 0;  // longest wait until the entry at `from` is committed
  NodeId node{};              // kNoNode: any node that is not behind the earlier answers
  ReadLevel level = ReadLevel::kLinearizable;
  /// For backups and copies: the outcome has `batches` or `start`, and no `entries`.
  bool whole_batches = false;
  std::uint64_t since_ns = 0;  // asks for ReadOutcome::older_below; since 1970
  bool with_counts = false;    // asks for ReadOutcome::counts and ReadOutcome::data_before
  ReadHold hold{};
};

/// Names a record of a log, also in a copy of that log if a LogWriter has appended it. Its index
/// alone does not: after a restore, another record can have it.
/// Store all three numbers with the state that includes the record (Session::replay()).
struct Checkpoint {
  Index index{};        // 0: before the first record
  Term term{};          // 0: any
  Sequence sequence{};  // see Entry::sequence; 0: any
  bool operator==(const Checkpoint&) const = default;
};

struct Entry {
  Index index;
  Term term;
  bool internal = false;            // the cluster appended it for itself; it has no data
  std::span<const std::byte> data;  // valid only during the call of on_read()
  /// For an atomic batch: its number of records, each with an index, from `index` on. The batch
  /// comes whole and can begin before ReadOptions::from. 0: a normal entry with one index.
  std::uint32_t records = 0;
  Codec codec{};              // of an atomic batch
  std::uint64_t time_ns = 0;  // the leader's clock when it appended the entry, since 1970
  /// Of a LogWriter's record: a number that no record of another writer has. Otherwise 0, except
  /// in the replay of a copy, and in the internal entries that tell a replay of missing records.
  Sequence sequence{};
  [[nodiscard]] Index next() const { return index + (records == 0 ? 1 : records); }
  /// Names the last record of this entry.
  [[nodiscard]] Checkpoint checkpoint() const {
    const Index last = next().prev();
    return {last, term, sequence == Sequence{} ? sequence : sequence + (last - index)};
  }
  [[nodiscard]] std::string_view text() const {
    return {reinterpret_cast<const char*>(data.data()), data.size()};
  }
};

/// The last batch that was deleted from a log.
struct LogStart {
  Index prev_index{};
  Term prev_term{};
  std::uint64_t prev_checksum = 0;
  std::vector<std::byte> remembered{};  // producers and retention, in the encoding of a node
};

/// Largest size of several batches in Client::append_copies().
inline constexpr std::size_t kCopiesBytesMax = 512u << 10;

struct ReadOutcome {
  Errc code = Errc::kOk;  // kTrimmed, kUnreachable, kUnknownGroup, kTimeout, ...
  Index commit_index{};
  Index first_index{};
  std::vector<Entry> entries;
  NodeId node{};  // the node that answered
  /// With ReadOptions::whole_batches: verified batches (wire/README.md), valid only during the
  /// call. The first one can begin before ReadOptions::from, the last can end behind commit_index.
  /// Compressed batches stay compressed.
  std::span<const std::byte> batches{};
  std::optional<LogStart> start{};  // likewise, with kTrimmed
  /// All entries below this index have times before ReadOptions::since_ns, and the last of them has
  /// the latest time. Later entries may be as old. 0: not known.
  Index older_below{};
  /// Two answers with the same number came over one connection, so the node has not restarted.
  std::uint64_t connection = 0;
  /// With ReadOptions::with_counts; `found_count` is that before ReadOptions::from.
  std::optional<Counts> counts{};
  /// With `counts`, for each of `entries`: the number of data entries before its index.
  std::vector<std::uint64_t> data_before{};
  /// The first entry that ReadOptions::hold keeps. 0: this node has no such hold.
  Index held_from{};
};

struct GroupState {
  GroupId group{};
  std::uint8_t role = 0;  // 0 follower, 1 pre-candidate, 2 candidate, 3 leader
  Term term;
  NodeId leader;
  Index first_index, last_index, durable_index, commit_index;
  /// Of a leader: true if the group has made the change of members with the number
  /// NodeStatus::members_revision.
  bool members_settled = false;
  NodeId waits_for{};    // the node that must first copy the log for this change; kNoNode: none
  bool at_rest = false;  // the group has no traffic, and the node sends no heartbeats for it
  bool deleted = false;  // the other fields then mean nothing
  std::uint64_t size_bytes = 0;  // of the log on this node, rounded up to KiB
  Retention retention{};
  bool placed = false;  // it lives on some of the nodes: see Client::placement()
  /// This node has no copy, or has only begun one. The other fields are from the last report of the
  /// leader, and can be seconds old. Term 0: there was none, so nothing is known of the log.
  bool elsewhere = false;
  /// The group's log demands the fsync policy `always`: by Change::kSetFsync, or because of the
  /// cluster's settings as of NodeStatus::members_revision. Both are committed. The leader knows
  /// best.
  bool demands_always = false, always_by_cluster = false;
  /// Of a leader: its retention keeps entries for a consumer (GroupOptions::consumer_bytes_max).
  bool waits_for_consumer = false;
  /// The size of a compacted log's base, rounded up to KiB. It is 0 with `elsewhere`, where
  /// `size_bytes` includes it.
  std::uint64_t base_bytes = 0;
  GroupOwner owner{};  // a node of 0.5.0 names none
  // A node of 0.5.0 leaves these out.
  std::string name{};  // empty until `sluice upgrade`, and with `elsewhere`
  Term last_term{};    // of the entry at `last_index`
  /// It has no leader and needs one, a copy lags or is unproven, or `waits_for_consumer` is set. A
  /// group that is `at_rest` needs no leader.
  bool troubled = false;

  [[nodiscard]] std::uint64_t stored_bytes() const { return size_bytes + base_bytes; }
};

/// The groups that a status has. A node of 0.5.0 sends all of them: see NodeStatus::is_selected.
struct GroupSelection {
  enum class Kind : std::uint8_t { kAll, kRange, kNamed, kBrief };
  Kind kind = Kind::kAll;
  GroupId from{}, below{};        // kRange
  std::vector<GroupId> groups{};  // kNamed, rising
  std::uint32_t all_up_to = 0;    // kBrief

  [[nodiscard]] static GroupSelection range(GroupId first, GroupId end) {
    return {.kind = Kind::kRange, .from = first, .below = end};
  }
  /// A deleted group gets a row too.
  [[nodiscard]] static GroupSelection named(std::vector<GroupId> rising) {
    return {.kind = Kind::kNamed, .groups = std::move(rising)};
  }
  [[nodiscard]] static GroupSelection none() { return named({}); }
  /// NodeStatus::totals, and up to 256 troubled or busy groups of each thread. Idle groups do not
  /// slow it down. A thread that has at most its share of `few` groups sends all of them.
  [[nodiscard]] static GroupSelection brief(std::uint32_t few = 1000) {
    return {.kind = Kind::kBrief, .all_up_to = few};
  }
};

/// Of the groups that are not deleted, as one node sees them.
struct GroupTotals {
  std::uint32_t groups = 0, led = 0, at_rest = 0, troubled = 0;
  std::uint64_t bytes = 0;  // of their logs on this node
};

struct StatusOptions {
  NodeId node{};            // kNoNode: the one at `address`
  std::size_t address = 0;  // a position in Options::nodes
  GroupSelection groups{};
  std::uint32_t timeout_ms = 5000;  // for each page of the answer
  /// Asks what Client::placement() does. Any selection but that of all groups leaves `copies` out.
  bool of_placement = false;
};

/// Counters of a node since its start, summed over its shards.
struct NodeCounters {
  std::uint64_t chunks_written = 0;    // completed group commits
  std::uint64_t flushes = 0;           // durable writes, and syncs
  std::uint64_t bytes_written = 0;     // bytes of chunks, with padding
  std::uint64_t batches_appended = 0;  // as leader or follower
  std::uint64_t entries_appended = 0;  // entries in these batches
  std::uint64_t memory_bytes = 0;      // buffers in use now
};

/// Measured steps of a group commit. Times are in nanoseconds.
enum class Stage : std::uint8_t {
  kQueue,         // from the first batch of a chunk until the write of the chunk starts
  kDisk,          // from the start of this write until it is done
  kFollower,      // from the queueing of a frame for a follower until its acknowledgement
  kCommit,        // from the arrival of a client's batch until it is committed
  kReply,         // from the commit until the answer is sent
  kChunkEntries,  // number of entries in a chunk
  kChunkBytes,    // size of a chunk in bytes
};
inline constexpr std::size_t kStages = 7;

/// One bucket of the histogram of a stage, since the start of the shard.
struct StageBucket {
  Stage stage{};             // a newer node may send stages that are not listed above
  std::uint16_t bucket = 0;  // sluice::Distribution (wire/distribution.h) has its bounds
  std::uint64_t count = 0;   // number of values in the bucket
};

/// The use of a node's disk space, summed over its shards.
struct SpaceUse {
  std::uint64_t retained_bytes = 0;  // segments with entries or with the node's own state
  std::uint64_t prepared_bytes = 0;  // the empty segments that are next
  std::uint64_t reserve_bytes = 0;   // empty segments that are kept for when the disk is full
  bool disk_full = false;            // the node takes no entries
  std::uint32_t disk_percent = 0;    // used part of the filesystem; 0: not known
  std::uint64_t write_ns = 0;  // mean of the latest writes on the slowest thread; 0: not known
};

/// One of several data directories of a node, with the sums of the shards in it.
struct DirectoryUse {
  std::string path;
  SpaceUse space;
};

/// Another node, as the one that was asked sees it.
struct PeerState {
  NodeId node{};
  bool connected = false;
  std::string refusal;  // while it is not connected: why one of the two refuses the other
};

struct NodeStatus {
  NodeId node{};
  bool reachable = false;
  Errc code = Errc::kOk;  // if not reachable: kUnreachable, kTimeout, kWrongCluster, kBadVersion
  std::string address;
  std::string fsync_policy;            // the weakest of its shards
  std::vector<GroupState> groups;      // in the order of their numbers
  std::uint64_t members_revision = 0;  // the lowest of its shards (MembersOutcome::revision)
  NodeCounters counters;
  SpaceUse space;
  std::vector<StageBucket> stages;  // first those of shard 0, then those of shard 1, ...
  std::string program;              // version and commit: "0.5.0 1a2b3c4d5e6f"
  bool takes_part = true;           // false: it neither votes nor answers reads
  std::vector<PeerState> peers;
  /// Features of version 3, one bit each (wire/README.md, "Versions"): those of the program, those
  /// that its data directory needs, and those that are in use.
  std::uint64_t features = 0, raised_features = 0, active_features = 0;
  AccessStatus access{};
  std::uint32_t listed_below = 0;  // a group below this number that is not in `groups` is deleted
  Figures figures{};               // only from Client::figures()
  /// Two clusters with one name never share it. 0: the node does not know it.
  std::uint64_t cluster_identity = 0;

  // Only from Client::placement(), by group.
  std::vector<GroupReport> reports{};                 // of all groups that are or were placed
  std::vector<CopyState> copies{};                    // of all groups
  std::uint64_t disk_bytes = 0, disk_free_bytes = 0;  // 0: not known

  /// A dial or a hello ran out of time before this call did. So the node may only be busy.
  bool dial_timed_out = false;

  /// In the order of their paths. Empty: the node has one data directory.
  std::vector<DirectoryUse> directories{};

  /// What the node uses now.
  std::map<ClusterSetting, SettingInUse> settings{};

  /// `groups` has only those of a GroupSelection, and `listed_below` is 0.
  bool is_selected = false;
  /// Of a brief status, if the user may see the status of the node.
  std::optional<GroupTotals> totals{};
  /// Of a range: the first group behind it.
  std::optional<GroupId> later_group{};
};

struct TrimOutcome {
  Errc code = Errc::kOk;
  Index first_index{};
};

/// Who a client is to a group that has an owner (GroupOwner). The leader refuses what the owner
/// does not allow with kForbidden.
enum class Sender : std::uint8_t {
  kApplication,  // can trim and delete the log of a writer or a state machine
  kOwner,        // the service that the group belongs to, or somebody who overrules it
  kOperator,     // cannot trim or delete a group with an owner
};

struct RetentionOptions {
  GroupId group{};
  Retention retention{.bytes = Retention::kAsBefore, .age_ns = Retention::kAsBefore};
  std::uint32_t timeout_ms = 5000;
  /// The limits are those of the nodes' disks (GroupConfig::local). kConflict: the nodes read this
  /// log themselves, as that of a state machine. It needs the feature "group_config".
  bool is_local = false;
};

/// A field without a value stays as it is.
struct GroupOptionsChange {
  std::optional<bool> writer_only{};
  std::optional<std::uint64_t> consumer_bytes_max{};
};

/// Hands the leadership of a group to another node. Its clients do not wait for an election
/// time-out.
struct TransferOptions {
  GroupId group{};
  NodeId from{};  // the old leader; kNoNode: the current one
  NodeId to{};    // the new leader; kNoNode: the node with the most entries
  std::uint32_t timeout_ms = 5000;
};

struct TransferOutcome {
  /// kOk: `leader` leads. kInvalidRequest: `to` is no member. kOverloaded: `to` does not follow
  /// closely now, or declines. kTimeout: `to` did not take over in time.
  Errc code = Errc::kOk;
  NodeId leader{};
};

struct Member {
  NodeId node{};
  std::string address;  // "host:port"
  enum class State : std::uint8_t {
    kVoter = 1,
    kLearner = 2,  // copies the logs, and does not vote
    kRemoved = 3,
  };
  State state{};
  std::string zone{};
  bool takes_placed = false;  // voters do by default
  bool is_drained = false;    // by Change::kDrain
  bool in_maintenance = false;
};

/// A change of the members of the cluster. You can repeat a request: the outcome of a change that
/// is already made is kOk.
struct MembersOptions {
  enum class Change : std::uint8_t {
    kNone = 0,       // no change: only asks for the members
    kJoin = 1,       // a new node, which will listen at `address`, becomes a learner
    kPromote = 2,    // learner `node` votes
    kRemove = 3,     // `node` leaves for good
    kReplace = 4,    // learner `by` takes the place of `node`, which leaves for good
    kMove = 5,       // `node` listens at `address`
    kAddGroups = 6,  // creates `groups` more groups
    kUpgrade = 7,    // begins to activate the features of the nodes' program: see NodeStatus
    /// Creates the default offsets group of consumers, unless there is one. If that one is deleted,
    /// set `groups` to its number.
    kAddOffsetsGroup = 8,
    kFill = 9,      // `nodes` take placed groups
    kDrain = 10,    // `nodes` take none, and theirs move away
    kSetZone = 11,  // `node` is in `zone`
    /// `group` is to live on `nodes`, or else on `replicas` nodes that its leader chooses. kOk
    /// means that this wish is committed, and Client::placement() shows the move. The outcome has
    /// no members. To cancel a move, name the present voters.
    kPlace = 12,
    /// Sets `settings` on all nodes, and removes those in `unset`. kOk means that this is
    /// committed. A weaker fsync policy first waits for Kafka's open transactions: kOverloaded at
    /// the time-out.
    kConfigure = 16,
    /// `group` demands the fsync policy `always`, or no longer. kOk with `always` means that all
    /// its acknowledged entries are on the disks of a majority. The outcome has no members.
    kSetFsync = 17,
    /// `group` gets `name`, or loses its name if that is empty.
    kSetName = 18,
    /// Automatic membership leaves `node` alone while it is in `maintenance`.
    kSetMaintenance = 19,
    /// `group` belongs to `owner`. The outcome has no members. It is kVersionInactive until `sluice
    /// upgrade` has activated the feature "group_config".
    kSetOwner = 20,
    /// For a listener: since the catalogue's revision `token`, nothing is left that needs the fsync
    /// policy `always`.
    kAllowWeakening = 21,
    /// Names `standby`, or forgets it if it keeps no bytes. It needs "group_config", like
    /// kSetOwner.
    kSetStandby = 30,
    /// Asks for up to `groups` names that begin with `name` and sort behind `after`. Until `sluice
    /// upgrade`, the outcome has all names.
    kListNames = 40,
    /// Frees `name`, whose log a restore has left out.
    kForgetName = 41,
    // The nodes send the rest to each other (engine/names/README.md).
    kBindName = 42,
    kBeginDirectory = 43,
    kFinishDirectory = 44,
    kDistrustDirectory = 45,
    /// For `sluice copy`, whose target must use no number that the source may give: the first
    /// directory will be the empty `group`. With 0, the names stay in the catalogue meanwhile.
    kAssignDirectory = 46,
  };
  Change change = Change::kNone;
  NodeId node{};
  NodeId by{};
  std::string address{};
  /// kJoin, kAddGroups: a random number; a repeated request has the same. For kAddGroups the client
  /// draws one if it is 0. The cluster remembers the tokens of up to 64 creations. A request that
  /// it has forgotten creates new groups.
  std::uint64_t token = 0;
  std::uint32_t groups = 0;
  std::uint32_t timeout_ms = 5000;

  static constexpr std::uint32_t kEverywhere = ~std::uint32_t{0};
  std::string zone{};  // kJoin, kSetZone; empty: none
  std::vector<NodeId> nodes{};
  std::uint32_t replicas = 0;  // 3, 5, 7 or kEverywhere. 0: kAddGroups everywhere, kPlace as before
  GroupId group{};
  bool pinned =
      false;  // kPlace: the group moves again only if one of its nodes is drained or removed

  ClusterSettings settings{};
  std::vector<ClusterSetting> unset{};
  /// kConfigure. Not 0: `settings` are a trial, which replaces any other one, and ends after this
  /// time, up to kTrialMsMax. A change that is no trial ends the trial.
  std::uint32_t trial_ms = 0;
  bool always = false;  // kSetFsync
  /// kSetName. kAddGroups with one group: it gets this name; if a group has the name already, that
  /// one is the result. kNone: the leader of group 0 looks it up. `group` may then name a
  /// group that an earlier answer had, and that has denied the name.
  std::string name{};
  bool maintenance = false;        // kSetMaintenance
  GroupOwner owner{};              // kSetOwner
  std::uint32_t voters = 0;        // kRemove of a voter: at least so many must remain; 0: three
  bool only_first = false;         // kSetOwner: kConflict if the group has another owner
  Standby standby{};               // kSetStandby
  std::string after{};             // kListNames
  std::uint32_t name_version = 0;  // kBindName
};

struct NamedGroup {
  std::string name;
  GroupId group{};
  bool operator==(const NamedGroup&) const = default;
};

struct MembersOutcome {
  Errc code = Errc::kOk;
  std::string message;         // the reason of a refusal; may be empty
  NodeId node{};               // kJoin: the number of the new node
  std::uint64_t revision = 0;  // rises with each change
  std::vector<Member> members;
  std::vector<std::byte> catalogue;  // for Config::catalogue of a node that joins
  std::uint32_t shards = 0;          // of the node that answered
  std::uint32_t groups = 0;          // of the cluster, with deleted ones; see also first_created
  bool shards_may_differ = false;    // a node that joins may have another number
  std::optional<GroupId> offsets_group{};  // the default one of consumers
  /// The last revision that drained or removed a node. Such a node is empty when all reports have
  /// reached it (GroupReport::revision), and none names the node.
  std::uint64_t fence_revision = 0;
  /// Set if kAddGroups succeeds: the request has created the groups from this one to `groups` - 1,
  /// now or when it was first sent. `groups` then leaves out those that others created later.
  std::optional<GroupId> first_created{};

  ClusterSettings settings{};      // of the cluster
  ClusterSettings trial{};         // they win over `settings` until `trial_end_ns`
  std::uint64_t trial_end_ns = 0;  // since 1970

  /// Of groups. Unless `has_all_names`, only those that the request asks for.
  std::map<GroupId, std::string> names{};
  std::vector<Standby> standbys{};  // those under whose prefix the user may read
  bool has_more_names = false;      // kListNames
  /// The group that indexes the names. The cluster makes it for its first name.
  std::optional<GroupId> directory_group{};
  bool has_all_names = true;
};

/// A change of the users, of their rights, or of the mode.
struct AccessOptions {
  AccessChangeKind change = AccessChangeKind::kNone;
  AccessMode mode = AccessMode::kSecure;  // kMode
  std::string user{};                     // all other changes
  std::string password{};                 // kAdd, kPassword; empty: none. It stays in this process
  std::vector<Grant> grants{};            // kAdd, kGrant, kRevoke
  UserLimits limits{UserLimits::kAsBefore, UserLimits::kAsBefore,
                    UserLimits::kAsBefore};  // kAdd, kLimits
  std::uint32_t timeout_ms = 5000;
  std::vector<NameGrant> name_grants{};       // kAdd, kGrant, kRevoke
  std::vector<PrincipalChange> principals{};  // kChangePrincipals
  /// kChangePrincipals: it is made for a user who is no admin. So it may not touch the credentials
  /// of a user who has rights beyond Kafka's port.
  bool is_delegated = false;
};

struct AccessOutcome {
  struct User {
    std::string name;
    bool has_password = false;
    std::vector<Grant> grants;
    UserLimits limits;
    std::vector<NameGrant> name_grants{};
    bool has_sha_512 = false;  // the password works with SCRAM-SHA-512 too
    std::uint32_t sha_256_iterations = 0, sha_512_iterations = 0;  // 0: no such credential
  };
  Errc code = Errc::kOk;
  std::string message;         // the reason of a refusal; may be empty
  std::uint64_t revision = 0;  // rises with each change
  AccessMode mode = AccessMode::kOpen;
  std::vector<User> users;
  std::vector<Principal> principals{};  // by rising name
};

/// Begin with zeros: the first piece of the node's newest snapshot. It names the values for the
/// rest.
struct SnapshotOptions {
  GroupId group{};
  NodeId node{};
  Index index{};
  std::uint64_t checksum = 0;
  std::uint64_t offset = 0;  // the size of the pieces before
  std::uint32_t timeout_ms = 5000;
};

struct SnapshotPiece {
  /// kTrimmed: none on this node. kDamaged: it cannot read the base. kInvalidRequest: no machine.
  Errc code = Errc::kOk;
  Index index{};  // of the last entry that the snapshot has
  Term term{};
  std::uint64_t batch_checksum = 0;
  std::uint64_t size_bytes = 0, checksum = 0;  // of the whole snapshot
  std::vector<std::byte> bytes{};
};

struct FollowRequest;
struct FollowOutcome;

/// Receives the outcomes, each with the tag of its request.
///
/// Errors    A handler may throw (see "Exceptions" above).
/// Thread    The thread that runs the Io, inside run_once().
/// Lifetime  An outcome is valid during the call.
class Events {
 public:
  virtual ~Events() = default;
  virtual void on_append(std::uint64_t tag, const AppendOutcome& outcome) = 0;
  virtual void on_read(std::uint64_t, const ReadOutcome&) {}
  virtual void on_status(std::uint64_t, const NodeStatus&) {}
  virtual void on_trim(std::uint64_t, const TrimOutcome&) {}
  virtual void on_log_end(std::uint64_t, const LogEndOutcome&) {}
  virtual void on_transfer(std::uint64_t, const TransferOutcome&) {}
  virtual void on_members(std::uint64_t, const MembersOutcome&) {}
  virtual void on_access(std::uint64_t, const AccessOutcome&) {}
  virtual void on_snapshot(std::uint64_t, const SnapshotPiece&) {}
  virtual void on_follow(std::uint64_t, const FollowOutcome&) {}
};

/// Call all functions on the thread that runs the Io.
///
/// A class of yours can derive from Client, for example for tests. It needs only the functions that
/// are pure here. A call of another one that it does not have ends the process.
class Client {
 public:
  /// Creates a client and resolves the addresses of Options::nodes. If an address does not resolve,
  /// `what` names it, and the client uses the others and looks this one up again later.
  ///
  /// Errors    kInvalidRequest: no address resolves, or the credentials or the compression cannot
  ///           be used. The reason is in `what`.
  /// Thread    The thread that runs the Io. Blocks for at most Options::lookup_ms.
  /// Lifetime  `events` must outlive the client. If `io` is destroyed first, pending requests get
  ///           no outcome, and the client can only be destroyed.
  [[nodiscard]] static Result<std::unique_ptr<Client>> make(Options options, io::Io& io,
                                                            Events& events, std::string& what);

  /// Closes the client, unless it is closed, and runs the Io until the connections are closed.
  /// Pending requests get no outcome. Other handlers on the same Io run meanwhile; their exceptions
  /// are lost.
  ///
  /// Inside a handler of Events it only begins to close the connections. The Io does the rest,
  /// when it runs or when it is destroyed.
  ///
  /// Thread    Not inside a handler of anybody else on this Io.
  virtual ~Client() = default;

  /// Appends one entry. Copies `data`.
  ///
  /// Units     `data`: bytes, at most Options::batch_bytes_max with the header of the batch.
  /// Errors    As the outcome in Events::on_append(), never inside this call.
  /// Lifetime  `data` can be released on return.
  virtual void append(std::uint64_t tag, const AppendOptions& options,
                      std::span<const std::byte> data) = 0;

  /// Appends several records as one batch: all of them, or none. They are read together. The
  /// caller chooses the encoding of `payload`. Needs an epoch.
  ///
  /// Units     `records`: 1 to 2^20. Each record has its own index and sequence.
  /// Errors    As the outcome in Events::on_append(), never inside this call.
  /// Lifetime  `payload` can be released on return.
  virtual void append_atomic(std::uint64_t tag, const AppendOptions& options,
                             std::span<const std::byte> payload, std::uint32_t records,
                             Codec codec = Codec::kNone);

  /// Begins an epoch of a producer.
  ///
  /// Errors    As the outcome in Events::on_append(). kOk: append in this epoch. Unknown: begin the
  ///           next epoch, because another owner may have begun this one. kFenced: `expected` is
  ///           the newest epoch.
  virtual void begin_epoch(std::uint64_t tag, const EpochOptions& options);

  /// Asks the leader for the end of a log, and for the position of a producer. The leader first
  /// asks a majority if it still leads.
  ///
  /// Errors    In LogEndOutcome::code.
  virtual void log_end(std::uint64_t tag, const LogEndOptions& options);

  /// Reads committed entries. Gives one answer, which may have fewer entries (see ReadOptions).
  ///
  /// Errors    In ReadOutcome::code.
  virtual void read(std::uint64_t tag, const ReadOptions& options) = 0;

  /// Asks one node for its status, by its id.
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    In NodeStatus::code.
  virtual void status(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) = 0;

  /// Asks one node for its status, by its position in Options::nodes.
  ///
  /// Units     `timeout_ms`: milliseconds. `address`: from 0.
  /// Errors    In NodeStatus::code.
  virtual void status_at(std::uint64_t tag, std::size_t address, std::uint32_t timeout_ms) = 0;

  /// Deletes the entries of a group before `first`, on every node.
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    In TrimOutcome::code. kInvalidRequest: `first` lies beyond the committed entries.
  virtual void trim(std::uint64_t tag, GroupId group, Index first, std::uint32_t timeout_ms) = 0;

  /// Sets the limits above which the leader deletes the oldest entries of a group (Retention). The
  /// limits are an entry of the log, so every later leader applies them. The outcome comes to
  /// Events::on_trim().
  ///
  /// Errors    In TrimOutcome::code.
  virtual void set_retention(std::uint64_t tag, const RetentionOptions& options);

  /// Deletes a group for good, with every entry, on every node. Its number is not used again, and
  /// every later request for it fails with kUnknownGroup. An append at the same moment may succeed
  /// and be deleted. Group 0 cannot be deleted: it has the list of members. The outcome comes to
  /// Events::on_trim().
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    In TrimOutcome::code.
  virtual void delete_group(std::uint64_t tag, GroupId group, std::uint32_t timeout_ms);

  /// Hands the leadership of a group to another node. Appends wait until the next leader is known.
  ///
  /// Errors    In TransferOutcome::code.
  virtual void transfer_leadership(std::uint64_t tag, const TransferOptions& options);

  /// Changes the members of the cluster, or asks for them. The groups make a change one by one:
  /// GroupState::members_settled shows which groups have made it.
  ///
  /// Errors    In MembersOutcome::code. kInvalidRequest: `message` says why.
  virtual void members(std::uint64_t tag, const MembersOptions& options);

  /// Sends the gathered entries and requests. Call it once per loop. Entries that a handler of
  /// Events appends are sent after the handlers, also without flush().
  virtual void flush() = 0;

  /// Returns the last reason that a node gave when it refused or closed a connection, with its
  /// address. It is text for people. Empty: no node gave a reason.
  ///
  /// Lifetime  Valid until the Io runs again.
  [[nodiscard]] virtual std::string_view last_refusal() const { return {}; }

  /// Returns the rule that the latest request with kInvalidRequest broke. It is text for people.
  /// Empty: no request was invalid.
  [[nodiscard]] virtual std::string_view why_invalid() const { return {}; }

  /// Returns the number of requests without an outcome.
  [[nodiscard]] virtual std::size_t pending() const = 0;
  /// Starts to close the client. Every pending request gets its outcome, and the connections close.
  /// Run the Io until closed() returns true.
  virtual void close() = 0;
  /// Returns true if the client is closed and all outcomes are reported.
  [[nodiscard]] virtual bool closed() const = 0;

  /// Returns the name of the cluster: Options::cluster_name, or the one that the nodes named.
  /// Empty: no node has answered.
  ///
  /// Lifetime  Valid until the Io runs again.
  [[nodiscard]] virtual std::string_view cluster_name() const { return {}; }

  /// Changes the users, their rights or the mode, or asks for them. Only an admin of all groups
  /// may. With kOk, each connected node applies the change.
  ///
  /// Errors    In AccessOutcome::code. kInvalidRequest, kForbidden: `message` says why. After
  ///           another code, the change may have been made.
  virtual void access(std::uint64_t tag, const AccessOptions& options);

  /// Asks one node for NodeStatus::figures and NodeStatus::program. Unlike that of status(), the
  /// answer is small with any number of groups. It comes to Events::on_status().
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    In NodeStatus::code.
  virtual void figures(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) {
    status(tag, node, timeout_ms);
  }

  /// Reads a piece of a state machine's snapshot.
  ///
  /// Errors    In SnapshotPiece::code.
  virtual void read_snapshot(std::uint64_t tag, const SnapshotOptions& options);

  /// Appends batches of another log with their producers and times. The caller has sealed them for
  /// the end of this log (wire/README.md, "Copies").
  ///
  /// Units     `batches`: one batch, or several of at most kCopiesBytesMax.
  /// Errors    One outcome in Events::on_append(). Unless it is ok, it is unknown: the first
  ///           batches may be in the log. kConflict: the log ends elsewhere.
  /// Lifetime  `batches` can be released on return.
  virtual void append_copies(std::uint64_t tag, GroupId group, std::span<const std::byte> batches,
                             std::uint32_t timeout_ms);

  /// Adds a group to Options::uncompressed_groups. Call it before the first append to this group.
  virtual void keep_uncompressed(GroupId) {}

  /// A client keeps the identity of the first cluster that it meets, and refuses another one with
  /// the same name (kWrongCluster). After this call it goes on in a cluster that `sluice restore`
  /// has made, once it has no connection to the old one.
  virtual void accept_restored_cluster() {}

  /// Asks one node for NodeStatus::reports and NodeStatus::copies. The answer comes to
  /// Events::on_status(). Any node knows where each group with a leader is.
  ///
  /// Units     `timeout_ms`: milliseconds.
  /// Errors    In NodeStatus::code.
  virtual void placement(std::uint64_t tag, NodeId node, std::uint32_t timeout_ms) {
    status(tag, node, timeout_ms);
  }

  /// Says who sends this client's later requests for the group. At first that is kApplication.
  virtual void act_as(GroupId, Sender) {}

  /// For Session::follow(), which is the interface for programs.
  virtual void follow(std::uint64_t tag, const FollowRequest& request);

  /// Like status() and status_at(), for some of the groups. A million rows take 200 MB.
  ///
  /// Errors    In NodeStatus::code.
  virtual void status_of(std::uint64_t tag, const StatusOptions& options) {
    if (options.of_placement) return placement(tag, options.node, options.timeout_ms);
    if (options.node != kNoNode) return status(tag, options.node, options.timeout_ms);
    status_at(tag, options.address, options.timeout_ms);
  }

  /// Asks the leader for a change of the log's writer. The outcome comes to Events::on_log_end(),
  /// and its `opening` tells if the change was made.
  ///
  /// Errors    In LogEndOutcome::code.
  virtual void change_tenure(std::uint64_t tag, const TenureOptions& options);
  /// Sends a heartbeat for the leases of TenureOptions::session to each node. It has no outcome.
  virtual void keep_alive(std::uint64_t /*session*/) {}
  /// The outcome comes to Events::on_trim().
  virtual void trim_fenced(std::uint64_t tag, const FencedTrimOptions& options);

  /// Returns the size of the largest entry, or of the payload of an atomic batch. It follows from
  /// Options::batch_bytes_max, and falls when a node names a lower limit. 0: not known.
  [[nodiscard]] virtual std::size_t entry_bytes_max() const { return 0; }
};

}  // namespace sluice::client
#pragma GCC visibility pop
