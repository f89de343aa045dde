// Settings (wire/settings.h) as people write them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "wire/settings.h"

namespace sluice::tools {

/// Throws UsageError, with the names that exist.
[[nodiscard]] ClusterSetting parse_setting_name(std::string_view name);
/// Reads "2ms", "64KiB", "auto", ... Throws UsageError, with what the setting takes.
[[nodiscard]] std::uint64_t parse_setting_value(ClusterSetting setting, std::string_view text);
/// Reads "NAME=VALUE". Throws UsageError.
[[nodiscard]] std::pair<ClusterSetting, std::uint64_t> parse_setting(std::string_view text);

/// Returns the text that parse_setting_value() reads.
[[nodiscard]] std::string setting_value_text(ClusterSetting setting, std::uint64_t value);
/// Returns "NAME=VALUE NAME=VALUE".
[[nodiscard]] std::string settings_text(const ClusterSettings& settings);
/// Returns what the setting takes: "4KiB to 1MiB, or auto".
[[nodiscard]] std::string setting_range_text(ClusterSetting setting);

}  // namespace sluice::tools
