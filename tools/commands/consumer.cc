// sluice consumer: the consumers of a cluster, their offsets and their lag.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/session/history.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/client/group_lookup.h"
#include "tools/client/members.h"
#include "tools/client/time_search.h"
#include "tools/commands/commands.h"
#include "tools/consumers/consumers.h"
#include "tools/consumers/lag.h"
#include "tools/consumers/report.h"

namespace sluice::tools {
namespace {

session::Probe probe_log(Link& link, GroupId group, Index index) {
  const session::Probe found = link.run(session::probe(link.cluster(), group, index));
  if (found.code == Errc::kOk) return found;
  throw Failure(link.cluster().failure(group, found.code).error().message);
}

client::LogEndOutcome end_of_log(Link& link, GroupId group, Index find_index = {}) {
  const auto end = link.run(link.cluster().log_end({.group = group, .find_index = find_index}));
  if (end.code == Errc::kOk) return end;
  throw Failure(link.cluster().failure(group, end.code).error().message);
}

class ConsumerCommand : public Command {
 public:
  const char* name() const override { return "consumer"; }
  const char* summary() const override {
    return "Shows the lag of consumers, and changes their offsets.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "list, describe, seek, forget or init");
    options.require("ACTION");
    options.positional("NAME", name_, "describe, seek, forget: the name of the consumer");
    options.list("offsets-group", offsets_groups_, "GROUP,...",
                 "groups that hold the offsets (default: the cluster's default offsets group)");
    options.flag("json", json_, "print the result as JSON");
    lookup_.declare(
        options, "group", group_,
        "seek: only the log with this name or number; without the option, all logs of the name");
    options.text("to", to_, "PLACE",
                 "seek: first, end, an index, or rewind; in a topic of the new format, a number is "
                 "an offset. 'rewind' moves the offsets whose entries "
                 "are lost to the first entry that the log got after the loss");
    options.text("since", since_, "TIME",
                 "seek: to the entries of this time: an age (30m, 7d) or a time "
                 "(2026-12-19T08:30:00+01:00)");
    options.text("idle", idle_, "AGE",
                 "forget: all names that nobody has used for this time, such as 7d");
    options.flag("force", force_,
                 "seek, forget: also if the name has running or crashed consumers. Shared ones "
                 "follow a seek; others end");
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    check_usage(options);
    Link link(cluster_, &session::data_path());
    if (action_ == "init") return init(link);
    lookup_.use(link);
    return lookup_.run([&] { return act(link, options); });
  }

 private:
  int act(Link& link, const OptionSet& options) {
    Consumers consumers(link, offsets_groups_in(lookup_.with_numbers(offsets_groups_)),
                        /*with_kafka=*/true);
    if (action_ == "list") return list(consumers);
    if (action_ == "describe") return describe(link, consumers);
    if (action_ == "seek") return seek(link, consumers, options.given_here("group"));
    return forget(consumers);
  }

