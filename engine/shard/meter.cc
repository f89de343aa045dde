#include "engine/shard/meter.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <functional>
#include <set>
#include <vector>

#include "engine/access/node_access.h"
#include "engine/shard/cluster/arrival_watch.h"
#include "wire/fitness.h"

namespace sluice::shard {
namespace {

/// Size of the entries [from, end) of an index. A sample stands for them if they are many.
std::uint64_t sampled_bytes(const segments::GroupIndex& log, std::size_t from, std::size_t end) {
  constexpr std::size_t kSamplesMax = 32;
  if (from >= end) return 0;
  const std::size_t count = end - from;
  const std::size_t samples = std::min(count, kSamplesMax);
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < samples; ++i) {
    bytes += log.batch(from + i * count / samples).location.size_bytes;
  }
  return bytes * count / samples;
}

/// Size of the batches behind `held` up to `last`. Folded runs are much larger than single batches.
std::uint64_t log_bytes_between(const segments::GroupIndex& log, Index held, Index last) {
  const auto to = log.position_of(last);
  if (!to) return 0;
  const std::size_t from = log.position_of(held.next()).value_or(0);
  const std::size_t recent = std::clamp(log.recent_position(), from, *to + 1);
  const segments::GroupIndex::Entry& first = log.batch(from);
  if (from == recent || first.first_index > held) {
    return sampled_bytes(log, from, recent) + sampled_bytes(log, recent, *to + 1);
  }
  // A span can have gigabytes, of which the follower lacks only a part.
  return first.location.size_bytes * (first.last_index() - held) / first.entry_count +
         sampled_bytes(log, from + 1, recent) + sampled_bytes(log, recent, *to + 1);
}

/// Another member answers there. So the node is absent, and nobody refuses anybody.
bool has_lost_its_address(const Members& members, NodeId node) {
  const catalogue::Member* const own = members.catalogue()->find(node);
  return own != nullptr &&
         std::ranges::any_of(members.catalogue()->members, [&](const catalogue::Member& other) {
           return other.node != node && other.address == own->address &&
                  members.reaches_as_listed(other.node);
         });
}

}  // namespace

Figures Meter::read() {
  Figures figures;
  figures.add(Figure::kShards, 1);
  figures.add(Figure::kNode, parts_.options.identity.node.value());
  figures.add(Figure::kUptimeNs, parts_.io.now_ns() - start_ns_);
  figures.add(Figure::kStopping, parts_.options.node->vitals.is_asked_to_stop());
  if (parts_.options.node_figures) parts_.options.node_figures(figures);
  read_storage(figures);
  read_clients(figures);
  parts_.upkeep.read(figures);
  parts_.admission.read(figures);
  parts_.auto_membership.read(figures);
  figures.add(fitness_figure::kBehind, parts_.fitness.of_shard().is_behind);
  figures.add(fitness_figure::kNew, parts_.options.node->vitals.is_new());
  figures.add(fitness_figure::kHungNs, parts_.fitness.hung_ns());
  read_members(figures);
  read_groups(figures);
  read_placed_groups(figures);
  read_share(figures);
  read_tolerance(figures);
  read_conditions(figures);
  parts_.states.read(figures);
  read_lost_runs(figures);
  if (parts_.options.shard == ShardId(0)) {
    figures.set_listeners(parts_.options.node->listeners.reports().read(parts_.io.now_ns()));
    figures.add(Figure::kListeners, figures.listeners().size());
  }
  read_ns_ = parts_.io.now_ns();
  return figures;
}

