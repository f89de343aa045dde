// Operations of engine/admin/members.h with the words of commands. They throw Failure.
#pragma once

#include <cstdint>
#include <string>

#include "engine/admin/members.h"
#include "engine/client/statuses.h"
#include "tools/client/link.h"

namespace sluice::tools {

using AllNodes = admin::Survey;
using admin::SettingsChange;
using admin::SettingsOutcome;
using client::unsettled_groups;

/// Returns the message of a change that only an admin may make.
[[nodiscard]] std::string message_for_admin(const client::Error& error);

/// Returns the catalogue.
[[nodiscard]] client::MembersOutcome ask_members(Link& link);
/// Runs a change of the catalogue. An unknown outcome names the commands that show it.
client::MembersOutcome change_catalogue(Link& link, Task<admin::Members> change);
SettingsOutcome change_settings(Link& link, SettingsChange change);
client::AccessOutcome ask_access(Link& link, client::AccessOptions request);

/// By default it has rows for all groups only if they are few (admin::survey()).
[[nodiscard]] AllNodes ask_all_nodes(
    Link& link, admin::Detail detail = admin::Detail::kStatus,
    const client::GroupSelection& groups = client::GroupSelection::brief());
[[nodiscard]] AllNodes ask_all_nodes(Link& link, const client::GroupSelection& groups);
/// The same, but it fails if no node answers, or if the cluster is below the floor.
[[nodiscard]] AllNodes reach_nodes(
    Link& link, const client::GroupSelection& groups = client::GroupSelection::brief());
/// Returns the message for a survey that no node has answered. `check` names what to check unless
/// a node has refused the login.
[[nodiscard]] std::string unreached_text(const AllNodes& all, const char* check = "--cluster");
/// ask_all_nodes() to word an error. It does not wait for a long time-out a second time.
[[nodiscard]] AllNodes ask_after_failure(Link& link, const client::GroupSelection& groups);

/// Waits until every group has these members, and prints the progress to stderr unless `wait` has
/// a report. It fails with `if_stopped` after a signal, and if nothing moves for
/// ClusterOptions::patience_ms, as while a node is down.
void wait_for_groups(Link& link, const client::MembersOutcome& members, const char* if_stopped,
                     admin::GroupWait wait = {});

/// For a change that must not be made twice if it has to be asked again.
[[nodiscard]] std::uint64_t random_token();

}  // namespace sluice::tools
