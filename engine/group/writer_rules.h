// What a group does for its fenced writer (wire/writers.h), beside the table of producers.
#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "engine/group/groups.h"

namespace sluice::group {

/// True if a writer was ever opened. Such a log keeps its demand of the fsync policy `always`.
[[nodiscard]] bool has_had_writer(const Group& group);

/// For a leader, before it appends the epoch of a writer: puts the demand of `always` into the log.
/// False: that has to wait for another change of the configuration, or for room.
[[nodiscard]] bool demand_always(Groups& groups, Group& group);

/// The unsealed batch that follows the writer with this epoch by another one, or closes it. A
/// restore and a recovery close it: the log may have lost records of that writer, or the opening of
/// its successor.
class WriterEpoch {
 public:
  WriterEpoch(ClusterId cluster, GroupId group, ProducerEpoch writer, Sequence opening);

  [[nodiscard]] std::span<std::byte> bytes() { return bytes_; }
  [[nodiscard]] BatchView batch() const { return BatchView::trusted(bytes_); }

 private:
  alignas(8) std::array<std::byte, kBatchHeaderBytes + 8> bytes_{};
};

}  // namespace sluice::group
