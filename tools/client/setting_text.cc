#include "tools/client/setting_text.h"

#include <fmt/format.h>

#include <optional>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

constexpr std::string_view kIntervalPrefix = "interval=";

std::string exact_duration_text(std::uint64_t us) {
  if (us == 0) return "0";
  if (us % 1'000'000 == 0) return fmt::format("{}s", us / 1'000'000);
  return us % 1'000 == 0 ? fmt::format("{}ms", us / 1'000) : fmt::format("{}us", us);
}

std::optional<std::uint64_t> value_in(ClusterSetting setting, std::string_view text) {
  switch (setting) {
    case ClusterSetting::kFsync:
    case ClusterSetting::kNextFsync: {
      if (text == "always") return kFsyncAlways;
      if (text == "never") return kFsyncNever;
      if (!text.starts_with(kIntervalPrefix)) return std::nullopt;
      const auto ns = parse_duration(text.substr(kIntervalPrefix.size()));
      return ns == kFsyncAlways ? std::nullopt : ns;
    }
    case ClusterSetting::kCommitWaitUs: {
      if (text == "auto") return kCommitWaitAutomatic;
      if (text == "0") return 0;
      const auto ns = parse_duration(text);
      return ns ? std::optional(*ns / 1'000) : std::nullopt;
    }
    case ClusterSetting::kCommitBytes:
      return text == "auto" ? 0 : parse_size(text);
    case ClusterSetting::kInflightBytesMax:
    case ClusterSetting::kCatchUpBytesPerSMin:
      return parse_size(text);
    case ClusterSetting::kScrubPeriodNs:
      return text == "off" || text == "0" ? 0 : parse_age(text);
    case ClusterSetting::kReplaceAfterNs:
    case ClusterSetting::kArchiveEveryNs:
      return parse_age(text);
    case ClusterSetting::kArchiveKeepAgeNs: {
      const auto ns = parse_age(text);
      return text == "all" ? 0 : ns == 0U ? std::nullopt : ns;
    }
    case ClusterSetting::kAutoMembership:
      return text == "off" ? 0 : parse_number(text);
    case ClusterSetting::kWritesInflightMax:
    case ClusterSetting::kBusyPollUs:
    case ClusterSetting::kArchive:
    case ClusterSetting::kArchiveAdopt:
    case ClusterSetting::kArchiveSkipUntilNs:
      break;
  }
  return parse_number(text);
}

}  // namespace

ClusterSetting parse_setting_name(std::string_view name) {
  std::string names;
  for (const SettingRule& rule : kSettingRules) {
    if (is_internal(rule.setting)) continue;
    if (rule.name == name) return rule.setting;
    names.append(names.empty() ? "" : ", ").append(rule.name);
  }
  throw UsageError(
      fmt::format("\"{}\" is not a setting of a running cluster: choose {}", name, names));
}

std::uint64_t parse_setting_value(ClusterSetting setting, std::string_view text) {
  const SettingRule& rule = *rule_of(setting);
  if (const auto value = value_in(setting, text); value && rule.allows(*value)) return *value;
  throw UsageError(
      fmt::format("{} cannot be \"{}\": choose {}", rule.name, text, setting_range_text(setting)));
}

std::pair<ClusterSetting, std::uint64_t> parse_setting(std::string_view text) {
  const std::size_t equals = text.find('=');
  const ClusterSetting setting = parse_setting_name(text.substr(0, equals));
  if (equals == std::string_view::npos)
    throw UsageError(fmt::format("write {}=VALUE, with {}", text, setting_range_text(setting)));
  return {setting, parse_setting_value(setting, text.substr(equals + 1))};
}

std::string setting_value_text(ClusterSetting setting, std::uint64_t value) {
  switch (setting) {
    case ClusterSetting::kFsync:
    case ClusterSetting::kNextFsync:
      if (value == kFsyncAlways) return "always";
      if (value == kFsyncNever) return "never";
      return std::string(kIntervalPrefix) + exact_duration_text(value / 1'000);
    case ClusterSetting::kCommitWaitUs:
      return value == kCommitWaitAutomatic ? "auto" : exact_duration_text(value);
    case ClusterSetting::kCommitBytes:
      return value == 0 ? "auto" : size_text(value);
    case ClusterSetting::kInflightBytesMax:
    case ClusterSetting::kCatchUpBytesPerSMin:
      return size_text(value);
    case ClusterSetting::kScrubPeriodNs:
    case ClusterSetting::kReplaceAfterNs:
    case ClusterSetting::kArchiveEveryNs:
      return value == 0 ? "off" : age_text(value);
    case ClusterSetting::kArchiveKeepAgeNs:
      return value == 0 ? "all" : age_text(value);
    case ClusterSetting::kAutoMembership:
      return value == 0 ? "off" : std::to_string(value);
    case ClusterSetting::kWritesInflightMax:
    case ClusterSetting::kBusyPollUs:
    case ClusterSetting::kArchive:
    case ClusterSetting::kArchiveAdopt:
    case ClusterSetting::kArchiveSkipUntilNs:
      break;
  }
  return std::to_string(value);
}

std::string settings_text(const ClusterSettings& settings) {
  std::string text;
  for (const auto& [setting, value] : settings) {
    const SettingRule* const rule = rule_of(setting);
    if (rule == nullptr || setting >= ClusterSetting::kArchive) continue;
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", rule->name,
                        setting_value_text(setting, value));
  }
  return text;
}

std::string setting_range_text(ClusterSetting setting) {
  const SettingRule& rule = *rule_of(setting);
  std::string text = setting_value_text(setting, rule.min);
  if (rule.max != rule.min) text += " to " + setting_value_text(setting, rule.max);
  std::uint64_t last = rule.min;
  for (const std::uint64_t other : rule.others) {
    if ((other < rule.min || other > rule.max) && std::exchange(last, other) != other)
      text += ", or " + setting_value_text(setting, other);
  }
  return text;
}

}  // namespace sluice::tools
