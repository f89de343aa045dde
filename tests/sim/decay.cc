#include "tests/sim/decay.h"

#include <algorithm>

#include "engine/storage/identity.h"
#include "engine/storage/index_files.h"
#include "segments/digest.h"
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

using Entry = segments::GroupIndex::Entry;

/// The last segment of the first digest that can have this one. 0: there is none.
Epoch digest_with(Node& node, ShardId shard, Epoch epoch) {
  const auto names = node.machine().disk->list(storage::index_directory(node.directory_of(shard)));
  Epoch found;
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    const Epoch last = segments::parse_digest_name(name).value_or(Epoch{});
    if (last >= epoch && (found == Epoch{} || last < found)) found = last;
  }
  return found;
}

std::string digest_path(const Node& node, ShardId shard, Epoch last) {
  return storage::index_directory(node.directory_of(shard)) + "/" + segments::digest_name(last);
}

std::vector<std::byte> from_offset(Node& node, const std::string& path, std::uint64_t offset) {
  const Disk& disk = *node.machine().disk;
  const std::uint64_t size = disk.size(path).value_or(0);
  return size > offset ? disk.peek(path, offset, size - offset) : std::vector<std::byte>{};
}

std::vector<Entry> runs_of(Node& node, ShardId shard, GroupId group, const Entry& span) {
  const Epoch last = digest_with(node, shard, span.last_epoch());
  const std::vector<std::byte> file = from_offset(node, digest_path(node, shard, last), 0);
  const auto digest =
      segments::read_digest(file, node.shards()[shard.value()]->commit().log().options(), last);
  const segments::DigestSlot* const slot = digest ? digest->table.find(group) : nullptr;
  if (slot == nullptr || slot->offset() > file.size()) return {};
  std::vector<Entry> entries;
  const auto runs = segments::read_span(std::span(file).subspan(slot->offset()), *slot, span);
  for (std::size_t i = 0; runs && i < runs->size(); ++i) entries.push_back((*runs)[i].entry);
  return entries;
}

std::vector<Entry> batches_of(Node& node, ShardId shard, const Entry& run) {
  auto batches = segments::read_run(
      from_offset(node, summary_path(node, shard, run.location.epoch), run.location.offset), run);
  return batches ? std::move(batches->entries) : std::vector<Entry>{};
}

}  // namespace

std::optional<Entry> find_batch(Node& node, const group::Group& group, Index index) {
  const ShardId shard(static_cast<std::uint32_t>(group.id.value() % node.shards().size()));
  const Entry* const found = group.index.find(index);
  if (found == nullptr) return std::nullopt;
  Entry entry = *found;
  while (entry.folded != 0) {
    const std::vector<Entry> parts =
        entry.spans ? runs_of(node, shard, group.id, entry) : batches_of(node, shard, entry);
    if (parts.empty()) return std::nullopt;
    for (const Entry& part : parts) entry = part.first_index <= index ? part : entry;
  }
  return entry;
}

std::string Decay::strike_digest(Node& node, ShardId shard, Epoch epoch) {
  const std::string path = digest_path(node, shard, digest_with(node, shard, epoch));
  Disk& disk = *node.machine().disk;
  const std::uint64_t size = disk.size(path).value_or(0);
  if (size == 0) return {};
  // Most of a small digest is its front, and a running node reads only the runs behind it.
  const std::uint64_t offset = size - 1 - random_.below(random_.coin() ? size : size / 4 + 1);
  disk.flip(path, offset);
  return node.name() + ": " + path + " at " + std::to_string(offset);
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
  if (const Entry& entry = *replicas[victim]->index.find(index); entry.spans && random_.coin()) {
    return strike_digest(node, shard, entry.last_epoch());
  }
  const auto found = find_batch(node, *replicas[victim], index);
  if (!found) return {};
  const Entry& batch = *found;
  const Epoch epoch = batch.location.epoch;
  if (batch.header_checksum % nodes.size() != victim ||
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
