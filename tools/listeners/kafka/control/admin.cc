#include "tools/listeners/kafka/control/admin.h"

#include <algorithm>
#include <set>
#include <utility>

#include "tools/listeners/kafka/control/demands.h"
#include "tools/listeners/kafka/control/new_epoch.h"
#include "tools/listeners/kafka/control/owners.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/control/torn_transactions.h"
#include "tools/listeners/kafka/state/offset_numbers.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

/// Groups in one command. So many fit into the smallest batch.
constexpr std::size_t kPortion = 150;

Refusal no_such_topic(std::string_view name) {
  return {ErrorCode::kUnknownTopicOrPartition,
          "there is no topic " + std::string(name.substr(0, 250))};
}

Refusal topic_exists(const std::string& name) {
  return {ErrorCode::kTopicAlreadyExists, "topic " + name + " exists already"};
}

void check_partitions(std::int32_t count) {
  if (count >= 1 && count <= Admin::kPartitionsMax) return;
  throw Refusal(ErrorCode::kInvalidPartitions, "a topic has 1 to " +
                                                   std::to_string(Admin::kPartitionsMax) +
                                                   " partitions, not " + std::to_string(count));
}

/// Returns the changes as they are stored.
std::vector<OptionChange> checked_options(std::vector<OptionChange> changes) {
  std::set<std::string_view> names;
  for (auto& [name, value] : changes) {
    name = stored_name(name);
    if (value) value = stored_value(name, *value);
    if (value || find_option(name) == nullptr) {
      const std::string problem = option_problem(name, value.value_or(""));
      if (!problem.empty()) throw Refusal(ErrorCode::kInvalidConfig, problem);
    }
    if (!names.insert(name).second)
      throw Refusal(ErrorCode::kInvalidRequest, "the option " + name + " is given twice");
  }
  return changes;
}

void check_conflicts(TopicOptions options, const std::vector<OptionChange>& changes) {
  for (const auto& [name, value] : changes) {
    options.erase(name);
    if (value) options[name] = *value;
  }
  if (const std::string conflict = compaction_conflict(options); !conflict.empty())
    throw Refusal(ErrorCode::kInvalidConfig, conflict);
}

TopicOptions options_after(const std::vector<OptionChange>& changes) {
  TopicOptions options;
  for (const auto& [name, value] : changes) options[name] = value.value_or("");
  return options;
}

TopicId new_topic_id(Cluster& cluster) {
  TopicId id;
  std::uint64_t bits = 0;
  for (std::size_t i = 0; i < id.size(); ++i, bits >>= 8) {
    if (i % 8 == 0) bits = cluster.random();
    id[i] = static_cast<std::uint8_t>(bits);
  }
  id[0] = (id[0] & 0x7F) | 0x40;  // not zero, and its text does not begin with a dash
  return id;
}

template <class Element, class Function>
void in_portions(const std::vector<Element>& all, Function function) {
  for (auto first = all.begin(); first != all.end();) {
    const auto end = first + std::min<std::ptrdiff_t>(kPortion, all.end() - first);
    function(std::vector<Element>(std::exchange(first, end), end));
  }
}

/// Trims each log to the start offset of its partition.
Cluster::Codes trim_to_starts(Cluster& cluster, const std::map<GroupId, Partition>& partitions) {
  std::map<GroupId, Index> firsts;
  std::vector<client::LogEndOptions> questions;
  for (const auto& [log, partition] : partitions) {
    if (partition.format == TopicFormat::kOld) {
      firsts[log] = index_of(partition.start_offset);
    } else {
      questions.push_back(
          {.group = log, .find_count = static_cast<std::uint64_t>(partition.start_offset)});
    }
  }
  Cluster::Codes codes;
  const std::vector<client::LogEndOutcome> answers = cluster.log_ends(questions);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const GroupId log = questions[i].group;
    if (answers[i].code == Errc::kOk) {
      firsts[log] = answers[i].counts.value().found_index;
    } else {
      const bool is_final = answers[i].code != Errc::kUnknownGroup || cluster.is_deleted(log);
      codes[log] = is_final ? answers[i].code : Errc::kTimeout;
    }
  }
  codes.merge(cluster.trim(firsts));
  return codes;
}

/// MirrorMaker names all options of all topics every 10 minutes. If that changes nothing, it must
/// not wake the partitions. An operator who names retention.ms alone ends a suspension with that.
bool only_repeats(const TopicOptions& present, const std::vector<OptionChange>& changes) {
  const auto holds = [&](const OptionChange& change) {
    const auto found = present.find(change.name);
    return found == present.end() ? !change.value : change.value == found->second;
  };
  const auto unsets_another = [](const OptionChange& change) {
    return !change.value && change.name != kRetentionMs && change.name != kRetentionBytes;
  };
  return std::ranges::all_of(changes, holds) && std::ranges::any_of(changes, unsets_another);
}

}  // namespace

