#include "tools/node/inspect_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "wire/cluster_identity.h"

namespace sluice::tools {
namespace {

struct StartWords {
  std::string_view name, meaning;
};

/// By StartAction.
constexpr StartWords kStartWords[] = {
    {"serves", ""},
    {"discards", "no entry of a log is damaged; the node starts, and frees the damaged files"},
    {"repairs", "the node starts, and fetches the damaged entries from other nodes that have them"},
    {"cuts",
     "the damaged content is unknown; a start cuts the log there, and the node does not vote until "
     "the other nodes have given it the rest again"},
    {"refuses", "this node must not start from this directory"},
};

const StartWords& words_of(StartAction action) {
  return kStartWords[static_cast<std::size_t>(action)];
}

bool is_sound(const SegmentFacts& segment) {
  return segment.header == "ok" && segment.chunks_damaged == 0;
}

Json segment_json(const SegmentFacts& segment) {
  Json json;
  json["file"] = segment.name;
  json["epoch"] = segment.epoch.value();
  json["file_bytes"] = segment.file_bytes;
  json["used_bytes"] = segment.used_bytes;
  json["header"] = segment.header;
  json["chunks"] = segment.chunks;
  json["chunks_damaged"] = segment.chunks_damaged;
  json["first_live_chunk"] = segment.first_live.value();
  json["last_live_chunk"] = segment.last_live.value();
  json["torn_tail"] = segment.torn;
  json["checksums"] = is_sound(segment) ? "ok" : "damaged";
  return json;
}

Json group_json(const GroupFacts& group) {
  Json json;
  json["group"] = group.group.value();
  json["first_index"] = group.first_index.value();
  json["last_index"] = group.last_index.value();
  json["first_term"] = group.first_term.value();
  json["last_term"] = group.last_term.value();
  json["batches"] = group.batches;
  json["term"] = group.term.value();
  json["vote"] = group.vote.value();
  return json;
}

Json shard_json(const ShardFacts& shard) {
  Json json;
  json["shard"] = shard.shard.value();
  json["directory"] = shard.directory;
  json["segments"] = Json::array();
  for (const SegmentFacts& segment : shard.segments)
    json["segments"].push_back(segment_json(segment));
  json["groups"] = Json::array();
  for (const GroupFacts& group : shard.groups) json["groups"].push_back(group_json(group));
  json["peers"] = Json::array();
  for (const PeerFacts& peer : shard.peers) {
    Json one;
    one["node_id"] = peer.node.value();
    one["directory_id"] = storage::to_hex(peer.directory);
    json["peers"].push_back(one);
  }
  json["other_files"] = shard.spares;
  json["space"] = {{"retained_bytes", shard.space.retained_bytes},
                   {"prepared_bytes", shard.space.prepared_bytes},
                   {"reserve_bytes", shard.space.reserve_bytes}};
  json["last_chunk"] = shard.last_seq.value();
  json["durable_chunk"] = shard.durable_seq.value();
  json["torn_tail"] = shard.torn_tail;
  json["damage"] = shard.damage;
  json["start"] = words_of(shard.start).name;
  json["damaged_entries"] = Json::array();
  for (const DamagedEntries& entries : shard.damaged_entries) {
    Json& one = json["damaged_entries"].emplace_back();
    one["group"] = entries.group.value();
    one["first_index"] = entries.first.value();
    one["last_index"] = entries.last.value();
  }
  json["damaged_summaries"] = shard.damaged_summaries;
  json["lost_end"] = shard.lost_mark ? Json(*shard.lost_mark) : Json();
  json["cut_files"] = shard.cut_files;
  return json;
}

std::string shard_damage_text(const ShardFacts& shard) {
  std::string text;
  for (const std::string& name : shard.damaged_summaries)
    text += fmt::format("  index/{} is unusable: the node makes it again from its segment\n", name);
  if (shard.lost_mark) {
    text += fmt::format(
        "  LOST END: a start has cut the log ({} set aside), and the node does not vote until it "
        "has the rest again. The reason: {}\n",
        counted(shard.cut_files.size(), "file"), *shard.lost_mark);
  }
  for (const std::string& damage : shard.damage) text += fmt::format("  DAMAGE: {}\n", damage);
  for (const DamagedEntries& entries : shard.damaged_entries) {
    text += fmt::format("  DAMAGE: group {}, entries {} to {}\n", entries.group.value(),
                        entries.first.value(), entries.last.value());
  }
  return text;
}

std::string shard_text(const ShardFacts& shard) {
  std::string text = fmt::format(
      "shard {}: {} segments, {} other files, chunks up to {}, durable up "
      "to {} at least{}\n",
      shard.shard.value(), shard.segments.size(), shard.spares, shard.last_seq.value(),
      shard.durable_seq.value(), shard.torn_tail ? ", torn tail (no damage)" : "");
  text += fmt::format("  space: {} retained, {} prepared, {} reserve\n",
                      size_text(shard.space.retained_bytes), size_text(shard.space.prepared_bytes),
                      size_text(shard.space.reserve_bytes));
  for (const SegmentFacts& segment : shard.segments) {
    const std::string live =
        segment.first_live == ChunkSeq(0)
            ? "none live"
            : fmt::format("{} to {} live", segment.first_live.value(), segment.last_live.value());
    text +=
        fmt::format("  {}  epoch {}, {} of {} bytes, {} chunks, {}, checksums {}{}\n", segment.name,
                    segment.epoch.value(), segment.used_bytes, segment.file_bytes, segment.chunks,
                    live, is_sound(segment) ? "ok" : "DAMAGED", segment.torn ? ", torn tail" : "");
  }
  for (const GroupFacts& group : shard.groups)
    text += fmt::format(
        "  group {}: index {} to {} in {} batches of terms {} to {}; current term {}, vote {}\n",
        group.group.value(), group.first_index.value(), group.last_index.value(), group.batches,
        group.first_term.value(), group.last_term.value(), group.term.value(), group.vote.value());
  for (const PeerFacts& peer : shard.peers)
    text += fmt::format("  knows node {} with directory id {}\n", peer.node.value(),
                        storage::to_hex(peer.directory));
  return text + shard_damage_text(shard);
}

}  // namespace

bool DirectoryFacts::damaged() const {
  return !damage.empty() ||
         std::ranges::any_of(shards, [](const ShardFacts& shard) { return !shard.damage.empty(); });
}

bool DirectoryFacts::torn_tail() const {
  return std::ranges::any_of(shards, &ShardFacts::torn_tail);
}

Json inspect_json(const DirectoryFacts& facts) {
  Json json;
  json["path"] = facts.path;
  json["cluster"] = facts.identity.cluster_name;
  json["cluster_identity"] =
      facts.cluster_identity != 0 ? Json(cluster_identity_text(facts.cluster_identity)) : Json();
  json["node_id"] = facts.identity.node.value();
  json["directory_id"] = storage::to_hex(facts.identity.directory);
  json["torn_tail"] = facts.torn_tail();
  json["damaged"] = facts.damaged();
  json["damage"] = facts.damage;
  json["notes"] = facts.notes;
  json["shards"] = Json::array();
  for (const ShardFacts& shard : facts.shards) json["shards"].push_back(shard_json(shard));
  return json;
}

std::string inspect_text(const DirectoryFacts& facts) {
  std::string text =
      fmt::format("{}: node {} of cluster {}, directory id {}, {} shards\n", facts.path,
                  facts.identity.node.value(), facts.identity.cluster_name,
                  storage::to_hex(facts.identity.directory), facts.identity.shards);
  if (facts.cluster_identity != 0) {
    text += "the cluster has the identity " + cluster_identity_text(facts.cluster_identity) + "\n";
  }
  for (const ShardFacts& shard : facts.shards) text += shard_text(shard);
  for (const std::string& note : facts.notes) text += note + "\n";
  for (const std::string& damage : facts.damage) text += fmt::format("DAMAGE: {}\n", damage);
  if (!facts.damaged()) return text + "no damage\n";
  const StartAction worst = std::ranges::max_element(facts.shards, {}, &ShardFacts::start)->start;
  return text + fmt::format("DAMAGED: {}\n", words_of(worst).meaning);
}

}  // namespace sluice::tools
