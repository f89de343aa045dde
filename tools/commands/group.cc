// sluice group: the logs of a cluster.
#include <fmt/format.h>
#include <signal.h>

#include <cstdio>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "tools/cli/errors.h"
#include "tools/cli/number_list.h"
#include "tools/cli/question.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_settings.h"
#include "tools/client/formats.h"
#include "tools/client/fsync_policies.h"
#include "tools/client/group_list.h"
#include "tools/client/loop.h"
#include "tools/client/members.h"
#include "tools/client/moves.h"
#include "tools/client/participation.h"
#include "tools/client/placement.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/control/state_group.h"

namespace sluice::tools {
namespace {

/// Returns what a listener keeps in the group, or nothing. The sequence of the group's admin mark
/// names the listener (tools/listeners/common/own_group.h).
std::string_view store_in(const client::LogEndOutcome& end, GroupId group) {
  if (!end.producer || !end.producer->fence) return {};
  const std::uint64_t name = end.producer->next.value() ^ std::uint64_t{1} << 63;
  if (name == 0x6574'6364) return "all keys and leases of 'sluice etcd'";
  if (name == 0x72'6564'6973) return "all data of 'sluice redis'";
  return name == group.value() ? "the list of Kafka's topics, and its consumers' offsets" : "";
}

class GroupCommand : public Command, private client::Events {
 public:
  const char* name() const override { return "group"; }
  const char* summary() const override {
    return "Shows, creates, changes and deletes groups. 'list' shows each group and its leader. "
           "'create' adds groups while the cluster serves. 'delete' deletes one with all its "
           "entries. 'set' changes how much of its log stays, on how many nodes it lives, or "
           "whether it demands the fsync policy always. 'move' puts it on the nodes that you name.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "create, delete, set, move or list");
    options.require("ACTION");
    options.positional(
        "GROUP", group_,
        "delete, set, move: the number of the group; with --replicas, --fsync or --to also a "
        "list, such as 1-500,502");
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
    options.flag("json", json_, "list: print a JSON array");
    options.flag("yes", is_confirmed_,
                 "delete: do not ask before a listener's store is deleted. It asks only in the "
                 "foreground, if standard input and standard error are terminals");
    options.text("retain-bytes", retain_bytes_, "SIZE",
                 "set: delete the oldest entries when the log is larger than this, such as 10GiB. "
                 "'all' keeps them, 'default' follows --retain-bytes of the nodes");
    options.text("retain-age", retain_age_, "AGE",
                 "set: delete entries that are older than this, such as 12h or 7d; likewise 'all' "
                 "or 'default'");
    options.choice(
        "fsync", fsync_, {"always", "default"},
        "create, set: with 'always' the group acknowledges only entries on the disks of a "
        "majority, whatever the policy of its nodes. With 'default' it follows that policy");
    for (const char* option : {"replicas", "to", "json", "fsync"}) options.unshare(option);
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    if (action_ != "list") check_change(options);
    warn_of_unused(options);
    if (action_ == "list") return list();
    if (action_ == "move") return move();
    if (action_ == "set" && options.given("fsync")) return set_fsync();
    if (action_ == "set") return replicas_.empty() ? set(options) : set_replicas(options);
    return action_ == "create" ? create() : remove();
  }

 private:
  void check_change(const OptionSet& options) const {
    if (action_ != "create" && action_ != "delete" && action_ != "set" && action_ != "move")
      throw UsageError(
          fmt::format("\"{}\" is no action: create, delete, set, move or list", action_));
    if (cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
    if (options.given("to") != (action_ == "move"))
      throw UsageError("'move' and --to go together: sluice group move 7 --to 2,4,6");
    if (!replicas_.empty() && action_ != "create" && action_ != "set")
      throw UsageError("--replicas is for 'create' and 'set'");
    const bool sets_more = !replicas_.empty() || options.given_here("retain-bytes") ||
                           options.given_here("retain-age");
    if (action_ == "set" && options.given("fsync") && sets_more)
      throw UsageError("change --fsync with a command of its own");
  }

  void warn_of_unused(const OptionSet& options) const {
    if (action_ == "create")
      options.warn_unused({"GROUP"}, "with 'create': the cluster numbers new groups itself");
    options.warn_unless_action(action_, {"delete", "set", "move"}, {"GROUP"});
    options.warn_unless_action(action_, {"create"}, {"count"});
    options.warn_unless_action(action_, {"create", "set"}, {"replicas", "fsync"});
    options.warn_unless_action(action_, {"set"}, {"retain-bytes", "retain-age"});
    options.warn_unless_action(action_, {"move"}, {"to"});
    options.warn_unless_action(action_, {"set", "move"}, {"no-wait"});
    options.warn_unless_action(action_, {"delete"}, {"yes"});
    options.warn_unless_action(action_, {"list"}, {"moves", "json"});
    if (action_ == "set" && replicas_.empty())
      options.warn_unused({"no-wait"}, "without --replicas");
  }

  [[nodiscard]] GroupId group(std::string_view example) const {
    const auto number = parse_number(group_);
    if (!number || *number >= kGroupNumbersMax)
      throw UsageError(fmt::format("which group? For example: sluice group {}", example));
    return GroupId(static_cast<std::uint32_t>(*number));
  }

  void wait_for_change(ClientLoop& loop) {
    while (!changed_) loop.turn();
    if (*changed_ == Errc::kTimeout) throw Failure("no answer came in time: try again");
    if (*changed_ != Errc::kOk) throw Failure(explain(*changed_) + loop.refusal());
  }

  client::LogEndOutcome admin_mark_of(GroupId id) {
    ClientLoop loop(cluster_, *this);
    loop.client().log_end(0, {id, kAdminProducer, /*with_epochs=*/true, cluster_.timeout_ms});
    while (!end_) loop.turn();
    if (loop.stopped()) throw Stopped();
    if (end_->code != Errc::kOk && end_->code != Errc::kUnknownGroup) {
      throw Failure(fmt::format(
          "cannot tell whether group {} is a listener's store: {}{}. --yes skips this check",
          id.value(), explain(end_->code), loop.refusal()));
    }
    return *end_;
  }

  void confirm_deletion(GroupId id) {
    // A ClientLoop leaves SIGINT blocked, and Ctrl-C must end the question.
    sigset_t blocked;
    ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
    const std::string_view store = store_in(admin_mark_of(id), id);
    ::pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
    if (store.empty()) return;
    fmt::print(stderr, "Group {} holds {}. Delete it permanently? [y/N] ", id.value(), store);
    std::string answer;
    std::getline(std::cin, answer);
    if (answer != "y" && answer != "Y" && answer != "yes") throw Failure("nothing was deleted");
  }

  int remove() {
    const GroupId id = group("delete 7");
    if (id == GroupId(0)) {
      throw UsageError("group 0 cannot be deleted: it has the cluster's list of members");
    }
    if (!is_confirmed_ && can_ask()) confirm_deletion(id);
    ClientLoop loop(cluster_, *this);
    loop.client().delete_group(0, id, cluster_.timeout_ms);
    wait_for_change(loop);
    fmt::print("group {} is deleted\n", id.value());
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
    const GroupId id = group("set 7 --retain-age 7d");
    const Retention retention{limit(options, "retain-bytes", retain_bytes_, parse_size),
                              limit(options, "retain-age", retain_age_, parse_age)};
    if (retention == Retention{Retention::kAsBefore, Retention::kAsBefore})
      throw UsageError(
          "say what stays: --retain-bytes or --retain-age. Or give --replicas or --fsync");
    ClientLoop loop(cluster_, *this);
    loop.client().set_retention(
        0, {.group = id, .retention = retention, .timeout_ms = cluster_.timeout_ms});
    wait_for_change(loop);
    fmt::print("group {} has a new rule: its leader deletes what is beyond it\n", id.value());
    return kExitOk;
  }

  [[nodiscard]] std::uint32_t replicas() const {
    if (replicas_.empty() || replicas_ == "all") return client::MembersOptions::kEverywhere;
    const auto count = parse_number(replicas_);
    if (!count || !catalogue::is_replica_count(*count))
      throw UsageError(fmt::format("--replicas: \"{}\" is not 3, 5, 7 or all", replicas_));
    return static_cast<std::uint32_t>(*count);
  }
  [[nodiscard]] bool places() const { return replicas() != client::MembersOptions::kEverywhere; }

  static void warn_of_old_clients() {
    fmt::print(stderr,
               "note: to read placed groups, clients before 0.4.0 need the addresses of all nodes. "
               "Clients of 0.1.0 also need them to append\n");
  }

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
    const std::vector<GroupId> groups = set_demands(cluster_, named, always);
    note_missing(named, groups);
    if (always) {
      fmt::print(
          "{}: fsync is always, and all acknowledged entries are on the disks of a majority\n",
          groups_text(groups));
      return kExitOk;
    }
    const AllNodes all = ask_all_nodes(cluster_);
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
      fmt::print("{}: fsync follows {}\n", groups_text(ids), text);
    return kExitOk;
  }

  /// Kafka's listener relies on the demands that it has set for flush.messages=1. When the
  /// option is gone it ends them, and would end a new one too.
  void refuse_partitions(const std::vector<GroupId>& groups, bool always) const {
    kafka::Cluster calls(kafka_client_options(cluster_), cluster_.timeout_ms);
    const std::optional<GroupId> state_group = kafka::find_state_group(calls);
    if (!state_group) return;
    kafka::RemoteStore store(calls, *state_group);
    const std::set<GroupId> named(groups.begin(), groups.end());
    for (const auto& [name, topic] : store.current().view().topics) {
      if (!topic->wants_always && !topic->has_demands) continue;
      if (always && topic->wants_always) continue;
      if (!always && named.contains(*state_group)) {
        throw Failure(
            fmt::format("group {} has Kafka's state, which stays always for the topics with "
                        "flush.messages=1, such as {}",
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
        throw Failure(fmt::format(
            "group {0} is a partition of the topic {1}, whose option flush.messages decides: "
            "sluice topic configure {1} --unset flush.messages",
            partition.group.value(), name));
      }
    }
  }

  int place(client::MembersOptions wish, const std::string& result) {
    const std::vector<GroupId> named = named_groups();
    wish.change = client::MembersOptions::Change::kPlace;
    wish.timeout_ms = cluster_.timeout_ms;
    const std::vector<GroupId> groups = place_groups(cluster_, named, wish);
    note_missing(named, groups);
    if (wish.pinned || places()) warn_of_old_clients();
    if (!no_wait_) wait_for_wishes(cluster_, groups, wish);
    fmt::print("{}{} {} {}\n", no_wait_ ? "accepted: " : "", groups_text(groups),
               no_wait_             ? "will be"
               : groups.size() == 1 ? "is"
                                    : "are",
               result);
    warn_of_weak_services(cluster_);
    return kExitOk;
  }

  /// Otherwise the groups would be created, and stay without their demand. A new cluster has no
  /// active features for a moment.
  void require_settings() const {
    const Features active = formats_of(ask_all_nodes(cluster_)).active;
    if (active != 0 && !has_all(active, kClusterSettings))
      throw Failure(settings_refusal(Errc::kVersionInactive));
  }

  void demand_for_new(std::uint32_t first) const {
    std::vector<GroupId> groups;
    for (std::uint32_t id = first; id < first + count_; ++id) groups.emplace_back(id);
    if (set_demands(cluster_, groups, /*always=*/true).size() != groups.size())
      throw Failure("a node does not know all of the new groups yet");
  }

  int create() {
    const bool always = fsync_ == "always";
    const std::uint32_t copies = replicas();
    if (always) require_settings();
    const client::MembersOutcome outcome =
        ask_members(cluster_, {.change = client::MembersOptions::Change::kAddGroups,
                               .token = random_token(),
                               .groups = count_,
                               .timeout_ms = cluster_.timeout_ms,
                               .replicas = copies});
    const std::uint32_t first = outcome.first_created->value();
    if (places()) warn_of_old_clients();
    try {
      const auto report = [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
      if (!wait_for_groups(cluster_, outcome, report))
        throw Failure("stopped; the groups are created without this command");
      if (always) demand_for_new(first);
    } catch (const Failure& failure) {
      if (!always) throw;
      throw Failure(fmt::format(
          "{}. Before you use the groups, run 'sluice group set {}{} --fsync always'",
          failure.what(), first, count_ == 1 ? "" : fmt::format("-{}", first + count_ - 1)));
    }
    if (count_ == 1) {
      fmt::print("group {} is ready\n", first);
    } else {
      fmt::print("groups {} to {} are ready\n", first, first + count_ - 1);
    }
    if (places()) warn_of_weak_services(cluster_);
    return kExitOk;
  }

  int list() {
    const AllNodes all = ask_all_nodes(cluster_);
    if (!all.reachable()) throw Failure("no node can be reached" + all.refusal);
    fmt::print("{}", group_list_text(all, only_moves_, json_));
    return kExitOk;
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override { end_ = outcome; }
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override {
    changed_ = outcome.code;
  }

  ClusterOptions cluster_;
  std::string action_;
  std::string group_;
  std::string retain_bytes_, retain_age_;
  std::string replicas_, to_;
  std::string fsync_ = "default";
  bool no_wait_ = false, only_moves_ = false, json_ = false;
  std::optional<Errc> changed_;
  std::optional<client::LogEndOutcome> end_;
  bool is_confirmed_ = false;
  std::uint32_t count_ = 1;
};

}  // namespace

std::unique_ptr<Command> make_group_command() { return std::make_unique<GroupCommand>(); }

}  // namespace sluice::tools
