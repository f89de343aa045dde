#include "tools/node/inspect_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/stored_copies.h"
#include "engine/io/make_io.h"
#include "engine/storage/identity.h"
#include "engine/storage/index_files.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "segments/names.h"
#include "segments/recovery.h"
#include "segments/replay.h"
#include "tools/cli/errors.h"
#include "tools/node/inspect_files.h"
#include "tools/node/inspect_start.h"
#include "wire/checksum.h"

namespace sluice::tools {
namespace {

namespace fs = std::filesystem;

/// A whole file in memory, as it lies on disk. What is not looked at is not read.
class MappedFile {
 public:
  /// Precondition: a regular file, which the caller has seen.
  explicit MappedFile(const fs::path& path) {
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat info{};
    if (file >= 0 && ::fstat(file, &info) == 0) size_ = static_cast<std::size_t>(info.st_size);
    if (file >= 0 && size_ > 0) {
      void* const data = ::mmap(nullptr, size_, PROT_READ, MAP_PRIVATE, file, 0);
      data_ = data == MAP_FAILED ? nullptr : data;
    }
    const int error = errno;
    if (file >= 0) ::close(file);
    if (file < 0 || (size_ > 0 && data_ == nullptr))
      throw Failure(fmt::format("cannot read {}: {}", path.string(), std::strerror(error)));
  }
  ~MappedFile() {
    if (data_ != nullptr) ::munmap(data_, size_);
  }
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;
  [[nodiscard]] std::span<const std::byte> bytes() const {
    return {static_cast<const std::byte*>(data_), size_};
  }

