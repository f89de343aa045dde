// The features of Kafka's protocol that ApiVersions names.
#pragma once

#include <cstdint>
#include <string>

#include "tools/listeners/kafka/protocol/data_generated.h"

namespace sluice::kafka {

inline void add_features(std::int16_t version, ApiVersionsResponse& response) {
  const auto add = [&](const std::string& name, std::int16_t level) {
    // Clients of version 3 refuse a range that begins at 0.
    response.supported_features.push_back(
        {name, static_cast<std::int16_t>(version >= 4 ? 0 : 1), level});
    response.finalized_features.push_back({name, level, level});
  };
  add("group.version", 1);                // KIP-848
  add("transaction.version", 2);          // KIP-890
  response.finalized_features_epoch = 3;  // it must never fall
}

}  // namespace sluice::kafka
