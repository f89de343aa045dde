// The outcome of a record batch.
#pragma once

#include <cstdint>
#include <functional>

#include "engine/client/outcome.h"
#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

struct Appended {
  BatchRefusal refusal{};
  client::AppendOutcome outcome{};  // without a refusal: it says where the batch is
  /// With LogAppendTime. It is -1 for a retry whose place the group has forgotten.
  std::int64_t time_ms = -1;

  /// The log can take the next batch all the same.
  [[nodiscard]] bool lacks_room() const { return refusal.code == kNoRoom.code; }

  static constexpr BatchRefusal kNoRoom{
      ErrorCode::kStorageError,
      "a disk of the cluster is full, or has no room to compact the partition: enlarge the disks, "
      "or delete or trim a topic. Tombstones need room too"};
};

using OnAppended = std::move_only_function<void(const Appended&)>;

}  // namespace sluice::kafka
