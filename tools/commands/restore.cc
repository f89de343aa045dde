// sluice restore: makes the data directory of a new cluster's node from a backup, or brings one
// log back into a running cluster.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/node/resources.h"
#include "tools/backup/exact_moment.h"
#include "tools/backup/fresh_run.h"
#include "tools/backup/group_list.h"
#include "tools/backup/import_target.h"
#include "tools/backup/log_import.h"
#include "tools/backup/new_node.h"
#include "tools/backup/single_log.h"
#include "tools/backup/users_file.h"
#include "tools/cli/default_cluster.h"
#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/cli/version.h"
#include "tools/client/cluster_name.h"
#include "tools/client/group_lookup.h"
#include "tools/client/participation.h"
#include "tools/client/setting_text.h"
#include "tools/commands/commands.h"
#include "tools/node/options.h"
#include "tools/objects/file.h"
#include "tools/objects/store_options.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

constexpr int kExitPartial = 3;

class RestoreCommand : public Command {
 public:
  const char* name() const override { return "restore"; }
  const char* summary() const override {
    return "Makes the data directory of a node from a backup. Run it for each node of the new "
           "cluster, then start them with 'sluice serve --seeds ...'. Entries keep their indexes, "
           "producers and times, and the cluster its users and settings. If the backup has less "
           "than was asked for, or is not one moment of the cluster, it writes nothing, "
           "unless --partial is given. With --log it brings one log back into a running cluster "
           "instead.";
  }

