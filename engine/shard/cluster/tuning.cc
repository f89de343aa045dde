#include "engine/shard/cluster/tuning.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/io/polling_io.h"
#include "engine/shard/common/units.h"

namespace sluice::shard {
namespace {

constexpr std::uint64_t kClockSkewNs = 10'000'000'000;

/// The leader of group 0 removes a trial that has ended. Otherwise a node that starts with a wrong
/// clock could begin it again, and end the demands of groups.
void remove_trial(group::Groups& groups, const catalogue::Catalogue& now) {
  group::Group* const group = groups.find(GroupId(0));
  if (group == nullptr || group->catalogues.empty()) return;
  const raft::Raft& raft = group->raft;
  const bool is_newest = group->catalogues.back().catalogue->revision == now.revision &&
                         raft.log().has(raft.commit_index(), raft.term());
  if (raft.role() != raft::Role::kLeader || !is_newest) return;
  // Without room, the next tick tries again.
  if (const auto next = catalogue::apply(now, {.kind = catalogue::Change::Kind::kConfigure}))
    (void)groups.propose_catalogue(*group, next->catalogue);
}

ClusterSettings settings_in(const Config& config) {
  return {{ClusterSetting::kFsync, config.fsync.to_setting()},
          {ClusterSetting::kCommitBytes, config.commit_bytes},
          {ClusterSetting::kCommitWaitUs, config.commit_wait_us},
          {ClusterSetting::kWritesInflightMax, config.writes_inflight_max},
          {ClusterSetting::kInflightBytesMax, config.inflight_bytes_max},
          {ClusterSetting::kBusyPollUs, config.busy_poll_us},
          {ClusterSetting::kCatchUpBytesPerSMin, config.catch_up_bytes_per_s_min},
          {ClusterSetting::kScrubPeriodNs, config.scrub_period_ns},
          {ClusterSetting::kAutoMembership, config.auto_membership},
          {ClusterSetting::kReplaceAfterNs, config.replace_after_ns},
          {ClusterSetting::kArchiveEveryNs, kArchiveEveryNsDefault},
          {ClusterSetting::kArchiveKeepAgeNs, kArchiveKeepAgeNsDefault}};
}

Tuning::InUse settings_of_node(const Config& config) {
  const ClusterSettings defaults = settings_in(Config{});
  Tuning::InUse settings;
  for (const auto& [setting, value] : settings_in(config)) {
    const bool is_given =
        value != defaults.at(setting) || std::ranges::count(config.given_settings, setting) != 0;
    settings[setting] = {value, is_given ? SettingSource::kNode : SettingSource::kDefault};
  }
  return settings;
}

}  // namespace

Tuning::Tuning(io::Io& io, ShardOptions& options, storage::RunMark& mark,
               storage::GroupCommit& commit, group::Groups& groups, Reporter& reporter)
    : io_(io),
      options_(options),
      mark_(mark),
      commit_(commit),
      groups_(groups),
      reporter_(reporter),
      of_node_(settings_of_node(options.config)),
      wanted_(of_node_) {}

/// The end of a trial is converted once, so a clock that jumps cannot prolong it. An end beyond the
/// limit shows a wrong clock, here or at the leader, and such a trial does not begin.
void Tuning::follow(std::shared_ptr<const catalogue::Catalogue> catalogue) {
  const std::uint64_t end_ns = catalogue->trial_end_ns, now_ns = groups_.stamp_ns();
  if (catalogue_ == nullptr || catalogue_->trial_end_ns != end_ns) {
    const bool runs = end_ns > now_ns && end_ns - now_ns <= kTrialMsMax * kNsPerMs + kClockSkewNs;
    trial_until_ns_ = runs ? io_.now_ns() + (end_ns - now_ns) : 0;
  }
  catalogue_ = std::move(catalogue);
  apply();
}

bool Tuning::tick() {
  if (fsync_is_due_) settle_fsync();
  if (trial_until_ns_ == 0 && !catalogue_->trial.empty()) remove_trial(groups_, *catalogue_);
  if (trial_until_ns_ == 0 || io_.now_ns() < trial_until_ns_) return false;
  trial_until_ns_ = 0;
  apply();
  groups_.wake_all();  // for their demands
  return true;
}

void Tuning::apply() {
  const InUse before = std::exchange(wanted_, of_node_);
  for (const auto& [setting, value] : catalogue_->settings)
    wanted_[setting] = {value, SettingSource::kCluster};
  if (trial_until_ns_ != 0) {
    for (const auto& [setting, value] : catalogue_->trial)
      wanted_[setting] = {value, SettingSource::kTrial};
  }
  std::erase_if(wanted_, [](const auto& each) {
    return rule_of(each.first) == nullptr || each.first >= ClusterSetting::kArchive;
  });
  groups_.archive().follow(catalogue_->settings);
  const SettingInUse& policy = wanted_.at(ClusterSetting::kFsync);
  groups_.cluster_demand() = {.scope = demand_scope(),
                              .offsets_group = catalogue_->offsets_group,
                              .fsync_revision = catalogue_->fsync_revision,
                              .revision = catalogue_->revision};
  // A recovery removes its marks when its entries are committed.
  if (options_.config.recover_alone) wanted_.at(ClusterSetting::kFsync).value = kFsyncAlways;
  set_parts(before);
  if (policy.value != commit_.fsync().to_setting()) settle_fsync();
  if (options_.shard == ShardId(0)) report(before);
}

/// A trial ends without waiting for anybody, so the policy beneath it counts too.
std::uint64_t Tuning::lasting_fsync() const {
  return fsync_in(catalogue_->settings).value_or(of_node_.at(ClusterSetting::kFsync).value);
}

group::ClusterDemand::Scope Tuning::demand_scope() const {
  using Scope = group::ClusterDemand::Scope;
  const SettingInUse& policy = wanted_.at(ClusterSetting::kFsync);
  if (policy.source < SettingSource::kCluster) return Scope::kNone;
  if (policy.value == kFsyncAlways) return Scope::kAll;
  // Without the feature, no group can be known as scratch.
  return policy.value > lasting_fsync() && groups_.is_active(kGroupConfig) ? Scope::kAllButScratch
                                                                           : Scope::kState;
}

void Tuning::set_parts(const InUse& before) {
  const auto value = [this](ClusterSetting setting) { return wanted_.at(setting).value; };
  const auto changes = [&](ClusterSetting one) { return before.at(one).value != value(one); };
  Config& config = options_.config;
  storage::GroupCommit::Tuning tuning{
      .writes_inflight_max = static_cast<std::uint32_t>(value(ClusterSetting::kWritesInflightMax)),
      .commit_bytes = static_cast<std::uint32_t>(value(ClusterSetting::kCommitBytes)),
      .catch_up_bytes_per_s = value(ClusterSetting::kCatchUpBytesPerSMin)};
  // A longer wait would look like a disk that hangs.
  if (const std::uint64_t us = value(ClusterSetting::kCommitWaitUs); us != kCommitWaitAutomatic)
    tuning.commit_wait_ns = std::min(us * 1'000, config.election_timeout_ms * kNsPerMs / 4);
  if (std::exchange(commit_tuning_, tuning) != tuning) commit_.tune(tuning);

  config.scrub_period_ns = value(ClusterSetting::kScrubPeriodNs);
  config.auto_membership = static_cast<std::uint32_t>(value(ClusterSetting::kAutoMembership));
  config.replace_after_ns = value(ClusterSetting::kReplaceAfterNs);
  config.inflight_bytes_max = value(ClusterSetting::kInflightBytesMax);
  if (changes(ClusterSetting::kInflightBytesMax)) {
    for (const auto& group : groups_.all())
      group->raft.set_inflight_bytes_max(config.inflight_bytes_max);
  }
  auto* const polling = dynamic_cast<io::PollingIo*>(&io_);
  if (polling != nullptr && changes(ClusterSetting::kBusyPollUs))
    polling->set_busy_poll_ns(value(ClusterSetting::kBusyPollUs) * 1'000);
}

void Tuning::settle_fsync() {
  const std::uint64_t wanted = wanted_.at(ClusterSetting::kFsync).value;
  const bool is_weak = wanted != kFsyncAlways;
  if (wanted != commit_.fsync().to_setting() && (!is_weak || mark_.is_weak() == true)) {
    options_.config.fsync = FsyncPolicy::from_setting(wanted);
    commit_.set_fsync(options_.config.fsync);
  }
  if (is_weak || commit_.has_only_durable_writes()) mark_.set_weak(is_weak);
  fsync_is_due_ = mark_.is_weak() != is_weak || wanted != commit_.fsync().to_setting();
}

Tuning::InUse Tuning::in_use() const {
  InUse settings = wanted_;
  SettingInUse& policy = settings.at(ClusterSetting::kFsync);
  // A weak policy waits for its run mark. Until then, the one in use is not the node's option.
  if (const std::uint64_t value = commit_.fsync().to_setting(); value != policy.value)
    policy = {value, std::max(policy.source, SettingSource::kCluster)};
  return settings;
}

ListenerBoard::Fsync Tuning::fsync() const {
  const SettingInUse& policy = wanted_.at(ClusterSetting::kFsync);
  const bool is_always = policy.value == kFsyncAlways;
  const bool is_announced = wanted_.contains(ClusterSetting::kNextFsync);
  const bool is_only_tried =
      policy.source == SettingSource::kTrial && lasting_fsync() != kFsyncAlways;
  return {.is_always = is_always,
          .stays_always = is_always && !is_announced && !is_only_tried,
          .state_is_always = is_always || policy.source >= SettingSource::kCluster,
          .awaits_listener = is_announced};
}

void Tuning::report(const InUse& before) {
  std::string changes;
  for (const auto& [setting, now] : wanted_) {
    if (setting == ClusterSetting::kNextFsync || before.at(setting).value == now.value) continue;
    changes.append(changes.empty() ? "" : ", ").append(rule_of(setting)->name).append("=");
    if (setting == ClusterSetting::kFsync) {
      changes += FsyncPolicy::from_setting(now.value).to_string();
    } else if (setting == ClusterSetting::kCommitWaitUs) {
      changes += now.value == kCommitWaitAutomatic ? "auto" : std::to_string(now.value) + "us";
    } else if (setting == ClusterSetting::kAutoMembership && now.value == 0) {
      changes += "off";
    } else if (setting == ClusterSetting::kScrubPeriodNs ||
               setting >= ClusterSetting::kReplaceAfterNs) {
      changes += std::to_string(now.value / (1'000 * kNsPerMs)) + "s";
    } else {
      changes += std::to_string(now.value);
    }
    if (now.source == SettingSource::kTrial) changes += " (trial)";
  }
  if (!changes.empty())
    reporter_.tell_now({Notice::Level::kInfo, "settings", "the node now uses " + changes});
}

}  // namespace sluice::shard
