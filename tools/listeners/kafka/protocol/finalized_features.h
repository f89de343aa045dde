// The features of Kafka's protocol that ApiVersions names.
#pragma once

#include <cstdint>
#include <string>

#include "tools/listeners/kafka/protocol/data_generated.h"

namespace sluice::kafka {

/// `format` is View::format. Java's producers change to KIP-890 as soon as one node names it, and
/// keep the versions of requests that they have heard from the others. So only the features wait
/// for the upgrade, and the versions do not.
inline void add_features(std::uint8_t format, std::int16_t version, ApiVersionsResponse& response) {
  if (format < 3) return;
  const auto add = [&](const std::string& name, std::int16_t level) {
    // Clients of version 3 refuse a range that begins at 0.
    response.supported_features.push_back(
        {name, static_cast<std::int16_t>(version >= 4 ? 0 : 1), level});
    response.finalized_features.push_back({name, level, level});
  };
  add("group.version", 1);        // KIP-848
  add("transaction.version", 2);  // KIP-890
  response.finalized_features_epoch = format;
}

}  // namespace sluice::kafka