 private:
  void* data_ = nullptr;
  std::size_t size_ = 0;
};

SegmentFacts facts_of(const segments::SegmentScan& scan) {
  SegmentFacts facts;
  facts.name = scan.name;
  facts.epoch = scan.epoch;
  facts.file_bytes = scan.file_bytes;
  facts.used_bytes = scan.end_offset;
  facts.header = scan.header == Errc::kOk ? "ok" : code_name(scan.header);
  facts.chunks = scan.chunks.size();
  facts.chunks_damaged = static_cast<std::uint64_t>(
      std::ranges::count(scan.chunks, false, &segments::FoundChunk::valid));
  facts.torn = scan.dirty_end;
  return facts;
}

GroupFacts facts_of(GroupId group, const segments::GroupState& state) {
  const segments::GroupIndex& index = state.index;
  GroupFacts facts;
  facts.group = group;
  facts.first_index = index.first_index();
  facts.last_index = index.last_index();
  facts.batches = index.batch_count();
  if (facts.batches > 0) {
    facts.first_term = index.batch(0).term;
    facts.last_term = index.last_term();
  }
  facts.term = state.hard_state.term;
  facts.vote = state.hard_state.vote;
  return facts;
}

/// Adds the findings of judge() and of the replay.
void conclude(const segments::Options& options, std::vector<segments::SegmentScan> scans,
              std::vector<segments::OtherFile> others,
              const std::optional<segments::Manifest>& manifest, segments::Replay& replay,
              ShardFacts& facts) {
  const auto note = [&](const std::vector<segments::Damage>& damage) {
    for (const segments::Damage& one : damage) facts.damage.push_back(one.what);
  };
  auto verdict = segments::judge(options, std::move(scans), std::move(others), manifest);
  if (!verdict) return note(verdict.error());
  facts.torn_tail = verdict->torn_tail;
  facts.last_seq = verdict->end.last_seq;
  facts.durable_seq = verdict->durable_seq;
  for (const segments::Verdict::Live& live : verdict->live) {
    const auto segment = std::ranges::find(facts.segments, live.epoch, &SegmentFacts::epoch);
    if (segment == facts.segments.end() || live.first > live.last) continue;
    segment->first_live = live.first;
    segment->last_live = live.last;
  }
  const auto groups = replay.finish(*verdict);
  if (!groups) return note(groups.error());
  for (const auto& [group, state] : *groups) facts.groups.push_back(facts_of(group, state));
  for (const auto& [node, peer] : replay.peers()) facts.peers.push_back({node, peer.directory});
}

/// As a start decides it (engine/shard/shard_open.cc).
bool can_rejoin(const NodeFiles& files) {
  return files.members && files.members->with(catalogue::State::kVoter).size() >= 3;
}

/// A node stores the number of groups before it writes a new group.
void check_group_count(const NodeFiles& files, DirectoryFacts& facts) {
  for (const ShardFacts& shard : facts.shards) {
    if (!files.members || shard.groups.empty()) continue;
    const std::uint32_t last = shard.groups.back().group.value();
    if (last < std::max(files.groups, 1u)) continue;
    return facts.damage.push_back(fmt::format(
        "{}/members is older than the log, which has group {}; delete it, and start this node once "
        "with --join and the address of another one",
        facts.path, last));
  }
}

ShardFacts inspect_shard(io::Io& io, const std::string& data_dir,
                         const storage::OpenDirectory& opened, const NodeFiles& files,
                         ShardId shard) {
  const storage::DirectoryIdentity& identity = opened.identity;
  ShardFacts facts;
  facts.shard = shard;
  segments::Options options;
  options.cluster = cluster_id_of(identity.cluster_name);
  options.directory = identity.directory;
  options.shard = identity.stream_of(shard);

  const std::string directory = storage::shard_directory(data_dir, options.shard);
  facts.directory = fs::path(directory).filename();
  if (storage::has_lost_mark(io, directory))
    facts.lost_mark = storage::read_lost_mark(io, directory).reason;
  std::optional<segments::Manifest> manifest;
  if (opened.has_manifests) {
    auto read = storage::read_manifest(io, directory, options);
    if (read) {
      manifest = *read;
    } else {
      facts.damage.push_back(read.error());
    }
  }
  std::vector<std::string> names;
  std::vector<fs::path> segment_paths;
  std::vector<segments::OtherFile> others;
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(directory, error)) {
    std::error_code ignored;
    const std::string name = entry.path().filename();
    names.push_back(name);
    if (segments::parse_segment_name(name)) {
      if (entry.is_regular_file(ignored)) {
        segment_paths.push_back(entry.path());
      } else {
        facts.damage.push_back(name + ": it is no regular file; move it away");
      }
    } else if (!storage::cut_files_in({name}).empty()) {
      facts.cut_files.push_back(name);
    } else if (entry.path() != storage::index_directory(directory)) {
      others.push_back({name, entry.is_regular_file(ignored) ? entry.file_size(ignored) : 0});
    }
  }
  if (error) {
    facts.damage.push_back(fmt::format("{} cannot be read: {}", directory, error.message()));
    return facts;
  }
  const storage::LostMark mark = storage::read_lost_mark(io, directory);
  if (mark.reason.empty() && storage::has_lost_mark(io, directory)) {
    facts.damage.push_back(storage::lost_mark_path(directory) + " is empty or cannot be read");
  }
  if (mark.goes_alone) {
    facts.damage.emplace_back("'sluice recover' or 'sluice salvage' did not finish; run it again");
  }
  const auto copies = group::read_copies(io, directory);
  if (!copies) facts.damage.push_back(copies.error());
  const bool is_refused = !facts.damage.empty();
  std::ranges::sort(segment_paths);
  std::ranges::sort(facts.cut_files);
  facts.spares = others.size();
  for (const segments::OtherFile& other : others) {
    if (segments::parse_spare_name(other.name)) facts.space.reserve_bytes += other.size_bytes;
  }
  segments::Replay replay;
  if (copies) replay.leave_out(placement::void_records(copies->lines));
  std::vector<segments::SegmentScan> scans;
  for (const fs::path& path : segment_paths) {
    const MappedFile file(path);
    const std::uint64_t wanted = segments::bytes_to_scan(
        options, manifest, path.filename().string(), file.bytes(), file.bytes().size());
    scans.push_back(segments::scan_segment(
        options, path.filename(), file.bytes().first(wanted),
        [&](const segments::FoundChunk&, const segments::Record& record) { replay.add(record); },
        file.bytes().size()));
    facts.segments.push_back(facts_of(scans.back()));
    const SegmentFacts& segment = facts.segments.back();
    (segment.chunks > 0 ? facts.space.retained_bytes : facts.space.prepared_bytes) +=
        segment.file_bytes;
  }
  conclude(options, scans, std::move(others), manifest, replay, facts);
  if (is_refused) return facts;
  foresee_start(io, {directory, names, options, manifest, scans, can_rejoin(files)}, facts);
  return facts;
}

}  // namespace

DirectoryFacts inspect_directory(const std::string& path) {
  int error = 0;
  Result<std::unique_ptr<io::Io>> ring = io::make_io({}, error);
  if (!ring) throw Failure(io::explain_io_error(error));
  // The lock is held until everything was read: a node that starts meanwhile is refused.
  const auto opened = storage::open_directory_read_only(**ring, path);
  if (!opened) throw Failure(opened.error());
  DirectoryFacts facts;
  facts.path = path;
  facts.identity = opened->identity;
  const NodeFiles files = check_node_files(**ring, path, facts.identity);
  facts.damage = files.damage;
  facts.notes = files.notes;
  facts.cluster_identity = files.cluster_identity;
  for (std::uint32_t shard = 0; shard < facts.identity.shards; ++shard)
    facts.shards.push_back(inspect_shard(**ring, path, *opened, files, ShardId(shard)));
  check_group_count(files, facts);
  if (!facts.damage.empty()) {
    for (ShardFacts& shard : facts.shards) shard.start = StartAction::kRefuses;
  }
  if (opened->lock != io::Handle::kNone) (*ring)->close(opened->lock);
  return facts;
}

}  // namespace sluice::tools
