// A record batch without records, as Kafka's compaction leaves it. Consumers continue after it.
#pragma once

#include <cstdint>
#include <string>

namespace sluice::kafka {

/// Returns a batch that covers `offsets` offsets from `base_offset` on. Precondition: offsets > 0.
[[nodiscard]] std::string empty_batch(std::int64_t base_offset, std::int32_t offsets);

}  // namespace sluice::kafka
