#include "tests/sim/decay.h"

#include <algorithm>

#include "engine/storage/identity.h"
#include "engine/storage/index_files.h"
#include "segments/names.h"
#include "segments/summary_run.h"

namespace sluice::sim {
namespace {

std::string summary_path(const Node& node, ShardId shard, Epoch epoch) {
  return storage::index_directory(node.directory_of(shard)) + "/" + segments::summary_name(epoch);
}

shard::Shard* running_shard(const Node& node, ShardId id) {
  const bool runs = node.state() == Node::State::kUp && !node.replaced && !node.final;
  return runs && id.value() < node.shards().size() ? node.shards()[id.value()] : nullptr;
}

const group::Group* group_in(const shard::Shard& shard, GroupId id) {
  const auto groups = shard.groups().all();
  const auto found = std::ranges::find(groups, id, [](const auto& group) { return group->id; });
  return found != groups.end() ? found->get() : nullptr;
}

}  // namespace

std::vector<segments::GroupIndex::Entry> unfolded(Node& node, ShardId shard,
                                                  const segments::GroupIndex::Entry& run) {
  if (run.folded == 0) return {};
  const Disk& disk = *node.machine().disk;
  const std::string path = summary_path(node, shard, run.location.epoch);
  const std::uint64_t size = disk.size(path).value_or(0);
  if (size <= run.location.offset) return {};
  auto batches =
      segments::read_run(disk.peek(path, run.location.offset, size - run.location.offset), run);
  return batches ? std::move(batches->entries) : std::vector<segments::GroupIndex::Entry>{};
}

std::string Decay::strike(std::span<const std::unique_ptr<Node>> nodes) {
  const GroupId id(static_cast<std::uint32_t>(random_.below(groups_)));
  std::vector<const group::Group*> replicas;
  Index first, last(~std::uint64_t{0});
  for (const auto& node : nodes) {
    const shard::Shard* const running =
        running_shard(*node, ShardId(id.value() % node->shard_count()));
    const group::Group* const group = running != nullptr ? group_in(*running, id) : nullptr;
    if (group == nullptr) return {};
    replicas.push_back(group);
    first = std::max(first, group->index.first_index());
    last = std::min({last, group->raft.commit_index(), group->raft.durable_index()});
  }
  if (first > last) return {};
  const Index index(random_.between(first.value(), last.value()));
  const std::size_t victim = random_.below(nodes.size());
  Node& node = *nodes[victim];
  const ShardId shard(id.value() % node.shard_count());
  segments::GroupIndex::Entry batch = *replicas[victim]->index.find(index);
  for (const auto& each : unfolded(node, shard, batch))
    batch = each.first_index <= index ? each : batch;
  const Epoch epoch = batch.location.epoch;
  if (batch.folded != 0 || batch.header_checksum % nodes.size() != victim ||
      !running_shard(node, shard)->commit().log().segments().find(epoch)->summarized) {
    return {};
  }
  Disk& disk = *node.machine().disk;
  const Hit hit = hits_
                      .try_emplace({node.id(), node.stream_of(shard), epoch},
                                   random_.below(4) == 0 ? Hit::kSummary : Hit::kSegment)
                      .first->second;
  const std::string path = hit == Hit::kSummary
                               ? summary_path(node, shard, epoch)
                               : node.directory_of(shard) + "/" + segments::segment_name(epoch);
  const std::uint64_t offset =
      hit == Hit::kSummary ? random_.below(disk.size(path).value_or(1))
                           : batch.location.offset + random_.below(batch.location.size_bytes);
  disk.flip(path, offset);
  return node.name() + ": " + path + " at " + std::to_string(offset);
}

std::string Decay::still_in_use(std::span<const std::unique_ptr<Node>> nodes) const {
  for (const auto& [place, hit] : hits_) {
    const auto& [id, stream, epoch] = place;
    for (const auto& node : nodes) {
      const ShardId shard(stream.value() - node->stream_of(ShardId(0)).value());
      shard::Shard* const running = node->id() == id ? running_shard(*node, shard) : nullptr;
      if (hit == Hit::kSegment && running != nullptr &&
          running->commit().log().has_records(epoch)) {
        return node->name() + "'s " + segments::segment_name(epoch);
      }
    }
  }
  return {};
}

}  // namespace sluice::sim