const Topic& existing_topic(const View& view, std::string_view name) {
  const Topic* const topic = view.find(name);
  if (topic == nullptr) throw no_such_topic(name);
  return *topic;
}

View Admin::view() {
  View copy;
  store_.read([&](const State& state) { copy = state.view(); });
  return copy;
}

void Admin::submit(const std::string& topic, const Command& command) {
  switch (const ErrorCode error = store_.submit(command).error) {
    case ErrorCode::kNone:
      return;
    case ErrorCode::kTopicAlreadyExists:
      throw topic_exists(topic);
    case ErrorCode::kUnknownTopicOrPartition:
      throw no_such_topic(topic);
    case ErrorCode::kInvalidPartitions:
      throw Refusal(error, "somebody else has just added partitions to topic " + topic);
    default:
      throw Refusal(error, "the change of topic " + topic + " was refused with Kafka's error " +
                               std::to_string(std::to_underlying(error)));
  }
}

// --- topics --------------------------------------------------------------------------------------

void Admin::check_new(const NewTopic& topic, const View& now) {
  if (!is_topic_name(topic.name))
    throw Refusal(ErrorCode::kInvalidTopic,
                  "the name of a topic has 1 to 249 letters, digits, '.', '_' or '-', and is not "
                  "'.' or '..'");
  if (now.find(topic.name) != nullptr) throw topic_exists(topic.name);
  check_partitions(topic.partitions);
}

void Admin::Preparation::add(const GroupRange& groups, const std::string& topic,
                             std::uint32_t first_partition, const TopicOptions& options) {
  for (std::uint32_t i = 0; i < groups.count; ++i) {
    owners[groups.at(i)] = owner_of(topic, first_partition + i, copies_min_of(options));
    retentions[groups.at(i)] = retention_of(options);
    if (limits_unflushed(options)) always.insert(groups.at(i));
  }
}

/// Clients repeat a creation that timed out. Each attempt must not leave its groups behind.
void Admin::prepare(const GroupRange& groups, const Preparation& preparation) {
  std::set<GroupId> of_others;
  try {
    of_others = cluster_.take(preparation.owners);
    if (!of_others.empty())
      throw Refusal(ErrorCode::kRequestTimedOut, "another program has taken the new group " +
                                                     std::to_string(of_others.begin()->value()) +
                                                     ": try again");
    cluster_.prepare(preparation.retentions);
    if (!preparation.always.empty())
      demand_always(cluster_, view().state_group, preparation.always);
  } catch (const Refusal&) {
    of_others.insert(GroupId(groups.first.value() + groups.count));
    for (std::uint32_t first = groups.first.value(); const GroupId end : of_others) {
      if (first < end.value())
        (void)store_.submit(command::DiscardGroups{{GroupId(first), end.value() - first}});
      first = end.value() + 1;
    }
    throw;
  }
}

std::vector<std::optional<Refusal>> Admin::create(const std::vector<NewTopic>& topics) {
  const View now = view();
  (void)voters();  // if this fails, it fails once
  std::vector<std::optional<Refusal>> errors(topics.size());
  std::map<std::uint32_t, Creations> by_replicas;
  std::set<std::string_view> names;
  std::uint32_t count = 0;
  for (std::size_t i = 0; i < topics.size(); ++i) {
    try {
      const NewTopic& topic = topics[i];
      check_new(topic, now);
      const std::uint32_t replicas =
          topic.exact_replicas ? *topic.exact_replicas : replication_.choose(now, topic.replicas);
      const std::vector<OptionChange> options = checked_options(topic.options);
      if (topic.format == TopicFormat::kNew) check_conflicts({}, options);
      if (!names.insert(topic.name).second) throw topic_exists(topic.name);
      const GroupRange groups{GroupId(), static_cast<std::uint32_t>(topic.partitions)};
      if (count + groups.count > State::kPartitionsMax)
        throw Refusal(ErrorCode::kPolicyViolation,
                      "a cluster has at most " + std::to_string(State::kPartitionsMax) + " groups");
      Creations& commands = by_replicas[replicas];
      commands[i] = {topic.name, new_topic_id(cluster_), groups,
                     options,    topic.format,           /*spares_segment=*/true};
      std::erase_if(commands[i].options, [](const OptionChange& change) { return !change.value; });
      count += groups.count;
    } catch (const Refusal& refusal) {
      errors[i] = refusal;
    }
  }
  if (only_checks_) return errors;
  for (auto& [replicas, commands] : by_replicas)
    create_alike(std::move(commands), replicas, errors);
  return errors;
}

