#include "tools/listeners/kafka/state/state.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

std::int64_t ms_of(std::uint64_t ns) { return static_cast<std::int64_t>(ns / 1'000'000); }

/// A restored state does not know the ids that the old cluster gave after the backup. So an id is
/// at least 32 for each millisecond since 2024, which lasts for 139 years in half of the ids.
std::int64_t producer_id_floor(std::uint64_t time_ns) {
  constexpr std::int64_t k2024Ms = 1'704'067'200'000;
  return std::clamp<std::int64_t>((ms_of(time_ns) - k2024Ms) * 32, 1, std::int64_t{1} << 47);
}

/// Ids that a restored cluster skips at least if its clock is behind the backup: those of 24 days.
constexpr std::uint64_t kProducerIdsSkipped = std::uint64_t{1} << 36;

/// The memory of an element, without its texts. Changing it changes the format.
constexpr std::size_t kItemBytes = 96;

std::size_t bytes_of(const Generation& generation) {
  std::size_t sum = 3 * kItemBytes + generation.protocol_type.size() + generation.protocol.size() +
                    generation.leader.size();
  for (const Generation::Member& member : generation.members) {
    sum += 2 * kItemBytes + member.id.size() + member.client_id.size() + member.host.size() +
           (member.instance_id ? member.instance_id->size() : 0) + member.assignment.size();
    for (const auto& [name, metadata] : member.protocols)
      sum += kItemBytes + name.size() + metadata.size();
  }
  return sum;
}

/// The sender has checked the options. A check here would differ between versions.
void change_options(TopicOptions& options, const std::vector<OptionChange>& changes) {
  for (const auto& [name, value] : changes) {
    if (value) {
      options[name] = *value;
    } else {
      options.erase(name);
    }
  }
}

void add_partitions(Topic& topic, const GroupRange& groups) {
  for (std::uint32_t i = 0; i < groups.count; ++i) topic.partitions.push_back({groups.at(i)});
}

}  // namespace

bool is_topic_name(std::string_view name) {
  const auto is_legal = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= 249 && name != "." && name != ".." &&
         std::ranges::all_of(name, is_legal);
}

void Chores::add_change(GroupId log, const Retention& before, const Retention& wanted) {
  if (before.age_ns != wanted.age_ns) {
    add_retain(log);
  } else if (before.bytes != wanted.bytes) {
    add_retain_size(log);
  }
}

Verdict State::apply(const LogEntry& entry) {
  auto command = decode_command(entry.text());
  if (command) return std::visit([&](auto& fields) { return run(fields, entry); }, *command);
  if (command.error() == Unreadable::kMalformed) return {ErrorCode::kInvalidRequest};
  throw std::runtime_error("entry " + std::to_string(entry.index.value()) +
                           " of Kafka's state needs a newer version of Sluice");
}

const StoredGroup* State::find_group(std::string_view name) const {
  const auto found = groups_.find(name);
  return found == groups_.end() ? nullptr : &found->second;
}

State::Place State::place_of(GroupId log) const {
  const auto found = places_.find(log);
  return found == places_.end() ? Place{} : found->second;
}

// --- the cluster ---------------------------------------------------------------------------------

void State::put(NodeId node, Broker broker) {
  view_.format = std::clamp(broker.format_max, view_.format, kStateFormat);
  view_.brokers[node] = std::move(broker);
  ++view_revision_;
}

Verdict State::run(command::Announce& announce, const LogEntry&) {
  // A node can hear of an upgrade later than the others. Its entry must not lower the format.
  if (view_.format > 1)
    announce.broker.format_max = std::max(announce.broker.format_max, view_.format);
  put(announce.node, std::move(announce.broker));
  return {};
}

