#include "engine/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "wire/disk_figures.h"
#include "wire/distribution.h"
#include "wire/listener_status.h"
#include "wire/placement_figures.h"
#include "wire/result.h"
#include "wire/settings.h"
#include "wire/tolerance.h"

namespace sluice {
namespace {

/// The name says the rest: "_total" is a counter, and "_seconds" comes from nanoseconds.
struct Metric {
  Figure figure;
  std::string_view name;
  std::string_view help;
  std::string_view label{};
};

constexpr Metric kMetrics[] = {
    {Figure::kNode, "node_id", "Number of this node."},
    {Figure::kStartNs, "start_time_seconds", "When the node started, since 1970."},
    {Figure::kShards, "shards", "Threads of this node."},
    {Figure::kEntriesAppended, "appended_entries_total", "Entries, as leader or follower."},
    {Figure::kBatchesAppended, "appended_batches_total", "Batches, as leader or follower."},
    {Figure::kReads, "reads_total", "Reads of clients that were answered."},
    {Figure::kBytesRead, "read_bytes_total", "Batches that were sent to readers."},
    {Figure::kElectionsWon, "leader_changes_total", "Leaderships that this node began."},
    {Figure::kGroups, "groups", "Groups, without the deleted ones."},
    {Figure::kGroupsLed, "groups_led", "Groups that this node leads."},
    {Figure::kGroupsLeaderless, "groups_leaderless", "Groups whose leader it does not know."},
    {Figure::kGroupsBehind, "groups_behind", "Groups in which it lacks committed entries."},
    {Figure::kGroupsAtRest, "groups_at_rest", "Groups without traffic and heartbeats."},
    {Figure::kGroupsAlways, "groups_fsync_always",
     "Groups of which it acknowledges nothing from memory."},
    {Figure::kPeerMissing, "peer_missing", "1 if there is no connection to the node.", "peer"},
    {Figure::kMajorityMissing, "majority_missing", "1 if it reaches no majority of the voters."},
    {Figure::kFounding, "founding", "1 while a new cluster waits for its nodes."},
    {Figure::kMembershipPaused, "membership_paused",
     "1 if too many nodes are absent to replace them."},
    {Figure::kSecondCluster, "second_cluster", "1 if another cluster of this name dials it."},
    {Figure::kRollbacks, "rollbacks_total",
     "Times that its directory was found to be an old copy."},
    {Figure::kRolledBack, "rolled_back", "1 until such a copy has caught up."},
    {Figure::kTookPartRolledBack, "took_part_rolled_back", "1 if it took part as an old copy."},
    {Figure::kUnconfirmed, "unconfirmed", "1 while --strict-start keeps its vote from counting."},
    {Figure::kUncommittedBytes, "uncommitted_bytes", "Batches that wait for a majority."},
    {Figure::kChunksWritten, "disk_writes_total", "Group commits."},
    {Figure::kBytesWritten, "disk_written_bytes_total", "Size of the group commits."},
    {Figure::kFlushes, "disk_flushes_total", "Durable writes, and syncs."},
    {Figure::kFlushNs, "disk_flush_seconds_total", "Time of the flushes."},
    {Figure::kWriteNs, "disk_write_seconds", "Mean of the latest writes, or age of a hung one."},
    {Figure::kDiskFull, "disk_full", "1 if the node has no room for entries."},
    {Figure::kDiskFreeBytes, "disk_free_bytes",
     "Free space in the fullest filesystem of the data, with what the node can free by itself."},
    {Figure::kDiskBytes, "disk_size_bytes", "Used and free space in this filesystem."},
    {Figure::kDirectoryFreeBytes, "directory_free_bytes",
     "Free space, if the node has several data directories.", "directory"},
    {Figure::kDirectoryBytes, "directory_size_bytes", "Used and free space there.", "directory"},
    {Figure::kDirectoryFull, "directory_full", "1 if it has no room for entries.", "directory"},
    {Figure::kDirectoryWriteNs, "directory_write_seconds",
     "Mean of the latest writes there, or age of a hung one.", "directory"},
    {Figure::kSegmentBytes, "segment_bytes", "Segment files, with the reserve."},
    {Figure::kLogBytes, "log_bytes", "Batches of all groups."},
    {Figure::kMemoryBytes, "buffer_bytes", "Memory for the newest entries and for connections."},
    {Figure::kClients, "client_connections", "Connections of clients."},
    {Figure::kConnectionsMax, "connections_limit", "Connections that all threads take together."},
    {Figure::kBatchesDamaged, "damaged_batches", "Batches that wait for their repair."},
    {Figure::kBatchesLost, "unrepairable_batches", "Damaged batches that no other node has."},
    {Figure::kBatchesRepaired, "repaired_batches_total",
     "Damaged batches that were written again."},
    {Figure::kGroupsAbstaining, "groups_abstaining", "Groups in which it may not vote yet."},
    {Figure::kBytesScrubbed, "scrubbed_bytes_total", "Segments that were read to verify them."},
    {Figure::kScrubBytes, "scrub_pass_bytes", "Segments that the current pass has to verify."},
    {Figure::kScrubBytesDone, "scrub_pass_done_bytes", "Segments that it has verified."},
    {Figure::kScrubAgeNs, "scrub_age_seconds", "Since the last whole pass began, or the start."},
    {Figure::kPeersRefused, "peers_refused", "1 if this node and another one refuse each other."},
    {Figure::kGroupsUnproven, "groups_unproven",
     "Groups that may lack entries after a power loss."},
    {Figure::kGroupsCutShort, "groups_cut_short",
     "Groups that may have lost acknowledged entries."},
    {Figure::kReplicas, "replicas", "Replicas of state machines, also stopped ones."},
    {Figure::kReplicasStopped, "replicas_stopped", "Replicas that have failed."},
    {Figure::kReplicasDiffer, "replicas_differ", "Replicas whose digest differs from a peer's."},
    {Figure::kSnapshotsDamaged, "snapshots_damaged",
     "Damaged snapshots and bases without a source."},
    {Figure::kGroupsCompacted, "groups_compacted", "Groups with a compacted log."},
    {Figure::kBaseBytes, "base_bytes", "Size of the bases of compacted logs."},
    {Figure::kBasesMissing, "bases_missing", "Compacted logs whose base this node lacks."},
    {Figure::kCompactions, "compactions_total", "Completed passes of compaction."},
    {Figure::kCompactionBytes, "compaction_bytes_total", "Bases that these passes wrote."},
    {Figure::kCompactionsFailing, "compactions_failing", "Groups whose last pass has failed."},
    {Figure::kGroupsThrottled, "groups_throttled",
     "Groups led here whose appends wait for room for their next snapshot or base."},
    {Figure::kEraseOverdueNs, "erase_overdue_seconds", "Since the running erasure became due."},
    {Figure::kGroupsDormant, "groups_dormant", "Groups that rest without a leader."},
    {Figure::kGroupsLimit, "groups_max", "Groups for which it has room."},
    {Figure::kGroupsMissing, "groups_missing", "1 if it has no room for all groups."},
    {Figure::kDiskHung, "disk_hung", "1 if the disk completes no operation."},
    {Figure::kDiskSlow, "disk_slow", "1 if the disk is slow."},
    {Figure::kIndexUnwritable, "index_unwritable", "1 if it cannot write summaries of segments."},
    {Figure::kDescriptorsMissing, "descriptors_missing", "1 if it cannot open a file or socket."},
    {Figure::kSlotsMissing, "connections_full", "1 if a thread accepts no further client."},
    {Figure::kClockErrorNs, "clock_error_seconds", "Distance to the clocks of a majority, or 0."},
    {Figure::kAccessProblem, "access_problem", "1 if new certificates or the audit log fail."},
    {Figure::kCertificateEndsSoon, "certificate_expires_soon", "1 if it is time to renew it."},
    {Figure::kCertificateExpired, "certificate_expired", "1 if no new connection succeeds."},
    {placed_figure::kGroups, "groups_placed", "Groups that live on some of the nodes."},
    {placed_figure::kUnreported, "groups_unreported", "Placed groups whose leader it never heard."},
    {placed_figure::kWithoutMajority, "groups_without_majority",
     "Placed groups of whose voters it reaches no majority."},
    {placed_figure::kLackingCopies, "groups_lacking_copies", "Placed groups with a missing voter."},
    {placed_figure::kInOneZone, "groups_in_one_zone", "Placed groups with a majority in one zone."},
    {placed_figure::kWithoutRoom, "groups_without_room", "Groups led here that full disks stop."},
    {placed_figure::kMovesStuck, "moves_stuck", "Moves to a node that is down, full or drained."},
    {placed_figure::kCopies, "placed_copies", "Placed groups in which this node votes."},
    {placed_figure::kBytes, "placed_bytes", "Size of the placed groups of this node."},
    {placed_figure::kMovesIn, "moves_in", "Groups that move to this node."},
    {placed_figure::kMovesOut, "moves_out", "Groups that move away from this node."},
    {placed_figure::kBytesLeft, "move_remaining_bytes", "What this node still has to copy."},
    {placed_figure::kDrained, "drained", "1 if this node was drained or removed."},
};

constexpr Metric kLagMetrics[] = {
    {Figure::kLagEntries, "peer_lag_entries", "Committed here as leader, missing there.", "peer"},
    {Figure::kLagBytes, "peer_lag_bytes", "Estimated size of the missing entries.", "peer"},
    {Figure::kLagNs, "peer_lag_seconds", "Least age of the oldest missing entry.", "peer"},
};

/// Only kDamagedGroupsMax groups get these series.
constexpr Metric kDamageMetrics[] = {
    {Figure::kDamagedFirst, "damaged_first_index", "The first damaged entry.", "group"},
    {Figure::kDamagedLast, "damaged_last_index", "The last damaged entry.", "group"},
    {Figure::kDiffersFrom, "differs_from_index", "The first entry that differs on a peer.",
     "group"},
    {Figure::kReplicaStoppedAt, "replica_stopped_index", "The last entry that it applied.",
     "group"},
    {Figure::kReplicaDiffersAt, "replica_differs_index", "The snapshot that differs.", "group"},
};
constexpr std::size_t kDamagedGroupsMax = 10;

constexpr std::string_view kTimedStages[] = {"queue", "disk", "follower", "commit", "reply"};
constexpr std::uint32_t kChunkEntriesStage = 5, kChunkBytesStage = 6;
constexpr double kSecondsBounds[] = {0.000025, 0.00005, 0.0001, 0.00025, 0.0005, 0.001,
                                     0.0025,   0.005,   0.01,   0.025,   0.05,   0.1,
                                     0.25,     0.5,     1,      2.5,     5,      10};
constexpr double kEntriesBounds[] = {1, 4, 16, 64, 256, 1024, 4096, 16384};
constexpr double kBytesBounds[] = {4096, 16384, 65536, 262144, 1048576, 4194304};
constexpr double kNsInSecond = 1e9;

std::string metric_head(std::string_view name, std::string_view type, std::string_view help) {
  return fmt::format("# HELP sluice_{0} {1}\n# TYPE sluice_{0} {2}\n", name, help, type);
}

std::string metric_text(const Metric& metric, const Figures::Values& values) {
  std::string text =
      metric_head(metric.name, metric.name.ends_with("_total") ? "counter" : "gauge", metric.help);
  for (const auto& [label, value] : values) {
    text += fmt::format("sluice_{}", metric.name);
    if (!metric.label.empty()) text += fmt::format("{{{}=\"{}\"}}", metric.label, label);
    text += metric.name.contains("_seconds")
                ? fmt::format(" {}\n", static_cast<double>(value) / kNsInSecond)
                : fmt::format(" {}\n", value);
  }
  return text;
}

/// Only leaders know a lag. So while a group has none, a lag of 0 is unknown, and has no series.
std::string lags_text(const Figures& figures) {
  std::string text;
  for (const Metric& metric : kLagMetrics) {
    Figures::Values values = figures.values(metric.figure);
    if (figures.of(Figure::kGroupsLeaderless) != 0) {
      std::erase_if(values, [&](const auto& peer) {
        return figures.of(Figure::kLagEntries, peer.first) == 0;
      });
    }
    text += metric_text(metric, values);
  }
  return text;
}

/// Nanoseconds since 1970 could not hold the end of each certificate.
std::string certificate_end_text(const Figures& figures) {
  constexpr std::string_view kName = "certificate_expiry_time_seconds";
  const std::string head = metric_head(kName, "gauge", "When its certificate expires, since 1970.");
  const std::uint64_t end_s = figures.of(Figure::kCertificateEndS);
  return end_s == 0 ? head : fmt::format("{}sluice_{} {}\n", head, kName, end_s);
}

/// The maximum over the nodes is the weakest policy of the cluster. A node's own policy does not
/// apply if all groups demand `always`.
std::string fsync_text(const Figures& figures) {
  const std::string head = metric_head(
      "fsync_delay_seconds", "gauge",
      "Longest time that an acknowledged entry is only in memory: 0 is always, +Inf is never.");
  if (figures.values(Figure::kFsync).empty()) return head;
  const std::uint64_t groups = figures.of(Figure::kGroups);
  const bool all_demand = groups != 0 && figures.of(Figure::kGroupsAlways) >= groups;
  const std::uint64_t ns = all_demand ? kFsyncAlways : figures.of(Figure::kFsync);
  return fmt::format(
      "{}sluice_fsync_delay_seconds {}\n", head,
      ns == kFsyncNever ? "+Inf" : fmt::format("{}", static_cast<double>(ns) / kNsInSecond));
}

/// Each code is there from the start, because rate() misses the first value of a new series.
std::string refusals_text(const Figures& figures) {
  std::string text =
      metric_head("refusals_total", "counter", "Batches, reads and connections that were refused.");
  Figures::Values counts = figures.values(Figure::kRefusals);
  const std::string_view no_name = code_name(Errc{0xFFFF});
  for (std::uint16_t code = 1; code < static_cast<std::uint16_t>(Errc::kBadMagic); ++code) {
    if (code_name(Errc{code}) != no_name) counts.try_emplace(code, 0);
  }
  for (const auto& [code, count] : counts) {
    text += fmt::format("sluice_refusals_total{{code=\"{}\"}} {}\n",
                        code_name(static_cast<Errc>(code)), count);
  }
  return text;
}

std::string disk_work_text(const Figures& figures) {
  std::string bytes = metric_head("disk_work_bytes_total", "counter",
                                  "Bytes that a class of work has read, written or freed.");
  std::string waits = metric_head("disk_work_wait_seconds_total", "counter",
                                  "Time that it has waited for its turn.");
  for (const auto& [work, count] : figures.values(disk_figure::kBytes)) {
    if (work >= kDiskWorkNames.size()) continue;
    const std::string label = fmt::format("{{class=\"{}\"}}", kDiskWorkNames[work]);
    bytes += fmt::format("sluice_disk_work_bytes_total{} {}\n", label, count);
    waits += fmt::format("sluice_disk_work_wait_seconds_total{} {}\n", label,
                         static_cast<double>(figures.of(disk_figure::kWaitNs, work)) / kNsInSecond);
  }
  return bytes + waits;
}

Figures::Values largest_groups(const Figures& figures) {
  using Size = std::pair<std::uint32_t, std::uint64_t>;
  const Figures::Values& all = figures.values(Figure::kGroupBytes);
  std::vector<Size> sizes(all.begin(), all.end());
  std::ranges::sort(sizes, std::greater<>(), &Size::second);
  sizes.resize(std::min<std::size_t>(sizes.size(), kLargestGroups));
  return {sizes.begin(), sizes.end()};
}

std::string damaged_groups_text(const Figures& figures) {
  std::string text;
  for (const Metric& metric : kDamageMetrics) {
    Figures::Values values = figures.values(metric.figure);
    while (values.size() > kDamagedGroupsMax) values.erase(std::prev(values.end()));
    text += metric_text(metric, values);
  }
  return text + metric_text({Figure::kDiffersFrom, "logs_differ",
                             "1 if a peer has other committed entries."},
                            {{0, figures.values(Figure::kDiffersFrom).empty() ? 0 : 1}});
}

/// Labels have only names, which need no quoting. Texts would make a new series with each change.
std::string listeners_text(const Figures& figures) {
  if (figures.listeners().empty()) return "";
  std::string serves =
      metric_head("listener_serves", "gauge", "1 if a listener of this node serves its clients.");
  std::string conditions =
      metric_head("listener_condition", "gauge", "1 while a listener reports this condition.");
  for (const ListenerReport& report : bounded(figures.listeners())) {
    serves += fmt::format("sluice_listener_serves{{listener=\"{}\"}} {:d}\n", report.listener,
                          report.serves());
    for (const ListenerCondition& condition : report.conditions) {
      conditions += fmt::format(
          "sluice_listener_condition{{listener=\"{}\",condition=\"{}\",effect=\"{}\"}} 1\n",
          report.listener, condition.name, severity_name(condition.severity));
    }
  }
  return serves + conditions;
}

/// Like the conditions of listeners, a finding has a series only while it holds.
std::string tolerance_text(const Figures& figures) {
  std::string nodes = metric_head("tolerance_nodes", "gauge", "Further nodes that may fail.");
  std::string zone = metric_head("tolerance_zone", "gauge", "1 if any one zone may fail.");
  std::string low =
      metric_head("tolerance_low", "gauge", "1 while it is below what replicas and zones suggest.");
  std::string sole = metric_head("sole_voter", "gauge",
                                 "1 while one of three or more filled nodes acknowledges alone.");
  for (const auto& [service, tolerance] : tolerance_figure::all_of(figures)) {
    const std::string label = fmt::format("{{service=\"{}\"}}", service);
    nodes += fmt::format("sluice_tolerance_nodes{} {}\n", label, tolerance.nodes);
    zone += fmt::format("sluice_tolerance_zone{} {:d}\n", label, tolerance.zone);
    if (tolerance.is_weak()) low += fmt::format("sluice_tolerance_low{} 1\n", label);
    if (tolerance.has_sole_voter) sole += fmt::format("sluice_sole_voter{} 1\n", label);
  }
  return nodes + zone + low + sole;
}

/// The node counts in finer buckets (Distribution), so bounds and sum are right to a sixteenth.
std::string histogram_text(const Figures& figures, std::uint32_t stage, std::string_view name,
                           const std::string& label, std::span<const double> bounds, double unit) {
  std::vector<std::uint64_t> within(bounds.size());
  std::uint64_t total = 0;
  double sum = 0;
  for (const auto& [key, count] : figures.values(Figure::kStageCounts)) {
    const std::uint32_t bucket = key & 0xFFFF;
    if (key >> 16 != stage || bucket >= Distribution::kBuckets) continue;
    const double lowest = static_cast<double>(Distribution::lowest_in(bucket)) / unit;
    const double highest = static_cast<double>(Distribution::highest_in(bucket)) / unit;
    for (std::size_t i = 0; i < bounds.size(); ++i) within[i] += lowest <= bounds[i] ? count : 0;
    total += count;
    sum += (lowest + highest) / 2 * static_cast<double>(count);
  }
  const std::string bucket =
      fmt::format("sluice_{}_bucket{{{}{}le=", name, label, label.empty() ? "" : ",");
  std::string text;
  for (std::size_t i = 0; i < bounds.size(); ++i) {
    text += fmt::format("{}\"{}\"}} {}\n", bucket, bounds[i], within[i]);
  }
  return text + fmt::format("{0}\"+Inf\"}} {1}\nsluice_{2}_sum{3} {4}\nsluice_{2}_count{3} {1}\n",
                            bucket, total, name, label.empty() ? "" : "{" + label + "}", sum);
}

}  // namespace

std::string prometheus_text(const Figures& figures) {
  std::string text;
  for (const Metric& metric : kMetrics) text += metric_text(metric, figures.values(metric.figure));
  text += metric_text({Figure::kGroupBytes, "group_log_bytes", "The largest logs.", "group"},
                      largest_groups(figures));
  text += fsync_text(figures);
  text += lags_text(figures);
  text += certificate_end_text(figures);
  text += damaged_groups_text(figures);
  text += refusals_text(figures);
  text += disk_work_text(figures);
  text += listeners_text(figures);
  text += tolerance_text(figures);
  text += metric_head("stage_duration_seconds", "histogram", "Time of each stage of a commit.");
  for (std::uint32_t stage = 0; stage < std::size(kTimedStages); ++stage) {
    text += histogram_text(figures, stage, "stage_duration_seconds",
                           fmt::format("stage=\"{}\"", kTimedStages[stage]), kSecondsBounds,
                           kNsInSecond);
  }
  text += metric_head("chunk_entries", "histogram", "Entries in a group commit.");
  text += histogram_text(figures, kChunkEntriesStage, "chunk_entries", "", kEntriesBounds, 1);
  text += metric_head("chunk_size_bytes", "histogram", "Size of a group commit.");
  text += histogram_text(figures, kChunkBytesStage, "chunk_size_bytes", "", kBytesBounds, 1);
  return text;
}

}  // namespace sluice
