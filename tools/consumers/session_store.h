// The consumers of sessions, in one offsets group (docs/library/sessions.md).
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "engine/admin/cluster.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Without `group`: the default one, which only a seek creates. `cluster` and `is_stopping` are as
/// in Consumers. Close the cluster before you destroy the store.
[[nodiscard]] std::unique_ptr<ConsumerStore> open_session_store(admin::Cluster& cluster,
                                                                std::function<bool()> is_stopping,
                                                                std::optional<GroupId> group);

}  // namespace sluice::tools
