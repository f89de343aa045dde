// sluice leader transfer: hands the leadership of one group, or of all that a node leads, to
// others.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/config.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"
#include "tools/client/group_lookup.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class Leader : public Command {
 public:
  const char* name() const override { return "leader"; }
  const char* summary() const override {
    return "Moves the leadership of groups to another node. A node that stops on SIGTERM does the "
           "same by itself.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_changes(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    lookup_.declare(
        options, "group", group_,
        "hand over only the group with this name or number (default: give --from instead)");
    options.number(
        "from", from_, {1, 0xFFFF'FFFF},
        "move every group that this node leads. The node does not ask to lead them again "
        "for ten minutes, or until it restarts");
    options.number("to", to_, {1, 0xFFFF'FFFF},
                   "the new leader (default: for each group the node with the most entries)");
    options.positional("ACTION", action_, "transfer");
  }

  int run(const OptionSet& options) override {
    if (action_ != "transfer") throw UsageError("say what to do: sluice leader transfer");
    if (options.given("group") == options.given("from"))
      throw UsageError("name either one group (--group) or a node that is to lead none (--from)");
    if (from_ != 0 && from_ == to_) throw UsageError("--from and --to name the same node");
    Link link(cluster_);
    lookup_.use(link);
    return lookup_.run([&] { return transfer(link); });
  }

 private:
  using Outcome = client::Outcome<NodeId>;

  int transfer(Link& link) const {
    if (from_ != 0) return transfer_all(link);
    const Outcome leader = link.run(begin(link, GroupId(group_)));
    if (!leader) throw Failure(why(link, GroupId(group_), leader.error()));
    fmt::print("{} is led by node {}\n", lookup_.text_of(GroupId(group_)), leader->value());
    return kExitOk;
  }

  Task<Outcome> begin(Link& link, GroupId group) const {
    return admin::transfer_leader(link.cluster(),
                                  {.group = group, .from = NodeId(from_), .to = NodeId(to_)});
  }

  std::vector<GroupId> led_by_node(Link& link) const {
    const AllNodes all = ask_all_nodes(link, client::GroupSelection{});
    const auto node = std::ranges::find(all.nodes, NodeId(from_), &client::NodeStatus::node);
    if (node == all.nodes.end() || !node->reachable)
      throw Failure(fmt::format("node {} cannot be reached{}", from_, all.refusal));
    std::vector<GroupId> groups;
    for (const client::GroupState& group : node->groups)
      if (is_leader(group) && !group.deleted) groups.push_back(group.group);
    return groups;
  }

  int transfer_all(Link& link) const {
    const std::vector<GroupId> groups = led_by_node(link);
    const auto leaders = link.run(admin::when_each(
        groups.size(), kGroupsMax, [&](std::size_t i) { return begin(link, groups[i]); }));
    std::map<std::uint32_t, std::uint64_t> by_node;
    std::vector<std::size_t> failed;
    for (std::size_t i = 0; i < groups.size(); ++i) {
      // A group that was deleted meanwhile has no leader, or is unknown.
      if (leaders[i] && *leaders[i] != kNoNode) ++by_node[leaders[i]->value()];
      if (!leaders[i] && leaders[i].error().code != Errc::kUnknownGroup) failed.push_back(i);
    }
    for (const auto& [node, count] : by_node)
      fmt::print("node {} took {} from node {}\n", node, counted(count, "group"), from_);
    if (!failed.empty())
      throw Failure(fmt::format("node {} still leads {}; {}", from_,
                                counted(failed.size(), "group"),
                                why(link, groups[failed[0]], leaders[failed[0]].error())));
    fmt::print("node {} leads no group\n", from_);
    return kExitOk;
  }

  /// Adds the advice for operators.
  [[nodiscard]] std::string why(const Link& link, GroupId group, const client::Error& error) const {
    const std::string node = to_ != 0 ? fmt::format("node {}", to_) : "another node";
    if (error.code == Errc::kInvalidRequest)
      return fmt::format(
          "group {}: {} is no member of the cluster, or no voter of this group (see sluice group "
          "list)",
          group.value(), node);
    if (error.code != Errc::kOverloaded) return error.message;
    return fmt::format(
        "group {}: {} (see sluice status). A Kafka partition also needs a node with --kafka, and "
        "Redis one whose Redis is loaded{}",
        group.value(),
        to_ != 0 ? node +
                       " does not follow closely: it is down, stopping or behind, or its "
                       "certificate has expired"
                 : "no other node follows closely: all are down, stopping or behind, or their "
                   "certificates have expired",
        link.refusal());
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, from_ = 0, to_ = 0;
  std::string action_;
};

}  // namespace

std::unique_ptr<Command> make_leader_command() { return std::make_unique<Leader>(); }

}  // namespace sluice::tools