Verdict State::run(command::Clamp& clamp, const LogEntry&) {
  if (clamp.cluster == cluster_) return {};
  std::map<GroupId, std::int64_t> ends, starts;
  for (const auto& [log, end] : clamp.ends) {
    const Place place = place_of(log);
    if (!place || end < 0) continue;
    ends[log] = end;
    if (place.start_offset() > end) starts[log] = end;
  }
  move_starts(starts);
  for (auto& [name, group] : groups_) {
    for (auto& [log, committed] : group.offsets) {
      if (const auto end = ends.find(log); end != ends.end())
        committed.offset = std::min(committed.offset, end->second);
    }
  }
  return {};
}

Verdict State::run(command::ReviveRecords& revive, const LogEntry&) {
  if (revive.cluster == cluster_ || !place_of(revive.log)) return {};
  transactions_.revive(revive);
  if (revive.resets_start) {
    move_starts({{revive.log, 0}});
    chores_.trim.erase(revive.log);
  }
  return {};
}

Verdict State::run(command::Adopt& adopt, const LogEntry& entry) {
  if (adopt.cluster == cluster_) return {};
  // With a right clock nothing is skipped: a later restore of this backup would skip to the same
  // ids.
  if (producer_id_floor(entry.time_ns) <= last_producer_id_)
    last_producer_id_ +=
        static_cast<std::int64_t>(kProducerIdsSkipped + entry.time_ns % kProducerIdsSkipped);
  cluster_ = std::move(adopt.cluster);
  view_.brokers.clear();
  view_.format = 1;  // the next Announce raises it
  ++view_revision_;

  // The backup may lack the newest groups. The new cluster gives their numbers to others.
  const GroupId missing(adopt.group_numbers);
  chores_.remove.erase(chores_.remove.lower_bound(missing), chores_.remove.end());
  for (const auto topics = view_.topics; const auto& [name, topic] : topics) {
    const auto& partitions = topic->partitions;
    const auto first = std::ranges::find_if(
        partitions, [&](const Partition& partition) { return partition.group >= missing; });
    if (first != partitions.end())
      cut(*topic, static_cast<std::size_t>(first - partitions.begin()));
  }
  cut_transactions(entry);
  // A restored group may lack its demand for `always`.
  for (const auto topics = view_.topics; const auto& [name, topic] : topics) {
    if (!topic->is_always()) continue;
    Topic copy = *topic;
    copy.has_demands = false;
    put(std::move(copy));
  }
  // The logs can be older or newer than this state. Only the age limits of the logs themselves
  // may delete records, so chores from the backup set none either.
  chores_.retain.clear();
  for (const auto& [log, place] : places_) chores_.add_retain_size(log);

  // Members of the old cluster must join again, and so fetch the offsets again.
  for (auto group = groups_.begin(); group != groups_.end();) {
    group->second.generation.members.clear();
    group->second.consumers.remove_all();
    settle(group++);
  }
  return {};
}

Verdict State::run(command::NewProducer&, const LogEntry& entry) {
  const std::int64_t id = std::max(last_producer_id_ + 1, producer_id_floor(entry.time_ns));
  if (id >= static_cast<std::int64_t>(kProducerIdMax)) return {ErrorCode::kUnknownServerError};
  last_producer_id_ = id;
  return {.producer_id = id};
}

// --- topics --------------------------------------------------------------------------------------

const Topic* State::find_topic(std::string_view name, const TopicId& id) const {
  const Topic* const topic = view_.find(name);
  return topic != nullptr && topic->id == id ? topic : nullptr;
}

bool State::are_unused(const GroupRange& groups) const {
  if (groups.count == 0 || groups.count > kPartitionsMax || groups.first == GroupId(0) ||
      groups.first.value() > kGroupNumbersMax - groups.count)
    return false;
  for (std::uint32_t i = 0; i < groups.count; ++i) {
    const GroupId log = groups.at(i);
    if (log == view_.state_group || places_.contains(log) || chores_.remove.contains(log))
      return false;
  }
  return true;
}

Verdict State::discard(const GroupRange& groups, ErrorCode error) {
  for (std::uint32_t i = 0; i < groups.count; ++i) chores_.remove.insert(groups.at(i));
  return {error};
}

