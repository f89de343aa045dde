#include "tools/consumers/kafka_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <optional>
#include <set>

#include "tools/cli/errors.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/control/remote_store.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/state/answered_offsets.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::tools {
namespace {

/// A negative `offset` means none.
LogPosition kafka_position(const kafka::State& state, GroupId log, std::int64_t offset) {
  const kafka::State::Place place = state.place_of(log);
  if (!place || place.topic->format == kafka::TopicFormat::kOld)
    return {log, offset < 0 ? Index(0) : kafka::index_of(offset)};
  CountedPlace counted{.start = static_cast<std::uint64_t>(place.start_offset())};
  if (offset >= 0) counted.next = static_cast<std::uint64_t>(offset);
  return {.group = log, .counted = counted};
}

ConsumerInfo kafka_info(const kafka::State& state, const std::string& name,
                        const kafka::StoredGroup& group) {
  ConsumerInfo info{.name = name,
                    .kind = "kafka",
                    .offsets_group = state.view().state_group,
                    .active_ns = static_cast<std::uint64_t>(group.active_ms) * 1'000'000};
  std::map<GroupId, LogPosition> logs;
  for (const auto& [log, committed] : group.offsets)
    logs[log] = kafka_position(state, log, committed.offset);
  for (const kafka::Generation::Member& member : group.generation.members) {
    info.members.push_back(kafka::printable(
        fmt::format("{}/{}", member.host, member.instance_id.value_or(member.id))));
    if (group.generation.protocol_type != kafka::kConsumerProtocol) continue;
    for (const auto& [topic_name, number] : kafka::assigned_partitions(member.assignment)) {
      const kafka::Topic* const topic = state.view().find(topic_name);
      const kafka::Partition* const partition = topic != nullptr ? topic->find(number) : nullptr;
      if (partition == nullptr) continue;
      logs.try_emplace(partition->group, kafka_position(state, partition->group, -1));
      logs[partition->group].owner = info.members.back();
    }
  }
  for (const auto& [id, member] : group.consumers.members) {
    info.members.push_back(
        kafka::printable(fmt::format("{}/{}", member.host, member.instance_id.value_or(id))));
    for (const auto* const partitions : {&member.assigned, &member.revoking}) {
      for (const kafka::OwnedPartition& partition : *partitions) {
        if (!state.place_of(partition.log)) continue;
        logs.try_emplace(partition.log, kafka_position(state, partition.log, -1));
        logs[partition.log].owner = info.members.back();
      }
    }
  }
  for (const auto& [log, position] : logs) info.logs.push_back(position);
  return info;
}

class KafkaStore final : public ConsumerStore {
 public:
  explicit KafkaStore(const ClusterOptions& cluster)
      : cluster_(client_options(cluster), cluster.timeout_ms) {}

  std::vector<ConsumerInfo> list() override {
    std::vector<ConsumerInfo> all;
    if (!open()) return all;
    const kafka::State& state = store_->current();
    kafka::for_each_answered_group(state, [&](const std::string& name, const auto& group) {
      all.push_back(kafka_info(state, name, group));
    });
    return all;
  }

  LogPosition new_position(GroupId group) override {
    return open() ? kafka_position(store_->current(), group, -1) : LogPosition{.group = group};
  }

  /// Kafka's clients take an offset outside the records for an error, and jump to the end.
  void seek(const std::string& name, const std::vector<LogPosition>& to, bool) override {
    adopt();
    std::set<GroupId> logs;
    for (const LogPosition& log : to) logs.insert(log.group);
    const auto ends = cluster_.ends(logs);
    const kafka::State& state = store_->current();
    kafka::command::Commit commit{.group = name};
    for (const LogPosition& log : to) {
      const kafka::State::Place place = state.place_of(log.group);
      if (!place || !ends.contains(log.group))
        throw Failure(fmt::format("group {} is no partition of a topic", log.group.value()));
      const std::int64_t wanted =
          log.counted ? static_cast<std::int64_t>(*log.counted->next) : kafka::offset_of(log.next);
      const std::int64_t end = kafka::end_offset(place.topic->format, ends.at(log.group));
      commit.offsets.push_back({log.group, std::min(std::max(wanted, place.start_offset()), end)});
    }
    check(store_->submit(commit).error);
  }

  void forget(const std::string& name, bool) override {
    adopt();
    check(store_->submit(kafka::command::DeleteGroup{.group = name}).error);
  }

  std::vector<std::string> forget_idle(std::uint64_t age_ms) override {
    if (!open()) return {};
    adopt();
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const std::int64_t before_ms = std::chrono::floor<std::chrono::milliseconds>(now).count() -
                                   static_cast<std::int64_t>(age_ms);
    std::vector<kafka::command::DeleteGroup> idle;
    for (const auto& [name, group] : store_->current().groups()) {
      if (group.member_count() == 0 && group.active_ms < before_ms)
        idle.push_back({Term{}, name, group.active_ms});
    }
    std::vector<std::string> names;
    for (const kafka::command::DeleteGroup& command : idle) {
      if (store_->submit(command).error == kafka::ErrorCode::kNone) names.push_back(command.group);
    }
    return names;
  }

 private:
  bool open() try {
    if (store_) return true;
    const std::optional<GroupId> group = kafka::find_state_group(cluster_);
    if (group) store_.emplace(cluster_, *group);
    return group.has_value();
  } catch (const kafka::Refusal& refusal) {
    // A lacking right, or a cluster that is too old for a listener, must not hide other consumers.
    if (refusal.code == kafka::ErrorCode::kRequestTimedOut) throw;
    return false;
  }

  void adopt() {
    if (!open()) throw Failure("the user may not read the state of Kafka's listeners");
    for (const std::string& surprise : kafka::Admin(*store_, cluster_).adopt())
      fmt::print(stderr, "{}\n", surprise);
  }

  static void check(kafka::ErrorCode error) {
    if (error == kafka::ErrorCode::kNone) return;
    if (error == kafka::ErrorCode::kNonEmptyGroup)
      throw Failure(
          "the consumer group has members, which Kafka's protocol cannot move by force: stop "
          "them, and wait until their sessions end");
    throw Failure(fmt::format("the change was refused with Kafka's error {}",
                              static_cast<std::int16_t>(error)));
  }

  kafka::Cluster cluster_;
  std::optional<kafka::RemoteStore> store_;
};

}  // namespace

std::unique_ptr<ConsumerStore> open_kafka_store(const ClusterOptions& cluster) {
  return std::make_unique<KafkaStore>(cluster);
}

std::optional<GroupId> kafka_offsets_group(const ClusterOptions& cluster) try {
  kafka::Cluster link(client_options(cluster), cluster.timeout_ms);
  return kafka::find_state_group(link);
} catch (const kafka::Refusal&) {
  return std::nullopt;
}

}  // namespace sluice::tools
