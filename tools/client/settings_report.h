// What `sluice config` shows: the settings of a cluster, and the values that its nodes use.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/client/members.h"

namespace sluice::tools {

class SettingsReport {
 public:
  /// It leaves out nodes that are no members. With `only`, it leaves out the other settings.
  SettingsReport(client::MembersOutcome members, const AllNodes& all,
                 std::optional<ClusterSetting> only = {});

  /// Returns a row for each value and source of a setting, with the nodes that have them.
  [[nodiscard]] std::string table() const;
  /// Returns the value that all nodes use. Empty: they differ, or no node tells it.
  [[nodiscard]] std::string common_value(ClusterSetting setting) const;
  /// Returns "never (node) on nodes 1,2; always (default) on node 3".
  [[nodiscard]] std::string uses_text(ClusterSetting setting) const;
  /// Returns a line for a trial, and for each node that is down or late.
  [[nodiscard]] std::vector<std::string> notes() const;
  [[nodiscard]] std::string json() const;

  /// Returns the settings of the trial that runs, as NAME=VALUE. Empty: there is none.
  [[nodiscard]] std::string trial_text() const;

 private:
  struct Use {
    std::string value, source;
    std::vector<NodeId> nodes;
  };
  [[nodiscard]] std::vector<Use> uses_of(ClusterSetting setting) const;
  [[nodiscard]] bool has_trial() const;

  client::MembersOutcome members_;
  std::vector<client::NodeStatus> nodes_;  // by number
  std::vector<ClusterSetting> shown_;
};

}  // namespace sluice::tools
