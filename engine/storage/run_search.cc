#include "engine/storage/run_search.h"

#include <algorithm>

#include "engine/storage/segment_image.h"
#include "segments/names.h"

namespace sluice::storage {

segments::RunBatches RunSearch::parts_of(const segments::GroupIndex::Entry& run) {
  if (run.location.epoch != epoch_) read(run.location.epoch);
  return found_->parts_of(run);
}

/// In a file that cannot be read, nothing is found.
void RunSearch::read(Epoch epoch) {
  epoch_ = epoch;
  const auto summary = index_.summary(epoch);
  found_.emplace(summary ? summary->first_seq : ChunkSeq{}, /*intact_to=*/0);
  const std::string path = directory_ + "/" + segments::segment_name(epoch);
  int error = 0;
  const auto size = io_.file_size(path.c_str(), error);
  if (!size || !summary) return;
  SegmentImage image(io_, /*direct=*/false);
  (void)image.read(path, *size, [&](std::span<const std::byte>) {
    return std::min<std::uint64_t>(*size, summary->end_offset);
  });
  segments::find_batches(options_, {epoch, image.bytes()}, 0,
                         [this](const segments::FoundBatch& batch) { found_->add(batch); });
}

}  // namespace sluice::storage
