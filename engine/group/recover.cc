#include "engine/group/recover.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/group/groups.h"
#include "engine/io/blocking.h"
#include "engine/io/buffer.h"
#include "engine/storage/disk_traits.h"
#include "engine/storage/manifest_file.h"
#include "segments/names.h"
#include "segments/replay.h"
#include "segments/shorten.h"
#include "wire/checksum.h"

namespace sluice::group {
namespace {

/// Of one read, and one at a time, so that the writes of others on the same disk pass between two
/// of them; large enough for a disk at the end of a network.
constexpr std::size_t kReadBytes = 1u << 20;

std::string failed(const std::string& what, int error) {
  return what + " failed: " + std::strerror(error);
}

/// Reads segment files, one at a time.
class SegmentReader {
 public:
  SegmentReader(io::Io& io, const segments::Options& options,
                const std::optional<segments::Manifest>& manifest,
                const std::function<bool()>& stopped, bool direct)
      : io_(io), options_(options), manifest_(manifest), stopped_(stopped), direct_(direct) {}

  /// Reads what counts of the file, and scans it. The header decides how much that is, so that a
  /// file that is something else costs nothing.
  std::expected<segments::SegmentScan, std::string> scan(const std::string& directory,
                                                         const std::string& name,
                                                         segments::Replay& replay) {
    const std::string path = directory + "/" + name;
    int error = 0;
    const auto size = io_.file_size(path.c_str(), error);
    if (!size && (error == EINVAL || error == EISDIR)) {
      return std::unexpected("the log in " + directory + " is damaged: " + name +
                             " is no regular file; move it away");
    }
    if (!size) return std::unexpected(failed("asking for the size of " + path, error));
    const auto handle = io::run_blocking(
        io_, [&](io::Completion& c) { io_.open(c, path.c_str(), {.direct = direct_}); });
    if (handle < 0) return std::unexpected(failed("opening " + path, -handle));
    const auto file = static_cast<io::Handle>(handle);
    auto got = read(file, std::min<std::uint64_t>(*size, segments::kBlockBytes), 0);
    if (got >= 0) {
      const std::uint64_t wanted = segments::bytes_to_scan(
          options_, manifest_, name, buffer_.span().first(static_cast<std::size_t>(got)), *size);
      got = read(file, wanted, static_cast<std::size_t>(got));
    }
    io_.close(file);
    if (got == -ECANCELED) return std::unexpected(kStoppedInStart);
    if (got < 0) return std::unexpected(failed("reading " + path, static_cast<int>(-got)));
    bytes_read_ += static_cast<std::uint64_t>(got);
    return segments::scan_segment(
        options_, name, std::span<const std::byte>(buffer_.span()).first(std::size_t(got)),
        [&](const segments::FoundChunk&, const segments::Record& record) { replay.add(record); },
        *size);
  }

