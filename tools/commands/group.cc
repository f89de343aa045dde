// sluice group: the logs of a cluster.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/catalogue/catalogue.h"
#include "engine/client/statuses.h"
#include "tools/backup/hand_over.h"
#include "tools/cli/errors.h"
#include "tools/cli/number_list.h"
#include "tools/cli/sizes.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/group_list.h"
#include "tools/client/group_lookup.h"
#include "tools/client/members.h"
#include "tools/client/moves.h"
#include "tools/client/owners.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"
#include "tools/commands/group_settings.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/control/state_group.h"
#include "wire/writers.h"

namespace sluice::tools {
namespace {

class GroupCommand : public Command {
 public:
  const char* name() const override { return "group"; }
  const char* summary() const override {
    return "Shows, creates, changes and deletes groups. A group is one replicated log with its own "
           "Raft leader.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_,
                       "create, delete, set, move, hand-over, describe, list or names");
    options.require("ACTION");
    options.positional(
        "GROUP", group_,
        "delete, set, move, hand-over, describe: the name or number of the group. "
        "set, move, hand-over: "
        "It can be a list, such as 1-500,502. names: the beginning of the names, such as acme/");
    options.number("count", count_, {1, 65'535}, "create: number of new groups");
    options.text("replicas", replicas_, "COUNT",
                 "create, set: place each group on 3, 5 or 7 of the nodes. 'all' keeps it on every "
                 "node, as without this option");
    options.text("to", to_, "NODES",
                 "move: 3, 5 or 7 nodes, such as 2,4,6. The group stays there until one of them is "
                 "drained or removed. 'any' lets the cluster move it again");
    options.flag("no-wait", no_wait_, "set, move: do not wait until the groups have moved");
    options.flag("moves", only_moves_,
                 "list: only the groups that move, with the bytes left and what they wait for");
    options.flag(
        "all", lists_all_,
        "list: every group. Without it, more than 1,000 groups give totals and troubled groups");
    options.flag("json", json_,
                 "list, names: print a JSON array of all groups. describe: print a JSON object");
    override_.declare(options, "delete, set: ");
    options.flag("yes", asks_nothing_, "delete: ask no question (the default)");
    options.text("retain-bytes", retain_bytes_, "SIZE",
                 "set: delete the oldest entries when the log is larger than this, such as 10GiB. "
                 "'all' keeps them, 'default' follows --retain-bytes of the nodes");
    options.text("retain-age", retain_age_, "AGE",
                 "set: delete entries that are older than this, such as 12h or 7d; likewise 'all' "
                 "or 'default'");
    options.text("local-bytes", local_bytes_, "SIZE",
                 "set: in a cluster with an archive, the nodes keep only so much of the log on "
                 "their disks, and read older entries from the archive. 'all' ends the limit");
    options.text("local-age", local_age_, "AGE", "set: the same for entries older than this");
    options.choice(
        "fsync", fsync_, {"always", "default"},
        "create, set: with 'always' the group acknowledges only entries on the disks of a "
        "majority, whatever the policy of its nodes. With 'default' it follows that policy");
    settings_.declare(options);
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    if (action_ == "create" || action_ == "set") settings_.parse();
    if (action_ != "list" && action_ != "describe" && action_ != "names") check_change(options);
    refuse_unused(options);
    Link link(cluster_);
    link_ = &link;
    lookup_.use(link);
    if (action_ == "list") return list();
    if (action_ == "names") return list_names();
    if (action_ == "create") return create();
    if (action_ == "delete" && frees_missing_name()) return kExitOk;
    group_ = lookup_.with_numbers(group_);
    return lookup_.run([&] { return act_on_groups(options); });
  }

 private:
  int act_on_groups(const OptionSet& options) {
    if (action_ == "describe") return describe();
    if (action_ == "move") return move();
    if (action_ == "hand-over") return hand_over();
    if (action_ == "set" && options.given("fsync")) return set_fsync();
    if (action_ == "set") return replicas_.empty() ? set(options) : set_replicas(options);
    return remove();
  }

  void check_change(const OptionSet& options) const {
    if (action_ != "create" && action_ != "delete" && action_ != "set" && action_ != "move" &&
        action_ != "hand-over")
      throw UsageError(fmt::format(
          "\"{}\" is no action: create, delete, set, move, hand-over, describe, list or names",
          action_));
    if (cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
    if (options.given("to") != (action_ == "move"))
      throw UsageError("'move' and --to go together: sluice group move 7 --to 2,4,6");
    if (!replicas_.empty() && action_ != "create" && action_ != "set")
      throw UsageError("--replicas is for 'create' and 'set'");
    if (action_ == "create" && !settings_.name().empty() && count_ != 1)
      throw UsageError("--name is for one group: leave out --count");
    if (action_ == "set" && !replicas_.empty() && (changes_settings() || changes_local_limits()))
      throw UsageError("change --replicas with a command of its own");
    const bool sets_more = !replicas_.empty() || changes_settings() ||
                           options.given_here("retain-bytes") || options.given_here("retain-age") ||
                           changes_local_limits();
    if (action_ == "set" && options.given("fsync") && sets_more)
      throw UsageError("change --fsync with a command of its own");
  }

  void refuse_unused(const OptionSet& options) const {
    if (action_ == "create")
      options.refuse_unused(
          {"GROUP"}, "with 'create': the cluster numbers new groups itself, and --name names one");
    options.refuse_unless_action(
        action_, {"delete", "set", "move", "hand-over", "describe", "names"}, {"GROUP"});
    options.refuse_unless_action(action_, {"create"}, {"count"});
    options.refuse_unless_action(
        action_, {"create", "set"},
        {"replicas", "fsync", "name", "writer-only", "wait-for-consumers"});
    if (retain_bytes_ != "default")
      options.refuse_unless_action(action_, {"set"}, {"retain-bytes"});
    if (retain_age_ != "default") options.refuse_unless_action(action_, {"set"}, {"retain-age"});
    options.refuse_unless_action(action_, {"set"}, {"no-name", "local-bytes", "local-age"});
    options.refuse_unless_action(action_, {"move"}, {"to"});
    options.refuse_unless_action(action_, {"set", "move"}, {"no-wait"});
    options.refuse_unless_action(action_, {"delete"}, {"yes"});
    options.refuse_unless_action(action_, {"delete", "set"}, {"force", "token"});
    if (options.given("token")) {
      options.refuse_unused({"retain-bytes", "retain-age", "replicas", "fsync", "name", "no-name"},
                            "with --token, which fences --writer-only and --wait-for-consumers");
    }
    options.refuse_unless_action(action_, {"list"}, {"moves", "all"});
    options.refuse_unless_action(action_, {"list", "describe", "names"}, {"json"});
  }

  [[nodiscard]] GroupId group(std::string_view example) const {
    const auto number = parse_number(group_);
    if (!number || *number >= kGroupNumbersMax)
      throw UsageError(fmt::format("which group? For example: sluice group {}", example));
    return GroupId(static_cast<std::uint32_t>(*number));
  }

  int hand_over() {
    const std::vector<GroupId> groups = existing_of(named_groups(), /*has_rule=*/false);
    backup::Endpoint at(cluster_, "--cluster");
    std::vector<GroupId> copies;
    const auto begin = [&](std::size_t i) { return backup::hand_over({at, groups[i]}); };
    const auto were_claimed = at.run(admin::when_each(groups.size(), backup::kQuestionsMax, begin));
    for (std::size_t i = 0; i < groups.size(); ++i) {
      if (were_claimed[i]) copies.push_back(groups[i]);
    }
    if (copies.empty())
      throw Failure(fmt::format("{}: 'sluice copy' has no claim there", subject_of(groups)));
    fmt::print("{} {} handed over\n", subject_of(copies), copies.size() == 1 ? "is" : "are");
    return kExitOk;
  }

  /// A restore can leave a name without its log.
  bool frees_missing_name() {
    if (!is_group_name(group_)) return false;
    const auto found = link_->run(admin::look_up_name(link_->cluster(), group_));
    if (found || found.error().code == Errc::kUnknownGroup) return false;
    if (found.error().code != Errc::kInvalidRequest)
      throw Failure(fmt::format("cannot look up the group {}: {}", group_, found.error().message));
    link_->must(admin::delete_named(link_->cluster(), group_));
    fmt::print("the name {} is free\n", group_);
    return true;
  }

  int list_names() {
    const auto found = link_->must(admin::list_names(link_->cluster(), group_, "", 0));
    if (json_) fmt::print("[");
    for (const client::NamedGroup& each : found) {
      if (json_) {
        fmt::print(R"({}{{"name":"{}","group":{}}})", &each == found.data() ? "" : ",", each.name,
                   each.group.value());
      } else {
        fmt::print("{} {}\n", each.name, each.group.value());
      }
    }
    if (json_) fmt::print("]\n");
    return kExitOk;
  }

  int remove() {
    const GroupId id = group("delete 7");
    if (id == GroupId(0)) {
      throw UsageError("group 0 cannot be deleted: it has the cluster's list of members");
    }
    const Sequence writer = override_.apply(*link_, id);
    const auto deleted = link_->run(admin::delete_group(link_->cluster(), id, writer));
    if (!deleted) {
      override_.explain(deleted.error().code, *link_, id, lookup_.text_of(id));
      throw Failure(deleted.error().message);
    }
    // This ends when the directory has heard of it, and so no longer lists or counts the name.
    if (const std::string name = lookup_.given_name(id); !name.empty())
      (void)link_->run(admin::find_group(link_->cluster(), name));
    fmt::print("{} is deleted\n", lookup_.text_of(id));
    return kExitOk;
  }

  /// `text`: of the option `name`. Not given on the command line: nothing changes.
  static std::uint64_t limit(const OptionSet& options, std::string_view name,
                             const std::string& text,
                             std::optional<std::uint64_t> (*parse)(std::string_view)) {
    // The configuration file has options of the same name, for the nodes.
    if (!options.given_here(name)) return Retention::kAsBefore;
    if (text == "all") return Retention::kAll;
    if (text == "default") return Retention::kAsConfigured;
    const auto value = parse(text);
    if (!value || *value == 0 || *value > std::uint64_t{1} << 62)
      throw UsageError(fmt::format("--{}: \"{}\" is no limit: see --help", name, text));
    return *value;
  }

  int set(const OptionSet& options) {
    const bool is_list = group_.find_first_of(",-") != std::string::npos;
    if (is_list && settings_.changes_name())
      throw UsageError("--name and --no-name are for one group");
    std::vector<GroupId> groups =
        is_list ? named_groups() : std::vector<GroupId>{group("set 7 --retain-age 7d")};
    const Retention retention{limit(options, "retain-bytes", retain_bytes_, parse_size),
                              limit(options, "retain-age", retain_age_, parse_age)};
    const Retention local{limit(options, "local-bytes", local_bytes_, parse_size),
                          limit(options, "local-age", local_age_, parse_age)};
    const bool has_rule = retention != Retention{Retention::kAsBefore, Retention::kAsBefore};
    if (!has_rule && !changes_settings() && !changes_local_limits()) {
      throw UsageError(
          "say what stays: --retain-bytes or --retain-age. Or give --replicas, --fsync, --name, "
          "--writer-only, --wait-for-consumers, --local-bytes or --local-age");
    }
    if (is_list && options.given("token")) throw UsageError("--token is for one group");
    if (is_list) groups = existing_of(groups, has_rule);
    // The options come before the rule, so that the rule deletes nothing that a consumer needs.
    if (settings_.changes_options()) {
      Sequence writer = kNoWriter;
      for (const GroupId id : groups) writer = override_.apply(*link_, id);
      settings_.set_options(*link_, groups, writer, [this](GroupId id, const std::string& result) {
        fmt::print("{} {}\n", lookup_.text_of(id), result);
      });
    }
    if (changes_local_limits()) set_local_limits(groups, local);
    if (has_rule) set_retention(groups, retention);
    if (settings_.changes_name())
      fmt::print("group {} {}\n", groups.front().value(),
                 settings_.set_name(*link_, groups.front()));
    return kExitOk;
  }

  /// A range easily includes a service's group by mistake, and the leaders would refuse only that
  /// one.
  [[nodiscard]] std::vector<GroupId> existing_of(const std::vector<GroupId>& named,
                                                 bool has_rule) const {
    const AllNodes all = reach_nodes(*link_, client::GroupSelection::named(named));
    // A node of 0.5.0 names no owner.
    const std::optional<GroupId> offsets = ask_members(*link_).offsets_group;
    std::vector<GroupId> found;
    for (const client::GroupState& one : client::merge_groups(all.nodes)) {
      if (!std::ranges::binary_search(named, one.group)) continue;
      const std::string_view content = shared_content(
          one.group == offsets ? GroupOwner{.kind = GroupOwner::Kind::kOffsets} : one.owner);
      if (has_rule && !content.empty()) {
        throw Failure(fmt::format(
            "group {} holds {}, which retention would delete: leave it out of the list. Nothing "
            "was changed",
            one.group.value(), content));
      }
      found.push_back(one.group);
    }
    if (found.empty()) throw Failure("none of these numbers names a group");
    note_missing(named, found);
    return found;
  }

  void set_retention(const std::vector<GroupId>& groups, Retention retention) {
    constexpr std::size_t kInflightMax = 256;
    for (std::size_t done = 0; done < groups.size(); done += kInflightMax) {
      std::vector<Task<client::Outcome<void>>> changes;
      for (std::size_t i = done; i < std::min(groups.size(), done + kInflightMax); ++i) {
        override_.apply(*link_, groups[i]);
        changes.push_back(admin::set_retention(link_->cluster(), groups[i], retention));
      }
      for (std::size_t i = 0; i < changes.size(); ++i) {
        const GroupId id = groups[done + i];
        const auto outcome =
            link_->run(std::move(changes[i]), "stopped by a signal: repeat the command");
        if (outcome) continue;
        try {
          override_.explain(outcome.error().code, *link_, id, lookup_.text_of(id));
          throw Failure(outcome.error().message);
        } catch (const Failure& failure) {
          if (groups.size() == 1) throw;
          throw Failure(
              fmt::format("{}. Other groups may have the new rule already", failure.what()));
        }
      }
    }
    fmt::print("{} {}\n", subject_of(groups),
               groups.size() == 1 ? "has a new rule: its leader deletes what is beyond it"
                                  : "have a new rule: their leaders delete what is beyond it");
  }

  void set_local_limits(const std::vector<GroupId>& groups, Retention limits) {
    constexpr std::size_t kInflightMax = 256;
    const auto is_limit = [](const std::string& text) { return !text.empty() && text != "all"; };
    if ((is_limit(local_bytes_) || is_limit(local_age_)) &&
        !ask_members(*link_).settings.contains(ClusterSetting::kArchive))
      throw Failure(
          "the cluster has no archive yet: start its nodes with --archive, and see "
          "'sluice health'");
    const auto change = [&](std::size_t i) {
      return admin::set_local_limits(link_->cluster(), groups[i], limits);
    };
    for (const auto& outcome : link_->run(admin::when_each(groups.size(), kInflightMax, change)))
      checked(outcome);
    fmt::print("{} {} new limits on the disks\n", subject_of(groups),
               groups.size() == 1 ? "has" : "have");
  }

  [[nodiscard]] bool changes_local_limits() const {
    return !local_bytes_.empty() || !local_age_.empty();
  }

  [[nodiscard]] bool changes_settings() const {
    return settings_.changes_name() || settings_.changes_options();
  }

  [[nodiscard]] std::string subject_of(const std::vector<GroupId>& groups) const {
    return groups.size() == 1 ? lookup_.text_of(groups.front())
                              : groups_text(groups) + lookup_.legend();
  }

  [[nodiscard]] std::uint32_t replicas() const {
    if (replicas_.empty() || replicas_ == "all") return client::MembersOptions::kEverywhere;
    const auto count = parse_number(replicas_);
    if (!count || !catalogue::is_replica_count(*count))
      throw UsageError(fmt::format("--replicas: \"{}\" is not 3, 5, 7 or all", replicas_));
    return static_cast<std::uint32_t>(*count);
  }
  [[nodiscard]] bool places() const { return replicas() != client::MembersOptions::kEverywhere; }

  int set_replicas(const OptionSet& options) {
    if (options.given_here("retain-bytes") || options.given_here("retain-age"))
      throw UsageError("change the replicas and the retention with two commands");
    return place({.replicas = replicas()}, places() ? fmt::format("on {} nodes", replicas_)
                                                    : "on all nodes that vote; learners follow");
  }

  int move() {
    if (to_ == "any") return place({}, "not pinned");
    const auto nodes = parse_number_list<NodeId>(to_, 1, 0xFFFF'FFFF, catalogue::kVotersMax);
    if (!catalogue::is_replica_count(nodes.size()))
      throw UsageError("--to: name 3, 5 or 7 different nodes, such as 2,4,6, or 'any'");
    return place({.nodes = nodes, .pinned = true}, "pinned to nodes " + nodes_text(nodes));
  }

  [[nodiscard]] std::vector<GroupId> named_groups() const {
    auto named = parse_number_list<GroupId>(group_, 0, kGroupNumbersMax - 1, kGroupsMax);
    if (named.empty())
      throw UsageError(
          fmt::format("which groups? Name up to {}, such as 7 or 1-500,502", kGroupsMax));
    return named;
  }

  static void note_missing(const std::vector<GroupId>& named, const std::vector<GroupId>& found) {
    if (found.size() < named.size())
      fmt::print(stderr, "note: {} of these numbers name no group\n", named.size() - found.size());
  }

  int set_fsync() {
    const std::vector<GroupId> named = named_groups();
    const bool always = fsync_ == "always";
    refuse_partitions(named, always);
    const std::vector<GroupId> groups = set_demands(*link_, named, always);
    note_missing(named, groups);
    if (always) {
      fmt::print(
          "{}: fsync is always, and all acknowledged entries are on the disks of a majority\n",
          subject_of(groups));
      return kExitOk;
    }
    const AllNodes all = ask_all_nodes(*link_, client::GroupSelection::named(groups));
    const FsyncPolicies policies(all.nodes, all.members);
    std::map<std::string, std::vector<GroupId>> by_policy;
    for (const GroupId id : groups) {
      const GroupPolicy* const own = policies.of(id);
      by_policy[own == nullptr ? "the nodes"
                               : fmt::format("the {}, and is {}", own->source_name(),
                                             policy_text(own->policy))]
          .push_back(id);
    }
    for (const auto& [text, ids] : by_policy)
      fmt::print("{}: fsync follows {}\n", subject_of(ids), text);
    return kExitOk;
  }

  /// Kafka's listener relies on the demands that it has set for flush.*. When the
  /// option is gone it ends them, and would end a new one too.
  void refuse_partitions(const std::vector<GroupId>& groups, bool always) const {
    kafka::Cluster calls(kafka_client_options(cluster_), cluster_.timeout_ms);
    const std::optional<GroupId> state_group = kafka::find_state_group(calls);
    if (!state_group) return;
    kafka::RemoteStore store(calls, *state_group);
    const std::set<GroupId> named(groups.begin(), groups.end());
    for (const auto& [name, topic] : store.current().view().topics) {
      if (!topic->limits_unflushed && !topic->has_demands) continue;
      if (always && topic->limits_unflushed) continue;
      if (!always && named.contains(*state_group)) {
        throw Failure(
            fmt::format("group {} has Kafka's state, which stays always for the topics with "
                        "flush.messages or flush.ms, such as {}",
                        state_group->value(), name));
      }
      for (const kafka::Partition& partition : topic->partitions) {
        if (!named.contains(partition.group)) continue;
        if (always) {
          throw Failure(
              fmt::format("group {} is a partition of the topic {}, which is ending its "
                          "demand after its open transactions: try again",
                          partition.group.value(), name));
        }
        throw Failure(
            fmt::format("group {0} is a partition of the topic {1}, whose options decide: "
                        "sluice topic configure {1} --unset flush.messages --unset flush.ms",
                        partition.group.value(), name));
      }
    }
  }

  int place(const client::MembersOptions& wish, const std::string& result) {
    const std::vector<GroupId> named = named_groups();
    const std::vector<GroupId> groups = place_groups(*link_, named, wish);
    note_missing(named, groups);
    if (!no_wait_) wait_for_wishes(*link_, groups, wish);
    fmt::print("{}{} {} {}\n", no_wait_ ? "accepted: " : "", subject_of(groups),
               no_wait_             ? "will be"
               : groups.size() == 1 ? "is"
                                    : "are",
               result);
    warn_of_weak_services(*link_);
    return kExitOk;
  }

  void demand_for_new(std::uint32_t first) const {
    std::vector<GroupId> groups;
    for (std::uint32_t id = first; id < first + count_; ++id) groups.emplace_back(id);
    if (set_demands(*link_, groups, /*always=*/true).size() != groups.size())
      throw Failure("a node does not know all of the new groups yet");
  }

  int create() {
    const bool always = fsync_ == "always";
    const std::uint32_t copies = replicas();
    std::optional<client::MembersOutcome> added;
    if (settings_.name().empty()) {
      added = change_catalogue(
          *link_, admin::add_groups(link_->cluster(), {.count = count_, .replicas = copies}));
    }
    const GroupId id = added ? *added->first_created : settings_.open_group(*link_, copies);
    const std::uint32_t first = id.value();
    try {
      if (added)
        wait_for_groups(*link_, *added, "stopped; the groups are created without this command");
      if (always) demand_for_new(first);
    } catch (const Failure& failure) {
      if (!always) throw;
      throw Failure(fmt::format(
          "{}. Before you use the groups, run 'sluice group set {}{} --fsync always'",
          failure.what(), first, count_ == 1 ? "" : fmt::format("-{}", first + count_ - 1)));
    }
    if (settings_.changes_options()) set_options_of_new(id);
    if (count_ == 1) {
      fmt::print("{} is ready\n",
                 group_text(id, added ? GroupNames{} : GroupNames{{id, settings_.name()}}));
    } else {
      fmt::print("groups {} to {} are ready\n", first, first + count_ - 1);
    }
    if (places()) warn_of_weak_services(*link_);
    return kExitOk;
  }

  void set_options_of_new(GroupId first) const try {
    settings_.set_options_of_new(*link_, first, count_);
  } catch (const Failure& failure) {
    throw Failure(fmt::format("{}. The {}, but may lack the options: use 'sluice group set'",
                              failure.what(), count_ == 1 ? "group exists" : "groups exist"));
  }

  int describe() {
    const GroupId id = group("describe 7");
    const auto info = link_->run(admin::describe_group(link_->cluster(), id));
    GroupDetails details;
    if (info) {
      using enum admin::GroupInfo::Writer;
      details.options = info->config.options;
      details.options->writer_only |= info->config.owner.kind == GroupOwner::Kind::kWriter;
      details.writer = info->writer == kNone ? "none" : info->writer == kOpen ? "open" : "closed";
      if (info->knows_owner) details.owner = info->config.owner;
      details.tenure = info->tenure;
      details.local = info->config.local;
      details.local_index = info->local_index;
      if (details.owner && info->tenure.token != 0) details.owner->name = info->tenure.owner;
    }
    AllNodes all = reach_nodes(*link_, client::GroupSelection::named({id}));
    if (std::string name = lookup_.given_name(id); !name.empty()) all.names[id] = std::move(name);
    fmt::print("{}", group_description(all, id, details, json_));
    if (!info) throw Failure("the description is incomplete: " + info.error().message);
    return kExitOk;
  }

  int list() {
    print_group_list(*link_, {.only_moves = only_moves_, .as_json = json_, .all = lists_all_});
    return kExitOk;
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  GroupSettings settings_;
  OwnerOverride override_;
  Link* link_ = nullptr;  // during run()
  std::string action_;
  std::string group_;
  std::string retain_bytes_, retain_age_, local_bytes_, local_age_;
  std::string replicas_, to_;
  std::string fsync_ = "default";
  bool no_wait_ = false, only_moves_ = false, lists_all_ = false, json_ = false;
  bool asks_nothing_ = true;
  std::uint32_t count_ = 1;
};

}  // namespace

std::unique_ptr<Command> make_group_command() { return std::make_unique<GroupCommand>(); }

}  // namespace sluice::tools