void State::put(Topic topic) {
  topic.batch_bytes_max = batch_bytes_max_of(topic.options);
  topic.times = time_rules(topic.options);
  topic.copies_min = copies_min_of(topic.options);
  topic.wants_always = wants_always(topic.options);
  topic.limits_unflushed = limits_unflushed(topic.options);
  topic.may_compact |= topic.format == TopicFormat::kNew && compacts(topic.options);
  for (Partition& partition : topic.partitions) partition.format = topic.format;
  const auto shared = std::make_shared<const Topic>(std::move(topic));
  std::int32_t number = 0;
  for (const Partition& partition : shared->partitions)
    places_[partition.group] = {shared.get(), number++};
  view_.topics_by_id[shared->id] = shared.get();
  view_.topics[shared->name] = shared;
  ++view_revision_;
}

void State::cut(Topic topic, std::size_t count) {
  for (; topic.partitions.size() > count; topic.partitions.pop_back()) {
    const GroupId log = topic.partitions.back().group;
    places_.erase(log);
    topic.cuts.erase(log);
    chores_.erase_retain(log);
    chores_.trim.erase(log);
  }
  for (auto group = groups_.begin(); group != groups_.end();) {
    std::erase_if(group->second.offsets,
                  [&](const auto& of) { return !places_.contains(of.first); });
    settle(group++);
  }
  view_.topics_by_id.erase(topic.id);
  view_.topics.erase(topic.name);
  ++view_revision_;
  if (count > 0) put(std::move(topic));
}

void State::move_starts(const std::map<GroupId, std::int64_t>& starts) {
  std::map<const Topic*, Topic> changed;
  for (const auto& [log, start] : starts) {
    const auto [topic, partition] = places_.at(log);
    Topic& copy = changed.try_emplace(topic, *topic).first->second;
    copy.partitions[static_cast<std::size_t>(partition)].start_offset = start;
    chores_.trim.insert(log);
  }
  for (auto& [old, topic] : changed) put(std::move(topic));
}

Verdict State::run(command::CreateTopic& create, const LogEntry&) {
  if (!are_unused(create.groups)) return {ErrorCode::kInvalidRequest};
  Topic topic{.name = std::move(create.name), .id = create.id, .partitions = {}, .options = {}};
  if (!is_topic_name(topic.name)) return discard(create.groups, ErrorCode::kInvalidTopic);
  if (view_.find(topic.name) != nullptr)
    return discard(create.groups, ErrorCode::kTopicAlreadyExists);
  if (places_.size() + create.groups.count > kPartitionsMax)
    return discard(create.groups, ErrorCode::kPolicyViolation);
  topic.format = create.format;
  topic.spares_segment = create.spares_segment;
  change_options(topic.options, create.options);
  add_partitions(topic, create.groups);
  put(std::move(topic));
  return {};
}

Verdict State::run(command::DiscardGroups& unused, const LogEntry&) {
  if (!are_unused(unused.groups)) return {ErrorCode::kInvalidRequest};
  return discard(unused.groups, ErrorCode::kNone);
}

Verdict State::run(command::GrowTopic& grow, const LogEntry&) {
  if (!are_unused(grow.groups)) return {ErrorCode::kInvalidRequest};
  const Topic* const old = find_topic(grow.name, grow.id);
  if (old == nullptr) return discard(grow.groups, ErrorCode::kUnknownTopicOrPartition);
  if (old->partitions.size() != grow.partitions_before)
    return discard(grow.groups, ErrorCode::kInvalidPartitions);
  if (places_.size() + grow.groups.count > kPartitionsMax)
    return discard(grow.groups, ErrorCode::kPolicyViolation);
  Topic topic = *old;
  add_partitions(topic, grow.groups);
  if (grow.retention != retention_of(topic.options)) {
    for (std::uint32_t i = 0; i < grow.groups.count; ++i) chores_.add_retain(grow.groups.at(i));
  }
  put(std::move(topic));
  return {};
}

