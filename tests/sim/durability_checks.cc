#include "tests/sim/durability_checks.h"

#include <algorithm>
#include <cstring>

#include "engine/storage/identity_generated.h"
#include "tests/sim/member_checks.h"

namespace sluice::sim {
namespace {

bool has_weak_mark(const Disk& disk, const std::string& path) {
  constexpr std::uint8_t kRunsWeakly = 1 | 2;  // engine/storage/identity.fbs
  storage::Run mark;
  const auto bytes = disk.peek(path, 0, sizeof mark);
  if (bytes.size() != sizeof mark || !disk.is_durable(path, 0, sizeof mark)) return false;
  std::memcpy(&mark, bytes.data(), sizeof mark);
  return (mark.flags() & kRunsWeakly) == kRunsWeakly;
}

std::optional<std::uint64_t> fsync_of(const ClusterSettings& settings) {
  const auto found = settings.find(ClusterSetting::kFsync);
  return found == settings.end() ? std::nullopt : std::optional(found->second);
}

bool is_weak(shard::Shard& shard) {
  return shard.commit().fsync().kind != FsyncPolicy::Kind::kAlways;
}

}  // namespace

void DurabilityChecks::violated(const std::string& who, GroupId group, const std::string& what) {
  world_.report(who + " group " + std::to_string(group.value()) + ": " + what);
}

void DurabilityChecks::on_recovered(Node& node, shard::Shard& shard) {
  for (const auto& group : shard.groups().all())
    note_disk(node, *group, shard.commit().log().durable_seq());
}

void DurabilityChecks::on_gone(Node& node) {
  if (can_lose_entries(node)) left_in_memory_.insert(&node);
  streams_.erase(&node);
}

bool DurabilityChecks::can_lose_entries(const Node& node) const {
  const auto has_some = [](const auto& each) {
    return each.second.counted_seq > each.second.durable_seq;
  };
  const auto streams = streams_.find(&node);
  return left_in_memory_.contains(&node) ||
         (streams != streams_.end() && std::ranges::any_of(streams->second, has_some));
}

void DurabilityChecks::on_step(Node& node, shard::Shard& shard) {
  // A start syncs what the last process has left.
  if (node.state() == Node::State::kUp) left_in_memory_.erase(&node);
  Stream& was = streams_[&node][&shard];
  if (++was.steps == 1) {
    const auto id = std::ranges::find(node.shards(), &shard) - node.shards().begin();
    was.mark_path = node.directory_of(ShardId(static_cast<std::uint32_t>(id))) + "/run";
    was.is_weak = is_weak(shard);
  }
  const ChunkSeq durable_seq = shard.commit().log().durable_seq();
  for (const auto& group : shard.groups().all()) {
    if (durable_seq != was.durable_seq) note_disk(node, *group, durable_seq);
    note_catalogues(*group);
    if (group->raft.role() == raft::Role::kLeader)
      check_leader(node, *group, was.copies[group->id].last_index);
    check_count(node, shard, *group, was);
  }
  was.durable_seq = durable_seq;
  was.next_seq = shard.commit().next_seq();
  was.batches_appended = shard.groups().counters().batches_appended;
  was.is_weak = is_weak(shard);
  if (was.counted_seq > durable_seq && !has_weak_mark(*node.machine().disk, was.mark_path))
    world_.report(node.name() + " has acknowledged from memory, and no durable run mark says so");
}

void DurabilityChecks::note_disk(const Node& node, const group::Group& group,
                                 ChunkSeq durable_seq) {
  const segments::GroupIndex& index = group.index;
  LogStamp end{index.start().prev_term, index.start().prev_index};
  if (group.raft.durable_index() < end.index) return;
  for (std::size_t i = index.batch_count(); i > 0; --i) {
    const segments::GroupIndex::Entry& batch = index.batch(i - 1);
    if (!batch.moved && batch.location.seq > durable_seq) continue;
    end = {batch.term, batch.last_index()};
    break;
  }
  LogStamp& ever = logs_[group.id].on_disk[node.id()];
  ever = std::max(ever, end);
}

void DurabilityChecks::note_catalogues(const group::Group& group) {
  for (const auto& [index, catalogue] : group.catalogues) {
    policies_[catalogue->revision] = {fsync_of(catalogue->settings), fsync_of(catalogue->trial)};
    if (index > group.raft.commit_index() || catalogue->revision <= revision_) continue;
    revision_ = catalogue->revision;
    settings_ = catalogue->settings;
  }
}

/// Rules 1 and 2. A demand that arrives in this step binds from the next one on.
void DurabilityChecks::check_count(const Node& node, shard::Shard& shard, const group::Group& group,
                                   Stream& was) {
  Copy& copy = was.copies[group.id];
  const Index counted = group.raft.durable_index();
  if (copy.group != &group || copy.step + 1 != was.steps) {
    copy = {};
    copy.group = &group;
    copy.counted = counted;
  }
  const ChunkSeq durable_seq = shard.commit().log().durable_seq();
  if (counted > copy.counted) {
    const auto* const batch = group.index.find(counted);
    const ChunkSeq seq = batch != nullptr && !batch->moved ? batch->location.seq
                         : copy.starts                     ? copy.start_seq
                                                           : ChunkSeq{};
    const char* const why = !was.is_weak && !is_weak(shard)  ? "its policy is always"
                            : copy.demands                   ? "its log has a demand"
                            : durable_seq >= copy.needed_seq ? nullptr
                            : copy.starts                    ? "the start of its log is not durable"
                                                             : "the end of a demand is not durable";
    if (seq > durable_seq && why != nullptr) {
      violated(node.name(), group.id,
               "acknowledges " + std::to_string(counted.value()) + " from memory, though " + why);
    }
    was.counted_seq = std::max(was.counted_seq, seq);
  }
  const bool demands = group.raft.configuration().configuration.demand.any();
  // A log that has counted nothing yet looks the same after it has trimmed its own entries.
  const Index before_first = group.index.start().prev_index;
  const bool may_be_trim = copy.counted == Index{} && !copy.starts &&
                           (copy.last_index >= before_first ||
                            shard.groups().counters().batches_appended != was.batches_appended);
  const bool starts = counted == Index{} && before_first != Index{} && !may_be_trim;
  if (starts && !copy.starts) copy.needed_seq = copy.start_seq = was.next_seq;
  if (copy.demands && !demands) copy.needed_seq = was.next_seq;
  copy.step = was.steps;
  copy.counted = counted;
  copy.last_index = group.index.last_index();
  copy.demands = demands;
  copy.starts = starts;
}

/// Rule 3.
void DurabilityChecks::check_leader(const Node& node, const group::Group& group,
                                    Index log_end_before) {
  const raft::Raft& raft = group.raft;
  Log& log = logs_[group.id];
  if (raft.term() >= log.safe.term && raft.log().first_index() <= log.safe.index &&
      !raft.log().has(log.safe.index, log.safe.term)) {
    violated(node.name(), group.id,
             "leads without entry " + std::to_string(log.safe.index.value()) +
                 ", which was committed with a demand");
  }
  const LogStamp commit{raft.term(), raft.commit_index()};
  if (commit <= log.committed || !raft.log().has(commit.index, commit.term)) return;
  log.committed = commit;
  const auto& [at, configuration] = raft.committed_configuration();
  const bool demanded = log.demand.any();
  check_end(group.id, configuration.demand);
  if (configuration.demand.any()) {
    log.safe = commit;
  } else if (demanded && at >= raft.log().first_index()) {
    log.safe = {*raft.log().term_at(at), at};
  } else {
    return;
  }
  const auto problem = MemberChecks::on_committed(
      group, log_end_before, [&](NodeId voter) { return log.on_disk[voter] >= log.safe; });
  if (!problem.empty()) violated(node.name(), group.id, "has a demand, and " + problem);
}

/// Rule 4. `demand` is committed now.
void DurabilityChecks::check_end(GroupId group, raft::Demand demand) {
  Log& log = logs_[group];
  if (std::exchange(log.demand, demand).by_operator && !demand.by_operator) {
    log.ended = world_.now();
    if (!log.may_end) violated("the leader of", group, "ends a demand, and nobody has asked");
  }
  check_policy(group);
}

void DurabilityChecks::check_policy(GroupId group) {
  Log& log = logs_[group];
  if (log.demand.by_cluster || !log.confirmed) return;
  const std::uint64_t revision = *std::exchange(log.confirmed, std::nullopt);
  const auto first = policies_.lower_bound(revision);
  if (std::any_of(first, policies_.end(),
                  [&](const auto& at) { return at.second != first->second; }))
    return;
  violated("the leader of", group,
           "has no demand, though it was confirmed for the policy of revision " +
               std::to_string(revision));
}

void DurabilityChecks::confirm_demand(GroupId group, Time asked) {
  const Log& log = logs_[group];
  if (log.demand.by_operator || log.ended >= asked) return;
  violated("the leader of", group, "confirms a demand that is not committed");
}

void DurabilityChecks::confirm_policy(GroupId group, std::uint64_t revision) {
  logs_[group].confirmed = revision;
  check_policy(group);
}

}  // namespace sluice::sim
