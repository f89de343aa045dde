// The numbers that a node tells its monitors. Their amount does not grow with its groups.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "wire/listener_report.h"

#pragma GCC visibility push(default)

namespace sluice {

/// Frames contain the numbers, so never change them. "By" names the label of a figure.
enum class Figure : std::uint16_t {
  // Counters since the start of the node. The node has the sum of its shards.
  kEntriesAppended = 1,  // as leader or follower
  kBatchesAppended = 2,
  kChunksWritten = 3,
  kBytesWritten = 4,
  kFlushes = 5,
  kFlushNs = 6,
  kReads = 7,
  kBytesRead = 8,
  kElectionsWon = 9,
  kRefusals = 10,     // by Errc: batches, reads and hellos
  kStageCounts = 11,  // by 65,536 * stage + bucket (wire/README.md, StageBucket)
  kBatchesRepaired = 12,
  kBytesScrubbed = 13,
  kRollbacks = 20,  // the node has found that its data directory is an old copy
  kCompactions = 30,
  kCompactionBytes = 31,  // of the bases that these passes wrote

  // States. The node has the sum of its shards.
  kShards = 100,
  kGroups = 101,
  kGroupsLed = 102,
  kGroupsLeaderless = 103,
  kGroupsAtRest = 104,
  kGroupsBehind = 105,  // they have a leader, and this node lacks committed entries
  kLagEntries = 106,    // by node: committed entries of the groups led here that it lacks
  kLagBytes = 107,      // by node: likewise, estimated from a sample of the batches
  kUncommittedBytes = 108,
  kLogBytes = 109,
  kGroupBytes = 110,  // by group: the kLargestGroups largest logs of each shard
  kSegmentBytes = 111,
  kMemoryBytes = 112,
  kClients = 113,
  kConnectionsMax = 114,
  kBatchesDamaged = 115,
  kBatchesLost = 116,       // of these: no other member has them intact
  kDamagedFirst = 117,      // by group: the first damaged entry; kLargestGroups groups a shard
  kDamagedLast = 118,       // by group: the last one
  kGroupsAbstaining = 119,  // the node may have lost entries or votes, so it does not vote
  kDiffersFrom = 120,       // by group: the first committed entry that another node has differently
  kScrubBytes = 121,        // that the current pass of scrubbing has to read
  kScrubBytesDone = 122,
  kGroupsUnproven = 130,  // after a power failure, its vote does not count yet
  kGroupsCutShort = 131,  // this node began to lead them after a majority had lost power
  kGroupsAlways = 132,  // it acknowledges their entries only from the disk, by a policy or a demand
  kGroupsDormant = 140,  // at rest without a leader, and so not among kGroupsLeaderless
  kReplicas = 160,       // of state machines, also stopped ones
  kReplicasStopped = 161,
  kReplicasDiffer = 162,  // their last comparison with another replica has failed
  // By group, for kLargestGroups replicas of each shard. Those with a problem are chosen first.
  kReplicaState = 163,      // a ReplicaState
  kReplicaStoppedAt = 164,  // the last index that it applied; only for a stopped replica
  kReplicaDiffersAt = 165,  // the index of the snapshot; only for a replica that differs
  kReplicaVersion = 166,    // of its machine
  kActiveVersion = 167,
  kSnapshotsDamaged = 170,  // also bases; the node knows no source for their repair
  kGroupsCompacted = 171,
  kBaseBytes = 172,
  kBasesMissing = 173,
  kCompactionsFailing = 174,  // groups whose last pass has failed
  kGroupsThrottled =
      175,  // that it leads, and has lately slowed down for their next snapshot or base