Verdict State::run(command::ConfigureTopic& configure, const LogEntry& entry) {
  const Topic* const old = find_topic(configure.name, configure.id);
  if (old == nullptr) return {ErrorCode::kUnknownTopicOrPartition};
  Topic topic = *old;
  if (configure.replaces_all) topic.options.clear();
  change_options(topic.options, configure.changes);
  topic.spares_segment |= configure.spares_segment;
  if (view_.format >= 3 && topic.may_compact) topic.configured_ms = ms_of(entry.time_ns);
  // Some of the former demands may have ended.
  if (!old->wants_always && wants_always(topic.options)) topic.has_demands = false;
  // An unchanged retention.ms ends a suspension, unless the request has to repeat all options.
  const bool names_age = !configure.replaces_all &&
                         std::ranges::any_of(configure.changes, [](const OptionChange& change) {
                           return change.name == kRetentionMs;
                         });
  const Retention before = retention_of(old->options), wanted = retention_of(topic.options);
  for (const Partition& partition : topic.partitions) {
    if (names_age) {
      chores_.add_retain(partition.group);
    } else {
      chores_.add_change(partition.group, before, wanted);
    }
  }
  put(std::move(topic));
  return {};
}

Verdict State::run(command::StartCompaction& start, const LogEntry&) {
  const Topic* const old = find_topic(start.name, start.id);
  if (old == nullptr) return {ErrorCode::kUnknownTopicOrPartition};
  Topic topic = *old;
  topic.may_compact = true;
  put(std::move(topic));
  return {};
}

Verdict State::run(command::NoteDemands& note, const LogEntry&) {
  const Topic* const old = find_topic(note.name, note.id);
  if (old == nullptr) return {ErrorCode::kUnknownTopicOrPartition};
  Topic topic = *old;
  topic.has_demands = note.has_demands;
  put(std::move(topic));
  return {};
}

Verdict State::run(command::DeleteTopic& remove, const LogEntry& entry) {
  const Topic* const topic = find_topic(remove.name, remove.id);
  if (topic == nullptr) return {ErrorCode::kUnknownTopicOrPartition};
  for (const Partition& partition : topic->partitions) chores_.remove.insert(partition.group);
  cut(*topic, 0);
  cut_transactions(entry);
  return {};
}

Verdict State::run(command::DeleteRecords& remove, const LogEntry&) {
  std::map<GroupId, std::int64_t> starts;
  for (const auto& [log, start] : remove.starts) {
    const Place place = place_of(log);
    if (place && start > place.start_offset()) starts[log] = std::max(starts[log], start);
  }
  move_starts(starts);
  return {};
}

Verdict State::run(command::ChoresDone& done, const LogEntry&) {
  for (const auto& [log, retention] : done.retained) {
    const Place place = place_of(log);
    if (!place) continue;
    // A slow node can set an old retention after another one has set the new one.
    if (const Retention wanted = retention_of(place.topic->options); retention != wanted) {
      chores_.add_change(log, retention, wanted);
    } else if (done.retain_round == chores_.retain_round) {
      chores_.erase_retain(log);
    }
  }
  for (const auto& [log, start] : done.trimmed) {
    if (const Place place = place_of(log); place && start >= place.start_offset())
      chores_.trim.erase(log);
  }
  for (const GroupId log : done.deleted) chores_.remove.erase(log);
  return {};
}

// --- consumer groups -----------------------------------------------------------------------------

ErrorCode State::admit(Term term, std::string_view group, const LogEntry& entry) const {
  if (term != Term{} && term != entry.term) return ErrorCode::kNotCoordinator;
  const StoredGroup* const stored = find_group(group);
  const bool fits = view_.format >= 3 || groups_.size() < kConsumerGroupsMax;
  if (stored == nullptr) return fits ? ErrorCode::kNone : ErrorCode::kGroupMaxSizeReached;
  const bool is_in_use = stored->member_count() > 0;
  return term == Term{} && is_in_use ? ErrorCode::kNonEmptyGroup : ErrorCode::kNone;
}

