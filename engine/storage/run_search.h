// Looks for the batches of a run in its segment, if the summary does not give them
// (segments/batch_search.h). Blocks; for start-up.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "engine/io/io.h"
#include "engine/storage/index_files.h"
#include "segments/batch_search.h"

namespace sluice::storage {

class RunSearch {
 public:
  RunSearch(io::Io& io, std::string shard_directory, const segments::Options& options,
            IndexFiles& index)
      : io_(io), directory_(std::move(shard_directory)), options_(options), index_(index) {}

  /// The first part is a gap if not all batches are found.
  [[nodiscard]] segments::RunBatches parts_of(const segments::GroupIndex::Entry& run);

 private:
  [[nodiscard]] segments::BatchSearch read(Epoch epoch);

  io::Io& io_;
  std::string directory_;
  const segments::Options& options_;
  IndexFiles& index_;
  std::map<Epoch, segments::BatchSearch> found_;
};

}  // namespace sluice::storage
