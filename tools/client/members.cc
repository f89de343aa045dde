#include "tools/client/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <random>
#include <string_view>
#include <utility>

#include "tools/client/formats.h"

namespace sluice::tools {
namespace {

/// `shown_by` tells how to learn an unknown outcome.
template <class T>
T run_change(Link& link, Task<client::Outcome<T>> change, std::string_view shown_by) {
  client::Outcome<T> outcome = link.run(std::move(change), "stopped before an answer came");
  if (!outcome && outcome.error().unknown)
    throw Failure(fmt::format("the outcome is unknown: {}. {}", outcome.error().message, shown_by));
  return checked(std::move(outcome));
}

}  // namespace

std::string message_for_admin(const client::Error& error) {
  return error.message +
         (error.code == Errc::kForbidden ? ". This change needs the right 'admin'" : "");
}

client::MembersOutcome ask_members(Link& link) {
  return link.must(admin::ask_members(link.cluster()));
}

client::MembersOutcome change_catalogue(Link& link, Task<admin::Members> change) {
  return run_change(link, std::move(change),
                    "'sluice member list' and 'sluice group list' show it");
}

SettingsOutcome change_settings(Link& link, SettingsChange change) {
  return run_change(link, admin::change_settings(link.cluster(), std::move(change)),
                    "'sluice config list' shows it");
}

client::AccessOutcome ask_access(Link& link, client::AccessOptions request) {
  return run_change(link, admin::ask_access(link.cluster(), std::move(request)),
                    "'sluice user list' shows whether a change was made");
}

AllNodes ask_all_nodes(Link& link, admin::Detail detail, const client::GroupSelection& groups) {
  return link.run(admin::survey(link.cluster(), detail, 0, groups));
}

AllNodes ask_all_nodes(Link& link, const client::GroupSelection& groups) {
  return ask_all_nodes(link, admin::Detail::kStatus, groups);
}

AllNodes reach_nodes(Link& link, const client::GroupSelection& groups) {
  AllNodes all = ask_all_nodes(link, groups);
  if (const std::string problem = floor_problem(all); !problem.empty()) throw Failure(problem);
  if (all.reachable()) return all;
  throw Failure(unreached_text(all));
}

std::string unreached_text(const AllNodes& all, const char* check) {
  const bool is_refused =
      std::ranges::count(all.nodes, Errc::kForbidden, &client::NodeStatus::code) != 0;
  return fmt::format("no node can be reached{}: check {}", all.refusal,
                     is_refused ? "--tls-dir and --user" : check);
}

AllNodes ask_after_failure(Link& link, const client::GroupSelection& groups) {
  const std::uint32_t timeout_ms = std::min(link.options().timeout_ms, ClusterOptions().timeout_ms);
  return link.run(admin::survey(link.cluster(), admin::Detail::kStatus, timeout_ms, groups));
}

void wait_for_groups(Link& link, const client::MembersOutcome& members, const char* if_stopped,
                     admin::GroupWait wait) {
  const std::uint32_t patience_ms = wait.patience_ms = link.options().patience_ms;
  if (!wait.report) wait.report = [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
  const admin::Remaining rest =
      link.run(admin::await_members(link.cluster(), members, std::move(wait)), if_stopped);
  if (rest.groups == 0) return;
  if (rest.may_fetch) {
    throw Failure(
        fmt::format("the change has not ended: {}. It goes on by itself; a larger --timeout-ms "
                    "than {} waits longer",
                    rest.text, patience_ms));
  }
  throw Failure(
      fmt::format("nothing has moved for {} ms: {}. The change is made, and goes on by itself as "
                  "soon as it can; 'sluice member list' and 'sluice status' show the nodes",
                  patience_ms, rest.text));
}

std::uint64_t random_token() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device() | 1u;
}

}  // namespace sluice::tools
