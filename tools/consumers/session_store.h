// The consumers of sessions, in one offsets group (docs/library/sessions.md).
#pragma once

#include <memory>
#include <optional>

#include "tools/consumers/link.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Without `group`: the default one, which only a seek creates. Close `link` before you destroy the
/// store.
[[nodiscard]] std::unique_ptr<ConsumerStore> open_session_store(ClusterLink& link,
                                                                std::optional<GroupId> group);

}  // namespace sluice::tools
