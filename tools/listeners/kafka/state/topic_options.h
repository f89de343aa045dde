// The options of a topic: which exist, which values are accepted, and what they do.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/state/compaction_rules.h"
#include "tools/listeners/kafka/state/time_rules.h"
#include "tools/listeners/kafka/state/view.h"
#include "wire/retention.h"

namespace sluice::kafka {

inline constexpr std::string_view kCleanupPolicy = "cleanup.policy";
inline constexpr std::string_view kRetentionMs = "retention.ms";
inline constexpr std::string_view kRetentionBytes = "retention.bytes";
inline constexpr std::string_view kMessageBytesMax = "max.message.bytes";
inline constexpr std::string_view kFlushMessages = "flush.messages";
inline constexpr std::string_view kFlushMs = "flush.ms";
inline constexpr std::string_view kSegmentBytes = "segment.bytes";
inline constexpr std::string_view kInSyncMin = "min.insync.replicas";

struct OptionRule {
  /// The numbers are those of DescribeConfigs.
  enum class Type : std::int8_t { kBool = 1, kText = 2, kInt = 3, kLong = 5, kReal = 6, kList = 7 };
  enum class Effect : std::uint8_t {
    kApplied,
    kCompaction,  // it is applied where compaction is on
    kTuning,      // it is stored and reported, and changes nothing
    kMissing,     // the same, but Sluice lacks its feature: unmet_options() names it
  };
  std::string_view name;
  Type type{};
  Effect effect{};
  std::string_view fallback;  // empty for a number: the cluster decides
  std::int64_t min = 0;       // of a number
  bool is_listed = true;      // false: DescribeConfigs has it only if it is set

  [[nodiscard]] bool has_effect(bool is_compacted) const;
};

/// Returns all options, sorted by name.
[[nodiscard]] std::span<const OptionRule> option_rules();
/// Returns nullptr for an unknown name.
[[nodiscard]] const OptionRule* find_option(std::string_view name);

/// Each returns the spelling that is stored: letters in the case of Kafka's documentation, and no
/// space around. All other functions expect it, also those of older nodes.
[[nodiscard]] std::string stored_name(std::string_view name);
[[nodiscard]] std::string stored_value(std::string_view name, std::string_view value);

/// Returns an empty string if the value is accepted, otherwise a sentence that names the option.
[[nodiscard]] std::string option_problem(std::string_view name, std::string_view value);

/// An option that is accepted, so that MirrorMaker can copy its topic, and does not hold.
struct UnmetOption {
  std::string_view name;
  std::string text;  // the setting, the reason and the remedy
};
struct ClusterLimits {
  std::size_t voters = 1;
  std::uint32_t batch_bytes_max = 0;  // ListenerHost::payload_bytes_max()
  bool has_archive = false;
  bool operator==(const ClusterLimits&) const = default;
};
/// `may_compact`: as in Topic.
[[nodiscard]] std::vector<UnmetOption> unmet_options(const TopicOptions& options,
                                                     const ClusterLimits& limits,
                                                     bool may_compact = false);

/// Returns `list` with or without the items of `items`. Both are separated by commas.
[[nodiscard]] std::string list_with(std::string_view list, std::string_view items);
[[nodiscard]] std::string list_without(std::string_view list, std::string_view items);

/// Returns true if the policy has `compact`.
[[nodiscard]] bool compacts(const TopicOptions& options);
/// Returns true if the topic drops the older values of its keys.
[[nodiscard]] inline bool is_compacted(const Topic& topic) {
  return topic.may_compact && compacts(topic.options);
}
/// Returns true for a policy without `delete`.
[[nodiscard]] bool keeps_everything(const TopicOptions& options);
/// Returns true for flush.messages=1.
[[nodiscard]] bool wants_always(const TopicOptions& options);
/// Returns true if flush.messages or flush.ms is a limit. The fsync policy `always` keeps any.
[[nodiscard]] bool limits_unflushed(const TopicOptions& options);
/// Returns min.insync.replicas, or 1.
[[nodiscard]] std::uint32_t copies_min_of(const TopicOptions& options);
/// Returns the rule for the groups of a topic.
[[nodiscard]] Retention retention_of(const TopicOptions& options);
/// Returns true for remote.storage.enable=true, unless the topic is compacted.
[[nodiscard]] bool uses_archive(const TopicOptions& options);
/// Returns the limits of the nodes' disks for the groups of a topic.
[[nodiscard]] Retention local_limits_of(const TopicOptions& options);
/// Returns the value of Topic::batch_bytes_max.
[[nodiscard]] std::uint32_t batch_bytes_max_of(const TopicOptions& options);
[[nodiscard]] TimeRules time_rules(const TopicOptions& options);
[[nodiscard]] CompactionRules compaction_rules(const Topic& topic);
/// Returns an empty string unless two of the options contradict each other.
[[nodiscard]] std::string compaction_conflict(const TopicOptions& options);

}  // namespace sluice::kafka
