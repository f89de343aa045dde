// sluice leader transfer: hands the leadership of one group, or of all that a node leads, to
// others.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"
#include "tools/client/group_lookup.h"
#include "tools/client/loop.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class Leader : public Command, private client::Events {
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
    return lookup_.run([&] { return transfer(); });
  }

 private:
  int transfer() {
    ClientLoop loop(cluster_, *this);
    std::vector<GroupId> groups = {GroupId(group_)};
    if (from_ != 0) groups = led_by_node();
    for (const GroupId group : groups) {
      loop.client().transfer_leadership(group.value(), {.group = group,
                                                        .from = NodeId(from_),
                                                        .to = NodeId(to_),
                                                        .timeout_ms = cluster_.timeout_ms});
    }
    while (outcomes_.size() < groups.size()) loop.turn();
    return from_ != 0 ? report_all(loop) : report_one(loop);
  }

  std::vector<GroupId> led_by_node() const {
    const AllNodes all = ask_all_nodes(cluster_);
    const auto node = std::ranges::find(all.nodes, NodeId(from_), &client::NodeStatus::node);
    if (node == all.nodes.end() || !node->reachable)
      throw Failure(fmt::format("node {} cannot be reached{}", from_, all.refusal));
    std::vector<GroupId> groups;
    for (const client::GroupState& group : node->groups)
      if (is_leader(group) && !group.deleted) groups.push_back(group.group);
    return groups;
  }

  int report_one(const ClientLoop& loop) const {
    const client::TransferOutcome& outcome = outcomes_.at(group_);
    if (outcome.code != Errc::kOk)
      throw Failure(fmt::format("group {}: {}", group_, why(outcome) + loop.refusal()));
    fmt::print("{} is led by node {}\n", lookup_.text_of(GroupId(group_)), outcome.leader.value());
    return kExitOk;
  }

  int report_all(const ClientLoop& loop) const {
    std::map<std::uint32_t, std::uint64_t> by_node;
    std::vector<std::pair<std::uint32_t, client::TransferOutcome>> failed;
    for (const auto& [group, outcome] : outcomes_) {
      // The group was deleted meanwhile.
      const bool is_ok = outcome.code == Errc::kOk;
      if (outcome.code == Errc::kUnknownGroup || (is_ok && outcome.leader == kNoNode)) continue;
      if (is_ok) {
        ++by_node[outcome.leader.value()];
      } else {
        failed.emplace_back(group, outcome);
      }
    }
    for (const auto& [node, count] : by_node)
      fmt::print("node {} took {} from node {}\n", node, counted(count, "group"), from_);
    if (!failed.empty())
      throw Failure(fmt::format("node {} still leads {}. Group {}: {}", from_,
                                counted(failed.size(), "group"), failed.front().first,
                                why(failed.front().second) + loop.refusal()));
    fmt::print("node {} leads no group\n", from_);
    return kExitOk;
  }

  [[nodiscard]] std::string why(const client::TransferOutcome& outcome) const {
    const std::string node = to_ != 0 ? fmt::format("node {}", to_) : "another node";
    switch (outcome.code) {
      case Errc::kInvalidRequest:
        return fmt::format(
            "{} is no member of the cluster, or no voter of this group (see sluice group list)",
            node);
      case Errc::kOverloaded:
        return to_ != 0 ? fmt::format(
                              "{} does not follow closely: it is down, stopping or behind, or its "
                              "certificate has expired (see sluice status). A Kafka partition also "
                              "needs a node with --kafka, and Redis one whose Redis is loaded",
                              node)
                        : "no other node follows closely: all are down, stopping or behind, or "
                          "their certificates have expired (see sluice status). A Kafka partition "
                          "also needs a node with --kafka, and Redis one whose Redis is loaded";
      case Errc::kTimeout:
        return fmt::format("{} did not take over in time: try again", node);
      default:
        return explain(outcome.code);
    }
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) override {
    outcomes_[static_cast<std::uint32_t>(tag)] = outcome;
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, from_ = 0, to_ = 0;
  std::string action_;
  std::map<std::uint32_t, client::TransferOutcome> outcomes_;  // by group
};

}  // namespace

std::unique_ptr<Command> make_leader_command() { return std::make_unique<Leader>(); }

}  // namespace sluice::tools
