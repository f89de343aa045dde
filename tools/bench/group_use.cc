#include "tools/bench/group_use.h"

#include <utility>

namespace sluice::tools {
namespace {

constexpr const char* kOffsetsUse = "the offsets of consumers";
constexpr const char* kListenerStore = "the store of a listener (Kafka, etcd or Redis)";

std::string service_of(const GroupOwner& owner) {
  switch (owner.kind) {
    case GroupOwner::Kind::kNone:
    case GroupOwner::Kind::kBenchmark:
      return {};
    case GroupOwner::Kind::kCopy:
      return "a copy";
    case GroupOwner::Kind::kDirectory:
      return "the directory of names";
    case GroupOwner::Kind::kSpare:
      return "a spare for a named log";
    case GroupOwner::Kind::kWriter:
      return "the log of a writer";
    case GroupOwner::Kind::kPostgres:
      return "a log of PostgreSQL";
    case GroupOwner::Kind::kOffsets:
      return kOffsetsUse;
    case GroupOwner::Kind::kStateMachine:
      return "the log of a state machine, or a compacted log";
    case GroupOwner::Kind::kListener:
      return owner.topic.empty() ? kListenerStore : "the Kafka topic " + owner.topic;
  }
  return "the log of a service";
}

}  // namespace

std::string GroupUse::claim() const {
  if (std::string service = service_of(info->config.owner); !service.empty()) return service;
  // In group 0, a mark may only point to Kafka's state.
  if (admin_mark && group != GroupId(0)) return kListenerStore;
  if (info->is_default_offsets) return kOffsetsUse;
  if (!info->name.empty()) return "a log with a name";
  if (info->writer != admin::GroupInfo::Writer::kNone) return "the log of a writer";
  return info->config.options != GroupOptions{} ? "a log with options" : "";
}

std::optional<ScratchRun> GroupUse::scratch_run(std::optional<ScratchRun> creator) const {
  if (!claim().empty()) return std::nullopt;
  const GroupConfig& config = info->config;
  // A run sets the rule last, and appends only then.
  if (config.retention == Retention{} && info->data_index == Index{})
    return config.owner == GroupOwner{} ? creator : ScratchRun::of_owner(config.owner);
  return ScratchRun::of(config.owner, config.retention);
}

admin::Task<std::vector<GroupUse>> find_uses(admin::Cluster& cluster, std::vector<GroupId> groups) {
  auto infos_asked = admin::describe_groups(cluster, groups);
  const auto ask_mark = [&](std::size_t i) {
    return cluster.log_end({.group = groups[i], .producer = kAdminProducer, .with_epochs = true});
  };
  const auto marks = co_await admin::when_each(groups.size(), kGroupsAtOnceMax, ask_mark);
  auto infos = co_await infos_asked;
  std::vector<GroupUse> uses;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (marks[i].code != Errc::kOk) infos[i] = cluster.failure(groups[i], marks[i].code);
    uses.push_back({groups[i], std::move(infos[i])});
    if (marks[i].producer) uses.back().admin_mark = marks[i].producer->next;
  }
  co_return uses;
}

}  // namespace sluice::tools
