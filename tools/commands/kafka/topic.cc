// sluice topic: the topics of Kafka's clients.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "engine/admin/survey.h"
#include "engine/client/statuses.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/cluster_name.h"
#include "tools/client/link.h"
#include "tools/client/members.h"
#include "tools/client/moves.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/control/remote_base.h"
#include "tools/listeners/kafka/control/report.h"
#include "tools/listeners/kafka/state/answered_offsets.h"
#include "tools/listeners/kafka/state/offset_numbers.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::tools {
namespace {

std::string topic_retention_text(const kafka::Topic& topic) {
  const kafka::TopicOptions& options = topic.options;
  const bool is_compacted = kafka::is_compacted(topic);
  if (is_compacted && kafka::keeps_everything(options)) return "is compacted by key";
  if (kafka::keeps_everything(options))
    return "keeps every record: with cleanup.policy=compact nothing is compacted or deleted";
  const auto part = [&](std::string_view name, std::string_view of_nodes) {
    const auto set = options.find(name);
    return set == options.end() ? fmt::format("{} of the nodes", of_nodes)
                                : fmt::format("{}={}", name, set->second);
  };
  return fmt::format(
      "{}deletes old records by {} and by {}", is_compacted ? "is compacted by key, and " : "",
      part(kafka::kRetentionMs, "--retain-age"), part(kafka::kRetentionBytes, "--retain-bytes"));
}

const char* option_remark(const kafka::Topic& topic, std::string_view option) {
  const kafka::OptionRule* const rule = kafka::find_option(option);
  if (rule != nullptr && !rule->has_effect(kafka::is_compacted(topic))) return " (has no effect)";
  if (!topic.limits_unflushed || !option.starts_with("flush.")) return "";
  return topic.has_demands ? " (fsync always)" : " (its partitions are changing to always)";
}

const char* topic_format_name(kafka::TopicFormat format) {
  return format == kafka::TopicFormat::kNew ? "new" : "old";
}

bool has_running_listener(kafka::Cluster& cluster) {
  return std::ranges::any_of(cluster.members().members, [&](const client::Member& member) {
    if (member.state == client::Member::State::kRemoved) return false;
    const client::NodeStatus node =
        cluster.wait(cluster->figures(member.node, /*timeout_ms=*/1000));
    return std::ranges::count(node.figures.listeners(), "kafka", &ListenerReport::listener) > 0;
  });
}

struct BaseExtent {
  std::int64_t start = 0;
  std::uint64_t size_bytes = 0;
};

/// Returns nothing if the leader has no base. A user without the right `read` still gets the rest
/// of the description.
std::optional<BaseExtent> base_extent(KafkaLink& link, const client::GroupState& group) try {
  const auto base = kafka::RemoteBase::of_node(link.cluster, group.group, group.leader);
  if (base == nullptr) return std::nullopt;
  return BaseExtent{base->scanner().index().offsets.start, base->size_bytes()};
} catch (const std::runtime_error& error) {
  fmt::print(stderr, "the start and the size of group {} may be too low: {}\n", group.group.value(),
             error.what());
  return BaseExtent{};
}

class TopicCommand : public Command {
 public:
  const char* name() const override { return "topic"; }
  const char* summary() const override {
    return "Shows, creates, changes and deletes Kafka topics.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_writers(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_,
                       "list, describe, create, grow, configure, compact, trim or delete");
    options.require("ACTION");
    options.positional("NAME", name_, "the name of the topic");
    options.number("partitions", partitions_, {1, kafka::Admin::kPartitionsMax},
                   "create, grow: the number of partitions that the topic shall have");
    options.list("set", set_, "OPTION=VALUE",
                 "create, configure: an option of Kafka's topics, such as retention.ms=86400000");
    options.choice(
        "topic-format", format_, {"auto", "old", "new"},
        "create: offsets have gaps in the old format, and none in the new one. auto is new");
    options.choice("replicas", replicas_, {"auto", "all", "3", "5", "7"},
                   "create, configure: the number of nodes that have each partition. auto follows "
                   "--kafka-replicas of the nodes");
    options.unshare_unless("replicas", is_no_boolean);
    options.list("unset", unset_, "OPTION", "configure: an option that gets its default again");
    options.number("partition", partition_, {0, kafka::Admin::kPartitionsMax - 1},
                   "trim: the partition; without the option, all of them");
    options.text("before", before_, "OFFSET",
                 "trim: delete the records before this offset; 'end' deletes all");
    options.flag("json", json_, "list, describe: print JSON");
  }

