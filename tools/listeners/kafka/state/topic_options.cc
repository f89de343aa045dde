#include "tools/listeners/kafka/state/topic_options.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <optional>
#include <vector>

namespace sluice::kafka {
namespace {

using Type = OptionRule::Type;
using Effect = OptionRule::Effect;
constexpr std::string_view kLongMax = "9223372036854775807";
constexpr std::size_t kOptionBytesMax = 1024;

constexpr OptionRule kRules[] = {
    {kCleanupPolicy, Type::kList, Effect::kApplied, "delete"},
    {"compression.gzip.level", Type::kInt, Effect::kTuning, "-1", -1},
    {"compression.lz4.level", Type::kInt, Effect::kTuning, "9", 1},
    {"compression.type", Type::kText, Effect::kTuning, "producer"},
    {"compression.zstd.level", Type::kInt, Effect::kTuning, "3", -131'072},
    {"delete.retention.ms", Type::kLong, Effect::kTuning, "86400000"},
    {"file.delete.delay.ms", Type::kLong, Effect::kTuning, "60000"},
    {"flush.messages", Type::kLong, Effect::kTuning, kLongMax, 1},
    {"flush.ms", Type::kLong, Effect::kTuning, kLongMax},
    {"follower.replication.throttled.replicas", Type::kList, Effect::kTuning, ""},
    {"index.interval.bytes", Type::kInt, Effect::kTuning, "4096"},
    {"leader.replication.throttled.replicas", Type::kList, Effect::kTuning, ""},
    {"local.retention.bytes", Type::kLong, Effect::kTuning, "-2", -2},
    {"local.retention.ms", Type::kLong, Effect::kTuning, "-2", -2},
    {"max.compaction.lag.ms", Type::kLong, Effect::kFixed, kLongMax},
    {kMessageBytesMax, Type::kInt, Effect::kApplied, "", 1},
    {"message.downconversion.enable", Type::kBool, Effect::kTuning, "true"},
    {"message.timestamp.after.max.ms", Type::kLong, Effect::kFixed, kLongMax},
    {"message.timestamp.before.max.ms", Type::kLong, Effect::kFixed, kLongMax},
    {"message.timestamp.difference.max.ms", Type::kLong, Effect::kFixed, kLongMax},
    {"message.timestamp.type", Type::kText, Effect::kFixed, "CreateTime"},
    {"min.cleanable.dirty.ratio", Type::kReal, Effect::kTuning, "0.5"},
    {"min.compaction.lag.ms", Type::kLong, Effect::kTuning, "0"},
    {kInSyncMin, Type::kInt, Effect::kTuning, "", 1},
    {"preallocate", Type::kBool, Effect::kTuning, "false"},
    {"remote.storage.enable", Type::kBool, Effect::kFixed, "false"},
    {kRetentionBytes, Type::kLong, Effect::kApplied, "", -1},
    {kRetentionMs, Type::kLong, Effect::kApplied, "", -1},
    {"segment.bytes", Type::kInt, Effect::kTuning, "1073741824", 14},
    {"segment.index.bytes", Type::kInt, Effect::kTuning, "10485760", 4},
    {"segment.jitter.ms", Type::kLong, Effect::kTuning, "0"},
    {"segment.ms", Type::kLong, Effect::kTuning, "604800000", 1},
    {"unclean.leader.election.enable", Type::kBool, Effect::kFixed, "false"},
};
static_assert(std::ranges::is_sorted(kRules, {}, &OptionRule::name));

template <class Number>
std::optional<Number> number_in(std::string_view text) {
  Number value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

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
  if (rule.name == kCleanupPolicy) {
    const bool fits = !items_in(value).empty() && list_without(value, "compact,delete").empty();
    return fits ? "" : "delete, compact or compact,delete";
  }
  if (rule.name == "compression.type") {
    constexpr std::string_view kTypes = "producer, uncompressed, gzip, snappy, lz4, zstd";
    return has_item(kTypes, value) ? "" : "one of " + std::string(kTypes);
  }
  if (rule.type == Type::kBool) return value == "true" || value == "false" ? "" : "true or false";
  if (rule.type == Type::kReal) {
    const double ratio = number_in<double>(value).value_or(-1);
    return ratio >= 0 && ratio <= 1 ? "" : "a number from 0 to 1";
  }
  if (rule.type != Type::kInt && rule.type != Type::kLong) return "";
  const std::int64_t max = rule.type == Type::kInt ? std::numeric_limits<std::int32_t>::max()
                                                   : std::numeric_limits<std::int64_t>::max();
  const auto number = number_in<std::int64_t>(value);
  if (number && *number >= rule.min && *number <= max) return "";
  return "a whole number from " + std::to_string(rule.min) + " to " + std::to_string(max);
}

std::optional<std::int64_t> number_of(const TopicOptions& options, std::string_view name) {
  const auto found = options.find(name);
  return found == options.end() ? std::nullopt : number_in<std::int64_t>(found->second);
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

std::span<const OptionRule> option_rules() { return kRules; }

const OptionRule* find_option(std::string_view name) {
  const auto* const found = std::ranges::find(kRules, name, &OptionRule::name);
  return found == std::end(kRules) ? nullptr : found;
}

std::string option_problem(std::string_view name, std::string_view value, std::size_t voters) {
  const OptionRule* const rule = find_option(name);
  if (rule == nullptr) return "there is no topic option " + std::string(name.substr(0, 100));
  if (value.size() > kOptionBytesMax)
    return std::string(name) + " is longer than " + std::to_string(kOptionBytesMax) + " bytes";
  const std::string setting = std::string(name) + "=" + std::string(value);
  if (rule->effect == Effect::kFixed && value != rule->fallback)
    return setting + " is not supported: the value is always " + std::string(rule->fallback);
  if (const std::string expected = expectation(*rule, value); !expected.empty())
    return setting + " is invalid: the value must be " + expected;
  if (name == kInSyncMin && number_in<std::size_t>(value) > voters / 2 + 1)
    return setting + " is not supported: a write waits for a majority, which is " +
           std::to_string(voters / 2 + 1) + " in this cluster";
  return {};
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

bool keeps_everything(const TopicOptions& options) {
  const auto policy = options.find(kCleanupPolicy);
  return policy != options.end() && !has_item(policy->second, "delete");
}

Retention retention_of(const TopicOptions& options) {
  if (keeps_everything(options)) return {Retention::kAll, Retention::kAll};
  return {limit_of(number_of(options, kRetentionBytes), 1),
          limit_of(number_of(options, kRetentionMs), 1'000'000)};
}

std::uint32_t batch_bytes_max_of(const TopicOptions& options) {
  return static_cast<std::uint32_t>(number_of(options, kMessageBytesMax).value_or(0));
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
  const auto type = options.find("message.timestamp.type");
  return {.log_append_time = type != options.end() && type->second == "LogAppendTime",
          .before_max_ms = limit("message.timestamp.before.max.ms"),
          .after_max_ms = limit("message.timestamp.after.max.ms")};
}

}  // namespace sluice::kafka