  [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  /// Goes on at `filled`, a multiple of a block or the file's end. Returns how much is there now,
  /// or -errno.
  std::int64_t read(io::Handle file, std::uint64_t wanted, std::size_t filled) {
    const std::size_t rounded =
        (wanted + segments::kBlockBytes - 1) / segments::kBlockBytes * segments::kBlockBytes;
    if (buffer_.size_bytes() < rounded) {
      io::AlignedBuffer larger(rounded);
      std::ranges::copy(buffer_.span().first(filled), larger.span().begin());
      buffer_ = std::move(larger);
    }
    while (filled < wanted) {
      if (stopped_ && stopped_()) return -ECANCELED;
      const std::size_t piece = std::min(kReadBytes, rounded - filled);
      const auto got = io::run_blocking(io_, [&](io::Completion& c) {
        io_.read(c, file, buffer_.span().subspan(filled, piece), filled);
      });
      if (got < 0) return got;
      if (got == 0) break;
      filled += static_cast<std::size_t>(got);
    }
    return static_cast<std::int64_t>(std::min<std::uint64_t>(filled, wanted));
  }

  io::Io& io_;
  const segments::Options& options_;
  const std::optional<segments::Manifest>& manifest_;
  const std::function<bool()>& stopped_;
  bool direct_;
  io::AlignedBuffer buffer_;
  std::uint64_t bytes_read_ = 0;
};

/// What was trimmed away and is still to be remembered. False: the snapshot makes no sense.
bool restore_remembered(const segments::GroupState& state, RecoveredGroup& group) {
  const segments::TrimPoint& start = group.index.start();
  group.data_ends = DataEnds({start.prev_index, start.prev_term});
  if (state.producers.empty()) return true;
  std::vector<std::byte> all;
  for (const segments::SnapshotPiece& piece : state.producers) {
    group.producers_at.push_back(piece.location);
    all.insert(all.end(), piece.bytes.begin(), piece.bytes.end());
  }
  group.producers_checksum = checksum(all);
  auto found = decode_remembered(state.producers.back().bytes, group.producers);
  if (!found) return false;
  if (found->data_end) group.data_ends = DataEnds(*found->data_end);
  if (found->members.configuration) {
    group.configurations.push_back({start.prev_index, std::move(*found->members.configuration)});
  }
  group.deleted = found->members.deleted;
  group.retention = found->members.retention;
  group.has_state = found->members.has_state;
  if (found->members.catalogue != nullptr) {
    group.catalogues.push_back({start.prev_index, std::move(found->members.catalogue)});
  }
  return true;
}

/// Precondition: batch `i` is not of kind kData.
std::span<const std::byte> bytes_of(const segments::GroupState& state, const RecoveredGroup& group,
                                    std::size_t i) {
  return state.others.at(group.index.batch(i).first_index);
}

/// The members that a group's surviving batches name. False: one makes no sense.
bool replay_members(const segments::GroupState& state, RecoveredGroup& group) {
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    const segments::BatchFacts& batch = state.batches[i];
    const Index index = group.index.batch(i).last_index();
    if (batch.kind == BatchKind::kConfiguration) {
      auto found = decode_configuration(*BatchView::trusted(bytes_of(state, group, i)).begin());
      if (!found) return false;
      group.configurations.push_back({index, std::move(*found)});
    } else if (batch.kind == BatchKind::kCatalogue) {
      auto found = catalogue::decode(*BatchView::trusted(bytes_of(state, group, i)).begin());
      if (!found) return false;
      group.catalogues.push_back(
          {index, std::make_shared<const catalogue::Catalogue>(std::move(*found))});
    }
  }
  return true;
}

/// The producers' table and the trims of a group's surviving batches, in the order of the log. What
/// lies so far from its end that it can only be committed is remembered as a running node does.
void replay_batches(const segments::GroupState& state, std::uint64_t uncommitted_bytes_max,
                    RecoveredGroup& group) {
  std::uint64_t bytes_behind = 0;
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    bytes_behind += group.index.batch(i).location.size_bytes;
  }
  Index committed = group.index.start().prev_index;
  for (std::size_t i = 0; i < state.batches.size(); ++i) {
    const auto& entry = group.index.batch(i);
    const segments::BatchFacts& batch = state.batches[i];
    if (batch.kind == BatchKind::kTrim) {
      const BatchView trim = BatchView::trusted(bytes_of(state, group, i));
      group.pending_trims.push_back(
          {entry.last_index(), trim_target(trim), retention_of(trim), is_mark(trim)});
    }
    if (batch.producer != kNoProducer) {
      group.producers.add({.producer = {batch.producer, batch.epoch},
                           .kind = batch.kind,
                           .fence = batch.kind == BatchKind::kEpoch &&
                                    BatchView::trusted(bytes_of(state, group, i)).is_fence(),
                           .first_sequence = batch.first_sequence,
                           .first_index = entry.first_index,
                           .term = entry.term,
                           .count = entry.entry_count},
                          committed);
    }
    bytes_behind -= entry.location.size_bytes;
    if (bytes_behind > uncommitted_bytes_max) committed = entry.last_index();
  }
}

std::string damaged(const std::string& directory, const std::vector<segments::Damage>& damage) {
  std::string line = "the log in " + directory +
                     " is damaged, and the node will not guess: " + damage.front().what;
  if (damage.size() > 1) line += " (and " + std::to_string(damage.size() - 1) + " more)";
  return line + "; see 'sluice inspect'. Then " + storage::way_out_of_loss();
}

}  // namespace

