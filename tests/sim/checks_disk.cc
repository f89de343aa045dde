// Checks: what a start finds, and what is durable.
#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/storage/identity.h"
#include "segments/chunk_check.h"
#include "segments/names.h"
#include "segments/segment_log.h"
#include "tests/sim/checks.h"
#include "tests/sim/decay.h"

namespace sluice::sim {

std::string Checks::file_of(const Node& node, ShardId shard, Epoch epoch) const {
  return node.directory_of(shard) + "/" + segments::SegmentLog::segment_name(epoch);
}

void Checks::on_recovered(Node& node, shard::Shard& shard) {
  if (checks_durability()) durability_.on_recovered(node, shard);
  for (const auto& group : shard.groups().all()) {
    if (is_passing(group->id)) continue;
    Seen& was = seen(node, group->id);
    note_new_copy(node, shard, *group, was);
    const Term term = group->raft.term();
    const auto vote = was.votes.find(term.value());
    // It knows that it has lost them: check_rejoin() sees to what it does then.
    was.awaits_term = group->raft.awaits_term_bound();
    was.has_lost |= was.awaits_term;
    if (was.awaits_term) was.acknowledged.on_loss();
    const bool may_doubt = node.has_had_old_copy || node.config().strict_start;
    if (was.awaits_term && !may_doubt && !node.machine().disk->has_failed_anywhere()) {
      violated(node, group->id, "gave up the end of its log, though durable records prove it");
    }
    if (was.awaits_term) {
      was.owed_index =
          std::max(was.owed_index, std::min(was.promise_index, shadow_.last_index(group->id)));
    }
    if (!group->raft.unproven() && !group->raft.is_below_floor() &&
        group->index.last_index() < was.owed_index && !node.replaced &&
        was.promise_index < was.owed_index) {
      violated(node, group->id,
               "has forgotten that it has lost the committed entry " + number(was.owed_index));
    }
    const NodeId voted = group->raft.hard_state().vote;
    const bool term_lost = !was.awaits_term && term < std::max(was.spoken_term, was.durable_term);
    const bool vote_lost = !was.awaits_term && vote != was.votes.end() && voted != vote->second &&
                           !(was.has_lost && voted == node.id());
    const auto kept = batch_at(*group, was.promise_index);
    const bool differs = group->index.last_index() < was.promise_index ||
                         (kept && kept->header_checksum != was.promise_checksum);
    // It lost power under a policy that does not wait for the disk, and knows: its vote proves
    // nothing until it has everything again.
    const bool excused = group->raft.unproven();
    if (differs && excused) {
      was.promise_index = Index{};
      was.promise_term = Term{};
    }
    const bool entries_lost = differs && !excused;
    // On an empty disk nothing is left of what it promised. The others know, and refuse it.
    if (!node.replaced && (term_lost || vote_lost || entries_lost)) {
      // What a durable mark covers must be missed when it is damaged, and is never cut (S28); but
      // the mark may be damaged as well, or was misread with what it covers.
      const ShardId id = shard_of(group->id, node.shards().size());
      const bool marked = entries_lost && !node.has_misread() &&
                          was.promise_seq <= shard_seen(node, id).marked &&
                          has_mark_on_disk(node, shard, id, was.promise_seq);
      if (node.machine().disk->has_lied() && marked) {
        violated(node, group->id,
                 "cut its log at " + number(group->index.last_index()) +
                     " though a durable mark covers " + number(was.promise_index) + " (S28)");
      }
      if (node.machine().disk->only_tampered()) {
        violated(node, group->id,
                 "came back with a log up to " + number(group->index.last_index()) + " in term " +
                     number(term) + ", though files were missing or cut (S78, S102)");
      }
      if (node.machine().disk->has_lied()) {
        // Nobody could tell: to let it speak on would be more than one failure.
        node.final = true;
        world_.trace(node.name(), "lost what it promised, because its disk lied: stays down");
        world_.after(0, [&node] { node.kill(); });
        return;
      }
      if (term_lost) {
        violated(node, group->id,
                 "came back in term " + number(term) + " but has spoken in term " +
                     number(was.spoken_term) + ", and term " + number(was.durable_term) +
                     " was durable (S3)");
      }
      if (vote_lost) {
        violated(node, group->id,
                 "came back without its vote for node " + number(vote->second) + " in term " +
                     number(term) + " (S3)");
      }
      if (entries_lost) {
        violated(node, group->id,
                 "came back with a log up to " + number(group->index.last_index()) +
                     " but has acknowledged " + number(was.promise_index) + " (S31)");
      }
    }
    was.term = was.durable_term = term;
    was.commit = Index{};
    was.last_checksum = 0;
    was.last_index = Index{};
    was.led = false;
    was.state_seq = ChunkSeq{};
    // A start that writes the newest chunks again gives their numbers anew.
    was.promise_seq = kept && !differs ? kept->location.seq : ChunkSeq{};
    check_new_batches(node, *group, was);
  }
  const auto& groups = shard.groups().all();
  if (!groups.empty()) {
    const ShardId id = shard_of(groups.front()->id, node.shards().size());
    shard_seen(node, id).marked = shard.commit().log().marked_seq();
    shard_seen(node, id).keeps_cut_files = shard.rejoins() && has_cut_files(node, id);
  }
}

bool Checks::has_cut_files(Node& node, ShardId id) {
  return node.machine().disk->size(node.directory_of(id) + "/manifest.cut").has_value();
}

/// They may be the only copy until the node has caught up. Only a full disk lets them go earlier.
void Checks::check_cut_files(Node& node, shard::Shard& shard, ShardId id) {
  bool& keeps = shard_seen(node, id).keeps_cut_files;
  keeps = keeps && !shard.commit().full() &&
          std::ranges::any_of(shard.groups().all(),
                              [](const auto& group) { return group->raft.abstains(); });
  if (!keeps || has_cut_files(node, id)) return;
  world_.report(node.name() + " has deleted what it set aside, before it has caught up");
}

/// The bytes of a batch, from whoever has them: in memory (a quorum without the leader may commit
/// before the leader's own write has begun) or on a disk, if that tells the truth.
std::vector<std::byte> Checks::bytes_of(GroupId group, const segments::GroupIndex::Entry& entry) {
  for (Node* node : nodes_) {
    if (node->shards().empty()) continue;
    shard::Shard* shard = node->shards()[group.value() % node->shards().size()];
    if (shard == nullptr) continue;
    for (const auto& other : shard->groups().all()) {
      if (other->id != group) continue;
      const auto here = find_batch(*node, *other, entry.first_index);
      if (!here || here->header_checksum != entry.header_checksum) continue;
      const ShardId id = shard_of(group, node->shards().size());
      const auto in_memory = shard->commit().tail().find(here->location);
      if (!in_memory.empty()) return {in_memory.begin(), in_memory.end()};
      auto bytes = node->machine().disk->peek(file_of(*node, id, here->location.epoch),
                                              here->location.offset, here->location.size_bytes);
      const auto batch = BatchView::parse_sealed(bytes, node->config().batch_bytes_max);
      if (batch && batch->header_checksum() == entry.header_checksum) return bytes;
    }
  }
  return {};
}

/// Every batch and hard state of chunks that the node believes durable is so in the disk model.
void Checks::check_durable(Node& node, shard::Shard& shard) {
  const auto groups = shard.groups().all();
  if (groups.empty()) return;
  const ShardId id = shard_of(groups.front()->id, node.shards().size());
  ShardSeen& was = shard_seen(node, id);
  const ChunkSeq durable = shard.commit().log().durable_seq();
  if (durable <= was.verified) return;
  const Disk& disk = *node.machine().disk;
  if (!disk.has_lied()) {
    const auto check = [&](const segments::Location& at, GroupId group, const char* what) {
      if (at.seq <= was.verified || at.seq > durable) return;
      if (disk.is_durable(file_of(node, id, at.epoch), at.offset, at.size_bytes)) return;
      violated(node, group,
               std::string("counts a ") + what + " in chunk " + number(at.seq) +
                   " as durable that a power failure would take");
    };
    for (const auto& group : groups) {
      for (std::size_t i = group->index.batch_count(); i > 0; --i) {
        const auto& at = group->index.batch(i - 1).location;
        if (at.seq <= was.verified && !group->index.batch(i - 1).moved) break;
        check(at, group->id, "batch");
      }
      if (group->hard_state_at.seq != ChunkSeq{}) check(group->hard_state_at, group->id, "vote");
    }
  }
  was.verified = durable;
  const auto& log = shard.commit().log();
  if (durable == log.last_seq()) was.marked = std::max(was.marked, log.marked_seq());
}

/// Does a chunk that an earlier start wrote, and that is where it belongs, say that chunk `seq` was
/// durable? (Every start begins a segment of its own.)
bool Checks::has_mark_on_disk(Node& node, shard::Shard& shard, ShardId id, ChunkSeq seq) const {
  const Disk& disk = *node.machine().disk;
  std::vector<std::string> names;
  for (Epoch epoch(1); epoch <= newest_epoch(node, id); epoch = epoch.next()) {
    if (disk.size(file_of(node, id, epoch))) names.push_back(file_of(node, id, epoch));
  }
  if (!names.empty()) names.pop_back();
  return std::ranges::any_of(names, [&](const std::string& path) {
    const std::size_t size = *disk.size(path);
    const auto bytes = disk.peek(path, 0, size);
    std::vector<std::uint64_t> aligned((size + 7) / 8);
    std::memcpy(aligned.data(), bytes.data(), bytes.size());
    const auto epoch = segments::parse_segment_name(path.substr(path.rfind('/') + 1));
    const segments::SegmentBytes segment{*epoch, std::as_bytes(std::span(aligned)).first(size)};
    // Not as recovery reads it: at every place where a chunk may begin.
    for (std::uint64_t at = segments::kBlockBytes; at < size; at += segments::kBlockBytes) {
      const auto chunk = segments::find_chunk(shard.commit().log().options(), segment, at);
      if (chunk && chunk->durable_seq >= seq) return true;
    }
    return false;
  });
}

/// Of the names in the shard's directory.
Epoch Checks::newest_epoch(Node& node, ShardId id) {
  Epoch newest;
  const std::string directory = node.directory_of(id);
  for (const std::string& name :
       node.machine().disk->list(directory).value_or(std::vector<std::string>{})) {
    if (const auto epoch = segments::parse_segment_name(name)) newest = std::max(newest, *epoch);
  }
  return newest;
}

bool Checks::has_marks(const Node& node) const {
  for (shard::Shard* shard : node.shards()) {
    // Without syncs nothing is known to be durable, so nothing can be marked.
    if (shard == nullptr || shard->commit().fsync().kind == FsyncPolicy::Kind::kNever) continue;
    ChunkSeq last;
    for (const auto& group : shard->groups().all()) {
      if (group->index.batch_count() == 0) continue;
      last = std::max(last, group->index.batch(group->index.batch_count() - 1).location.seq);
    }
    if (shard->commit().log().marked_seq() < last) return false;
  }
  return true;
}

bool Checks::holds_durably(Node& node, GroupId group, const segments::GroupIndex::Entry& entry) {
  const Seen& was = seen(node, group);
  const bool promised = was.promise_index >= entry.last_index() && was.promise_term >= entry.term;
  if (promised || node.shards().empty()) return promised;
  shard::Shard* shard = node.shards()[group.value() % node.shards().size()];
  if (shard == nullptr) return false;
  for (const auto& other : shard->groups().all()) {
    if (other->id != group) continue;
    const auto here = batch_at(*other, entry.first_index);
    return here && here->header_checksum == entry.header_checksum &&
           (here->moved ||
            here->location.seq <= shard_seen(node, shard_of(group, node.shards().size())).verified);
  }
  return false;
}

void Checks::check_quorum(Node& node, const group::Group& group,
                          const segments::GroupIndex::Entry& entry, Index log_end_before) {
  std::set<NodeId> holders;
  for (Node* other : nodes_) {
    // Its acknowledgement was true when it left. A leader cannot know of the damage since.
    const bool lost_since =
        seen(*other, group.id).acknowledged.precede_a_loss(group.raft.term(), entry.last_index());
    if (other->unproven() || lost_since || holds_durably(*other, group.id, entry)) {
      holders.insert(other->id());
    }
  }
  const auto problem = MemberChecks::on_committed(
      group, log_end_before, [&](NodeId voter) { return holders.contains(voter); });
  if (!problem.empty()) violated(node, group.id, number(entry.first_index) + ": " + problem);
}

}  // namespace sluice::sim