  // States. From here on the node has the maximum of its shards.
  kNode = 1000,
  kStartNs = 1001,  // since 1970
  kUptimeNs = 1002,
  kLagNs = 1003,        // by node: the oldest entry that it lacks has at least this age
  kPeerMissing = 1004,  // by node: 1 if there is no connection to it
  kMajorityMissing = 1005,
  kFounding = 1006,  // 1: a new cluster waits for its nodes
  kRemoved = 1007,
  kStopping = 1008,
  kDiskFull = 1009,
  kDiskFreeBytes = 1010,
  kDiskBytes = 1011,
  kWriteNs = 1012,       // mean of the latest writes, or the age of one that hangs
  kPeersRefused = 1013,  // 1: this node and another one refuse each other
  kScrubAgeNs = 1014,    // since the last complete pass of scrubbing began
  kDiskHung = 1020,
  kDiskSlow = 1021,  // 1: a write takes 250 ms, or much longer than on a majority
  kDescriptorsMissing = 1022,
  kSlotsMissing = 1023,   // 1: a shard has no connection slot for another client
  kGroupsMissing = 1024,  // 1: it has no room for all groups of the cluster
  kClockErrorNs = 1025,   // distance to the clocks of a majority; 0: they agree
  kAccessProblem = 1026,  // 1: AccessStatus::problem has a text
  // Only a node with a certificate has these.
  kCertificateEndS = 1027,  // since 1970
  kCertificateEndsSoon = 1028,
  kCertificateExpired = 1029,
  kValidVoterConnected = 1030,  // 1: another voter with a valid certificate is connected
  kPeerExpired = 1031,          // by node: 1 if it is connected, and its certificate has expired
  kIndexUnwritable = 1032,      // 1: summaries or other files of index/ cannot be written
  kOffsetsGroup = 1040,         // the default one of consumers; 0: none
  kRolledBack = 1050,           // 1: the data directory is an old copy, and has not caught up yet
  kTookPartRolledBack = 1051,   // 1: it took part before a witness told it, so entries may be lost
  kSecondCluster = 1052,        // 1: another cluster with this name counts this node as its member
  kUnconfirmed = 1053,          // 1: Config::strict_start keeps its vote from counting
  kMembershipPaused = 1054,  // 1: it leads group 0, and too many nodes are absent to replace them
  kAwaitsWitnesses = 1055,   // 1: after a start, it takes no part until its peers have testified
  kPeerMoved = 1056,         // by node: 1 if it is connected at another address than the listed one
  kGroupsLimit = 1057,       // Config::groups_max
  kListeners = 1060,         // that report
  kEraseOverdueNs = 1070,    // since the rewriting for Config::erase_period_ns became due
  // By data directory. Only a node with several has these.
  kDirectoryFreeBytes = 1120,
  kDirectoryBytes = 1121,
  kDirectoryFull = 1122,
  kDirectoryWriteNs = 1123,
  kFsync = 1130,  // the node's policy, as ClusterSetting::kFsync has it
};

/// The values of Figure::kReplicaState. All from kFailed on say why a replica has stopped.
enum class ReplicaState : std::uint8_t {
  kNone = 0,
  kRunning = 1,
  kFailed = 2,        // its machine has thrown, or the log cannot give it a state
  kTooOld = 3,        // the active version is newer than its machine
  kForeignState = 4,  // its store belongs to another log
  kDiverged = 5,      // a majority has another digest
};

inline constexpr std::uint32_t kLargestGroups = 20;

class Figures {
 public:
  using Values = std::map<std::uint32_t, std::uint64_t>;  // by label; without a label at 0

  /// Adds the value to the figure, or raises the figure to it.
  void add(Figure figure, std::uint64_t value, std::uint32_t label = 0) {
    std::uint64_t& own = all_[figure][label];
    own = figure < Figure::kNode ? own + value : std::max(own, value);
  }
  /// Replaces the value.
  void set(Figure figure, std::uint64_t value, std::uint32_t label = 0) {
    all_[figure][label] = value;
  }
  /// Adds those of another shard.
  void add(const Figures& other) {
    for (const auto& [figure, values] : other.all_) {
      for (const auto& [label, value] : values) add(figure, value, label);
    }
    if (!other.listeners_.empty()) listeners_ = other.listeners_;
  }
  /// Only shard 0 has them.
  void set_listeners(std::vector<ListenerReport> reports) { listeners_ = std::move(reports); }

  [[nodiscard]] const Values& values(Figure figure) const {
    static const Values kNone;
    const auto found = all_.find(figure);
    return found == all_.end() ? kNone : found->second;
  }
  /// Returns 0 for a figure that is missing.
  [[nodiscard]] std::uint64_t of(Figure figure, std::uint32_t label = 0) const {
    const Values& labelled = values(figure);
    const auto found = labelled.find(label);
    return found == labelled.end() ? 0 : found->second;
  }
  [[nodiscard]] const std::map<Figure, Values>& all() const { return all_; }
  [[nodiscard]] bool empty() const { return all_.empty(); }
  /// Returns the reports of the node's listeners, the worst first.
  [[nodiscard]] const std::vector<ListenerReport>& listeners() const { return listeners_; }

 private:
  std::map<Figure, Values> all_;
  std::vector<ListenerReport> listeners_;
};

}  // namespace sluice

#pragma GCC visibility pop
