#include "engine/serving/weakening.h"

#include "wire/settings.h"

namespace sluice::serving {
namespace {

/// The nodes end a trial by their own clocks.
constexpr std::uint64_t kTrialMarginNs = 2'000'000'000;
/// An announcement is renewed when less than this is left.
constexpr std::uint64_t kRenewalNs = 15'000'000'000;

/// Empty: each node follows its own option.
std::optional<std::uint64_t> policy_in(const catalogue::Catalogue& catalogue,
                                       std::uint64_t wall_ns) {
  const auto tried = fsync_in(catalogue.trial);
  return tried && catalogue.trial_end_ns > wall_ns ? tried : fsync_in(catalogue.settings);
}

/// The options of the other nodes are not known here, so it assumes the worst of them.
std::optional<std::uint64_t> weaker_policy(const catalogue::Catalogue& now,
                                           const catalogue::Catalogue& next,
                                           std::uint64_t wall_ns) {
  if (policy_in(now, wall_ns) > kFsyncAlways &&
      policy_in(now, wall_ns + kTrialMarginNs) > kFsyncAlways)
    return std::nullopt;
  const auto policy = policy_in(next, wall_ns);
  if (!policy && fsync_in(now.settings)) return kFsyncNever;
  return policy > kFsyncAlways ? policy : std::nullopt;
}

bool announces_until(const catalogue::Catalogue& catalogue, std::uint64_t wall_ns) {
  return catalogue.trial.contains(ClusterSetting::kNextFsync) && catalogue.trial_end_ns > wall_ns;
}

}  // namespace

/// Only a change of the settings begins an announcement, so this sees each break.
void Weakening::follow(const catalogue::Catalogue& now, const Facts& facts) {
  const bool runs = announces_until(now, facts.wall_ns + kTrialMarginNs);
  if (runs && facts.term == term_) return;
  term_ = facts.term;
  since_revision_ = runs ? now.revision : now.revision + 1;
  is_allowed_ = false;
}

std::optional<Weakening::Wait> Weakening::check(const catalogue::Catalogue& now,
                                                const catalogue::Catalogue& next,
                                                const Facts& facts) {
  follow(now, facts);
  const auto policy = weaker_policy(now, next, facts.wall_ns);
  if (!policy || !facts.has_kafka) return std::nullopt;
  // An allowed change needs this time too: it must be committed before the announcement ends.
  if (!announces_until(now, facts.wall_ns + kRenewalNs)) {
    return Wait{catalogue::Change{.kind = catalogue::Change::Kind::kConfigure,
                                  .settings = {{ClusterSetting::kNextFsync, *policy}},
                                  .trial_ms = kAnnouncementMs}};
  }
  return is_allowed_ ? std::nullopt : std::optional(Wait{});
}

bool Weakening::allow(const catalogue::Catalogue& now, std::uint64_t revision, const Facts& facts) {
  follow(now, facts);
  if (revision < since_revision_ || revision > now.revision) return false;
  is_allowed_ = true;
  return true;
}

}  // namespace sluice::serving
