// A Ledger as records, so that the records before it can be deleted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "engine/session/ledger.h"

namespace sluice::session {

struct Checkpoint {
  Ledger ledger;
  Index index{};  // the ledger has all records up to this one
};

/// Returns the parts of a checkpoint. Each fits into the smallest batch that a cluster can have.
[[nodiscard]] std::vector<Record> split_checkpoint(const Ledger& ledger, Index index,
                                                   std::uint64_t id);

/// Joins parts. Those of several writers can alternate, and a writer can die before its last part.
class CheckpointReader {
 public:
  /// Returns the checkpoint if `part` completes it.
  [[nodiscard]] std::optional<Checkpoint> take(const Record& part);

 private:
  std::deque<Record> open_;  // the newest checkpoints, each with its bytes and its next part
};

}  // namespace sluice::session
