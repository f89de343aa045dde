// Answers the questions of a node about the history of its logs (engine/group/archive.h). Several
// threads may call it at once.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>

#include "engine/group/archive.h"
#include "tools/archive/published.h"
#include "tools/archive/record_cache.h"
#include "tools/backup/index.h"

namespace sluice::tools::archive {

class History {
 public:
  /// What the archive adds up to at both ends of a node's history.
  struct Bounds {
    Index first{};
    segments::TrimPoint end{};
    backup::Sums at_first{}, at_end{};
  };

  /// Both outlive this.
  History(objects::Store& store, RecordCache& records) : index_(store), records_(records) {}

  /// Blocks. Throws StoreFailure, or another Failure if this manifest does not lead to the entries.
  [[nodiscard]] HistoryAnswer answer(const Publication& archive, const HistoryQuestion& question);

 private:
  backup::IndexReader index_;
  RecordCache& records_;
  std::mutex mutex_;
  std::map<GroupId, Bounds> bounds_;  // of the last question
};

}  // namespace sluice::tools::archive
