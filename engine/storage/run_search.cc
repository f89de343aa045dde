#include "engine/storage/run_search.h"

#include <algorithm>

#include "engine/storage/segment_image.h"
#include "segments/names.h"

namespace sluice::storage {
namespace {
/// Each group asks for the same segments. A search has an item for each batch of its segment.
constexpr std::size_t kSearchesMax = 8;
}  // namespace

segments::RunBatches RunSearch::parts_of(const segments::GroupIndex::Entry& run) {
  auto at = found_.find(run.location.epoch);
  if (at == found_.end()) {
    if (found_.size() == kSearchesMax) found_.erase(std::prev(found_.end()));
    at = found_.emplace(run.location.epoch, read(run.location.epoch)).first;
  }
  return at->second.parts_of(run);
}

/// In a file that cannot be read, nothing is found.
segments::BatchSearch RunSearch::read(Epoch epoch) {
  const auto summary = index_.summary(epoch);
  segments::BatchSearch found(summary ? summary->first_seq : ChunkSeq{}, /*intact_to=*/0);
  const std::string path = directory_ + "/" + segments::segment_name(epoch);
  int error = 0;
  const auto size = io_.file_size(path.c_str(), error);
  if (!size || !summary) return found;
  SegmentImage image(io_, /*direct=*/false);
  (void)image.read(path, *size, [&](std::span<const std::byte>) {
    return std::min<std::uint64_t>(*size, summary->end_offset);
  });
  segments::find_batches(options_, {epoch, image.bytes()}, 0,
                         [&](const segments::FoundBatch& batch) { found.add(batch); });
  return found;
}

}  // namespace sluice::storage