raft::LogView RecoveredGroup::log_view() const {
  raft::LogView log(index.start().prev_index, index.start().prev_term);
  for (std::size_t i = 0; i < index.batch_count(); ++i) {
    log.append(index.batch(i).term, index.batch(i).entry_count);
  }
  return log;
}

std::expected<Recovered, std::string> recover(io::Io& io, const std::string& directory,
                                              const segments::Options& options,
                                              const GroupLimits& limits) {
  if (const auto result = storage::repair_manifest(io, directory, options); result < 0) {
    return std::unexpected(failed("repairing the manifest of " + directory, -result));
  }
  const auto manifest = storage::read_manifest(io, directory, options);
  if (!manifest) return std::unexpected(manifest.error());
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  if (!names && error == ENOENT) {
    return std::unexpected("the log in " + directory + " is missing; " +
                           storage::way_out_of_loss());
  }
  if (!names) return std::unexpected(failed("listing " + directory, error));

  Recovered recovered;
  storage::DiskTraits disk = storage::look_at_disk(io, directory, *names);
  recovered.direct = disk.direct;
  recovered.disk_warning = std::move(disk.warning);
  segments::Replay replay;
  std::vector<segments::SegmentScan> scans;
  std::vector<segments::OtherFile> others;
  SegmentReader reader(io, options, *manifest, limits.stopped, recovered.direct);
  for (const std::string& name : *names) {
    if (segments::parse_segment_name(name)) {
      auto scan = reader.scan(directory, name, replay);
      if (!scan) return std::unexpected(scan.error());
      scans.push_back(std::move(*scan));
    } else if (segments::parse_spare_name(name) || segments::parse_unfinished_spare_name(name)) {
      const std::string path = directory + "/" + name;
      const auto size = io.file_size(path.c_str(), error);
      if (!size && error == ENOENT) continue;  // the last unlink of a killed process came late
      if (!size) return std::unexpected(failed("asking for the size of " + path, error));
      others.push_back({name, *size});
    }
  }
  recovered.bytes_read = reader.bytes_read();

  auto verdict = segments::judge(options, std::move(scans), std::move(others), *manifest);
  if (!verdict) return std::unexpected(damaged(directory, verdict.error()));
  auto groups = replay.finish(*verdict);
  if (!groups) return std::unexpected(damaged(directory, groups.error()));
  if (limits.rewrites) segments::shorten(options, *verdict);

  for (auto& [id, state] : *groups) {
    RecoveredGroup group(limits.producers_max);
    group.hard_state = {state.hard_state.term, state.hard_state.vote};
    group.index = std::move(state.index);
    group.hard_state_at = state.hard_state_at.value_or(segments::Location{});
    group.trim_at = state.trim_at.value_or(segments::Location{});
    group.oldest_cut = state.oldest_cut;
    for (std::size_t i = 0; i < group.index.batch_count(); ++i) {
      recovered.batch_bytes_max =
          std::max(recovered.batch_bytes_max, group.index.batch(i).location.size_bytes);
    }
    if (!restore_remembered(state, group) || !replay_members(state, group)) {
      return std::unexpected("the log in " + directory + " is damaged: what it says of group " +
                             std::to_string(id.value()) + "'s producers or members makes no sense");
    }
    replay_batches(state, limits.uncommitted_bytes_max, group);
    recovered.groups.emplace(id, std::move(group));
    state.batches = {};  // their memory goes before the next group needs some
  }
  recovered.peers = replay.peers();
  recovered.deleted = replay.deleted();
  recovered.end = std::move(verdict->end);
  recovered.torn_tail = verdict->torn_tail;
  return recovered;
}

}  // namespace sluice::group
