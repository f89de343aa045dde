// The settings that an operator can change in a running cluster (docs/operating/configure.md).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#pragma GCC visibility push(default)
namespace sluice {

/// Frames and files contain the numbers, so never change them. Config has the meaning of each.
enum class ClusterSetting : std::uint8_t {
  kFsync = 1,  // kFsyncAlways, an interval in ns, or kFsyncNever: a higher value is weaker
  kCommitBytes = 2,
  kCommitWaitUs = 3,
  kWritesInflightMax = 4,
  kInflightBytesMax = 5,
  kBusyPollUs = 6,
  kCatchUpBytesPerSMin = 7,
  kScrubPeriodNs = 8,
  /// Only in a trial. It announces a weaker policy, so that listeners begin no transaction that
  /// would need `always` afterwards.
  kNextFsync = 9,
  kAutoMembership = 10,  // the number of voters; 0: off
  kReplaceAfterNs = 11,
  kArchiveEveryNs = 12,
  kArchiveKeepAgeNs = 13,  // 0: all runs stay
  // The nodes and `sluice archive` set these.
  kArchive = 14,             // the random number of the cluster's archive
  kArchiveAdopt = 15,        // 1: the next run takes the prefix, whoever has written it
  kArchiveSkipUntilNs = 16,  // since 1970. For so long, nothing waits for the archive
};

/// True if `sluice config` neither shows nor sets it.
[[nodiscard]] constexpr bool is_internal(ClusterSetting setting) {
  return setting == ClusterSetting::kNextFsync || setting >= ClusterSetting::kArchive;
}
/// True if a node has an option of the same name.
[[nodiscard]] constexpr bool is_node_option(ClusterSetting setting) {
  return !is_internal(setting) && setting < ClusterSetting::kArchiveEveryNs;
}

inline constexpr std::uint64_t kFsyncAlways = 0, kFsyncNever = ~std::uint64_t{0};
/// The value of kCommitWaitUs with which the node decides.
inline constexpr std::uint32_t kCommitWaitAutomatic = ~std::uint32_t{0};
/// Settings of a trial end by themselves, after this time at the latest.
inline constexpr std::uint32_t kTrialMsMax = 600'000;

using ClusterSettings = std::map<ClusterSetting, std::uint64_t>;

[[nodiscard]] inline std::optional<std::uint64_t> fsync_in(const ClusterSettings& settings) {
  const auto found = settings.find(ClusterSetting::kFsync);
  return found == settings.end() ? std::nullopt : std::optional(found->second);
}

inline constexpr std::uint64_t kArchiveEveryNsDefault = 10'000'000'000;
inline constexpr std::uint64_t kArchiveKeepAgeNsDefault = 7 * 86'400'000'000'000;
/// The length of one `sluice archive skip`.
inline constexpr std::uint64_t kArchiveSkipNs = 10'000'000'000;

[[nodiscard]] inline std::uint64_t archive_every_ns(const ClusterSettings& settings) {
  const auto found = settings.find(ClusterSetting::kArchiveEveryNs);
  return found == settings.end() ? kArchiveEveryNsDefault : found->second;
}

/// A later source wins over an earlier one.
enum class SettingSource : std::uint8_t { kDefault = 0, kNode = 1, kCluster = 2, kTrial = 3 };

/// A setting on one node.
struct SettingInUse {
  std::uint64_t value = 0;
  SettingSource source{};
  bool operator==(const SettingInUse&) const = default;
};

struct SettingRule {
  ClusterSetting setting{};
  std::string_view name;  // as the option of a node, without the dashes
  std::uint64_t min = 0, max = 0;
  std::array<std::uint64_t, 2> others{min, min};  // values outside of that range

  [[nodiscard]] constexpr bool allows(std::uint64_t value) const {
    return (value >= min && value <= max) || value == others[0] || value == others[1];
  }
};

inline constexpr std::array<SettingRule, 16> kSettingRules = {{
    {ClusterSetting::kFsync, "fsync", 1'000'000, 60'000'000'000, {kFsyncAlways, kFsyncNever}},
    {ClusterSetting::kCommitBytes, "commit-bytes", 4096, 1u << 20, {0, 0}},
    {ClusterSetting::kCommitWaitUs, "commit-wait", 0, 100'000, {kCommitWaitAutomatic, 0}},
    {ClusterSetting::kWritesInflightMax, "writes-inflight-max", 1, 16},
    {ClusterSetting::kInflightBytesMax, "inflight-bytes-max", 1u << 16, 1ull << 40},
    {ClusterSetting::kBusyPollUs, "busy-poll-us", 0, 1'000},
    {ClusterSetting::kCatchUpBytesPerSMin, "catch-up-bytes-per-s-min", 1u << 20, 1ull << 40},
    {ClusterSetting::kScrubPeriodNs, "scrub-period", 1'000'000'000, 31'622'400'000'000'000, {0, 0}},
    {ClusterSetting::kNextFsync,
     "next-fsync",
     1'000'000,
     60'000'000'000,
     {kFsyncNever, kFsyncNever}},
    {ClusterSetting::kAutoMembership, "auto-membership", 0, 0, {3, 5}},
    {ClusterSetting::kReplaceAfterNs, "replace-after", 1'000'000'000, 31'622'400'000'000'000},
    {ClusterSetting::kArchiveEveryNs, "archive-every", 1'000'000'000, 3'600'000'000'000},
    {ClusterSetting::kArchiveKeepAgeNs,
     "archive-keep-age",
     1'000'000'000,
     3'153'600'000'000'000'000,
     {0, 0}},
    {ClusterSetting::kArchive, "archive", 1, ~std::uint64_t{0}},
    {ClusterSetting::kArchiveAdopt, "archive-adopt", 1, 1},
    {ClusterSetting::kArchiveSkipUntilNs, "archive-skip-until", 1, ~std::uint64_t{0}},
}};

/// Returns nullptr for a setting of a newer program.
[[nodiscard]] constexpr const SettingRule* rule_of(ClusterSetting setting) {
  for (const SettingRule& rule : kSettingRules) {
    if (rule.setting == setting) return &rule;
  }
  return nullptr;
}

}  // namespace sluice
#pragma GCC visibility pop
