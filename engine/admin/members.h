// The operations on a cluster's members, settings, features and users.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "engine/admin/cluster.h"
#include "engine/admin/survey.h"

namespace sluice::admin {

/// The catalogue after a request.
using Members = Outcome<client::MembersOutcome>;

/// Sends one request to the catalogue. An outcome other than kOk is a failure.
Task<Members> ask_members(Cluster& cluster, client::MembersOptions request,
                          std::uint32_t timeout_ms = 0);
inline Task<Members> ask_members(Cluster& cluster) { return ask_members(cluster, {}); }

[[nodiscard]] std::vector<NodeId> voters_in(const client::MembersOutcome& members);

/// For plan_removal(): as many voters as there are now.
inline constexpr std::uint32_t kAllVoters = ~std::uint32_t{0};

/// Returns the change that removes `node`. A voter hands its vote to a learner that is up, in one
/// step. Without such a learner, three voters must remain.
///
/// voters    Not 0: exactly this many voters must remain, which may be fewer than three.
/// Errors    kInvalidRequest: no change leaves that many voters.
Task<Outcome<client::MembersOptions>> plan_removal(Cluster& cluster, NodeId node,
                                                   std::uint32_t voters);

// Each of these ends when the catalogue has the change. await_members() waits for the groups.

Task<Members> promote(Cluster& cluster, NodeId learner);
Task<Members> replace_member(Cluster& cluster, NodeId node, NodeId by);
Task<Members> move_member(Cluster& cluster, NodeId node, std::string address);
Task<Members> fill(Cluster& cluster, std::vector<NodeId> nodes);
Task<Members> drain(Cluster& cluster, std::vector<NodeId> nodes);
Task<Members> set_zone(Cluster& cluster, NodeId node, std::string zone);
Task<Members> set_maintenance(Cluster& cluster, NodeId node, bool is_on);
/// The nodes begin to activate the features of their program.
Task<Members> begin_upgrade(Cluster& cluster);

/// Returns the statuses of the members that answer. `leaving` is asked although it is removed.
Task<std::vector<client::NodeStatus>> look_at_members(Cluster& cluster,
                                                      const client::MembersOutcome& members,
                                                      NodeId leaving,
                                                      client::GroupSelection groups);
/// Selects the groups that this change has created, from `first` on.
[[nodiscard]] client::GroupSelection created_groups(const client::MembersOutcome& members,
                                                    GroupId first);

/// The rest of a change of members.
struct Remaining {
  std::uint64_t groups = 0;
  std::uint64_t entries = 0;  // that a node still has to copy in one of them
  bool may_fetch = false;     // that node may fetch a snapshot, and no status shows how far it is
  std::string text{};         // "3 of 8 groups are done; node 4 cannot be reached"
};

struct GroupWait {
  /// It gives up if nothing moves for this time. 0: after the cluster's time-out in any case.
  std::uint32_t patience_ms = 0;
  /// A node that leaves may lead until the last moment. The client must know its address.
  NodeId leaving = kNoNode;
  /// It also waits for placed groups without a leader. Only a removal changes such a group.
  bool with_leaderless = false;
  /// Gets Remaining::text when that changes, at most once a second.
  std::function<void(const std::string&)> report{};
};

/// Waits until every group has these members. It has given up unless Remaining::groups is 0.
Task<Remaining> await_members(Cluster& cluster, client::MembersOutcome members, GroupWait wait);

/// Changes the members, and waits until every group has made the change. A removal follows
/// plan_removal(), which gets `voters`.
Task<Outcome<void>> change_members(Cluster& cluster, client::MembersOptions change,
                                   std::uint32_t voters = 0);

/// As in client::MembersOptions. A trial without settings ends the trial that runs.
struct SettingsChange {
  ClusterSettings settings{};
  std::vector<ClusterSetting> unset{};
  std::uint32_t trial_ms = 0;
  std::uint32_t timeout_ms = 0;  // until it is committed; 0: that of the cluster
};

/// Ends when the change is committed.
Task<Members> configure(Cluster& cluster, SettingsChange change);

struct SettingsOutcome {
  client::MembersOutcome members;  // with the committed settings
  Survey all;                      // as they answered last
  /// These members did not use the settings within the time-out, or cannot be reached.
  std::vector<NodeId> late;
};

/// Changes the settings, and waits until the nodes use them. It does not wait for the demands of
/// groups.
Task<Outcome<SettingsOutcome>> change_settings(Cluster& cluster, SettingsChange change);

/// Changes the users, their rights or the mode, or asks for them.
Task<Outcome<client::AccessOutcome>> ask_access(Cluster& cluster, client::AccessOptions request);
inline Task<Outcome<client::AccessOutcome>> ask_access(Cluster& cluster) {
  return ask_access(cluster, {});
}

}  // namespace sluice::admin
