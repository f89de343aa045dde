#include "engine/node/reshard.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "engine/group/recover.h"
#include "engine/group/stream_writer.h"
#include "engine/io/blocking.h"
#include "engine/storage/last_writes.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/other_streams.h"
#include "engine/storage/record_reader.h"
#include "engine/storage/run_mark.h"
#include "engine/storage/run_search.h"
#include "segments/names.h"
#include "wire/checksum.h"

namespace sluice::shard {
namespace {

using segments::DeletedPage;
using Entry = segments::GroupIndex::Entry;

std::string megabytes(std::uint64_t bytes) {
  return std::to_string((bytes + 999'999) / 1'000'000) + " MB";
}

/// Each step returns what is wrong, or nothing.
class Resharding {
 public:
  Resharding(io::Io& io, const ShardOptions& options, std::uint32_t first_stream)
      : io_(io), config_(options.config), old_(options), new_(options) {
    new_.identity.shards = config_.shards;
    new_.identity.first_stream = first_stream;
  }

  [[nodiscard]] const storage::DirectoryIdentity& identity() const { return new_.identity; }

  std::string read() {
    for (std::uint32_t shard = 0; shard < old_.identity.shards; ++shard) {
      old_.shard = ShardId(shard);
      if (auto why = read_stream(); !why.empty()) return why;
    }
    return {};
  }

  /// What can be refused before anything is copied.
  std::string check(std::optional<std::uint64_t> free_bytes) {
    std::vector<std::uint32_t> counts(config_.shards);
    const bool has_pages = has_all(old_.node->active_features, kGroupConfig);
    for (std::uint32_t id = 0; !has_pages && id < config_.groups; ++id) {
      if (segments::is_among(deleted_, GroupId(id))) continue;
      if (++counts[id % config_.shards] > kGroupsPerShardMax) {
        return "a thread would have more than " + std::to_string(kGroupsPerShardMax) + " groups";
      }
    }
    const segments::Options files = segment_options(new_);
    const std::uint64_t needed =
        live_bytes_ + config_.shards * (files.reserve_segments + 1) * files.segment_bytes;
    if (free_bytes && *free_bytes < needed) {
      return "the copy of the logs needs " + megabytes(needed) + " of space, and the disk has " +
             megabytes(*free_bytes);
    }
    return {};
  }

  void announce() const {
    if (!old_.on_notice) return;
    Notice notice(Notice::Level::kInfo, "resharding",
                  "changes from " + std::to_string(old_.identity.shards) + " to " +
                      std::to_string(config_.shards) + " threads: copies " +
                      megabytes(live_bytes_) + " of logs");
    notice.numbers = {
        {"from", old_.identity.shards}, {"to", config_.shards}, {"bytes", live_bytes_}};
    old_.on_notice(notice);
  }

  std::string copy() {
    std::string why = make_streams();
    for (std::uint32_t shard = 0; shard < sources_.size() && why.empty(); ++shard) {
      old_.shard = ShardId(shard);
      why = copy_stream(std::exchange(sources_[shard], {}));
    }
    for (std::uint32_t shard = 0; shard < writers_.size() && why.empty(); ++shard) {
      why = finish_stream(ShardId(shard));
    }
    for (group::StreamWriter& writer : writers_) writer.end();
    writers_.clear();
    return why;
  }

 private:
  [[nodiscard]] bool is_stopped() const { return config_.start_stopped && config_.start_stopped(); }
  [[nodiscard]] group::StreamWriter& writer_of(GroupId id) {
    return writers_[id.value() % writers_.size()];
  }

  std::string read_stream() {
    const std::string directory = directory_of(old_);
    if (auto why = storage::wait_for_last_writes(io_, directory, config_.start_stopped);
        !why.empty()) {
      return why;
    }
    if (storage::has_lost_mark(io_, directory)) return "the node has to rejoin first";
    // The tables of producers are not used: the next start makes them from the copy.
    auto found = group::recover(io_, directory, segment_options(old_),
                                {.producers_max = producers_max(old_),
                                 .keeps_index = true,
                                 .stopped = config_.start_stopped});
    if (!found) return found.error();
    take_stored_batches(new_, found->batch_bytes_max);
    const auto mark = storage::RunMark::open(io_, directory, /*weak=*/false);
    if (!mark) return mark.error();
    unproven_ |= (*mark)->unproven();
    for (const segments::SegmentInfo& segment : found->end.segments) {
      live_bytes_ += segment.live_bytes;
    }
    for (const auto& [node, peer] : found->peers) remember(node, peer);
    for (const auto& [first, page] : found->deleted) segments::add_bits(deleted_, first, page);
    copies_.merge(found->copies.lines);
    sources_.push_back(std::move(*found));
    return {};
  }

  /// If two shards know a peer by different directories, it has lost one, and gets none.
  void remember(NodeId node, const segments::PeerState& peer) {
    segments::PeerDirectory& known =
        peers_.try_emplace(node, segments::PeerDirectory{node, peer.directory}).first->second;
    if (known.directory != peer.directory) known.directory = {io_.random(), io_.random()};
    known.version = std::max(known.version, peer.version);
  }

  std::string make_streams() {
    for (std::uint32_t shard = 0; shard < config_.shards; ++shard) {
      new_.shard = ShardId(shard);
      const std::string directory = directory_of(new_);
      int error = 0;
      if (io_.make_directory(directory.c_str(), error)) {
        error = -storage::make_manifest(io_, directory, segment_options(new_), {.counter = 1});
      }
      if (error <= 0) error = -io::sync_directory(io_, config_.data_dir);
      if (error > 0) return "cannot make " + directory + ": " + std::strerror(error);
      const auto& writer = writers_.emplace_back(io_, directory, segment_options(new_));
      if (!writer.failure().empty()) return writer.failure();
    }
    return {};
  }

  /// Reads each segment once, from its beginning to its end.
  std::string copy_stream(const group::Recovered& source) {
    storage::RecordReader reader(io_, directory_of(old_), source.direct);
    std::map<Epoch, std::vector<const Entry*>> by_segment;
    for (const auto& [id, group] : source.groups) {
      if (is_stopped()) return storage::kStoppedInStart;
      if (auto why = copy_state(id, group, reader); !why.empty()) return why;
      for (std::size_t i = 0; i < group.index.batch_count(); ++i) {
        const Entry& entry = group.index.batch(i);
        by_segment[entry.location.epoch].push_back(&entry);
      }
    }
    const segments::Options files = segment_options(old_);
    storage::IndexFiles index(io_, directory_of(old_), files);
    storage::RunSearch search(io_, directory_of(old_), files, index);
    for (const auto& [epoch, entries] : by_segment) {
      if (is_stopped()) return storage::kStoppedInStart;
      std::vector<Entry> batches;
      for (const Entry* const entry : entries) {
        if (entry->folded == 0) {
          batches.push_back(*entry);
          continue;
        }
        auto run = index.run(*entry);
        if (!run) run = search.parts_of(*entry);
        if (run->entries.front().is_gap()) return damaged(segments::segment_name(epoch));
        batches.insert(batches.end(), run->entries.begin(), run->entries.end());
      }
      std::ranges::sort(batches, {}, [](const Entry& entry) { return entry.location.offset; });
      for (const Entry& entry : batches) {
        if (auto why = copy_batch(entry, reader); !why.empty()) return why;
      }
    }
    return {};
  }

  std::string copy_state(GroupId id, const group::RecoveredGroup& group,
                         storage::RecordReader& reader) {
    group::StreamWriter& writer = writer_of(id);
    writer.set_hard_state(id, group.hard_state.term, group.hard_state.vote);
    if (group.trim_at.seq == ChunkSeq{}) return writer.failure();
    std::vector<std::vector<std::byte>> pieces;
    std::vector<std::byte> all;
    for (const segments::Location& at : group.producers_at) {
      const auto bytes = reader.read(at);
      if (bytes.empty()) return reader.problem();
      pieces.emplace_back(bytes.begin(), bytes.end());
      all.insert(all.end(), bytes.begin(), bytes.end());
    }
    if (!pieces.empty() && checksum(all) != group.producers_checksum) {
      return damaged(segments::segment_name(group.trim_at.epoch));
    }
    writer.begin_log(id, group.index.start(), pieces);
    return writer.failure();
  }

  std::string copy_batch(const Entry& entry, storage::RecordReader& reader) {
    const auto bytes = reader.read(entry.location);
    if (bytes.empty()) return reader.problem();
    const auto batch = BatchView::parse_sealed(bytes, bytes.size());
    if (!batch || batch->header_checksum() != entry.header_checksum) {
      return damaged(segments::segment_name(entry.location.epoch));
    }
    group::StreamWriter& writer = writer_of(batch->group());
    // A batch that the cleaner has moved lies behind later ones, and must not cut them.
    Index& highest = highest_[batch->group()];
    entry.first_index > highest ? writer.append(*batch) : writer.insert(*batch);
    highest = std::max(highest, entry.last_index());
    return writer.failure();
  }

  [[nodiscard]] std::string damaged(const std::string& name) const {
    return name + " of " + directory_of(old_) +
           " is damaged, and scrubbing has to repair it first (--scrub-period)";
  }

  /// The new stream has no records of earlier copies. Returns 0 or -errno.
  std::int32_t write_copies() {
    placement::Copies own;
    for (const auto& [id, copy] : copies_) {
      if (id.value() % config_.shards == new_.shard.value())
        own[id] = {copy.is_held, copy.stamp, copy.hard_state};
    }
    return own.empty() ? 0
                       : storage::CopiesWriter(io_, directory_of(new_), {})
                             .write_now(placement::encode(own));
  }

  std::string finish_stream(ShardId shard) {
    group::StreamWriter& writer = writers_[shard.value()];
    for (const auto& [node, peer] : peers_) writer.set_peer(peer);
    for (const auto& [first, all] : deleted_) {
      DeletedPage own;
      for (std::uint32_t id = first.value(); id < first.value() + DeletedPage::kGroups; ++id) {
        if (id % config_.shards == shard.value() && all.has(GroupId(id))) own.add(GroupId(id));
      }
      if (own.bits != DeletedPage{}.bits) writer.set_deleted(first, own);
    }
    writer.finish();
    if (!writer.failure().empty()) return writer.failure();
    new_.shard = shard;
    auto result = write_copies();
    if (result >= 0 && unproven_)
      result = storage::RunMark::write_unproven(io_, directory_of(new_));
    return result < 0 ? "cannot write into " + directory_of(new_) + ": " + std::strerror(-result)
                      : "";
  }

  io::Io& io_;
  const Config& config_;
  ShardOptions old_, new_;  // `shard` is the one that is worked on
  std::vector<group::Recovered> sources_;
  std::deque<group::StreamWriter> writers_;
  std::map<GroupId, Index> highest_;  // that was written
  std::uint64_t live_bytes_ = 0;

  // Of all old streams together.
  std::map<NodeId, segments::PeerDirectory> peers_;
  std::map<GroupId, DeletedPage> deleted_;
  placement::Copies copies_;
  bool unproven_ = false;
};

}  // namespace

std::expected<storage::NodeRecord, std::string> reshard(io::Io& io, const ShardOptions& options,
                                                        std::uint32_t first_stream,
                                                        std::optional<std::uint64_t> free_bytes) {
  const std::string& data_dir = options.config.data_dir;
  Resharding work(io, options, first_stream);
  std::string why = work.read();
  if (why.empty()) why = work.check(free_bytes);
  if (why.empty()) {
    work.announce();
    why = work.copy();
  }
  if (!why.empty()) {
    (void)storage::remove_other_streams(io, data_dir, options.identity);
    if (why == storage::kStoppedInStart) return std::unexpected(std::move(why));
    const std::string now = std::to_string(options.identity.shards);
    return std::unexpected("cannot change from " + now + " to " +
                           std::to_string(options.config.shards) + " threads: " + why +
                           ". The data directory is as before: start the node with --shards " +
                           now);
  }
  const storage::NodeRecord record{
      .identity = work.identity(),
      .counter = options.identity_counter + 1,
      .features = {options.node->raised_features, options.node->active_features}};
  auto result = storage::write_identity(io, data_dir, record);
  if (result >= 0) result = storage::remove_other_streams(io, data_dir, record.identity);
  if (result >= 0) return record;
  return std::unexpected("cannot finish the change to " + std::to_string(options.config.shards) +
                         " threads in " + data_dir + ": " + std::strerror(-result) +
                         "; start the node again");
}

}  // namespace sluice::shard
