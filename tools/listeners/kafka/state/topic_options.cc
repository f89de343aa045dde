#include "tools/listeners/kafka/state/topic_options.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "tools/system/text.h"

namespace sluice::kafka {
namespace {

using Type = OptionRule::Type;
using Effect = OptionRule::Effect;
constexpr std::string_view kLongMax = "9223372036854775807";
constexpr std::size_t kOptionBytesMax = 1024;

constexpr std::string_view kTimeType = "message.timestamp.type";
constexpr std::string_view kCompactionLagMax = "max.compaction.lag.ms";
constexpr std::string_view kRemoteStorage = "remote.storage.enable";
constexpr std::string_view kUncleanElection = "unclean.leader.election.enable";

/// All of Kafka 2.8 to 4.3. A minimum is the lowest that one of these versions takes.
constexpr OptionRule kRules[] = {
    {kCleanupPolicy, Type::kList, Effect::kApplied, "delete"},
    {"compression.gzip.level", Type::kInt, Effect::kTuning, "-1", -1},
    {"compression.lz4.level", Type::kInt, Effect::kTuning, "9", 1},
    {"compression.type", Type::kText, Effect::kTuning, "producer"},
    {"compression.zstd.level", Type::kInt, Effect::kTuning, "3", -131'072},
    {"delete.retention.ms", Type::kLong, Effect::kCompaction, "86400000"},
    {"file.delete.delay.ms", Type::kLong, Effect::kTuning, "60000"},
    {kFlushMessages, Type::kLong, Effect::kApplied, kLongMax},
    {kFlushMs, Type::kLong, Effect::kApplied, kLongMax},
    {"follower.replication.throttled.replicas", Type::kList, Effect::kTuning, ""},
    {"index.interval.bytes", Type::kInt, Effect::kTuning, "4096"},
    {"internal.segment.bytes", Type::kInt, Effect::kTuning, "", INT32_MIN, /*is_listed=*/false},
    {"leader.replication.throttled.replicas", Type::kList, Effect::kTuning, ""},
    {"local.retention.bytes", Type::kLong, Effect::kApplied, "-2", -2},
    {"local.retention.ms", Type::kLong, Effect::kApplied, "-2", -2},
    {kCompactionLagMax, Type::kLong, Effect::kCompaction, kLongMax, 1},
    {kMessageBytesMax, Type::kInt, Effect::kApplied, ""},
    {"message.downconversion.enable", Type::kBool, Effect::kTuning, "true"},
    {"message.format.version", Type::kText, Effect::kTuning, "3.0-IV1", 0, /*is_listed=*/false},
    {"message.timestamp.after.max.ms", Type::kLong, Effect::kApplied, kLongMax},
    {"message.timestamp.before.max.ms", Type::kLong, Effect::kApplied, kLongMax},
    {"message.timestamp.difference.max.ms", Type::kLong, Effect::kApplied, kLongMax},
    {kTimeType, Type::kText, Effect::kApplied, "CreateTime"},
    {"min.cleanable.dirty.ratio", Type::kReal, Effect::kCompaction, "0.5"},
    {"min.compaction.lag.ms", Type::kLong, Effect::kCompaction, "0"},
    {kInSyncMin, Type::kInt, Effect::kApplied, "", 1},
    {"preallocate", Type::kBool, Effect::kTuning, "false"},
    {"remote.log.copy.disable", Type::kBool, Effect::kTuning, "false"},
    {"remote.log.delete.on.disable", Type::kBool, Effect::kTuning, "false"},
    {kRemoteStorage, Type::kBool, Effect::kApplied, "false"},
    {kRetentionBytes, Type::kLong, Effect::kApplied, "", INT64_MIN},
    {kRetentionMs, Type::kLong, Effect::kApplied, "", -1},
    {kSegmentBytes, Type::kInt, Effect::kCompaction, "1073741824", 14},
    {"segment.index.bytes", Type::kInt, Effect::kTuning, "10485760"},
    {"segment.jitter.ms", Type::kLong, Effect::kTuning, "0"},
    {"segment.ms", Type::kLong, Effect::kCompaction, "604800000", 1},
    {kUncleanElection, Type::kBool, Effect::kMissing, "false"},
};
static_assert(std::ranges::is_sorted(kRules, {}, &OptionRule::name));

std::vector<std::string_view> items_in(std::string_view list) {
  std::vector<std::string_view> items;
  while (!list.empty()) {
    std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    while (item.starts_with(' ')) item.remove_prefix(1);
    while (item.ends_with(' ')) item.remove_suffix(1);
    if (!item.empty()) items.push_back(item);
  }
  return items;
}

bool has_item(std::string_view list, std::string_view item) {
  return std::ranges::count(items_in(list), item) > 0;
}

void add_item(std::string& list, std::string_view item) {
  list.append(list.empty() ? "" : ",").append(item);
}

/// Returns what the value must be, or nothing if it is that.
std::string expectation(const OptionRule& rule, std::string_view value) {
  if (rule.name == kCleanupPolicy)
    return list_without(value, "compact,delete").empty() ? "" : "delete, compact or compact,delete";
  if (rule.name == kTimeType)
    return value == "CreateTime" || value == "LogAppendTime" ? "" : "CreateTime or LogAppendTime";
  if (rule.name == "message.format.version")
    return value.find_first_of("0123456789") == 0 ? "" : "a version of Kafka, such as 2.8-IV1";
  if (rule.name == "compression.type") {
    constexpr std::string_view kTypes = "producer, uncompressed, gzip, snappy, lz4, zstd";
    return has_item(kTypes, value) ? "" : "one of " + std::string(kTypes);
  }
  if (rule.type == Type::kBool) return value == "true" || value == "false" ? "" : "true or false";
  if (rule.type == Type::kReal) {
    const double ratio = system::number_in<double>(value).value_or(-1);
    return ratio >= 0 && ratio <= 1 ? "" : "a number from 0 to 1";
  }
  if (rule.type != Type::kInt && rule.type != Type::kLong) return "";
  const std::int64_t max = rule.type == Type::kInt ? std::numeric_limits<std::int32_t>::max()
                                                   : std::numeric_limits<std::int64_t>::max();
  const auto number = system::number_in<std::int64_t>(value);
  if (number && *number >= rule.min && *number <= max) return "";
  return "a whole number from " + std::to_string(rule.min) + " to " + std::to_string(max);
}

std::optional<std::int64_t> number_of(const TopicOptions& options, std::string_view name) {
  const auto found = options.find(name);
  return found == options.end() ? std::nullopt : system::number_in<std::int64_t>(found->second);
}

std::string_view without_space(std::string_view text) {
  while (!text.empty() && static_cast<unsigned char>(text.front()) <= ' ') text.remove_prefix(1);
  while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') text.remove_suffix(1);
  return text;
}

std::string larger_batch_remedy(std::int64_t size_bytes) {
  constexpr std::int64_t kMib = 1 << 20, kHeaderBytesMax = 128, kMibMax = 16;
  const std::int64_t mib = (size_bytes + kHeaderBytesMax + kMib - 1) / kMib;
  if (mib > kMibMax) return "Lower the option: --batch-bytes-max ends at 16MiB";
  return "Start all nodes with --batch-bytes-max " + std::to_string(mib) +
         "MiB, or lower the option";
}

/// In a Retention, 0 means no limit. So the least limit is one unit.
std::uint64_t limit_of(std::optional<std::int64_t> value, std::uint64_t unit) {
  constexpr std::uint64_t kLimitMax = std::uint64_t{1} << 62;
  if (!value) return Retention::kAsConfigured;
  const auto units = static_cast<std::uint64_t>(*value);
  if (*value < 0 || units > kLimitMax / unit) return Retention::kAll;
  return std::max<std::uint64_t>(units, 1) * unit;
}

}  // namespace

bool OptionRule::has_effect(bool is_compacted) const {
  return effect == Effect::kApplied || (effect == Effect::kCompaction && is_compacted);
}

std::span<const OptionRule> option_rules() { return kRules; }

const OptionRule* find_option(std::string_view name) {
  const auto* const found = std::ranges::find(kRules, name, &OptionRule::name);
  return found == std::end(kRules) ? nullptr : found;
}

std::string stored_name(std::string_view name) {
  std::string lower = system::lower_case(name);
  return find_option(lower) != nullptr ? lower : std::string(name);
}

std::string stored_value(std::string_view name, std::string_view value) {
  const OptionRule* const rule = find_option(name);
  if (rule == nullptr) return std::string(value);
  value = without_space(value);
  std::string lower = system::lower_case(value);
  if (name == kTimeType && lower == "createtime") return "CreateTime";
  if (name == kTimeType && lower == "logappendtime") return "LogAppendTime";
  if (rule->type == Type::kBool || name == kCleanupPolicy || name == "compression.type")
    return lower;
  const bool is_number = rule->type != Type::kText && rule->type != Type::kList;
  if (is_number && value.starts_with('+') && !value.starts_with("+-")) value.remove_prefix(1);
  return std::string(value);
}

std::string option_problem(std::string_view name, std::string_view value) {
  const OptionRule* const rule = find_option(name);
  if (rule == nullptr) return "there is no topic option " + std::string(name.substr(0, 100));
  if (value.size() > kOptionBytesMax)
    return std::string(name) + " is longer than " + std::to_string(kOptionBytesMax) + " bytes";
  const std::string setting = std::string(name) + "=" + std::string(value);
  if (const std::string expected = expectation(*rule, value); !expected.empty())
    return setting + " is invalid: the value must be " + expected;
  return {};
}

std::vector<UnmetOption> unmet_options(const TopicOptions& options, const ClusterLimits& limits,
                                       bool may_compact) {
  std::vector<UnmetOption> unmet;
  for (const auto& [name, value] : options) {
    const OptionRule* const rule = find_option(name);
    if (rule == nullptr || value == rule->fallback) continue;
    const auto add = [&](const std::string& why) {
      unmet.push_back({rule->name, name + "=" + value + " does not hold: " + why});
    };
    const std::int64_t number = system::number_in<std::int64_t>(value).value_or(0);
    if (name == kMessageBytesMax && number > limits.batch_bytes_max)
      add("the cluster takes " + std::to_string(limits.batch_bytes_max) + " bytes. " +
          larger_batch_remedy(number));
    if (name == kInSyncMin && std::cmp_greater(number, limits.voters))
      add("the number of replicas is " + std::to_string(limits.voters) +
          ", so each write is refused. Add replicas, or lower the option");
    if (name == kCompactionLagMax && compacts(options) && !may_compact)
      add("compaction is off, so old values stay. Run 'sluice topic compact', or unset the option");
    if (name == kRemoteStorage && compacts(options))
      add("a compacted topic stays on the nodes' disks. Unset the option");
    if (name == kRemoteStorage && !compacts(options) && !limits.has_archive)
      add("all records stay on the nodes' disks. Start the nodes with --archive, or unset the "
          "option");
    if (name == kUncleanElection) add("only a majority elects a leader. Unset the option");
  }
  return unmet;
}

std::string list_with(std::string_view list, std::string_view items) {
  std::string result(list);
  for (const std::string_view item : items_in(items.substr(0, kOptionBytesMax + 1))) {
    if (!has_item(result, item)) add_item(result, item);
  }
  return result;
}

std::string list_without(std::string_view list, std::string_view items) {
  const std::vector<std::string_view> unwanted = items_in(items);
  std::string result;
  for (const std::string_view item : items_in(list)) {
    if (std::ranges::count(unwanted, item) == 0) add_item(result, item);
  }
  return result;
}

bool compacts(const TopicOptions& options) {
  const auto policy = options.find(kCleanupPolicy);
  return policy != options.end() && has_item(policy->second, "compact");
}

bool keeps_everything(const TopicOptions& options) {
  const auto policy = options.find(kCleanupPolicy);
  return policy != options.end() && !has_item(policy->second, "delete");
}

bool wants_always(const TopicOptions& options) { return number_of(options, kFlushMessages) == 1; }

bool limits_unflushed(const TopicOptions& options) {
  return number_of(options, kFlushMessages).value_or(INT64_MAX) != INT64_MAX ||
         number_of(options, kFlushMs).value_or(INT64_MAX) != INT64_MAX;
}

std::uint32_t copies_min_of(const TopicOptions& options) {
  return static_cast<std::uint32_t>(
      std::clamp<std::int64_t>(number_of(options, kInSyncMin).value_or(1), 1, INT32_MAX));
}

Retention retention_of(const TopicOptions& options) {
  if (keeps_everything(options)) return {Retention::kAll, Retention::kAll};
  return {limit_of(number_of(options, kRetentionBytes), 1),
          limit_of(number_of(options, kRetentionMs), 1'000'000)};
}

bool uses_archive(const TopicOptions& options) {
  const auto found = options.find(kRemoteStorage);
  return found != options.end() && found->second == "true" && !compacts(options);
}

/// Kafka's default, -2, keeps as much as the retention does.
Retention local_limits_of(const TopicOptions& options) {
  if (!uses_archive(options)) return {Retention::kAll, Retention::kAll};
  return {limit_of(number_of(options, "local.retention.bytes").value_or(-2), 1),
          limit_of(number_of(options, "local.retention.ms").value_or(-2), 1'000'000)};
}

std::uint32_t batch_bytes_max_of(const TopicOptions& options) {
  const std::optional<std::int64_t> size_bytes = number_of(options, kMessageBytesMax);
  return size_bytes ? static_cast<std::uint32_t>(std::max<std::int64_t>(*size_bytes, 1)) : 0;
}

CompactionRules compaction_rules(const Topic& topic) {
  const TopicOptions& options = topic.options;
  CompactionRules rules;
  const auto take = [&](std::string_view name, std::int64_t& value) {
    value = std::clamp<std::int64_t>(number_of(options, name).value_or(value), 0,
                                     CompactionRules::kNeverMs);
  };
  take("delete.retention.ms", rules.tombstone_ms);
  take("min.compaction.lag.ms", rules.lag_ms_min);
  take("segment.ms", rules.segment_ms);
  take(kSegmentBytes, rules.head_bytes);
  rules.dirty_bytes_min = std::min(rules.dirty_bytes_min, rules.head_bytes);
  if (!topic.spares_segment) rules.head_bytes = rules.dirty_bytes_min;
  // Tools copy Kafka's default, which must mean the same as no setting.
  if (number_of(options, kCompactionLagMax) != INT64_MAX) take(kCompactionLagMax, rules.lag_ms_max);
  rules.lag_ms_max = std::max({rules.lag_ms_max, rules.lag_ms_min, CompactionRules::kPauseMsMin});
  if (const auto ratio = options.find("min.cleanable.dirty.ratio"); ratio != options.end()) {
    const double value = system::number_in<double>(ratio->second).value_or(-1);
    if (value >= 0) rules.dirty_ratio = std::clamp(value, 0.01, 0.99);
  }
  return rules;
}

std::string compaction_conflict(const TopicOptions& options) {
  const std::int64_t min = number_of(options, "min.compaction.lag.ms").value_or(0);
  const std::int64_t max = number_of(options, kCompactionLagMax).value_or(min);
  if (min <= max || !compacts(options)) return {};
  return "min.compaction.lag.ms=" + std::to_string(min) +
         " is above max.compaction.lag.ms=" + std::to_string(max);
}

/// As in Kafka 3.6 to 3.9, the old option for both directions counts where the new one has no
/// limit.
TimeRules time_rules(const TopicOptions& options) {
  const auto limit = [&](std::string_view name) {
    std::int64_t ms = number_of(options, name).value_or(TimeRules::kNoLimit);
    if (ms == TimeRules::kNoLimit)
      ms = number_of(options, "message.timestamp.difference.max.ms").value_or(ms);
    return std::max<std::int64_t>(ms, 0);
  };
  const auto type = options.find(kTimeType);
  return {.log_append_time = type != options.end() && type->second == "LogAppendTime",
          .before_max_ms = limit("message.timestamp.before.max.ms"),
          .after_max_ms = limit("message.timestamp.after.max.ms")};
}

}  // namespace sluice::kafka