  void declare(OptionSet& options) override {
    options.positional("DIR", directory_,
                       "the directory of 'sluice backup', or s3://BUCKET/PREFIX");
    options.flag("check", check_,
                 "write nothing: verify the backup, and list its gaps and the logs that a restore "
                 "would make");
    options.text(
        "cluster-id", config_.cluster_name, "NAME",
        "name of the new cluster; it must differ from the old one. With --log: of the running one");
    options.text("data-dir", config_.data_dir, "DIR", "a new or empty directory for the node");
    options.paths("extra-data-dir", config_.extra_data_dirs, "DIR,...",
                  "an existing, empty directory on each further disk of the node");
    options.number("node-id", node_, {1, 0xFFFF'FFFF},
                   "number of the node in the new cluster: its place in --seeds");
    options.number("shards", config_.shards, {0, kNodeShardsMax},
                   "number of threads. 0: one for each core within the CPU and memory limits");
    options.size("segment-bytes", config_.segment_bytes, {1u << 20, 2ull << 30},
                 "size of a segment file; a multiple of 4096");
    options.text("to-time", to_time_, "TIME",
                 "leave out later entries and trims: 2026-12-19T08:30:00+01:00 (default: the end "
                 "of the backup)");
    options.list("to-index", to_index_, "GROUP=INDEX,...",
                 "the last entry of these groups, whatever --to-time says. In all options, a group "
                 "can have its name in the backup");
    options.list("except", except_, "GROUP,...",
                 "leave these groups out: they are deleted in the new cluster");
    options.flag("partial", partial_,
                 "if damage or a gap keeps a group from its goal, or a group is torn, restore what "
                 "there is. The "
                 "exit status is 3 then");
    options.flag("strict", strict_, "refuse torn groups even with --partial");
    options.choice("users", users_, {"newest", "stale", "none"},
                   "the users of a protected cluster. newest: those of the last run, "
                   "whatever --to-time says. stale: also if they were changed after the backup "
                   "took them. none: leave them out");
    options.flag(
        "suspend-retention", suspends_,
        "restates the default: entries do not age between the restored moment and the first start");
    options.choice("replicas", replicas_, {"all", "3", "5", "7"},
                   "place each group on this many nodes, and write only the share of this one. It "
                   "needs --zones or --nodes");
    options.unshare_unless("replicas", is_no_boolean);
    options.list("zones", zones_, "ZONE,...",
                 "the zones of the nodes 1, 2, ... of the new cluster");
    options.number("nodes", node_count_, {0, catalogue::kLargeMembersMax},
                   "the number of nodes of a new cluster without zones");
    options.unshare_unless(
        "nodes", [this](std::string_view) { return replicas_ != "all" && zones_.empty(); });
    options.list("everywhere", everywhere_, "GROUP,...",
                 "keep these groups on all nodes, like group 0, the default offsets group and "
                 "groups with a state machine");
    options.text("log", log_, "GROUP",
                 "bring only this log back, as a new group of a running cluster. A name means the "
                 "log that had it at --to-time. It may have been deleted since");
    options.command_line_only("log");
    options.text(
        "as", new_name_, "NAME",
        "with --log: the name of the new group, which must be free (default: the old one)");
    options.list("cluster", cluster_.cluster, "HOST:PORT,...",
                 "with --log: addresses of the nodes (default: $SLUICE_CLUSTER)");
    cluster_.login.declare(options);
    cluster_.timeout_ms = 30'000;
    cluster_.declare_timeout(options);
    for (const char* name : {"cluster", "tls-dir", "user", "password-file", "timeout-ms"})
      options.unshare_without(name, "log");
    store_options_.declare(options);
  }

  int run(const OptionSet& options) override {
    if (directory_.empty()) throw UsageError("name the directory of the backup");
    if (log_.empty()) {
      options.refuse_unused({"as", "cluster", "tls-dir", "user", "password-file", "timeout-ms"},
                            "without --log");
    } else {
      options.refuse_unused({"data-dir", "extra-data-dir", "node-id", "shards", "segment-bytes",
                             "except", "users", "replicas", "zones", "nodes", "everywhere"},
                            "with --log");
      except_.clear();
    }
    store_ = store_options_.open(directory_, options);
    for (auto* const groups : {&to_index_, &except_, &everywhere_})
      *groups = lookup_.with_numbers(*groups);
    return lookup_.run([&] { return log_.empty() ? act() : act_on_log(); });
  }

 private:
  int act() {
    const backup::Goal goal = chosen_goal();
    const backup::Layout layout = chosen_layout();
    const backup::Manifest manifest = backup::read_manifest(*store_);
    if (!check_) check_node(manifest);
    backup::Plan plan = backup::plan_restore(*store_, manifest, goal);
    const auto users = backup::plan_access(*store_, manifest, wanted_users(), plan);
    for (const GroupId group : layout.everywhere) {
      if (!plan.logs.contains(group))
        throw Failure(fmt::format("--everywhere: group {} is not restored", group.value()));
    }
    if (check_) print_plan(plan);
    const backup::Shares shares = backup::plan_shares(plan, layout);
    print_shares(plan, shares);
    judge(goal, plan);
    if (check_) {
      print_verdict(manifest, goal, plan);
    } else {
      restore(manifest, plan, shares, users);
    }
    print_settings(manifest, plan);
    return status_of(plan);
  }

  int act_on_log() {
    const backup::Goal limits = chosen_goal();
    backup::Manifest manifest = backup::read_manifest(*store_);
    if (!check_) check_target(manifest);
    const bool is_fresh = check_ || manifest.archive == 0 || refresh(manifest, limits);
    const backup::Goal goal = backup::goal_of_log(*store_, manifest, log_, limits);
    const GroupId source = *goal.only.begin();
    backup::Plan plan = backup::plan_restore(*store_, manifest, goal);
    backup::check_single_log(log_, goal, plan);
    if (!is_fresh)
      plan.shortfalls.emplace_back(
          "the archive does not advance, so it may lack the log's newest entries. See 'sluice "
          "health'. A larger --timeout-ms waits longer");
    if (check_) print_plan(plan);
    judge(goal, plan);
    if (check_) {
      print_verdict(manifest, goal, plan);
      return status_of(plan);
    }
    backup::Endpoint target(cluster_, "--cluster");
    const backup::Imported imported =
        backup::import_log(*store_, manifest, plan, source, target, new_name_);
    fmt::print("restored {} {} of group {} as group {} ({})\n", imported.entries,
               imported.entries == 1 ? "entry" : "entries", source.value(), imported.group.value(),
               new_name_);
    for (const std::string& line : imported.notes) fmt::print(stderr, "{}\n", line);
    return status_of(plan);
  }

  void find_cluster() {
    if (cluster_.cluster.empty()) cluster_.cluster = default_cluster();
    if (cluster_.cluster.empty())
      throw UsageError("--log needs --cluster or SLUICE_CLUSTER, or --check");
    cluster_.cluster_id = config_.cluster_name;
    cluster_.batch_bytes_max = 16u << 20;
    const SavedSignalMask mask;
    name_cluster(cluster_);
  }

  /// It comes before the wait for the archive and before the plan, which can take long.
  void check_target(const backup::Manifest& manifest) {
    if (new_name_.empty())
      new_name_ = is_group_name(log_) ? log_ : backup::last_name_of(manifest, log_);
    if (!is_group_name(new_name_))
      throw UsageError("--as: give the new group a name, such as orders-2");
    find_cluster();
    const SavedSignalMask mask;
    backup::Endpoint target(cluster_, "--cluster");
    backup::require_free_name(target, new_name_);
  }

  /// Returns false if the cluster may have entries that were asked for, and the archive lacks. The
  /// plan can tell that by itself only for an index or a time.
  [[nodiscard]] bool refresh(backup::Manifest& manifest, const backup::Goal& limits) const {
    if (!limits.indexes.empty() || (limits.time_ns && *limits.time_ns <= manifest.time_ns))
      return true;
    const SavedSignalMask mask;
    backup::Endpoint target(cluster_, "--cluster");
    return backup::await_fresh_run(*store_, target, cluster_.timeout_ms * std::uint64_t{1'000'000},
                                   manifest);
  }

  [[nodiscard]] static int status_of(const backup::Plan& plan) {
    return plan.shortfalls.empty() && plan.tears.empty() ? kExitOk : kExitPartial;
  }

  /// Prints what is wrong, and throws unless the user has accepted it.
  void judge(const backup::Goal& goal, const backup::Plan& plan) const {
    for (const auto* lines : {&plan.damage, &plan.notes, &plan.shortfalls}) {
      for (const std::string& line : *lines) fmt::print(stderr, "{}\n", line);
    }
    print_tears(goal, plan);
    if (!plan.shortfalls.empty() && !partial_)
      throw Failure(fmt::format(
          "the backup has less than was asked for. Choose another point, {}or accept the above "
          "with --partial",
          log_.empty() ? "leave groups out with --except, " : ""));
    if (!plan.tears.empty() && (strict_ || !partial_))
      throw Failure(
          fmt::format("the logs {}. Choose another point, or accept that with --partial{}",
                      torn_text(plan), strict_ ? " and without --strict" : ""));
  }

  [[nodiscard]] backup::Goal chosen_goal() const {
    backup::Goal goal;
    goal.except = backup::groups_of("--except", except_);
    if (!to_time_.empty()) goal.time_ns = moment_of("--to-time", to_time_);
    for (const std::string& text : to_index_) {
      const std::size_t equals = text.find('=');
      const auto group = parse_number(text.substr(0, equals));
      const auto index = parse_number(text.substr(equals + 1));
      if (equals == std::string::npos || !group || !index || *group > 0xFFFF'FFFF)
        throw UsageError(fmt::format("--to-index: \"{}\" is not of the form GROUP=INDEX", text));
      if (!goal.indexes.emplace(static_cast<std::uint32_t>(*group), *index).second)
        throw UsageError(fmt::format("--to-index names group {} twice", *group));
      if (goal.except.contains(GroupId(static_cast<std::uint32_t>(*group))))
        throw UsageError(fmt::format("--to-index and --except both name group {}", *group));
    }
    return goal;
  }

  [[nodiscard]] backup::Layout chosen_layout() const {
    if (replicas_ == "all") {
      if (zones_.empty() && node_count_ == 0 && everywhere_.empty()) return {};
      throw UsageError("--zones, --nodes and --everywhere need --replicas 3, 5 or 7");
    }
    if (zones_.empty() == (node_count_ == 0))
      throw UsageError("--replicas needs either --zones or --nodes");
    for (const std::string& zone : zones_) {
      if (zone.size() > catalogue::kZoneBytesMax ||
          std::ranges::any_of(zone, [](char c) { return c <= ' ' || c > '~' || c == ','; }))
        throw UsageError(fmt::format(
            "--zones: a zone has at most {} characters of ASCII, without spaces and commas",
            catalogue::kZoneBytesMax));
    }
    backup::Layout layout{zones_.empty() ? std::vector<std::string>(node_count_) : zones_,
                          static_cast<std::uint32_t>(std::stoul(replicas_)),
                          backup::groups_of("--everywhere", everywhere_)};
    const std::size_t nodes = layout.zones.size();
    if (nodes < layout.replicas || nodes > catalogue::kLargeMembersMax)
      throw UsageError(fmt::format("--replicas {0} needs {0} to {1} nodes, not {2}",
                                   layout.replicas, catalogue::kLargeMembersMax, nodes));
    if (node_ > nodes)
      throw UsageError(fmt::format("--node-id: the new cluster has the nodes 1 to {}", nodes));
    return layout;
  }

  /// --check lists all nodes.
  void print_shares(const backup::Plan& plan, const backup::Shares& shares) const {
    for (std::uint32_t node = 1; node <= shares.layout.zones.size(); ++node) {
      if (!check_ && node != node_) continue;
      std::uint64_t groups = 0, size_bytes = 0;
      for (const auto& [id, log] : plan.logs) {
        if (!shares.gives(id, NodeId(node))) continue;
        ++groups;
        size_bytes += log.size_bytes;
      }
      fmt::print("node {} gets {} of {}, about {} MB\n", node, groups,
                 counted(plan.logs.size(), "group"), size_bytes / 1'000'000 + 1);
    }
  }

  [[nodiscard]] backup::UsersWanted wanted_users() const {
    if (users_ == "none") return backup::UsersWanted::kNone;
    return users_ == "stale" ? backup::UsersWanted::kStale : backup::UsersWanted::kNewest;
  }

  void check_node(const backup::Manifest& manifest) {
    if (config_.cluster_name.empty() || config_.data_dir.empty())
      throw UsageError("give --cluster-id and --data-dir of the new node, or --check");
    if (config_.cluster_name == manifest.cluster)
      throw UsageError(
          fmt::format("--cluster-id: choose another name than {}, so that no client or node takes "
                      "the new cluster for the old one",
                      manifest.cluster));
    config_.node_id = NodeId(node_);
    config_.listen = "127.0.0.1:0";  // for problem(): nothing listens
    if (config_.shards == 0)
      config_.shards = default_shards(config_, machine_info().cores, own_cgroup_limits()).count;
    if (const std::string why = config_.problem(); !why.empty()) throw UsageError(why);
    require_unused();
  }

  void require_unused() const {
    if (!objects::is_unused(config_.data_dir))
      throw Failure(config_.data_dir + " is not empty: a restore overwrites nothing");
    for (const std::string& path : config_.extra_data_dirs) {
      if (!objects::is_unused(path))
        throw Failure(path + " is not empty: a restore overwrites nothing");
    }
  }

  void restore(const backup::Manifest& manifest, const backup::Plan& plan,
               const backup::Shares& shares, const std::optional<access::State>& users) {
    config_.batch_bytes_max =
        std::max(config_.batch_bytes_max, std::bit_ceil(plan.batch_bytes_max));
    fit_to_batch(config_);
    raise_open_files();
    require_unused();  // the plan may have taken long
    const std::uint64_t digest =
        backup::restore_node(*store_, manifest, plan, shares, config_, users);
    const auto own = std::ranges::count_if(plan.logs, [&](const auto& log) {
      return shares.members.empty() || shares.gives(log.first, config_.node_id);
    });
    if (!plan.tears.empty()) fmt::print("the restored logs {}\n", torn_text(plan));
    fmt::print(
        "restored {} for node {} of cluster {}, on {}; all its nodes need the digest {:016x}\n",
        counted(static_cast<std::size_t>(own), "group"), node_, config_.cluster_name,
        counted(config_.shards, "shard"), digest);
    if (config_.batch_bytes_max > Config().batch_bytes_max)
      fmt::print(stderr, "the node's --batch-bytes-max defaults to {}, which its logs need\n",
                 size_text(config_.batch_bytes_max));
  }

  [[nodiscard]] static std::string torn_text(const backup::Plan& plan) {
    const bool is_certain = std::ranges::any_of(plan.tears, &backup::Tear::is_certain);
    return fmt::format("{} one moment of the cluster", is_certain ? "are not" : "may not be");
  }

  static void print_tears(const backup::Goal& goal, const backup::Plan& plan) {
    if (plan.tears.empty()) return;
    for (const backup::Tear& tear : plan.tears) fmt::print(stderr, "{}\n", tear.text());
    const bool has_other = plan.whole_run_ns != 0 && plan.whole_run_ns != goal.time_ns;
    fmt::print(stderr, "work that spans groups, such as a transaction, may be incomplete. {}\n",
               has_other ? "The last run that is not torn has --to-time " +
                               backup::exact_moment_text(plan.whole_run_ns)
                         : "If the cluster still runs, take another run");
  }

  static void print_settings(const backup::Manifest& manifest, const backup::Plan& plan) {
    if (!manifest.settings.empty())
      fmt::print(stderr, "the new cluster keeps the settings {}\n",
                 settings_text(manifest.settings));
    if (!plan.always.empty())
      fmt::print(stderr, "the new cluster keeps the fsync policy always for {}\n",
                 groups_text(plan.always));
  }

  static void print_plan(const backup::Plan& plan) {
    std::vector<std::vector<std::string>> rows = {
        {"GROUP", "FIRST", "LAST", "APPENDED", "SNAPSHOT"}};
    if (!plan.names.empty()) rows.back().emplace_back("NAME");
    for (const auto& [group, log] : plan.logs) {
      rows.push_back({std::to_string(group.value()), std::to_string(log.first.value()),
                      std::to_string(log.last.value()),
                      log.time_ns == 0 ? "-" : moment_text(log.time_ns),
                      log.snapshot_record == 0 ? "-" : std::to_string(log.snapshot_index.value())});
      if (!plan.names.empty())
        rows.back().push_back(plan.names.contains(group) ? plan.names.at(group) : "-");
    }
    fmt::print("{}", table_text(rows));
    for (const std::string& gap : plan.gaps) fmt::print("gap in {}\n", gap);
  }

  /// Without other options, --check asks if the whole backup is intact.
  void print_verdict(const backup::Manifest& manifest, const backup::Goal& goal,
                     const backup::Plan& plan) const {
    if (!plan.damage.empty() && !partial_ && !goal.time_ns && goal.indexes.empty() &&
        goal.except.empty())
      throw Failure("the backup is damaged, but a restore to its end does not need those bytes");
    if (!plan.tears.empty()) fmt::print("the logs {}\n", torn_text(plan));
    const char* const verdict = !plan.shortfalls.empty() ? "partial"
                                : !plan.tears.empty()    ? "torn"
                                : !plan.damage.empty()   ? "damaged, but these logs are intact"
                                                         : "verified";
    fmt::print("{}: a backup of cluster {} up to {}\n", verdict, manifest.cluster,
               moment_text(manifest.time_ns));
  }

  std::string directory_, to_time_, log_, new_name_;
  std::string users_ = "newest", replicas_ = "all";
  std::vector<std::string> to_index_, except_, zones_, everywhere_;
  bool check_ = false, partial_ = false, suspends_ = false, strict_ = false;
  std::uint32_t node_ = 1, node_count_ = 0;
  Config config_;
  ClusterOptions cluster_;
  objects::StoreOptions store_options_;
  std::unique_ptr<objects::Store> store_;
  GroupLookup lookup_{[this] { return backup::read_manifest(*store_).names; }, "the backup"};
};

}  // namespace

std::unique_ptr<Command> make_restore_command() { return std::make_unique<RestoreCommand>(); }

}  // namespace sluice::tools