  void check_usage(const OptionSet& options) const {
    const bool seeks = action_ == "seek", forgets = action_ == "forget";
    const bool changes = seeks || forgets || action_ == "init";
    if (!changes && action_ != "list" && action_ != "describe")
      throw UsageError(
          fmt::format("\"{}\" is no action: list, describe, seek, forget or init", action_));
    for (const auto& [option, fits] : {std::pair("group", seeks),
                                       {"to", seeks},
                                       {"since", seeks},
                                       {"idle", forgets},
                                       {"force", seeks || (forgets && idle_.empty())},
                                       {"offsets-group", action_ != "init"}}) {
      if (!fits && options.given_here(option))
        throw UsageError(
            fmt::format("--{} does not go with this use of '{}': see --help", option, action_));
    }
    const bool needs_name = seeks || action_ == "describe" || (forgets && idle_.empty());
    if (needs_name && (name_.empty() || name_.size() > 255))
      throw UsageError(fmt::format(
          "which consumer? A name has 1 to 255 bytes. For example: sluice consumer {} mail",
          action_));
    if (!needs_name && !name_.empty())
      throw UsageError(fmt::format("'{}{}' takes no name", action_, forgets ? " --idle" : ""));
    if (seeks && to_.empty() == since_.empty()) throw UsageError("give either --to or --since");
    if (!to_.empty() && to_ != "first" && to_ != "end" && to_ != "rewind" && !parse_number(to_))
      throw no_place();
    if (!idle_.empty() && parse_age(idle_).value_or(0) == 0)
      throw UsageError(fmt::format("--idle: \"{}\" is no age, such as 12h or 7d", idle_));
    if (changes && cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
  }

  [[nodiscard]] UsageError no_place() const {
    return UsageError(
        fmt::format("--to: \"{}\" is not first, end, rewind or an index from 1", to_));
  }

  [[nodiscard]] static int status_after(std::span<const ConsumerInfo> shown) {
    if (std::ranges::all_of(shown, [](const auto& one) { return totals_of(one).is_complete; }))
      return kExitOk;
    throw Failure("the lag is incomplete: a log did not answer, or the user may not read it");
  }

  int list(Consumers& consumers) const {
    const std::vector<ConsumerInfo> all = consumers.list();
    if (json_) {
      Json rows = Json::array();
      for (const ConsumerInfo& one : all) rows.push_back(consumer_json(one, /*with_logs=*/true));
      fmt::print("{}\n", Json{{"consumers", rows}}.dump());
    } else {
      fmt::print("{}", consumers_text(all));
      if (all.empty() && offsets_groups_.empty())
        fmt::print(stderr, "if your sessions name an offsets group, give --offsets-group\n");
    }
    return status_after(all);
  }

  [[nodiscard]] Failure unknown_name(std::string_view way_out) const {
    return Failure(
        fmt::format("{} has no consumer \"{}\": {}",
                    offsets_groups_.empty() ? "the default offsets group" : "--offsets-group",
                    shown_name(name_), way_out));
  }

  int describe(Link& link, Consumers& consumers) const {
    std::optional<ConsumerInfo> info = consumers.find(name_).info;
    if (!info) throw unknown_name("'sluice consumer list' shows the names");
    const std::span one(&*info, 1);
    link.run(measure_lag(link.cluster(), one));
    fmt::print("{}", json_ ? consumer_json(*info, /*with_logs=*/true).dump() + "\n"
                           : consumer_text(*info));
    return status_after(one);
  }

  int seek(Link& link, Consumers& consumers, bool has_group) const {
    auto [store, info] = consumers.find(name_);
    if (!info && !has_group) {
      throw unknown_name(
          "give --group to create it as a native consumer. For the first offsets of a Kafka group, "
          "use 'kafka-consumer-groups.sh --reset-offsets'");
    }
    if (!info) info.emplace();
    std::vector<LogPosition>& logs = info->logs;
    if (has_group) {
      std::erase_if(logs, [&](const LogPosition& log) { return log.group != GroupId(group_); });
      if (logs.empty()) logs.push_back(store.new_position(GroupId(group_)));
    } else {
      if (logs.size() > 1 && parse_number(to_))
        throw UsageError("the consumer has several logs: a number after --to needs --group");
      link.run(measure_lag(link.cluster(), std::span(&*info, 1)));
      std::erase_if(logs,
                    [](const auto& log) { return log.state == LogPosition::State::kDeleted; });
    }
    const std::uint64_t since_ns = since_.empty() ? 0 : moment_of("--since", since_);
    std::vector<LogPosition> moves;
    Json rows = Json::array();
    std::string text;
    for (const LogPosition& log : logs) {
      const std::optional<LogPosition> move = moved(link, log, since_ns);
      if (!move) continue;
      moves.push_back(*move);
      const std::uint64_t next = *move->shown_offset();
      rows.push_back({{"group", log.group.value()}, {"offset", next}});
      text +=
          fmt::format("{}: the offset is {}{}\n", lookup_.text_of(log.group), next,
                      log.shown_offset() ? fmt::format(", and was {}", *log.shown_offset()) : "");
    }
    if (!moves.empty()) store.seek(name_, moves, force_);
    if (moves.empty()) text = "no offset has to move\n";
    fmt::print("{}", json_ ? Json{{"moved", rows}}.dump() + "\n" : text);
    return kExitOk;
  }

  /// Nothing: the offset stays. So it is with the next two functions.
  std::optional<LogPosition> moved(Link& link, const LogPosition& log,
                                   std::uint64_t since_ns) const {
    if (log.counted) {
      const std::optional<std::uint64_t> next = counted_target(link, log, since_ns);
      if (!next) return std::nullopt;
      return LogPosition{.group = log.group, .counted = CountedPlace{next}};
    }
    if (parse_number(to_) == 0u) throw no_place();
    const std::optional<Index> next = target(link, log, since_ns);
    return next ? std::optional(position_at(link, log.group, *next)) : std::nullopt;
  }

  std::optional<std::uint64_t> counted_target(Link& link, const LogPosition& log,
                                              std::uint64_t since_ns) const {
    const Index since = to_.empty() ? *target(link, log, since_ns) : Index{};
    const client::Counts counts = end_of_log(link, log.group, since).counts.value();
    const std::uint64_t end = counts.committed;
    const std::uint64_t start = std::min(std::max(counts.trimmed, log.counted->start), end);
    if (to_.empty()) return std::max(counts.found_count, start);
    if (to_ == "first" || to_ == "end") return to_ == "first" ? start : end;
    if (to_ == "rewind") {
      if (log.counted->next.value_or(0) <= end) return std::nullopt;
      throw Failure(
          fmt::format("the offset of group {} does not name its entry: give --since or an offset",
                      log.group.value()));
    }
    const std::uint64_t next = *parse_number(to_);
    if (next >= start && next <= end) return next;
    throw Failure(fmt::format("group {} takes an offset from {} to {}, not {}", log.group.value(),
                              start, end, next));
  }

  std::optional<Index> target(Link& link, const LogPosition& log, std::uint64_t since_ns) const {
    if (to_.empty()) return first_index_since(link, log.group, since_ns, Skipping::kAsTheNodeSays);
    if (to_ == "end") return end_of_log(link, log.group).commit_index.next();
    if (to_ == "first") return probe_log(link, log.group, Index(1)).first;
    if (to_ != "rewind") return Index(*parse_number(to_));
    if (log.entry.is_known()) {
      if (!session::is_lost(log.entry, probe_log(link, log.group, log.entry.index)))
        return std::nullopt;
      session::ForkSearch search(log.entry);
      while (!search.result()) search.take(probe_log(link, log.group, search.wanted()));
      return std::min(*search.result(), log.next);
    }
    if (log.next <= end_of_log(link, log.group).commit_index.next()) return std::nullopt;
    throw Failure(
        fmt::format("the offset of group {} does not name its entry: give --since or an index",
                    log.group.value()));
  }

  static LogPosition position_at(Link& link, GroupId group, Index next) {
    const session::Probe found = probe_log(link, group, std::max(next.prev(), Index(1)));
    if (next < found.first || next > found.last.next())
      throw Failure(fmt::format("group {} takes an offset from {} to {}, not {}", group.value(),
                                found.first.value(), found.last.next().value(), next.value()));
    return {group, next, found.entry.index.next() == next ? found.entry : session::EntryId{}};
  }

  int forget(Consumers& consumers) const {
    std::vector<std::string> names;
    if (idle_.empty()) {
      const Consumers::Found found = consumers.find(name_);
      if (!found.info) throw unknown_name("'sluice consumer list' shows the names");
      found.store.forget(name_, force_);
      names.push_back(shown_name(name_));
    } else {
      for (const auto& store : consumers.stores()) {
        for (const std::string& name : store->forget_idle(*parse_age(idle_) / 1'000'000))
          names.push_back(shown_name(name));
      }
    }
    if (json_) {
      fmt::print("{}\n", Json{{"forgotten", names}}.dump());
      return kExitOk;
    }
    for (const std::string& name : names) fmt::print("{} is forgotten\n", name);
    if (names.empty()) fmt::print("no name is idle for {}\n", idle_);
    return kExitOk;
  }

  int init(Link& link) const {
    GroupId offsets = create_group(link, /*deleted=*/GroupId(0));
    if (is_deleted(link, offsets)) {
      fmt::print(stderr, "group {} is deleted, so consumers begin without offsets\n",
                 offsets.value());
      offsets = create_group(link, offsets);
    }
    const std::uint32_t group = offsets.value();
    fmt::print("{}\n", json_ ? Json{{"offsets_group", group}}.dump()
                             : fmt::format("group {} is the default offsets group", group));
    return kExitOk;
  }

  static GroupId create_group(Link& link, GroupId deleted) {
    const auto members =
        change_catalogue(link, admin::add_default_offsets(link.cluster(), deleted));
    wait_for_groups(link, members, /*if_stopped=*/nullptr);
    return *members.offsets_group;
  }

  /// Only a node that says so counts. One that does not know a group may be about to create it.
  [[nodiscard]] static bool is_deleted(Link& link, GroupId group) {
    return std::ranges::any_of(
        ask_all_nodes(link, client::GroupSelection::named({group})).nodes,
        [&](const client::NodeStatus& node) {
          const auto found = std::ranges::find(node.groups, group, &client::GroupState::group);
          return found != node.groups.end() ? found->deleted : group.value() < node.listed_below;
        });
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::string action_, name_, to_, since_, idle_;
  std::vector<std::string> offsets_groups_;
  std::uint32_t group_ = 0;
  bool json_ = false;
  bool force_ = false;
};

}  // namespace

std::unique_ptr<Command> make_consumer_command() { return std::make_unique<ConsumerCommand>(); }

}  // namespace sluice::tools
