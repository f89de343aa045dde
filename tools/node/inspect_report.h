// The findings of `sluice inspect`, and their text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/storage/identity.h"
#include "segments/segment_log.h"
#include "tools/cli/json_fwd.h"
#include "wire/ids.h"

namespace sluice::tools {

struct SegmentFacts {
  std::string name;
  Epoch epoch;
  std::uint64_t file_bytes = 0;
  std::uint64_t used_bytes = 0;      // header and contiguous valid chunks
  std::string header;                // "ok", or why it is not valid
  std::uint64_t chunks = 0;          // with a valid header
  std::uint64_t chunks_damaged = 0;  // of these, with a record that is not right
  ChunkSeq first_live, last_live;    // 0, 0: none
  bool torn = false;                 // a chunk was begun behind the last one and is not whole
};

struct GroupFacts {
  GroupId group;
  Index first_index, last_index;
  Term first_term, last_term;  // of its batches; 0 if it has none
  std::uint64_t batches = 0;
  Term term;  // hard state
  NodeId vote;
};

/// Which data directory a peer has, as this node remembers it.
struct PeerFacts {
  NodeId node;
  DirectoryId directory;
};

struct DamagedEntries {
  GroupId group;
  Index first, last;
};

/// What a start does about the damage in a shard. A later value is worse.
enum class StartAction : std::uint8_t {
  kServes,    // there is none
  kDiscards,  // it lies in no entry of a log
  kRepairs,   // the entries are known, and other nodes can have them
  kCuts,      // its content is unknown
  kRefuses,
};

struct ShardFacts {
  ShardId shard;
  std::string directory;               // its name in the data directory
  std::vector<SegmentFacts> segments;  // by epoch
  std::vector<GroupFacts> groups;      // by group
  std::vector<PeerFacts> peers;        // by node
  std::uint64_t spares = 0;            // other files: spares, unfinished ones, strangers
  segments::SpaceUse space;
  ChunkSeq last_seq, durable_seq;
  bool torn_tail = false;
  std::vector<std::string> damage;
  StartAction start = StartAction::kRefuses;
  std::vector<DamagedEntries> damaged_entries;  // by group and index; with kRepairs
  std::vector<std::string> damaged_summaries;   // no damage of the log
  std::optional<std::string> lost_mark;         // its text (engine/storage/lost_end.h)
  std::vector<std::string> cut_files;
};

struct DirectoryFacts {
  std::string path;
  storage::DirectoryIdentity identity;
  std::uint64_t cluster_identity = 0;  // 0: not known
  std::vector<ShardFacts> shards;
  std::vector<std::string> damage, notes;  // of the files outside the logs (inspect_files.h)

  [[nodiscard]] bool damaged() const;
  [[nodiscard]] bool torn_tail() const;
};

[[nodiscard]] Json inspect_json(const DirectoryFacts& facts);
[[nodiscard]] std::string inspect_text(const DirectoryFacts& facts);

}  // namespace sluice::tools
