#include "tools/listeners/kafka/control/cluster.h"

#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::size_t kRequestsMax = 512;

template <class Value>
std::set<GroupId> keys_of(const std::map<GroupId, Value>& map) {
  std::set<GroupId> keys;
  for (const auto& [group, value] : map) keys.insert(keys.end(), group);
  return keys;
}

ErrorCode error_code_for(Errc code) {
  switch (code) {
    case Errc::kForbidden:
      return ErrorCode::kClusterAuthorizationFailed;
    case Errc::kVersionInactive:
    case Errc::kBadVersion:
    case Errc::kTooLarge:
      return ErrorCode::kPolicyViolation;
    case Errc::kNoSpace:
      return ErrorCode::kStorageError;
    default:
      return ErrorCode::kRequestTimedOut;
  }
}

std::exception_ptr make_refusal(std::optional<Errc> code, const std::string& text) {
  return std::make_exception_ptr(
      Refusal(code ? error_code_for(*code) : ErrorCode::kUnknownServerError, text));
}

}  // namespace

Refusal refusal_for(const std::string& what, Errc code) {
  return {error_code_for(code), listeners::explain_failure(what, code)};
}

Cluster::Cluster(client::Options options, std::uint32_t timeout_ms, std::function<bool()> stopped)
    : ClusterCalls(std::move(options), {timeout_ms, make_refusal, std::move(stopped)}) {}

Cluster::Codes Cluster::ask_until_known(std::set<GroupId> groups, bool may_be_deleted,
                                        const std::function<void(GroupId)>& ask) {
  Codes all;
  ends_.clear();
  for (std::uint64_t give_up_ns = 0;; pause()) {
    for (const GroupId group : groups) {
      ask(group);
      await(kRequestsMax);
    }
    const Outcomes outcomes = take_outcomes();
    for (const auto& [tag, code] : outcomes.codes) {
      const GroupId group(static_cast<std::uint32_t>(tag));
      if (outcomes.ends.contains(tag)) ends_[group] = outcomes.ends.at(tag);
      const bool is_final = code != Errc::kUnknownGroup || (may_be_deleted && is_deleted(group));
      all[group] = is_final ? code : Errc::kTimeout;
      if (is_final) groups.erase(group);
    }
    if (give_up_ns == 0) give_up_ns = now_ns() + std::uint64_t{timeout_ms()} * 1'000'000;
    if (groups.empty() || now_ns() >= give_up_ns) return all;
  }
}

std::vector<NodeId> Cluster::voters() {
  std::vector<NodeId> nodes;
  for (const client::Member& member : members().members) {
    if (member.state == client::Member::State::kVoter) nodes.push_back(member.node);
  }
  return nodes;
}

std::map<GroupId, GroupReport> Cluster::placed_groups() {
  Errc code = Errc::kUnreachable;
  const std::vector<NodeId> nodes = own_node_ != kNoNode ? std::vector{own_node_} : voters();
  std::map<GroupId, GroupReport> reports;
  std::size_t answers = 0;
  for (const NodeId node : nodes) {
    const client::NodeStatus status = placement(node);
    if (status.code == Errc::kForbidden) code = status.code;
    for (const GroupReport& report : status.reports) {
      if (GroupReport& known = reports[report.group]; report.stamp >= known.stamp) known = report;
    }
    if (status.reachable && 2 * ++answers > nodes.size()) break;
  }
  if (answers == 0) throw refusal_for("asking where the partitions are", code);
  std::erase_if(reports, [](const auto& each) { return !each.second.is_placed(); });
  return reports;
}

std::set<GroupId> Cluster::absent_from(NodeId node) {
  std::set<GroupId> absent;
  for (const client::NodeStatus status = placement(node); const CopyState& copy : status.copies) {
    if (!copy.is_held) absent.insert(copy.group);
  }
  return absent;
}

GroupRange Cluster::add_groups(std::uint32_t count, std::uint64_t token, std::uint32_t replicas) {
  const client::MembersOutcome outcome =
      change_members({.change = client::MembersOptions::Change::kAddGroups,
                      .token = token,
                      .groups = count,
                      .replicas = replicas});
  if (outcome.code == Errc::kInvalidRequest)
    throw Refusal(ErrorCode::kPolicyViolation, "each partition needs a group: " + outcome.message);
  check("creating groups", outcome.code);
  return {*outcome.first_created, count};
}

