// The options of a topic: which exist, which values are accepted, and what they do.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/state/time_rules.h"
#include "tools/listeners/kafka/state/view.h"
#include "wire/retention.h"

namespace sluice::kafka {

inline constexpr std::string_view kCleanupPolicy = "cleanup.policy";
inline constexpr std::string_view kRetentionMs = "retention.ms";
inline constexpr std::string_view kRetentionBytes = "retention.bytes";
inline constexpr std::string_view kMessageBytesMax = "max.message.bytes";
inline constexpr std::string_view kInSyncMin = "min.insync.replicas";

struct OptionRule {
  /// The numbers are those of DescribeConfigs.
  enum class Type : std::int8_t { kBool = 1, kText = 2, kInt = 3, kLong = 5, kReal = 6, kList = 7 };
  enum class Effect : std::uint8_t {
    kApplied,
    kTuning,  // it is stored and reported, and changes nothing
    kFixed,   // another value than the default would change the meaning, and is refused
  };
  std::string_view name;
  Type type{};
  Effect effect{};
  std::string_view fallback;  // empty for a number: the cluster decides
  std::int64_t min = 0;       // of a number
};

/// Returns all options, sorted by name.
[[nodiscard]] std::span<const OptionRule> option_rules();
/// Returns nullptr for an unknown name.
[[nodiscard]] const OptionRule* find_option(std::string_view name);

/// Returns an empty string if the value is accepted, otherwise a sentence that names the option.
/// `voters`: of the cluster.
[[nodiscard]] std::string option_problem(std::string_view name, std::string_view value,
                                         std::size_t voters);

/// Returns `list` with or without the items of `items`. Both are separated by commas.
[[nodiscard]] std::string list_with(std::string_view list, std::string_view items);
[[nodiscard]] std::string list_without(std::string_view list, std::string_view items);

/// Returns true for the policy `compact` without `delete`.
[[nodiscard]] bool keeps_everything(const TopicOptions& options);
/// Returns the rule for the groups of a topic.
[[nodiscard]] Retention retention_of(const TopicOptions& options);
/// Returns the value of Topic::batch_bytes_max.
[[nodiscard]] std::uint32_t batch_bytes_max_of(const TopicOptions& options);
[[nodiscard]] TimeRules time_rules(const TopicOptions& options);

}  // namespace sluice::kafka
