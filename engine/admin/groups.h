// The operations on groups. An Error's message is a whole line, and names the group.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/admin/cluster.h"
#include "wire/group_config.h"
#include "wire/group_names.h"

namespace sluice::admin {

// Creation, deletion, place and leader (groups.cc).

struct NewGroups {
  std::uint32_t count = 1;
  std::uint32_t replicas = 0;  // as in client::MembersOptions
  std::string name{};          // with one group. If a group has it already, that one is the result
  std::uint64_t token = 0;     // a repeated call with the same one creates no more; 0: a new one
};

/// Returns the first of the new groups. It waits until they have leaders, but the end of the time
/// is no failure: the groups exist, and a second call would create more.
Task<Outcome<GroupId>> create_groups(Cluster& cluster, NewGroups wanted);

/// The first half of create_groups(): the catalogue has the groups from `first_created` on, but
/// nodes may still refuse requests for them.
Task<Outcome<client::MembersOutcome>> add_groups(Cluster& cluster, NewGroups wanted);
/// The second half. Returns false if the groups from `first` on are not ready in time.
Task<bool> await_groups(Cluster& cluster, client::MembersOutcome added, GroupId first);

/// `writer`, here and below, is the opening of the log's writer that asks. The call fails with
/// kFenced if the log has another writer; without one, if somebody has acquired the log.
Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group);
Task<Outcome<void>> delete_group(Cluster& cluster, GroupId group, Sequence writer);
/// Returns the first index that is kept.
Task<Outcome<Index>> trim(Cluster& cluster, GroupId group, Index first, Sequence writer);
/// Puts such a kFenced into words.
[[nodiscard]] std::unexpected<Error> fenced_out(const Cluster& cluster, GroupId group,
                                                Sequence writer);
/// Returns true if a majority of the voters denies the group, or a node knows it as deleted.
/// A single kUnknownGroup can come from a node that has not heard of a new group.
Task<bool> is_missing(Cluster& cluster, GroupId group);
/// Until the archive has a deleted log, only the nodes with a copy know of the deletion.
Task<bool> is_deleted_on_a_node(Cluster& cluster, GroupId group);

/// Returns the groups that are neither deleted nor spare, in order, as their leaders see them. It
/// includes all that were created before the call.
Task<Outcome<std::vector<client::GroupState>>> list_groups(Cluster& cluster);

/// As in client::MembersOptions::Change::kPlace.
struct Place {
  std::vector<NodeId> nodes{};
  std::uint32_t replicas = 0;
  bool pinned = false;
};
/// Returns when the wish is committed. The group moves afterwards.
Task<Outcome<void>> place_group(Cluster& cluster, GroupId group, Place place);

/// Returns the new leader.
Task<Outcome<NodeId>> transfer_leader(Cluster& cluster, client::TransferOptions transfer);

/// Sends a change of `request.group` to its leader.
Task<Outcome<void>> change_group(Cluster& cluster, client::MembersOptions request);

// Properties (group_properties.cc).

struct GroupInfo {
  /// A writer stays open when its process ends.
  enum class Writer : std::uint8_t { kNone, kOpen, kClosed };

  GroupId group{};
  std::string name{};
  GroupConfig config{};
  bool knows_owner = true;  // false: a node of 0.5.0 leads the group
  Writer writer = Writer::kNone;
  bool is_default_offsets = false;
  Index commit_index{};
  Index data_index{};  // of the last entry with data; 0: there is none
  Tenure tenure{};
  Index local_index{};  // as in client::LogEndOutcome
};

/// Returns the properties that the leaders have committed, in the order of `groups`. A leader of
/// 0.5.0 names no owner, and tells the retention only to a user with the right `status`.
Task<std::vector<Outcome<GroupInfo>>> describe_groups(Cluster& cluster,
                                                      std::vector<GroupId> groups);
Task<Outcome<GroupInfo>> describe_group(Cluster& cluster, GroupId group);

/// Errors: kVersionInactive before `sluice upgrade` has activated the feature "group_config".
/// With `only_first`, kConflict if the group has another owner.
Task<Outcome<void>> set_owner(Cluster& cluster, GroupId group, GroupOwner owner,
                              bool only_first = false);
/// A limit that is Retention::kAsBefore stays.
Task<Outcome<void>> set_retention(Cluster& cluster, GroupId group, Retention retention);
/// The same for the limits of the nodes' disks (GroupConfig::local).
Task<Outcome<void>> set_local_limits(Cluster& cluster, GroupId group, Retention limits);
/// With `always` it returns when all acknowledged entries are on the disks of a majority.
Task<Outcome<void>> set_fsync(Cluster& cluster, GroupId group, bool always);

Task<Outcome<GroupOptions>> options_of(Cluster& cluster, GroupId group);
/// Returns the options after the change. Concurrent changes of different options all take effect.
Task<Outcome<GroupOptions>> set_options(Cluster& cluster, GroupId group,
                                        client::GroupOptionsChange change);
Task<Outcome<GroupOptions>> set_options(Cluster& cluster, GroupId group,
                                        client::GroupOptionsChange change, Sequence writer);
/// A leader of 0.5.0 names none.
Task<Outcome<Tenure>> tenure_of(Cluster& cluster, GroupId group);

// Names (group_names.cc). The cluster's later failures name a group that was found.

/// Errors: kUnknownGroup if no group has the name.
Task<Outcome<GroupId>> find_group(Cluster& cluster, std::string name);
/// The same, but it needs no leader of the group, which could tell that it has just lost the name.
Task<Outcome<GroupId>> look_up_name(Cluster& cluster, std::string name);
/// Creates the group if there is none. Only that needs the right `create`.
Task<Outcome<GroupId>> open_group(Cluster& cluster, std::string name, std::uint32_t replicas = 0);
/// An empty name removes the name.
Task<Outcome<void>> set_name(Cluster& cluster, GroupId group, std::string name);
/// Returns when the name is free. It also frees a name whose log a restore has left out.
Task<Outcome<void>> delete_named(Cluster& cluster, std::string name);

/// Returns the groups whose names begin with `prefix` and sort behind `after`, by name, as far as
/// the user has a right on them. A name that exists during the whole call is among them.
///
/// count_max  0: all.
Task<Outcome<std::vector<client::NamedGroup>>> list_names(Cluster& cluster, std::string prefix,
                                                          std::string after,
                                                          std::uint32_t count_max);
/// Returns those of all groups. It asks nobody if `members` has them.
Task<Outcome<GroupNames>> all_names(Cluster& cluster, const client::MembersOutcome& members);

// The default offsets group of consumers (default_offsets.cc).

/// Returns a group that answers, or nothing if the cluster has none. With `creates` the cluster
/// then makes one, which needs an admin. A deleted one is a failure.
Task<Outcome<std::optional<GroupId>>> find_default_offsets(Cluster& cluster, bool creates);
/// Has the cluster create one, unless it has another one than `deleted`. The outcome has an
/// `offsets_group`, for await_groups().
Task<Outcome<client::MembersOutcome>> add_default_offsets(Cluster& cluster,
                                                          GroupId deleted = GroupId(0));

}  // namespace sluice::admin