void Meter::read_storage(Figures& figures) const {
  storage::GroupCommit& commit = parts_.commit;
  const storage::CommitCounters& counters = commit.counters();
  const segments::SpaceUse use = commit.log().space_use();
  figures.add(Figure::kChunksWritten, counters.chunks_written);
  figures.add(Figure::kBytesWritten, counters.bytes_written);
  figures.add(Figure::kFlushes, counters.flushes);
  figures.add(Figure::kFlushNs, counters.flush_ns);
  figures.add(Figure::kFsync, commit.fsync().to_setting());
  figures.add(Figure::kWriteNs, std::uint64_t{1'000} * commit.write_us());
  figures.add(Figure::kDiskFull, commit.full());
  if (!parts_.options.directory_path.empty()) {
    const std::uint32_t number = parts_.options.directory_number;
    figures.add(Figure::kDirectoryWriteNs, std::uint64_t{1'000} * commit.write_us(), number);
    figures.add(Figure::kDirectoryFull, commit.full(), number);
  }
  figures.add(Figure::kSegmentBytes, use.retained_bytes + use.prepared_bytes + use.reserve_bytes);
  figures.add(Figure::kMemoryBytes, commit.tail().bytes_used());
  for (std::uint32_t work = 0; work < kDiskWorkNames.size(); ++work) {
    const auto& of_work = commit.scheduler().counters(static_cast<DiskWork>(work));
    figures.add(disk_figure::kBytes, of_work.bytes, work);
    figures.add(disk_figure::kWaitNs, of_work.wait_ns, work);
  }
  for (const wire::StageBucket& bucket : commit.stages().buckets()) {
    figures.add(Figure::kStageCounts, bucket.count(),
                static_cast<std::uint32_t>(bucket.stage()) << 16 | bucket.bucket());
  }
}

void Meter::read_clients(Figures& figures) const {
  figures.add(Figure::kClients, parts_.connections.client_count());
  figures.add(Figure::kConnectionsMax, parts_.options.config.connections_max);
  figures.add(Figure::kMemoryBytes, parts_.requests.connections_memory_bytes);
  figures.add(Figure::kReads, parts_.requests.reads().answered());
  figures.add(Figure::kBytesRead, parts_.requests.reads().answered_bytes());
  const auto refusals = parts_.groups.refusals().by_code();
  for (std::uint32_t code = 1; code < refusals.size(); ++code) {
    if (refusals[code] != 0) figures.add(Figure::kRefusals, refusals[code], code);
  }
}

void Meter::read_members(Figures& figures) const {
  const Members& members = parts_.members;
  for (const auto& link : members.links().all()) {
    if (!link->is_first()) continue;
    const std::uint32_t peer = link->peer().value();
    figures.add(Figure::kPeerMissing, !members.links().is_up(link->peer()), peer);
    figures.add(Figure::kPeersRefused, !members.links().refusal(link->peer()).empty() &&
                                           !has_lost_its_address(members, link->peer()));
    for (const Figure lag : {Figure::kLagEntries, Figure::kLagBytes, Figure::kLagNs}) {
      figures.add(lag, 0, peer);
    }
  }
  const std::vector<NodeId>& voters = members.voters().voters;
  const auto reached = std::ranges::count_if(voters, [&](NodeId node) {
    return node == members.voters().self || members.links().is_up(node);
  });
  const bool removed = members.catalogue()->was_removed(parts_.options.identity.node);
  figures.add(Figure::kMajorityMissing, 2 * reached <= std::ssize(voters));
  figures.add(Figure::kRemoved, removed);
  figures.add(Figure::kOffsetsGroup, members.catalogue()->offsets_group.value());
  figures.add(Figure::kFounding, !members.takes_part() && !removed);
}

/// The states that the log has a warning for, and that no other figure shows.
void Meter::read_conditions(Figures& figures) const {
  const Config& config = parts_.options.config;
  figures.add(Figure::kDiskHung, parts_.disk_pace.is_hung());
  figures.add(Figure::kDiskSlow, parts_.disk_pace.is_slow() || parts_.slow_disk.is_slow());
  figures.add(Figure::kDescriptorsMissing,
              parts_.connections.lacks_descriptors() || parts_.commit.files().open_refused());
  figures.add(Figure::kSlotsMissing, !parts_.hellos.has_slot(parts_.connections));
  figures.add(Figure::kGroupsLimit, config.groups_max);
  figures.add(Figure::kGroupsMissing, parts_.members.lacks_room());
  figures.add(Figure::kGroupsCutShort, parts_.reporter.groups_with_possible_loss());
  figures.add(Figure::kClockErrorNs, static_cast<std::uint64_t>(std::abs(parts_.clock.error_ns())));
  const auto& protection = parts_.options.access.node;
  figures.add(Figure::kAccessProblem, protection && !protection->status().problem.empty());
  std::vector<NodeId> connected;
  for (const auto& link : parts_.members.links().all()) {
    if (link->is_first() && link->up()) connected.push_back(link->peer());
  }
  parts_.certificates.read(connected, parts_.members.voters().voters, figures);
}

/// Adds the runs and spans that cannot be unfolded, and that no repair has on its list. A span
/// counts as one batch for each of its runs.
void Meter::read_lost_runs(Figures& figures) const {
  storage::Obstacles& obstacles = parts_.commit.obstacles();
  bool has_any = false;
  obstacles.forget_lost([&](Epoch) {
    has_any = true;
    return false;  // it forgets none
  });
  if (!has_any) return;
  std::set<std::uint64_t> listed;  // checksums
  for (const auto& [place, damaged] : obstacles.damage())
    listed.insert(damaged.entry.header_checksum);
  for (const auto& group : parts_.groups.all()) {
    const segments::GroupIndex& log = group->index;
    const std::uint32_t id = group->id.value();
    for (std::size_t i = 0; i < log.recent_position(); ++i) {
      const segments::GroupIndex::Entry& run = log.batch(i);
      if (!obstacles.is_lost(run) || listed.contains(run.header_checksum)) continue;
      figures.add(Figure::kBatchesDamaged, run.folded);
      // No other member was asked for them, so one may have them.
      if (parts_.members.links().all().empty()) figures.add(Figure::kBatchesLost, run.folded);
      const std::uint64_t named = figures.of(Figure::kDamagedFirst, id);
      if (named == 0 && figures.values(Figure::kDamagedFirst).size() >= kLargestGroups) continue;
      const std::uint64_t first = std::max(run.first_index, log.first_index()).value();
      const std::uint64_t last = run.last_index().value();
      figures.set(Figure::kDamagedFirst, named == 0 ? first : std::min(named, first), id);
      figures.set(Figure::kDamagedLast, std::max(figures.of(Figure::kDamagedLast, id), last), id);
    }
  }
}

void Meter::read_groups(Figures& figures) {
  const Lags before = std::exchange(lags_, {});
  const group::Tally& tally = parts_.groups.reviewed_tally();
  const group::Tally::Totals& resting = tally.totals();
  const bool is_weak = parts_.commit.fsync().kind != FsyncPolicy::Kind::kAlways;
  std::uint64_t count = resting.groups, led = resting.led, at_rest = resting.groups;
  std::uint64_t bytes = resting.bytes, always = is_weak ? resting.demanding : resting.groups;
  std::uint64_t dormant = resting.dormant, leaderless = 0, behind = 0, uncommitted = 0,
                unproven = 0;
  std::vector<std::pair<std::uint64_t, GroupId>> sizes;
  for (const auto& [size, group] : tally.largest()) sizes.emplace_back(size, group->id);
  for (const group::Group* const group : tally.open_groups()) {
    if (group->deleted) continue;
    const raft::Raft& raft = group->raft;
    ++count;
    sizes.emplace_back(group->index.size_bytes(), group->id);
    bytes += group->index.size_bytes();
    always += !is_weak || raft.configuration().configuration.demand.any();
    // The report stands for a copy that has only begun.
    if (group->is_hidden && parts_.groups.whereabouts().reports.contains(group->id)) continue;
    at_rest += raft.at_rest();
    unproven += raft.unproven() && !raft.abstains();
    leaderless += !raft.is_available();
    dormant += raft.leader() == kNoNode && raft.is_available();
    behind += raft.leader() != kNoNode && lacks_committed(*group);
    if (raft.role() != raft::Role::kLeader) continue;
    ++led;
    uncommitted += raft.uncommitted_bytes();
    for (const auto& link : parts_.members.links().all()) {
      if (link->is_first()) read_lag(*group, link->peer(), before, figures);
    }
  }
  figures.add(Figure::kGroups, count);
  figures.add(Figure::kGroupsAlways, always);
  figures.add(Figure::kGroupsLed, led);
  figures.add(Figure::kGroupsLeaderless, leaderless);
  figures.add(Figure::kGroupsDormant, dormant);
  figures.add(Figure::kGroupsAtRest, at_rest);
  figures.add(Figure::kGroupsBehind, behind);
  const bool is_doubted = figures.of(Figure::kUnconfirmed) != 0 || parts_.admission.is_behind();
  figures.add(Figure::kGroupsUnproven, is_doubted ? 0 : unproven);  // not because of its power
  figures.add(Figure::kUncommittedBytes, uncommitted);
  figures.add(Figure::kLogBytes, bytes);
  const group::LogCounters& counters = parts_.groups.counters();
  figures.add(Figure::kEntriesAppended, counters.entries_appended);
  figures.add(Figure::kBatchesAppended, counters.batches_appended);
  figures.add(Figure::kElectionsWon, counters.elections_won);
  if (sizes.size() > kLargestGroups) {
    std::ranges::nth_element(sizes, sizes.begin() + kLargestGroups, std::greater<>());
    sizes.resize(kLargestGroups);
  }
  for (const auto& [size, id] : sizes) figures.add(Figure::kGroupBytes, size, id.value());
}

/// The log knows the times of few entries, and a copied entry has the time of its source. So the
/// earlier readings bound the age from both sides.
void Meter::read_lag(const group::Group& group, NodeId peer, const Lags& before, Figures& figures) {
  const raft::Progress* const progress = group.raft.progress(peer);
  if (progress == nullptr) return;
  // A newcomer is a move, and no follower that has fallen behind.
  const raft::Configuration& members = group.raft.configuration().configuration;
  if (members.is_placed() && !members.has_voter(peer)) return;
  const Index commit = group.raft.commit_index();
  Index held = progress->held_index();
  // Of a node that has not answered this leader, only the entries of its term are known to lack.
  if (held == Index{}) {
    held = group.raft.log().last_index_with_term_at_most(commit, group.raft.term().prev());
  }
  held = std::max(held, group.index.start().prev_index);
  if (held >= commit) return;
  const std::uint64_t now_ns = parts_.io.now_ns();
  const auto known = before.find({group.id, peer});
  Lag lag = known != before.end() ? known->second : Lag{commit, now_ns, read_ns_};
  if (lag.lacked <= held) lag = {commit, now_ns, lag.lacked_ns};
  lags_.emplace(std::pair(group.id, peer), lag);

  const std::uint64_t wall_ns = parts_.io.wall_ns();
  const std::uint64_t stamp_ns = group.index.times().latest_stamp_of(held.next(), wall_ns);
  const std::uint64_t age_ns =
      std::clamp(wall_ns - stamp_ns, now_ns - lag.lacked_ns, now_ns - lag.abreast_ns);
  figures.add(Figure::kLagEntries, commit - held, peer.value());
  figures.add(Figure::kLagBytes, log_bytes_between(group.index, held, commit), peer.value());
  figures.add(Figure::kLagNs, age_ns, peer.value());
}

}  // namespace sluice::shard
