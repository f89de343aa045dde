// Converts a batch of LZ4 whose blocks depend on each other, which liblz4 writes by default and
// Java's client cannot read.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "tools/listeners/kafka/protocol/decompressor.h"
#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// Returns the same batch with independent blocks. Returns nothing if it was interrupted, or if the
/// result would exceed the largest batch of any cluster.
///
/// Precondition: the batch decompresses to `plain_bytes`, with the outcome kLinkedBlocks.
[[nodiscard]] std::optional<std::string> with_independent_blocks(
    const RecordBatch& batch, Decompressor& decompressor, std::size_t plain_bytes,
    const std::function<bool()>& goes_on);

}  // namespace sluice::kafka