void State::settle(Groups::iterator group) {
  StoredGroup& stored = group->second;
  if (stored.offsets.empty() && stored.member_count() == 0) {
    group_accounts_.replace(stored.charge, {});
    groups_.erase(group);
    return;
  }
  std::size_t size_bytes =
      group->first.size() + bytes_of(stored.generation) + stored.consumers.size_bytes;
  for (const auto& [log, committed] : stored.offsets)
    size_bytes += kItemBytes + committed.metadata.size();
  group_accounts_.replace(stored.charge, {account_of_group(*this, stored), size_bytes});
}

Verdict State::run(command::StoreGeneration& store, const LogEntry& entry) {
  if (store.term != entry.term) return {ErrorCode::kNotCoordinator};
  if (store.generation.members.empty() && find_group(store.group) == nullptr) return {};
  if (const ErrorCode error = admit(store.term, store.group, entry); error != ErrorCode::kNone)
    return {error};
  if (!store.generation.members.empty() && !members_of(store.group).members.empty())
    return {ErrorCode::kInconsistentGroupProtocol};
  if (groups_are_full()) {
    const StoredGroup* const old = find_group(store.group);
    if (old == nullptr || bytes_of(store.generation) > bytes_of(old->generation))
      return {ErrorCode::kGroupMaxSizeReached};
  }
  const auto group = groups_.try_emplace(store.group).first;
  if (!store.generation.members.empty()) group->second.consumers.revision = 0;
  group->second.generation = std::move(store.generation);
  group->second.active_ms = ms_of(entry.time_ns);
  settle(group);
  return {};
}

ErrorCode State::admit_offsets(const command::Commit& commit, const LogEntry& entry,
                               bool needs_member) const {
  ErrorCode error = admit(commit.term, commit.group, entry);
  if (error == ErrorCode::kNone && needs_member) error = admit_member(commit);
  if (error != ErrorCode::kNone) return error;
  const bool is_full = groups_are_full() && adds_bytes(commit, find_group(commit.group));
  return is_full ? ErrorCode::kInvalidCommitOffsetSize : ErrorCode::kNone;
}

Verdict State::run(command::Commit& commit, const LogEntry& entry) {
  const ErrorCode error = admit_offsets(commit, entry, /*needs_member=*/true);
  if (error != ErrorCode::kNone) return {error};
  const auto group = groups_.try_emplace(commit.group).first;
  group->second.active_ms = ms_of(entry.time_ns);
  for (auto& [log, offset, metadata, epoch] : commit.offsets) {
    if (places_.contains(log)) group->second.offsets[log] = {offset, std::move(metadata), epoch};
    transactions_.supersede(commit.group, log);
  }
  settle(group);
  return {};
}

Verdict State::run(command::DeleteOffsets& remove, const LogEntry& entry) {
  const auto group = groups_.find(remove.group);
  if (group == groups_.end()) return {ErrorCode::kGroupIdNotFound};
  if (const ErrorCode error = admit(remove.term, remove.group, entry); error != ErrorCode::kNone)
    return {error};
  for (const GroupId log : remove.logs) {
    group->second.offsets.erase(log);
    transactions_.supersede(remove.group, log);
  }
  settle(group);
  return {};
}

Verdict State::run(command::DeleteGroup& remove, const LogEntry& entry) {
  const auto group = groups_.find(remove.group);
  if (group == groups_.end()) return {ErrorCode::kGroupIdNotFound};
  if (const ErrorCode error = admit(remove.term, remove.group, entry); error != ErrorCode::kNone)
    return {error};
  if (remove.active_ms != 0 && remove.active_ms != group->second.active_ms)
    return {ErrorCode::kNonEmptyGroup};
  if (!group->second.consumers.members.empty()) return {ErrorCode::kNonEmptyGroup};
  if (!transactions_.pending_logs(remove.group).empty()) return {ErrorCode::kNonEmptyGroup};
  group_accounts_.replace(group->second.charge, {});
  groups_.erase(group);
  return {};
}

}  // namespace sluice::kafka
