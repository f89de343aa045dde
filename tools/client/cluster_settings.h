// Changes the settings of a running cluster, and waits until its nodes use them.
#pragma once

#include <cstdint>
#include <vector>

#include "engine/client/client.h"
#include "tools/client/loop.h"
#include "tools/client/members.h"

namespace sluice::tools {

/// As in client::MembersOptions. A trial without settings ends the trial that runs.
struct SettingsChange {
  ClusterSettings settings{};
  std::vector<ClusterSetting> unset{};
  std::uint32_t trial_ms = 0;
};

struct SettingsOutcome {
  client::MembersOutcome members;  // with the committed settings
  AllNodes all;                    // as they answered last
  /// Members that did not use the settings within ClusterOptions::timeout_ms, or cannot be reached.
  std::vector<NodeId> late;
};

/// It does not wait for transactions, or for the demands of groups. Throws as ask_members() does.
[[nodiscard]] SettingsOutcome change_settings(const ClusterOptions& cluster,
                                              const SettingsChange& change);

/// Explains why the cluster has refused a setting or a group's demand. Returns nullptr for a code
/// that is not about the version or the rights.
[[nodiscard]] const char* settings_refusal(Errc code);

}  // namespace sluice::tools
