// Topics and brokers at one moment. A View never changes, so any thread may read it.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/state/leader_epochs.h"
#include "tools/listeners/kafka/state/time_rules.h"
#include "wire/ids.h"

namespace sluice::kafka {

/// A topic keeps the format that it got at its creation.
enum class TopicFormat : std::uint8_t {
  kOld,  // an offset follows from the index, so offsets have gaps
  kNew,  // an offset is the number of earlier records
};

/// In the old format, the offset of a record is its index - 2: a new group begins with a no-op.
[[nodiscard]] constexpr std::int64_t offset_of(Index index) {
  return static_cast<std::int64_t>(index.value()) - 2;
}
/// Precondition: `offset` >= 0.
[[nodiscard]] constexpr Index index_of(std::int64_t offset) {
  return Index(static_cast<std::uint64_t>(offset) + 2);
}
/// The offset after the record at `last`. Index 0: the log never had a record.
[[nodiscard]] constexpr std::int64_t offset_after(Index last) {
  return last == Index{} ? 0 : offset_of(last) + 1;
}

using TopicId = std::array<std::uint8_t, 16>;
/// The options that were set for a topic, by name (topic_options.h).
using TopicOptions = std::map<std::string, std::string, std::less<>>;

struct Partition {
  GroupId group{};
  /// Records below this offset are deleted, although the log may still have them: a trim rounds
  /// down. The log starts here or after its trimmed data, whichever is later.
  std::int64_t start_offset = 0;
  TopicFormat format = TopicFormat::kOld;  // a copy of Topic::format
  bool operator==(const Partition&) const = default;
};

struct Topic {
  std::string name;
  TopicId id{};
  /// Never empty. The rights on a topic are those on the group of its first partition.
  std::vector<Partition> partitions;
  TopicOptions options;
  std::uint32_t batch_bytes_max = 0;  // max.message.bytes; 0: the cluster's limit
  TopicFormat format = TopicFormat::kOld;
  TimeRules times{};  // from `options`
  /// The policy `compact` takes effect, and the partitions may have bases. It never becomes false
  /// again. In the old format only an operator sets it: version 0.3.0 promised to keep every
  /// record.
  bool may_compact = false;
  std::uint32_t copies_min = 1;  // from `options`: min.insync.replicas
  /// From `options`: flush.messages=1. Only this one may decide what a command does, because 0.5.0
  /// applies the same log.
  bool wants_always = false;
  bool limits_unflushed = false;  // from `options`: any flush.messages or flush.ms
  /// With `limits_unflushed`: each partition has committed its demand for the fsync policy
  /// `always`. Without: the listener has yet to end those demands (control/demands.h).
  bool has_demands = false;
  /// Compaction spares all of segment.bytes, and not only 16 MiB of it. The topic was created, or
  /// the option was set, under format 3: an upgrade must not let the older topics grow.
  bool spares_segment = false;
  std::int64_t configured_ms = 0;     // the last change of its options under format 3; 0: none
  std::map<GroupId, LogCuts> cuts{};  // of the partitions that were restored or recovered

  [[nodiscard]] bool is_always() const { return wants_always && has_demands; }

  /// Returns nullptr if the topic has no such partition.
  [[nodiscard]] const Partition* find(std::int32_t partition) const {
    const auto position = static_cast<std::size_t>(partition);
    return partition >= 0 && position < partitions.size() ? &partitions[position] : nullptr;
  }
};

/// The advertised address of a node's listener.
struct Broker {
  std::string host;
  std::uint16_t port = 0;
  /// The newest format of commands that the node reads (commands.h).
  std::uint8_t format_max = 0;
  /// Listeners of release 0.5.0 choose the format of new topics by it.
  TopicFormat topic_format = TopicFormat::kOld;
  std::uint8_t replicas = 0;  // --kafka-replicas: 3, 5 or 7; 0: not given
  bool operator==(const Broker&) const = default;
};

struct View {
  /// The group of the state machine. Its leader is the controller, and coordinates all consumer
  /// groups.
  GroupId state_group{};
  /// The nodes that have announced a listener. They may be down or removed, or run without it.
  std::map<NodeId, Broker> brokers;
  std::map<std::string, std::shared_ptr<const Topic>, std::less<>> topics;
  std::map<TopicId, const Topic*> topics_by_id;
  /// It selects the rules by which commands are applied, so that old logs replay. A listener serves
  /// only with kStateFormat. It falls only in a restored cluster.
  std::uint8_t format = 1;
  std::int32_t last_cut_epoch = 0;  // it began at the last restore or recovery; 0: there was none

  /// Of all partitions. There is none below format 3.
  [[nodiscard]] std::int32_t leader_epoch() const {
    if (last_cut_epoch > 0) return last_cut_epoch;
    return format >= 3 ? kFirstLeaderEpoch : kNoLeaderEpoch;
  }

  /// Returns nullptr if there is no such topic. The topic lives as long as the view.
  [[nodiscard]] const Topic* find(std::string_view name) const {
    const auto found = topics.find(name);
    return found == topics.end() ? nullptr : found->second.get();
  }
  [[nodiscard]] const Topic* find_by_id(const TopicId& id) const {
    const auto found = topics_by_id.find(id);
    return found == topics_by_id.end() ? nullptr : found->second;
  }
};

/// Kafka's rule: 1 to 249 letters, digits, '.', '_' and '-', but not "." or "..".
[[nodiscard]] bool is_topic_name(std::string_view name);

}  // namespace sluice::kafka