void Admin::create_alike(Creations commands, std::uint32_t replicas,
                         std::vector<std::optional<Refusal>>& errors) {
  std::uint32_t count = 0;
  for (auto& [position, command] : commands)
    command.groups.first = GroupId(std::exchange(count, count + command.groups.count));
  try {
    const GroupRange all = cluster_.add_groups(count, cluster_.random(), replicas);
    Preparation preparation;
    for (auto& [position, command] : commands) {
      command.groups.first = all.at(command.groups.first.value());
      preparation.add(command.groups, command.name, 0, options_after(command.options));
    }
    prepare(all, preparation);
    for (; !commands.empty(); commands.erase(commands.begin())) {
      const auto& [position, command] = *commands.begin();
      try {
        submit(command.name, command);
        if (preparation.always.contains(command.groups.first))
          (void)store_.submit(command::NoteDemands{command.name, command.id, true});
      } catch (const Refusal& refusal) {
        if (refusal.code == ErrorCode::kRequestTimedOut) throw;
        errors[position] = refusal;
      }
    }
  } catch (const Refusal& refusal) {
    for (const auto& [position, command] : commands) errors[position] = refusal;
  }
}

void Admin::grow(const Topic& topic, std::int32_t partitions) {
  const auto before = static_cast<std::uint32_t>(topic.partitions.size());
  if (std::cmp_less_equal(partitions, before))
    throw Refusal(ErrorCode::kInvalidPartitions, "topic " + topic.name + " has " +
                                                     std::to_string(before) +
                                                     " partitions, and can only get more");
  check_partitions(partitions);
  if (only_checks_) return;
  const GroupRange groups = cluster_.add_groups(static_cast<std::uint32_t>(partitions) - before,
                                                cluster_.random(), replication_.to_grow(topic));
  Preparation preparation;
  preparation.add(groups, topic.name, before, topic.options);
  prepare(groups, preparation);
  submit(topic.name,
         command::GrowTopic{topic.name, topic.id, before, groups, retention_of(topic.options)});
  // A request that has set an option meanwhile did not know the new partitions.
  const View now = view();
  const Topic* const grown = now.find_by_id(topic.id);
  if (grown == nullptr) return;
  if (grown->limits_unflushed && !topic.limits_unflushed)
    demand_always(cluster_, now.state_group, logs_of(*grown));
  if (grown->copies_min != topic.copies_min) settle_owners(topic.id);
}

void Admin::configure(const Topic& topic, const std::vector<OptionChange>& changes,
                      bool replaces_all) {
  std::optional<Topic> present;
  store_.read([&](const State& state) {
    const Topic* const same = state.view().find(topic.name);
    if (same != nullptr && same->id == topic.id) present = *same;
  });
  const std::vector<OptionChange> stored = checked_options(changes);
  if (present && (topic.may_compact || topic.format == TopicFormat::kNew))
    check_conflicts(replaces_all ? TopicOptions() : present->options, stored);
  if (present && !compacts(present->options) && compacts(options_after(stored)) &&
      cluster_.may_have_history(logs_of(*present)))
    throw Refusal(ErrorCode::kInvalidConfig,
                  "topic " + topic.name +
                      " has had local limits, so it cannot be compacted: its old records may be "
                      "only in the archive");
  if (only_checks_) return;
  if (replaces_all || !present || !only_repeats(present->options, stored)) {
    const bool sets_segment = std::ranges::any_of(stored, [](const OptionChange& change) {
      return change.name == kSegmentBytes && change.value;
    });
    submit(topic.name,
           command::ConfigureTopic{topic.name, topic.id, replaces_all, stored, sets_segment});
    const bool names_copies = std::ranges::any_of(
        stored, [](const OptionChange& change) { return change.name == kInSyncMin; });
    if (names_copies || (replaces_all && present.value_or(topic).copies_min > 1))
      settle_owners(topic.id);
  }
  settle_demands(present.value_or(topic));
  const std::string problem = do_chores(/*only_retention=*/true);
  if (problem.empty()) return;
  throw Refusal(ErrorCode::kRequestTimedOut,
                "the options are stored, but a retention does not hold yet: " + problem);
}

