#include "tools/client/answers.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/client/statuses.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/text.h"
#include "tools/client/access.h"
#include "tools/client/damage_report.h"
#include "tools/client/formats.h"
#include "tools/client/listener_health.h"
#include "tools/client/placement.h"
#include "tools/client/replica_report.h"
#include "tools/client/stage_report.h"
#include "wire/cluster_identity.h"

namespace sluice::tools {

std::string explain_trim(Errc code, Index first) {
  switch (code) {
    case Errc::kInvalidRequest:
      return fmt::format(
          "index {} lies beyond the committed entries: choose the index behind the last one, or a "
          "lower one (with a state machine: behind its newest snapshot)",
          first.value());
    case Errc::kOverloaded:
      return fmt::format(
          "a node has not copied all entries before index {} yet: wait until it has, or replace it "
          "(sluice member replace)",
          first.value());
    case Errc::kTimeout:
      return "no answer came in time: try again";
    default:
      return explain(code);
  }
}

namespace {

Json space_json(const client::SpaceUse& use) {
  Json space;
  space["retained_bytes"] = use.retained_bytes;
  space["prepared_bytes"] = use.prepared_bytes;
  space["reserve_bytes"] = use.reserve_bytes;
  space["disk_full"] = use.disk_full;
  if (use.disk_percent != 0) space["disk_percent"] = use.disk_percent;
  if (use.write_ns != 0) space["write_ms"] = ms_of(use.write_ns);
  return space;
}

/// A full follower beside a leader that has restarted and has committed nothing since. kNoNode if
/// there is none, or if `first` lies beyond the leader's log anyway.
NodeId awaited_full_node(Index first, GroupId group, const std::vector<client::NodeStatus>& nodes) {
  const client::GroupState* leader = nullptr;
  for (const client::NodeStatus& node : nodes) {
    for (const client::GroupState& state : node.groups) {
      if (state.group == group && is_leader(state)) leader = &state;
    }
  }
  if (leader == nullptr || first > leader->last_index.next()) return kNoNode;
  const bool knows_nothing =
      leader->commit_index < leader->first_index && leader->commit_index < leader->durable_index;
  for (const client::NodeStatus& node : nodes) {
    for (const client::GroupState& state : node.groups) {
      if (state.group != group || &state == leader || !node.space.disk_full) continue;
      if (state.elsewhere) continue;
      if (knows_nothing || state.commit_index > leader->commit_index) return node.node;
    }
  }
  return kNoNode;
}

}  // namespace

std::string explain_trim(Errc code, Index first, GroupId group,
                         const std::vector<client::NodeStatus>& nodes) {
  if (const NodeId full = awaited_full_node(first, group, nodes); full != kNoNode)
    return fmt::format(
        "node {0} is full, and the leader of group {1} cannot commit without it: try again. If "
        "that does not help, start the nodes that are down, or free space on node {0}",
        full.value(), group.value());
  const Placement where(nodes, {});
  const GroupReport* const report = where.placed(group);
  Index committed;
  const client::NodeStatus* behind = nullptr;
  Index behind_last;
  for (const client::NodeStatus& node : nodes) {
    for (const client::GroupState& state : node.groups) {
      if (state.group != group || state.elsewhere) continue;
      committed = std::max(committed, state.commit_index);
      if (state.durable_index.next() >= first) continue;
      if (behind != nullptr && state.durable_index >= behind_last) continue;
      behind = &node;
      behind_last = state.durable_index;
    }
    if (!node.reachable && behind == nullptr && (report == nullptr || report->names(node.node)))
      behind = &node;
  }
  if (code == Errc::kInvalidRequest && first <= committed.next())
    return fmt::format(
        "the entries of group {} before index {} were not committed yet, or its state machine "
        "needs a snapshot of them, which it takes now: try again",
        group.value(), first.value());
  if (code == Errc::kInvalidRequest && committed != Index{})
    return fmt::format(
        "the last committed entry of group {} has index {}: choose --first {} or less",
        group.value(), committed.value(), committed.next().value());
  if (code != Errc::kOverloaded || behind == nullptr) return explain_trim(code, first);
  if (!behind->reachable)
    return fmt::format(
        "the node at {} is not reachable, and may still need entries before index {}: start it, or "
        "replace it (sluice member replace)",
        behind->address, first.value());
  return fmt::format(
      "node {} has copied entries up to {} only: wait until it has all before index {}, or replace "
      "it (sluice member replace {})",
      behind->node.value(), behind_last.value(), first.value(), behind->node.value());
}

std::string explain_beyond_end(Index from, Index last, std::string_view position,
                               std::string_view consent) {
  return fmt::format(
      "the log ends at index {}, before {} {}: entries {} to {} would be skipped. Choose {} or "
      "less, "
      "or give {} (after 'sluice recover' a log can end before a position that was read)",
      last.value(), position, from.value(), last.next().value(), from.value() - 1,
      last.next().value(), consent);
}

std::string_view role_name(std::uint8_t role) {
  static constexpr std::string_view kNames[] = {"follower", "pre_candidate", "candidate", "leader"};
  return role < std::size(kNames) ? kNames[role] : "unknown";
}

Json append_json(const client::AppendOutcome& outcome) {
  Json answer;
  if (outcome.status == client::Status::kOk) {
    answer["ok"] = true;
    answer["index"] = outcome.index.value();
    answer["term"] = outcome.term.value();
    if (outcome.duplicate) answer["duplicate"] = true;
    return answer;
  }
  const bool not_leader = outcome.status == client::Status::kNotLeader;
  answer["ok"] = false;
  answer["error"] = not_leader                                   ? "not_leader"
                    : outcome.status == client::Status::kRefused ? "refused"
                                                                 : "unknown";
  answer["code"] = code_name(outcome.code);
  answer["message"] = explain(outcome.code);
  if (outcome.code == Errc::kForbidden) answer["message"] = explain(outcome.code) + admin::kOrOwned;
  if (outcome.full_node != kNoNode) answer["full_node_id"] = outcome.full_node.value();
  if (not_leader || outcome.leader != kNoNode) answer["leader_id"] = outcome.leader.value();
  if (outcome.code == Errc::kSequenceGap) answer["expected_sequence"] = outcome.expected.value();
  if (outcome.code == Errc::kFenced) {
    constexpr std::uint64_t kLastEpoch = 65'535;
    answer["epoch"] = outcome.expected.value();
    if (outcome.expected.value() == kLastEpoch)
      answer["message"] =
          "this producer has used its last epoch, 65535: begin epoch 1 of another one";
  }
  if (outcome.code == Errc::kConflict) {
    answer["last_index"] = outcome.index.value();
    answer["last_term"] = outcome.term.value();
  }
  return answer;
}

Json log_end_json(const client::LogEndOutcome& outcome) {
  Json answer;
  answer["ok"] = outcome.code == Errc::kOk;
  if (outcome.code != Errc::kOk) {
    answer["error"] = answer["code"] = code_name(outcome.code);
    answer["message"] =
        outcome.code == Errc::kTimeout ? "no answer came in time" : explain(outcome.code);
    return answer;
  }
  answer["commit_index"] = outcome.commit_index.value();
  answer["last_index"] = outcome.data_index.value();
  answer["last_term"] = outcome.data_term.value();
  if (outcome.producer) {
    answer["epoch"] = outcome.producer->epoch.value();
    answer["fence"] = outcome.producer->fence;
    answer["next_sequence"] = outcome.producer->next.value();
    answer["producer_index"] = outcome.producer->last_index.value();
  }
  return answer;
}

Json entry_json(const client::Entry& entry) {
  Json json;
  json["index"] = entry.index.value();
  json["term"] = entry.term.value();
  if (entry.records != 0) {
    static constexpr std::string_view kCodecs[] = {"none", "lz4", "zstd"};
    json["records"] = entry.records;
    json["codec"] = kCodecs[static_cast<std::size_t>(entry.codec)];
  }
  if (entry.internal) {
    json["internal"] = true;
  } else if (const std::string_view text = as_text(entry.data); is_utf8(text)) {
    json["data"] = text;
  } else {
    json["data_base64"] = base64_encode(text);
  }
  return json;
}

Json read_json(const client::ReadOutcome& outcome) {
  Json answer;
  answer["ok"] = outcome.code == Errc::kOk;
  if (outcome.code == Errc::kOk) {
    answer["commit_index"] = outcome.commit_index.value();
    Json& entries = answer["entries"] = Json::array();
    for (const client::Entry& entry : outcome.entries) entries.push_back(entry_json(entry));
    return answer;
  }
  answer["error"] = code_name(outcome.code);
  answer["code"] = code_name(outcome.code);
  answer["message"] =
      outcome.code == Errc::kTimeout ? "no answer came in time" : explain(outcome.code);
  if (outcome.code == Errc::kTrimmed) answer["first_index"] = outcome.first_index.value();
  return answer;
}

Json status_json(const client::NodeStatus& status) {
  Json json;
  json["node_id"] = status.node == kNoNode ? Json() : Json(status.node.value());
  json["reachable"] = status.reachable;
  json["address"] = status.address;
  if (!status.reachable) {
    json["code"] = code_name(status.code);
    json["groups"] = Json::array();
    return json;
  }
  json["fsync"] = status.fsync_policy;
  if (!status.program.empty()) json["version"] = status.program;
  if (status.cluster_identity != 0)
    json["cluster_identity"] = cluster_identity_text(status.cluster_identity);
  json["takes_part"] = status.takes_part;
  if (status.access.known) json["access"] = access_json(status.access);
  json["formats"] = {{"possible", feature_names(status.features)},
                     {"raised", feature_names(status.raised_features)},
                     {"active", feature_names(status.active_features)}};
  Json& groups = json["groups"] = Json::array();
  for (client::GroupState group : status.groups) {
    if (group.deleted) {
      group.term = {};
      group.leader = kNoNode;
      group.first_index = Index(1);
      group.last_index = group.durable_index = group.commit_index = {};
    }
    Json& one = groups.emplace_back();
    one["group"] = group.group.value();
    one["role"] = group.deleted ? "deleted" : role_name(group.role);
    one["term"] = group.term.value();
    one["leader_id"] = group.leader.value();
    one["first_index"] = group.first_index.value();
    one["last_index"] = group.last_index.value();
    one["durable_index"] = group.durable_index.value();
    one["commit_index"] = group.commit_index.value();
    one["at_rest"] = group.at_rest;
    if (client::is_dormant(group)) one["dormant"] = true;
    if (group.troubled) one["troubled"] = true;
    one["log_bytes"] = group.size_bytes;
    if (group.base_bytes > 0) one["base_bytes"] = group.base_bytes;
    if (group.placed) one["placed"] = true;
    if (group.elsewhere) one["elsewhere"] = true;
    if (group.retention.bytes != Retention::kAsConfigured) {
      one["retain_bytes"] = group.retention.bytes;
    }
    if (group.retention.age_ns != Retention::kAsConfigured) {
      one["retain_age_ns"] = group.retention.age_ns;
    }
  }
  Json& counters = json["counters"];
  counters["chunks_written"] = status.counters.chunks_written;
  counters["flushes"] = status.counters.flushes;
  counters["bytes_written"] = status.counters.bytes_written;
  counters["batches_appended"] = status.counters.batches_appended;
  counters["entries_appended"] = status.counters.entries_appended;
  counters["memory_bytes"] = status.counters.memory_bytes;
  json["space"] = space_json(status.space);
  for (const client::DirectoryUse& directory : status.directories)
    json["directories"].push_back(
        {{"path", directory.path}, {"space", space_json(directory.space)}});
  json["stages"] = stages_json(StageCounts(status.stages));
  if (status.figures.of(Figure::kReplicas) != 0) json["replicas"] = replicas_json(status.figures);
  if (!status.figures.listeners().empty())
    json["listeners"] = listeners_json(status.figures.listeners());
  if (tells_of_damage(status)) {
    json["damage"] = damage_json(status.figures);
    json["scrub"] = scrub_json(status.figures);
  }
  return json;
}

Json invalid_json(std::string_view message) {
  Json answer;
  answer["ok"] = false;
  answer["error"] = "refused";
  answer["code"] = code_name(Errc::kInvalidRequest);
  answer["message"] = message;
  return answer;
}

}  // namespace sluice::tools