  int run(const OptionSet& options) override {
    check_usage(options);
    if (action_ == "list" || action_ == "describe") {
      KafkaLink link(cluster_);
      link.store.set_with_transactions(action_ == "describe");
      action_ == "list" ? list(link.store.current().view()) : describe(link);
      return kExitOk;
    }
    const std::vector<kafka::OptionChange> changes = option_changes();
    name_cluster(cluster_);
    KafkaLink link(cluster_);
    link.store.set_with_transactions(false);
    // The adoption of a restored state repairs its transactions.
    if (link.store.current().cluster() != link.cluster.name())
      link.store.set_with_transactions(true);
    kafka::Admin admin(link.store, link.cluster);
    for (const std::string& surprise : admin.adopt()) fmt::print(stderr, "{}\n", surprise);
    if (action_ == "create") return create(admin, link, changes);

    const kafka::Topic topic = kafka::existing_topic(admin.view(), name_);
    if (action_ == "grow") {
      admin.grow(topic, static_cast<std::int32_t>(partitions_));
      fmt::print("topic {} has {}\n", name_, counted(partitions_, "partition"));
    } else if (action_ == "configure") {
      if (!changes.empty()) {
        admin.configure(topic, changes, /*replaces_all=*/false);
        fmt::print("topic {} has new options\n", name_);
      }
      if (options.given_here("replicas")) {
        change_replicas(admin, topic);
        warn_of_weaknesses();
      }
    } else if (action_ == "compact") {
      admin.start_compaction(topic);
      fmt::print("compaction is on for topic {}\n", name_);
    } else if (action_ == "trim") {
      trim(admin, topic, options.given_here("partition"));
    } else {
      admin.remove(topic);
      fmt::print("topic {} is deleted\n", name_);
      free_space(admin);
    }
    return kExitOk;
  }