/// Another request may change the option meanwhile, and record its owners before this one.
void Admin::settle_owners(const TopicId& id) {
  for (std::map<GroupId, GroupOwner> recorded;;) {
    std::map<GroupId, GroupOwner> wanted;
    store_.read([&](const State& state) {
      if (const Topic* const topic = state.view().find_by_id(id)) wanted = owners_of(*topic);
    });
    if (wanted == recorded) return;
    for (const auto& [log, code] : cluster_.set_owners(wanted)) {
      if (code == Errc::kOk || code == Errc::kUnknownGroup || code == Errc::kVersionInactive)
        continue;
      throw refusal_for(
          "the options are stored, but min.insync.replicas does not hold for native "
          "appends to group " +
              std::to_string(log.value()) + " yet",
          code);
    }
    recorded = std::move(wanted);
  }
}

void Admin::settle_demands(const Topic& before) try {
  std::optional<Topic> topic;
  GroupId state_group;
  store_.read([&](const State& state) {
    state_group = state.view().state_group;
    if (const Topic* const same = state.view().find_by_id(before.id)) topic = *same;
  });
  // An option that is removed before all its demands are noted can have left some to end.
  if (!topic || topic->has_demands || !(topic->limits_unflushed || before.limits_unflushed)) return;
  demand_always(cluster_, state_group,
                topic->limits_unflushed ? logs_of(*topic) : std::set<GroupId>());
  (void)store_.submit(command::NoteDemands{topic->name, topic->id, true});
} catch (const Refusal& refusal) {
  throw Refusal(refusal.code,
                std::string("the options are stored, but may not hold yet: ") + refusal.what());
}

void Admin::start_compaction(const Topic& topic) {
  if (!compacts(topic.options))
    throw Refusal(ErrorCode::kPolicyViolation,
                  "topic " + topic.name + " needs cleanup.policy=compact or compact,delete first");
  if (topic.may_compact) return;
  check_conflicts(topic.options, {});
  if (!only_checks_) submit(topic.name, command::StartCompaction{topic.name, topic.id});
}

void Admin::remove(const Topic& topic) {
  if (!only_checks_) submit(topic.name, command::DeleteTopic{topic.name, topic.id});
}

std::map<std::int32_t, std::int64_t> Admin::delete_records(
    const Topic& topic, const std::map<std::int32_t, std::int64_t>& offsets) {
  if (keeps_everything(topic.options))
    throw Refusal(
        ErrorCode::kPolicyViolation,
        "topic " + topic.name +
            (is_compacted(topic) ? " keeps the last record of each key" : " keeps every record") +
            ", by cleanup.policy=compact");
  std::set<GroupId> logs;
  for (const auto& [partition, offset] : offsets) logs.insert(topic.find(partition)->group);
  const auto ends = cluster_.ends(logs);
  std::map<std::int32_t, std::int64_t> results;
  std::vector<LogOffset> starts;
  for (const auto& [partition, offset] : offsets) {
    const auto [log, before, format] = *topic.find(partition);
    const std::int64_t end = ends.contains(log) ? end_offset(format, ends.at(log)) : -1;
    const std::int64_t start = offset == -1 ? end : offset;
    const bool fits = start >= 0 && start <= end;
    results[partition] = fits ? std::max(start, before) : -1;
    if (fits && start > before && !only_checks_) starts.push_back({log, start});
  }
  in_portions(starts, [&](auto part) { (void)store_.submit(command::DeleteRecords{part}); });
  return results;
}

// --- chores --------------------------------------------------------------------------------------

