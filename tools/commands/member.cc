// sluice member: who belongs to the cluster, and changes of that.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/notice.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/number_list.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/members.h"
#include "tools/client/moves.h"
#include "tools/client/placement.h"
#include "tools/client/tolerance.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

using Change = client::MembersOptions::Change;

/// The change is made, but a group without a leader may still need the node.
constexpr int kExitUnconfirmed = 3;

constexpr const char* kMemberActions = "list, promote, replace, remove, move, fill, drain or set";

const char* state_name(client::Member::State state) {
  switch (state) {
    case client::Member::State::kVoter:
      return "voter";
    case client::Member::State::kLearner:
      return "learner";
    case client::Member::State::kRemoved:
      return "removed";
  }
  return "unknown";
}

class MemberCommand : public Command {
 public:
  const char* name() const override { return "member"; }
  const char* summary() const override {
    return "Shows, adds, replaces and removes the nodes of a cluster. To add a node, run 'sluice "
           "serve --join': it begins as a learner, which copies the logs and does not vote.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, kMemberActions);
    options.require("ACTION");
    options.positional("NODE", node_,
                       "the number of a node. fill, drain: It can be a list, such as 4,5,6 or 4-9");
    options.number("by", by_, {1, 0xFFFF'FFFF},
                   "replace: the number of the learner that takes its place");
    options.number("voters", voters_, {1, catalogue::kVotersMax},
                   "remove: the number of voters that remain. You need it to go below three");
    options.command_line_only("voters");
    options.flag("keep-voters", keeps_voters_,
                 "remove: fail if no learner can take the vote, even if three voters remain");
    options.text("address", address_, "HOST:PORT", "move: where the node listens now");
    options.text("zone", zone_, "NAME", "set: the rack or zone of the node; '' for none");
    options.allow_empty("zone");
    options.flag("maintenance", maintenance_,
                 "set: automatic membership leaves the node alone, however long it is absent");
    options.flag("no-maintenance", no_maintenance_, "set: ends the maintenance of the node");
    for (const char* name : {"maintenance", "no-maintenance"}) options.command_line_only(name);
    options.flag("no-wait", no_wait_,
                 "promote, replace, remove, move, fill, drain, set: do not wait until all groups "
                 "have made the change");
    options.flag("without-kafka", without_kafka_,
                 "fill: also nodes that lack the Kafka listener of the others");
    options.flag("json", json_, "list: print a JSON object");
  }

  int run(const OptionSet& options) override {
    cluster_.set_patience(options);
    client::MembersOptions change = change_asked();
    // The configuration file may have the zone of the local node.
    const bool sets_zone = options.given_here("zone");
    const bool sets_maintenance = maintenance_ || no_maintenance_;
    if (maintenance_ && no_maintenance_)
      throw UsageError("--maintenance and --no-maintenance exclude each other");
    if (sets_maintenance && action_ != "set")
      throw UsageError("maintenance is for 'set': sluice member set 1 --maintenance");
    if ((sets_zone || sets_maintenance) != (action_ == "set"))
      throw UsageError("'set' and --zone go together: sluice member set 1 --zone a");
    if (change.change != Change::kNone && cluster_.cluster_id.empty())
      throw UsageError("--cluster-id is missing: a change names its cluster");
    refuse_unused(options);
    Link link(cluster_);
    if (change.change == Change::kNone) return show(link);
    if (sets_maintenance) set_maintenance(link, change.node);
    if (sets_maintenance && !sets_zone) return kExitOk;
    if (change.change == Change::kRemove) {
      const std::uint32_t voters = keeps_voters_ && voters_ == 0 ? admin::kAllVoters : voters_;
      change = link.must(admin::plan_removal(link.cluster(), change.node, voters));
    }
    if (change.change == Change::kFill) check_fill(link, change.nodes);
    const client::MembersOutcome members = change_catalogue(link, begin(link.cluster(), change));
    if (change.change == Change::kPromote) check_new_voter(link, change.node, members);
    if (change.change == Change::kReplace) check_new_voter(link, change.by, members);
    const bool is_confirmed = !no_wait_ && wait_for(link, change, members);
    say_done(change, members, is_confirmed);
    if (change.change != Change::kMove) warn_of_weak_services(link);
    return is_confirmed || no_wait_ ? kExitOk : kExitUnconfirmed;
  }

 private:
  void refuse_unused(const OptionSet& options) const {
    options.refuse_unless_action(action_, {"replace"}, {"by"});
    options.refuse_unless_action(action_, {"remove"}, {"voters", "keep-voters"});
    if (voters_ != 0) options.refuse_unused({"keep-voters"}, "with --voters");
    options.refuse_unless_action(action_, {"move"}, {"address"});
    options.refuse_unless_action(action_, {"fill"}, {"without-kafka"});
    options.refuse_unless_action(action_, {"list"}, {"json"});
    if (action_ == "list") options.refuse_unused({"NODE"}, "with 'list', which shows all nodes");
  }

  static Task<admin::Members> begin(admin::Cluster& cluster, const client::MembersOptions& change) {
    switch (change.change) {
      case Change::kPromote:
        return admin::promote(cluster, change.node);
      case Change::kRemove:
        return admin::ask_members(cluster, change);
      case Change::kReplace:
        return admin::replace_member(cluster, change.node, change.by);
      case Change::kMove:
        return admin::move_member(cluster, change.node, change.address);
      case Change::kFill:
        return admin::fill(cluster, change.nodes);
      case Change::kDrain:
        return admin::drain(cluster, change.nodes);
      default:
        return admin::set_zone(cluster, change.node, change.zone);
    }
  }

  void set_maintenance(Link& link, NodeId node) const {
    change_catalogue(link, admin::set_maintenance(link.cluster(), node, maintenance_));
    fmt::print("node {} is {}in maintenance\n", node.value(), maintenance_ ? "" : "not ");
  }

  /// Returns a line if one of `nodes` lacks the listener that others have.
  static std::string kafka_problem(const AllNodes& all, const std::vector<NodeId>& nodes) {
    const auto has_kafka = [](const client::NodeStatus& node) {
      return std::ranges::count(node.figures.listeners(), "kafka", &ListenerReport::listener) != 0;
    };
    if (std::ranges::none_of(all.nodes, has_kafka)) return {};
    for (const client::NodeStatus& node : all.nodes) {
      if (node.figures.empty() || has_kafka(node) || std::ranges::count(nodes, node.node) == 0)
        continue;
      return fmt::format(
          "node {} has no --kafka, and a partition is offline if none of its nodes has one",
          node.node.value());
    }
    return {};
  }

  void check_fill(Link& link, const std::vector<NodeId>& filled) const {
    const AllNodes all = ask_all_nodes(link, admin::Detail::kFigures);
    check_connection_slots(all.nodes);
    if (const std::string why = kafka_problem(all, filled); !why.empty() && !without_kafka_)
      throw Failure(why + ": start its listener, or add --without-kafka");
  }

  /// A voter takes placed groups too. The change is made by now, so this only warns.
  static void check_new_voter(Link& link, NodeId node, const client::MembersOutcome& members) try {
    if (!has_placed_groups(members)) return;
    const std::string why = kafka_problem(ask_all_nodes(link, admin::Detail::kFigures), {node});
    if (!why.empty()) fmt::print(stderr, "warning: {}\n", why);
  } catch (const Failure& why) {
    fmt::print(stderr, "warning: the listeners of node {} are unknown: {}\n", node.value(),
               why.what());
  }

  /// Returns false if a group without a leader may still need a node that leaves.
  [[nodiscard]] bool wait_for(Link& link, const client::MembersOptions& change,
                              const client::MembersOutcome& members) const {
    if (change.change == Change::kSetZone) return true;
    if (change.change == Change::kFill) {
      wait_until_filled(link, members, change.nodes);
      return true;
    }
    if (change.change == Change::kDrain) return wait_until_empty(link, members, change.nodes);
    const bool removes = change.change == Change::kRemove || change.change == Change::kReplace;
    // A client finds a removed node only at an address that it was given.
    std::optional<Link> wider;
    const auto leaving = std::ranges::find(members.members, change.node, &client::Member::node);
    if (removes && leaving != members.members.end() &&
        std::ranges::count(cluster_.cluster, leaving->address) == 0) {
      ClusterOptions options = cluster_;
      options.cluster.push_back(leaving->address);
      wider.emplace(options);
    }
    Link& watch = wider ? *wider : link;
    const bool is_confirmed =
        !removes || !has_placed_groups(members) || wait_until_empty(watch, members, {change.node});
    wait_for_groups(watch, members, "stopped; the change goes on without this command",
                    {.leaving = change.node});
    return is_confirmed;
  }

  static bool has_placed_groups(const client::MembersOutcome& members) {
    const auto decoded = catalogue::decode(members.catalogue);
    return decoded && decoded->uses_placement();
  }

  [[nodiscard]] std::vector<NodeId> nodes_asked() const {
    auto nodes = parse_number_list<NodeId>(node_, 1, 0xFFFF'FFFF, catalogue::kLargeMembersMax);
    if (nodes.empty())
      throw UsageError(fmt::format("which nodes? For example: sluice member {} 4,5,6", action_));
    return nodes;
  }

  [[nodiscard]] client::MembersOptions change_asked() const {
    client::MembersOptions options{.by = NodeId(by_)};
    options.address = address_;
    const auto set = [&](Change change) { options.change = change; };
    if (action_ == "promote") {
      set(Change::kPromote);
    } else if (action_ == "remove") {
      set(Change::kRemove);
    } else if (action_ == "replace") {
      set(Change::kReplace);
      if (by_ == 0) throw UsageError("--by is missing: the learner that takes the place");
    } else if (action_ == "move") {
      set(Change::kMove);
      if (address_.empty()) throw UsageError("--address is missing: where the node listens now");
    } else if (action_ == "set") {
      set(Change::kSetZone);
      options.zone = zone_;
    } else if (action_ == "fill" || action_ == "drain") {
      set(action_ == "fill" ? Change::kFill : Change::kDrain);
      options.nodes = nodes_asked();
      return options;
    } else if (action_ != "list") {
      throw UsageError(fmt::format("\"{}\" is no action: {}", action_, kMemberActions));
    }
    if (options.change == Change::kNone) return options;
    const auto node = parse_number(node_);
    if (!node || *node == 0 || *node > 0xFFFF'FFFF)
      throw UsageError(fmt::format("sluice member {} NODE: name the number of a node", action_));
    options.node = NodeId(static_cast<std::uint32_t>(*node));
    return options;
  }

  [[nodiscard]] int show(Link& link) const {
    const client::MembersOutcome members = ask_members(link);
    std::vector<GroupId> needing;  // the removed nodes
    const bool some_left = std::ranges::find(members.members, client::Member::State::kRemoved,
                                             &client::Member::state) != members.members.end();
    if (some_left) {
      needing = unsettled_groups(ask_all_nodes(link, client::GroupSelection{}).nodes, members);
    }
    if (json_) {
      Json all = Json::array();
      for (const client::Member& member : members.members) {
        Json& one = all.emplace_back(Json{{"node_id", member.node.value()},
                                          {"address", member.address},
                                          {"state", state_name(member.state)},
                                          {"zone", member.zone},
                                          {"fill", fill_text(member)},
                                          {"maintenance", member.in_maintenance}});
        Json& groups = one["needed_by_groups"] = Json::array();
        if (member.state != client::Member::State::kRemoved) continue;
        for (const GroupId group : needing) groups.push_back(group.value());
      }
      fmt::print("{}\n", Json{{"revision", members.revision}, {"members", all}}.dump());
      return kExitOk;
    }
    std::vector<std::vector<std::string>> rows{{"NODE", "STATE", "ADDRESS", "ZONE", "FILL", ""}};
    for (const client::Member& member : members.members) {
      const bool is_needed = member.state == client::Member::State::kRemoved && !needing.empty();
      rows.push_back(
          {std::to_string(member.node.value()), state_name(member.state), member.address,
           member.zone.empty() ? "-" : member.zone, fill_text(member),
           is_needed ? "keep it running: groups " + ranges_of(needing) + " may need it" : ""});
      if (member.in_maintenance) rows.back().back() = "in maintenance";
    }
    fmt::print("{}", table_text(rows));
    return kExitOk;
  }

  void say_done(const client::MembersOptions& change, const client::MembersOutcome& members,
                bool is_confirmed) const {
    const std::uint32_t node = change.node.value();
    constexpr const char* kKeep = ". Keep it running until its log says that it may stop";
    const char* const how = no_wait_ ? "accepted: " : "";
    switch (change.change) {
      case Change::kPromote:
        fmt::print("{}node {} votes in all groups{}\n", how, node,
                   has_placed_groups(members) ? " that are not placed" : "");
        break;
      case Change::kReplace:
        fmt::print("{}node {} took the place of node {}{}\n", how, change.by.value(), node,
                   is_confirmed ? ", which can be stopped and deleted" : kKeep);
        break;
      case Change::kRemove:
        fmt::print("{}node {} left the cluster{}\n", how, node,
                   is_confirmed ? ", and can be stopped and deleted" : kKeep);
        break;
      case Change::kMove:
        fmt::print("{}node {} is expected at {}\n", how, node, address_);
        break;
      case Change::kFill:
        for (const NodeId each : change.nodes)
          fmt::print("{}node {} takes placed groups\n", how, each.value());
        break;
      case Change::kDrain:
        for (const NodeId each : change.nodes)
          fmt::print("{}node {} {}\n", how, each.value(),
                     no_wait_       ? "gives its placed groups away"
                     : is_confirmed ? "has no placed groups"
                                    : "may still have placed groups");
        break;
      case Change::kSetZone:
        fmt::print("node {} is in {}\n", node, zone_.empty() ? "no zone" : "zone " + zone_);
        break;
      default:  // the changes of other commands
        break;
    }
  }

  ClusterOptions cluster_;
  std::string action_, node_, address_, zone_;
  std::uint32_t by_ = 0, voters_ = 0;
  bool no_wait_ = false;
  bool keeps_voters_ = false;
  bool maintenance_ = false, no_maintenance_ = false;
  bool without_kafka_ = false;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_member_command() { return std::make_unique<MemberCommand>(); }

}  // namespace sluice::tools
