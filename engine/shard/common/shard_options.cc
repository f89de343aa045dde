#include "engine/shard/common/shard_options.h"

#include <algorithm>
#include <bit>

#include "engine/group/groups.h"
#include "engine/group/remembered.h"
#include "engine/net/frames.h"
#include "wire/checksum.h"

namespace sluice::shard {
namespace {
/// One for the node's own records, and two for starts (storage::GroupCommit::may_use_reserve()).
constexpr std::uint64_t kReserveSegmentsMin = 3;
/// The fourth is for small writes and the cleaner.
constexpr std::uint64_t kReserveSegmentsDefault = 4;

std::uint32_t chunk_bytes_for(std::uint32_t batch_bytes) {
  return static_cast<std::uint32_t>(segments::round_up_to_block(batch_bytes) +
                                    2 * segments::kBlockBytes);
}
}  // namespace

std::string directory_of(const ShardOptions& options) {
  return storage::shard_directory(options.config.data_dir,
                                  options.identity.stream_of(options.shard));
}

segments::Options segment_options(const ShardOptions& options) {
  segments::Options segments;
  segments.cluster = cluster_id_of(options.identity.cluster_name);
  segments.directory = options.identity.directory;
  segments.shard = options.identity.stream_of(options.shard);
  segments.chunk_bytes_max = chunk_bytes_for(options.config.batch_bytes_max);
  segments.segment_bytes =
      std::max(options.config.segment_bytes, std::uint64_t{4} * segments.chunk_bytes_max);
  const std::uint64_t reserve = options.config.disk_reserve_bytes / options.identity.shards;
  segments.reserve_segments = static_cast<std::uint32_t>(std::max<std::uint64_t>(
      options.config.disk_reserve_bytes == 0 ? kReserveSegmentsDefault : kReserveSegmentsMin,
      (reserve + segments.segment_bytes - 1) / segments.segment_bytes));
  // How much of the log is kept goes up and down with each trim. Files that come and go with it
  // would cost a journal commit for each write into them.
  constexpr std::uint32_t kSparesBesideReserve = 4;
  segments.spare_segments_max = segments.reserve_segments + kSparesBesideReserve;
  // Segments below 2 MiB are for tests. These get shorter digests, so that short runs have some.
  if (segments.segment_bytes < (2u << 20)) {
    segments.digest_segments = 3 + static_cast<std::uint32_t>(segments.segment_bytes / 200'000);
  }
  return segments;
}

void take_stored_batches(ShardOptions& options, std::uint32_t largest_bytes) {
  constexpr std::uint64_t kLargeSegmentBytes = 32u << 20;
  std::uint32_t& bytes = options.config.batch_bytes_max;
  options.new_batch_bytes_max = options.new_batch_bytes_max.value_or(bytes);
  if (options.config.segment_bytes >= kLargeSegmentBytes)
    bytes = std::max(bytes, Config{}.batch_bytes_max);
  // Other nodes may have taken somewhat larger ones since.
  if (largest_bytes > bytes) bytes = std::bit_ceil(largest_bytes);
}

std::uint32_t producers_max(const ShardOptions& options) {
  segments::Options own;
  own.chunk_bytes_max =
      chunk_bytes_for(options.new_batch_bytes_max.value_or(options.config.batch_bytes_max));
  const std::size_t bytes_max = group::snapshot_bytes_max(own) - group::kMembersBytesMax;
  return std::min(options.config.producers_max, group::snapshot_producers_max(bytes_max));
}

std::uint32_t election_ticks(const Config& config) {
  return std::max(4u, config.election_timeout_ms / config.tick_ms);
}

std::size_t send_queue_bytes_max(const Config& config) {
  // One whole reply must fit beside what is being sent.
  const std::size_t two_replies = 2 * net::frame_bytes_max(config.batch_bytes_max);
  return std::max<std::size_t>(config.send_queue_bytes_max, two_replies);
}

}  // namespace sluice::shard