std::string Admin::do_chores(bool only_retention) {
  std::int64_t round = 0;
  std::map<GroupId, Retention> retentions, changes;  // of the topics; what the groups get
  std::map<GroupId, Partition> trims;
  std::set<GroupId> unused, with_bases;
  store_.read([&](const State& state) {
    round = state.chores().retain_round;
    for (const GroupId log : state.chores().retain_size) {
      changes[log] = retentions[log] = retention_of(state.place_of(log).topic->options);
      if (changes[log].age_ns != Retention::kAll) changes[log].age_ns = Retention::kAsBefore;
    }
    for (const GroupId log : state.chores().retain)
      changes[log] = retentions[log] = retention_of(state.place_of(log).topic->options);
    if (only_retention) return;
    for (const GroupId log : state.chores().trim) {
      const auto [topic, partition] = state.place_of(log);
      trims[log] = *topic->find(partition);
      if (topic->may_compact) with_bases.insert(log);
    }
    unused = state.chores().remove;
  });

  std::string problem;
  // A group that somebody has deleted needs nothing more.
  const auto finished = [&](const std::string& what, const Cluster::Codes& codes) {
    std::vector<GroupId> logs;
    for (const auto& [log, code] : codes) {
      if (code == Errc::kOk || code == Errc::kUnknownGroup) {
        logs.push_back(log);
      } else if (problem.empty()) {
        problem = refusal_for(what + " group " + std::to_string(log.value()), code).what();
      }
    }
    return logs;
  };
  in_portions(finished("setting the retention of", cluster_.set_retentions(changes)),
              [&](const std::vector<GroupId>& logs) {
                command::ChoresDone done{.retain_round = round};
                for (const GroupId log : logs) done.retained.push_back({log, retentions.at(log)});
                (void)store_.submit(done);
              });
  in_portions(finished("deleting", cluster_.remove(unused)), [&](const std::vector<GroupId>& logs) {
    (void)store_.submit(command::ChoresDone{.deleted = logs});
  });
  Cluster::Codes trimmed = trim_to_starts(cluster_, trims);
  // A compacted log refuses trims. Its next pass removes the records.
  for (auto& [log, code] : trimmed)
    if (code == Errc::kInvalidRequest && with_bases.contains(log)) code = Errc::kOk;
  in_portions(finished("trimming", trimmed), [&](const std::vector<GroupId>& logs) {
    command::ChoresDone done;
    for (const GroupId log : logs) done.trimmed.push_back({log, trims.at(log).start_offset});
    (void)store_.submit(done);
  });
  return problem;
}

std::size_t Admin::expire_groups(std::int64_t now_ms) {
  std::vector<command::DeleteGroup> expired;
  store_.read([&](const State& state) {
    if (state.is_crowded()) expired = state.expired_groups(now_ms);
  });
  std::size_t count = 0;
  for (const command::DeleteGroup& command : expired)
    count += store_.submit(command).error == ErrorCode::kNone ? 1u : 0u;
  return count;
}

// --- a restored cluster --------------------------------------------------------------------------

std::vector<std::string> Admin::adopt(bool after_loss, const std::set<GroupId>& unchecked) {
  std::vector<std::string> surprises = adopt_transactions(store_, cluster_, after_loss, unchecked);
  const std::uint32_t numbers = cluster_.members().groups;
  const std::string name = cluster_.name();
  std::optional<State> old;
  store_.read([&](const State& state) {
    if (after_loss || state.cluster() != name) old = state;
  });
  if (!old) return surprises;
  const bool is_restored = old->cluster() != name;

  std::set<GroupId> logs;
  for (const auto& [topic_name, topic] : old->view().topics) {
    for (const Partition& partition : topic->partitions) {
      if (!is_restored && unchecked.contains(partition.group)) continue;
      if (partition.group.value() < numbers) logs.insert(partition.group);
    }
  }
  std::map<GroupId, std::int64_t> ends;
  for (const auto& [log, end] : cluster_.ends(logs))
    ends[log] = end_offset(old->place_of(log).topic->format, end);

  std::set<GroupId> short_logs;
  const auto partition_text = [&](GroupId log) {
    const auto [topic, partition] = old->place_of(log);
    return "partition " + std::to_string(partition) + " of topic " + topic->name;
  };
  for (const auto& [topic_name, topic] : old->view().topics) {
    for (const auto& [log, start, format] : topic->partitions) {
      if (!is_restored && !ends.contains(log)) continue;  // the topic has just changed
      if (log.value() >= numbers) {
        surprises.push_back(partition_text(log) + " is newer than the backup, and is removed");
      } else if (!ends.contains(log)) {
        surprises.push_back(partition_text(log) + " was not restored, and stays unavailable");
      } else if (start > ends.at(log)) {
        short_logs.insert(log);
      }
    }
  }
  for (const auto& [group_name, group] : old->groups()) {
    for (const auto& [log, committed] : group.offsets) {
      if (!ends.contains(log) || committed.offset <= ends.at(log)) continue;
      short_logs.insert(log);
      surprises.push_back("consumer group " + printable(group_name) + " had committed offset " +
                          std::to_string(committed.offset) + " in " + partition_text(log) +
                          ", but the log ends earlier: it continues at " +
                          std::to_string(ends.at(log)));
    }
  }
  std::vector<LogOffset> clamps;
  for (const GroupId log : short_logs) clamps.push_back({log, ends.at(log)});
  const std::string unless_of = is_restored ? name : "";
  in_portions(clamps, [&](auto part) { (void)store_.submit(command::Clamp{unless_of, part}); });
  if (is_restored) begin_restored_epoch(store_, cluster_, *old, ends);
  if (is_restored) (void)store_.submit(command::Adopt{name, numbers});
  return surprises;
}

}  // namespace sluice::kafka
