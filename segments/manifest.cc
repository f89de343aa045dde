#include "segments/manifest.h"

#include <algorithm>
#include <cstring>

#include "segments/segment_log.h"
#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::segments {
namespace {

constexpr std::uint32_t kManifestMagic = 0x4C554C53;  // "SLUL"
constexpr std::uint8_t kManifestVersion = 1;
constexpr std::size_t kManifestChecksumOffset = 8;
static_assert(sizeof(ManifestHeader) == 80);

}  // namespace

void write_manifest(std::span<std::byte> block, const Options& options, const Manifest& manifest) {
  SLUICE_CHECK(block.size() == kBlockBytes);
  SLUICE_CHECK(manifest.kept < manifest.first);
  ManifestHeader header(kManifestMagic, kManifestVersion, 0, 0, 0, options.directory.high,
                        options.directory.low, manifest.counter, manifest.kept.value(),
                        manifest.first.value(), manifest.last.value(), manifest.durable_seq.value(),
                        options.shard.value(), 0);
  header.mutate_checksum(
      header_checksum(std::as_bytes(std::span(&header, 1)), kManifestChecksumOffset));
  std::ranges::fill(block, std::byte{0});
  std::memcpy(block.data(), &header, sizeof header);
}

Result<Manifest> read_manifest(std::span<const std::byte> file, const Options& options) {
  if (file.size() < kBlockBytes) return fail(Errc::kTruncated);
  ManifestHeader header;
  std::memcpy(&header, file.data(), sizeof header);
  if (header.magic() != kManifestMagic) return fail(Errc::kBadMagic);
  if (header.version() != kManifestVersion) return fail(Errc::kBadVersion);
  if (header_checksum(file.first(sizeof header), kManifestChecksumOffset) != header.checksum()) {
    return fail(Errc::kBadChecksum);
  }
  if (DirectoryId{header.directory_high(), header.directory_low()} != options.directory ||
      ShardId(header.shard()) != options.shard) {
    return fail(Errc::kWrongIdentity);
  }
  if (header.kept_epoch() >= header.first_epoch()) return fail(Errc::kBadContent);
  return Manifest{header.counter(), Epoch(header.kept_epoch()), Epoch(header.first_epoch()),
                  Epoch(header.last_epoch()), ChunkSeq(header.durable_seq())};
}

Result<Manifest> newer_manifest(const Result<Manifest>& a, const Result<Manifest>& b) {
  if (!a && !b) return fail(a.error());
  if (!a) return b;
  if (!b) return a;
  return a->counter >= b->counter ? a : b;
}

}  // namespace sluice::segments