 private:
  void check_usage(const OptionSet& options) const {
    const auto is = [this](auto... actions) { return ((action_ == actions) || ...); };
    if (!is("list", "describe", "create", "grow", "configure", "compact", "trim", "delete"))
      throw UsageError(fmt::format(
          "\"{}\" is no action: list, describe, create, grow, configure, compact, trim or delete",
          action_));
    for (const auto& [option, fits] : {std::pair("partitions", is("create", "grow")),
                                       {"set", is("create", "configure")},
                                       {"topic-format", is("create")},
                                       {"replicas", is("create", "configure")},
                                       {"unset", is("configure")},
                                       {"partition", is("trim")},
                                       {"before", is("trim")},
                                       {"json", is("list", "describe")}}) {
      if (!fits && options.given_here(option))
        throw UsageError(fmt::format("--{} does not go with '{}'", option, action_));
    }
    if (is("list") && !name_.empty()) throw UsageError("'list' takes no name");
    if (!is("list") && name_.empty())
      throw UsageError(fmt::format("which topic? For example: sluice topic {} orders", action_));
    if (is("grow") && !options.given_here("partitions"))
      throw UsageError("say how many partitions the topic shall have: --partitions");
    if (is("configure") && set_.empty() && unset_.empty() && !options.given_here("replicas"))
      throw UsageError("say what changes: --set OPTION=VALUE, --unset OPTION or --replicas");
    if (is("trim") && before_ != "end" && parse_number(before_).value_or(~0ull) >> 63 != 0)
      throw UsageError("say which records go: --before OFFSET or --before end");
    if (is("compact", "trim", "delete") && cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a deletion names its cluster");
  }

  [[nodiscard]] std::vector<kafka::OptionChange> option_changes() const {
    std::vector<kafka::OptionChange> changes;
    for (const std::string& item : set_) {
      if (const std::size_t equals = item.find('='); equals != std::string::npos) {
        changes.push_back({item.substr(0, equals), item.substr(equals + 1)});
      } else if (!changes.empty()) {
        *changes.back().value += "," + item;  // the list was split in "compact,delete"
      } else {
        throw UsageError(fmt::format("--set: \"{}\" is not OPTION=VALUE", item));
      }
    }
    for (const std::string& option : unset_) changes.push_back({option, std::nullopt});
    return changes;
  }

  /// In a new or restored cluster, this command can be faster than the first listener, which
  /// announces --kafka-replicas.
  void await_listener(KafkaLink& link) const {
    const auto end =
        std::chrono::steady_clock::now() + std::chrono::milliseconds(cluster_.timeout_ms);
    while (link.store.current().view().brokers.empty() && std::chrono::steady_clock::now() < end &&
           has_running_listener(link.cluster))
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }

  [[nodiscard]] std::optional<std::uint32_t> exact_replicas() const {
    if (replicas_ == "auto") return std::nullopt;
    return static_cast<std::uint32_t>(
        parse_number(replicas_).value_or(kafka::Replication::kOnAllNodes));
  }

  void change_replicas(kafka::Admin& admin, const kafka::Topic& topic) const {
    using client::MembersOptions;
    const std::uint32_t count =
        exact_replicas().value_or(admin.replication().minimum(admin.view()));
    std::vector<GroupId> groups;
    for (const kafka::Partition& partition : topic.partitions) groups.push_back(partition.group);
    Link link(cluster_);
    (void)place_groups(
        link, groups,
        {.change = MembersOptions::Change::kPlace,
         .replicas =
             count == kafka::Replication::kOnAllNodes ? MembersOptions::kEverywhere : count});
    fmt::print("topic {} is getting its replicas: 'sluice group list --moves' shows the progress\n",
               name_);
  }

  int create(kafka::Admin& admin, KafkaLink& link,
             const std::vector<kafka::OptionChange>& changes) const {
    if (replicas_ == "auto") await_listener(link);
    const auto format = format_ == "old" ? kafka::TopicFormat::kOld : kafka::TopicFormat::kNew;
    const auto errors = admin.create(
        {{name_, static_cast<std::int32_t>(partitions_), -1, changes, format, exact_replicas()}});
    if (errors.front()) throw Failure(errors.front()->what());
    fmt::print("topic {} is ready, with {}\n", name_, counted(partitions_, "partition"));
    if (parse_number(replicas_)) warn_of_weaknesses();
    return kExitOk;
  }

  void warn_of_weaknesses() const {
    Link link(cluster_);
    warn_of_weak_services(link);
  }

  void trim(kafka::Admin& admin, const kafka::Topic& topic, bool has_partition) const {
    if (has_partition && partition_ >= topic.partitions.size())
      throw Failure(
          fmt::format("topic {} has {}", name_, counted(topic.partitions.size(), "partition")));
    if (!has_partition && before_ != "end" && topic.partitions.size() > 1)
      throw UsageError("each partition has its own offsets: give --partition");
    const std::int64_t before =
        before_ == "end" ? -1 : static_cast<std::int64_t>(*parse_number(before_));
    std::map<std::int32_t, std::int64_t> offsets;
    for (std::uint32_t i = 0; i < topic.partitions.size(); ++i) {
      if (!has_partition || i == partition_) offsets[static_cast<std::int32_t>(i)] = before;
    }
    for (const auto& [partition, start] : admin.delete_records(topic, offsets)) {
      if (start < 0)
        throw Failure(fmt::format("partition {} ends before offset {}, or its group is deleted",
                                  partition, before_));
      fmt::print("partition {} starts at offset {}\n", partition, start);
    }
    free_space(admin);
  }

  static void free_space(kafka::Admin& admin) {
    if (const std::string problem = admin.do_chores(); !problem.empty())
      fmt::print(stderr, "the listeners free the disk space later, because {}\n", problem);
  }

  void list(const kafka::View& view) const {
    Json topics = Json::array();
    std::vector<std::vector<std::string>> rows{{"TOPIC", "PARTITIONS", "FIRST GROUP", "OPTIONS"}};
    for (const auto& [name, topic] : view.topics) {
      std::string options;
      for (const auto& [option, value] : topic->options)
        options += fmt::format("{}{}={}", options.empty() ? "" : " ", option, value);
      const std::uint32_t first = topic->partitions.front().group.value();
      rows.push_back({name, std::to_string(topic->partitions.size()), std::to_string(first),
                      options.empty() ? "-" : options});
      topics.push_back({{"name", name},
                        {"partitions", topic->partitions.size()},
                        {"first_group", first},
                        {"options", topic->options},
                        {"format", topic_format_name(topic->format)}});
    }
    if (!json_) return fmt::print("{}", table_text(rows));
    print_json({{"state_group", view.state_group.value()}, {"topics", topics}});
  }

  void describe(KafkaLink& link) const {
    const kafka::State& state = link.store.current();
    const kafka::Topic& topic = kafka::existing_topic(state.view(), name_);
    std::set<GroupId> logs;
    for (const kafka::Partition& partition : topic.partitions) logs.insert(partition.group);
    const auto ends = link.cluster.ends(logs);
    const AllNodes all =
        link.cluster.wait(admin::survey(*link.cluster, admin::Detail::kStatus, 0,
                                        client::GroupSelection::named({logs.begin(), logs.end()})));
    auto leaders = client::leaders_of(all.nodes);

    Json partitions = Json::array();
    std::map<GroupId, kafka::Extent> extents;
    std::vector<std::vector<std::string>> rows{
        {"PARTITION", "GROUP", "LEADER", "START", "END", "SIZE"}};
    for (const auto& [log, exact_start, format] : topic.partitions) {
      Json row{{"partition", partitions.size()}, {"group", log.value()}};
      rows.push_back({std::to_string(partitions.size()), std::to_string(log.value())});
      if (ends.contains(log)) extents[log] = {exact_start, kafka::end_offset(format, ends.at(log))};
      if (!ends.contains(log) || leaders[log].row == nullptr) {
        row["leader"] = nullptr;
        rows.back().push_back(ends.contains(log) ? "none" : "deleted");
      } else {
        const client::GroupState& group = *leaders[log].row;
        auto& [start, end, has_leader] = extents.at(log);
        const auto base = topic.may_compact ? base_extent(link, group) : std::nullopt;
        const std::uint64_t size_bytes = group.size_bytes + (base ? base->size_bytes : 0);
        const std::int64_t first =
            base ? base->start
            : format == kafka::TopicFormat::kOld
                ? kafka::offset_of(group.first_index)
                : static_cast<std::int64_t>(ends.at(log).counts.value().trimmed);
        start = std::min(end, std::max(start, first));
        row.update({{"leader", group.leader.value()},
                    {"start_offset", start},
                    {"end_offset", end},
                    {"size_bytes", size_bytes}});
        rows.back().insert(rows.back().end(),
                           {std::to_string(group.leader.value()), std::to_string(start),
                            std::to_string(end), rounded_size(size_bytes)});
      }
      partitions.push_back(row);
    }
    const auto is_placed = [](const auto& each) {
      return each.second.row != nullptr && each.second.row->placed;
    };
    if (std::ranges::any_of(leaders, is_placed))
      add_nodes(topic, link.cluster.placed_groups(), partitions, rows);
    const Json groups = consumers_of(state, extents);
    const bool is_compacted = kafka::is_compacted(topic);
    if (json_)
      return print_json(
          {{"name", name_},
           {"options", topic.options},
           {"keeps_everything", kafka::keeps_everything(topic.options) && !is_compacted},
           {"partitions", partitions},
           {"consumer_groups", groups},
           {"format", topic_format_name(topic.format)},
           {"compacted", is_compacted}});
    fmt::print("topic {} {}{}\n", name_, topic_retention_text(topic),
               topic.format == kafka::TopicFormat::kNew ? "; it has the new format" : "");
    for (const auto& [option, value] : topic.options) {
      fmt::print("  {}={}{}\n", option, value, option_remark(topic, option));
    }
    fmt::print("{}", table_text(rows));
    rows = {{"CONSUMER GROUP", "MEMBERS", "LAG"}};
    for (const Json& group : groups)
      rows.push_back(
          {group["name"].get<std::string>(), group["members"].dump(), group["lag"].dump()});
    if (!groups.empty()) fmt::print("\n{}", table_text(rows));
  }

  static void add_nodes(const kafka::Topic& topic, const std::map<GroupId, GroupReport>& placed,
                        Json& partitions, std::vector<std::vector<std::string>>& rows) {
    rows.front().emplace_back("NODES");
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      std::vector<std::string>& row = rows[i + 1];
      row.resize(rows.front().size());
      const auto report = placed.find(topic.partitions[i].group);
      if (report == placed.end()) {
        row.back() = "all";
        continue;
      }
      for (const NodeId node : report->second.voters) {
        partitions[i]["nodes"].push_back(node.value());
        row.back() += (row.back().empty() ? "" : ",") + std::to_string(node.value());
      }
    }
  }

  /// Returns the consumer groups that have an offset in one of the logs.
  static Json consumers_of(const kafka::State& state,
                           const std::map<GroupId, kafka::Extent>& extents) {
    Json groups = Json::array();
    kafka::for_each_answered_group(state, [&](const std::string& name, const auto& group) {
      std::optional<std::int64_t> lag;
      for (const auto& [log, committed] : group.offsets) {
        if (extents.contains(log)) lag = lag.value_or(0) + extents.at(log).lag_of(committed.offset);
      }
      if (!lag) return;
      groups.push_back(
          {{"name", kafka::printable(name)}, {"members", group.member_count()}, {"lag", *lag}});
    });
    return groups;
  }

  static void print_json(const Json& json) {
    fmt::print("{}\n", json.dump(-1, ' ', false, Json::error_handler_t::replace));
  }

  ClusterOptions cluster_;
  std::string action_, name_, before_, format_ = "auto", replicas_ = "auto";
  std::vector<std::string> set_, unset_;
  std::uint32_t partitions_ = 1, partition_ = 0;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_topic_command() { return std::make_unique<TopicCommand>(); }

}  // namespace sluice::tools