void Cluster::prepare(const std::map<GroupId, Retention>& groups) {
  const Codes codes =
      ask_until_known(keys_of(groups), /*may_be_deleted=*/false, [&](GroupId group) {
        // A retention takes an index, and so leaves a gap in the offsets.
        if (groups.at(group) == Retention{})
          return requests().log_end(group.value(), {.group = group, .timeout_ms = timeout_ms()});
        requests().set_retention(group.value(), {group, groups.at(group), timeout_ms()});
      });
  for (const auto& [group, code] : codes)
    check("starting group " + std::to_string(group.value()), code);
}

Cluster::Codes Cluster::set_retentions(const std::map<GroupId, Retention>& retentions) {
  return ask_until_known(keys_of(retentions), /*may_be_deleted=*/true, [&](GroupId group) {
    requests().set_retention(group.value(), {group, retentions.at(group), timeout_ms()});
  });
}

Cluster::Codes Cluster::set_demands(std::set<GroupId> groups, bool always) {
  Codes codes;
  const std::uint64_t give_up_ns = now_ns() + std::uint64_t{timeout_ms()} * 1'000'000;
  for (;; pause()) {
    std::vector<client::MembersOptions> changes;
    for (const GroupId group : groups)
      changes.push_back(
          {.change = client::MembersOptions::Change::kSetFsync, .group = group, .always = always});
    const std::vector<client::MembersOutcome> outcomes = change_each(changes);
    for (std::size_t i = 0; i < changes.size(); ++i) {
      const GroupId group = changes[i].group;
      const bool is_final = outcomes[i].code != Errc::kUnknownGroup || is_deleted(group);
      codes[group] = is_final ? outcomes[i].code : Errc::kTimeout;
      if (is_final) groups.erase(group);
    }
    if (groups.empty() || now_ns() >= give_up_ns) return codes;
  }
}

Cluster::Codes Cluster::trim(const std::map<GroupId, Index>& firsts) {
  return ask_until_known(keys_of(firsts), /*may_be_deleted=*/true, [&](GroupId group) {
    requests().trim(group.value(), group, firsts.at(group), timeout_ms());
  });
}

Cluster::Codes Cluster::remove(const std::set<GroupId>& groups) {
  return ask_until_known(groups, /*may_be_deleted=*/true, [&](GroupId group) {
    requests().delete_group(group.value(), group, timeout_ms());
  });
}

std::map<GroupId, client::LogEndOutcome> Cluster::ends(const std::set<GroupId>& groups,
                                                       ProducerId producer) {
  const Codes codes = ask_until_known(groups, /*may_be_deleted=*/true, [&](GroupId group) {
    requests().log_end(group.value(), {group, producer, producer != kNoProducer, timeout_ms()});
  });
  std::map<GroupId, client::LogEndOutcome> found;
  for (const auto& [group, code] : codes) {
    if (code == Errc::kUnknownGroup) continue;
    check("asking for the end of group " + std::to_string(group.value()), code);
    found[group] = ends_.at(group);
  }
  return found;
}

/// A node that is cut off answers for a new group as the others do for a deleted one.
bool Cluster::is_deleted(GroupId group) {
  const std::vector<NodeId> nodes = voters();
  for (const NodeId node : nodes) {
    requests().read(node.value(),
                    {.group = group, .count_max = 1, .timeout_ms = 1000, .node = node});
  }
  const Outcomes outcomes = take_outcomes();
  std::size_t denials = 0;
  for (const auto& [node, code] : outcomes.codes) denials += code == Errc::kUnknownGroup ? 1u : 0u;
  return 2 * denials > nodes.size();
}

client::AppendOutcome Cluster::append_once(GroupId group, std::string_view data) {
  return append({.group = group,
                 .producer = ProducerId(random() | std::uint64_t{1} << 63),
                 .sequence = Sequence(1)},
                data);
}

}  // namespace sluice::kafka
