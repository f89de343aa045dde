#include "tools/backup/copy_protections.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "tools/backup/users_file.h"
#include "tools/cli/text.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/setting_text.h"
#include "wire/access_export.h"
#include "wire/access_state.h"
#include "wire/checksum.h"
#include "wire/feature_set.h"
#include "wire/retention.h"

namespace sluice::tools::backup {
namespace {

/// These suit the disks, the network and the number of one cluster's machines.
constexpr std::array kOfMachines = {
    ClusterSetting::kCommitBytes,       ClusterSetting::kCommitWaitUs,
    ClusterSetting::kWritesInflightMax, ClusterSetting::kInflightBytesMax,
    ClusterSetting::kBusyPollUs,        ClusterSetting::kCatchUpBytesPerSMin,
    ClusterSetting::kAutoMembership,    ClusterSetting::kReplaceAfterNs};

AccessMark access_of(const Survey& survey) {
  if (!survey.access)
    throw Failure(
        fmt::format("cluster {} is newer than this program: use that of its nodes", survey.name));
  return *survey.access;
}

[[noreturn]] void fail_change(const Endpoint& at, const client::Error& error) {
  if (error.unknown || error.is_temporary()) throw Unavailable(at.option() + ": " + error.message);
  if (error.code == Errc::kForbidden) throw Failure(at.option() + ": this needs the right admin");
  throw Failure(at.option() + ": " + error.message);
}

/// Returns the strongest policy that a node has.
std::uint64_t fsync_in_use(Endpoint& at, const Survey& survey) {
  if (const auto set = fsync_in(survey.settings)) return *set;
  const std::vector<client::NodeStatus> nodes =
      statuses_of(at, survey.voters, client::GroupSelection::none());
  std::uint64_t policy = nodes.size() == survey.voters.size() ? kFsyncNever : kFsyncAlways;
  for (const client::NodeStatus& node : nodes)
    policy = std::min(policy, policy_of(node).value_or(kFsyncAlways));
  return policy;
}

}  // namespace

void CopyProtections::refuse_exposure(const Survey& source, const Survey& target,
                                      bool is_final) const {
  if (wanted_.may_expose) return;
  const AccessMode needed = access_of(source).mode, mode = access_of(target).mode;
  if (mode >= needed || (!is_final && wanted_.users && mode != AccessMode::kOpen)) return;
  throw Failure(fmt::format(
      "--cluster has users, but --to {}, so whoever reaches it could read the copy. Secure it "
      "(docs/operating/secure.md), or accept that with --to-open",
      mode == AccessMode::kOpen ? "is open" : "admits clients without a login"));
}

std::vector<GroupId> CopyProtections::carry(const Survey& source, Survey& target,
                                            const std::map<GroupId, GroupId>& copies,
                                            std::optional<GroupId> foreign) {
  const auto require_standby = [&] {
    if (foreign)
      throw Failure(fmt::format("its group {0} takes no copy, so it may be in use (--except {0})",
                                foreign->value()));
    if (copies.empty()) throw Unavailable("none of its groups is known to take a copy");
  };
  if (wanted_.users) {
    attempt("users", [&] {
      if (access_of(source).is_open() || access_of(target).is_open()) return;
      require_standby();
      carry_users(source, target);
    });
  }
  if (wanted_.settings) {
    attempt("settings", [&] {
      const ClusterSettings lacking = lacking_settings(source, target);
      if (lacking.empty()) return;
      require_standby();
      const auto set = target_.run(admin::configure(target_.cluster(), {.settings = lacking}));
      if (!set) fail_change(target_, set.error());
      fmt::print(stderr, "--to now has the settings {}\n", settings_text(lacking));
    });
  }
  std::vector<GroupId> changed;
  if (wanted_.fsync) attempt("fsync", [&] { carry_fsync(source, target, copies, changed); });
  if (wanted_.retention)
    attempt("retention", [&] { carry_exemptions(source, target, copies, changed); });
  return changed;
}

std::vector<std::string> CopyProtections::missing(bool with_passing) const {
  std::vector<std::string> names;
  for (const auto& [what, problem] : problems_) {
    if (with_passing || !problem.may_pass) names.push_back(what);
  }
  return names;
}

void CopyProtections::attempt(const std::string& what, const std::function<void()>& work) try {
  work();
  problems_.erase(what);
} catch (const Stopped&) {
  throw;
} catch (const Failure& why) {
  Problem& problem = problems_[what];
  if (problem.text != why.what())
    fmt::print(stderr, "sluice copy: --to does not get the {}: {}\n",
               what == "fsync" ? "fsync policies" : what, why.what());
  problem = {why.what(), dynamic_cast<const Unavailable*>(&why) != nullptr};
}

void CopyProtections::carry_users(const Survey& source, Survey& target) {
  const std::pair marks(*source.access, *target.access);
  if (!has_all(target.node.active_features, kGroupConfig))
    throw Failure("it needs 'sluice upgrade' first");
  if (tried_ != marks) {
    try {
      access::Copy copy{export_users(source_).current};
      copy.current.secret = {};
      copy.current.tokens.clear();
      // The target tells its sources apart by this, and clusters can share their certificates.
      copy.current.mark.origin ^= cluster_id_of(source.name).value();
      change_access(
          {.change = access::kImportUsers, .user = std::string(as_text(access::encode(copy)))});
      if (const AccessMode mode = copy.current.mark.mode;
          mode > target.access->mode && !wanted_.may_expose) {
        change_access({.change = AccessChangeKind::kMode, .mode = mode});
        target.access->mode = mode;
        fmt::print(stderr, "--to now has the access mode {}\n", mode_name(mode));
      }
      refusal_.clear();
    } catch (const Stopped&) {
      throw;
    } catch (const Unavailable&) {
      throw;
    } catch (const NoAdmin& why) {
      refusal_ = fmt::format("{}: {}", source_.option(), why.what());
    } catch (const Failure& why) {
      refusal_ = why.what();
    }
    tried_ = marks;
  }
  if (!refusal_.empty()) throw Failure(refusal_);
}

void CopyProtections::change_access(const client::AccessOptions& change) {
  const auto made = target_.run(admin::ask_access(target_.cluster(), change));
  if (!made) fail_change(target_, made.error());
}

ClusterSettings CopyProtections::lacking_settings(const Survey& source,
                                                  const Survey& target) const {
  ClusterSettings lacking;
  for (const auto& [setting, value] : source.settings) {
    const auto own = target.settings.find(setting);
    if (own != target.settings.end() && own->second == value) continue;
    if (std::ranges::count(kOfMachines, setting) != 0 || !is_node_option(setting)) continue;
    if (setting == ClusterSetting::kScrubPeriodNs && value == 0) continue;  // off
    if (setting == ClusterSetting::kFsync && value > fsync_in_use(target_, target)) continue;
    lacking.emplace(setting, value);
  }
  return lacking;
}

void CopyProtections::carry_fsync(const Survey& source, const Survey& target,
                                  const std::map<GroupId, GroupId>& copies,
                                  std::vector<GroupId>& changed) {
  for (const auto& [group, is_always] : fsync_demands(source_, source)) {
    if (is_always && copies.contains(group)) changed.push_back(group);
  }
  if (changed.empty()) return;
  std::map<GroupId, bool> own = fsync_demands(target_, target);
  std::erase_if(changed, [&](GroupId group) { return own[copies.at(group)]; });
  const auto demand = [&](std::size_t i) {
    return admin::set_fsync(target_.cluster(), copies.at(changed[i]), /*always=*/true);
  };
  for (const auto& set : target_.run(admin::when_each(changed.size(), kQuestionsMax, demand))) {
    if (!set) fail_change(target_, set.error());
  }
}

/// A limit stays behind, because a standby may be meant to keep more than its source.
void CopyProtections::carry_exemptions(const Survey& source, const Survey& target,
                                       const std::map<GroupId, GroupId>& copies,
                                       std::vector<GroupId>& changed) {
  std::vector<std::pair<GroupId, Retention>> changes;
  for (const auto& [group, copy] : copies) {
    const client::GroupState *const row = source.row_of(group), *const own = target.row_of(copy);
    if (row == nullptr) continue;
    const auto change_of = [&](std::uint64_t Retention::* limit) {
      const bool follows_nodes =
          own == nullptr || own->retention.*limit == Retention::kAsConfigured;
      return follows_nodes && row->retention.*limit == Retention::kAll ? Retention::kAll
                                                                       : Retention::kAsBefore;
    };
    const Retention change{change_of(&Retention::bytes), change_of(&Retention::age_ns)};
    if (change == Retention{Retention::kAsBefore, Retention::kAsBefore}) continue;
    changes.emplace_back(copy, change);
    changed.push_back(group);
  }
  const auto exempt = [&](std::size_t i) {
    return admin::set_retention(target_.cluster(), changes[i].first, changes[i].second);
  };
  for (const auto& set : target_.run(admin::when_each(changes.size(), kQuestionsMax, exempt))) {
    if (!set) fail_change(target_, set.error());
  }
}

}  // namespace sluice::tools::backup
