#include "tools/client/owners.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "wire/control.h"
#include "wire/printable.h"
#include "wire/writers.h"

namespace sluice::tools {
namespace {

std::string kind_name(GroupOwner::Kind kind) {
  constexpr std::array kNames{"",         "writer",    "postgres", "offsets",   "state_machine",
                              "listener", "benchmark", "copy",     "directory", "spare"};
  return std::to_underlying(kind) < kNames.size() ? kNames[std::to_underlying(kind)] : "unknown";
}

std::string as_line(std::string_view text) { return printable(text, std::string::npos); }

}  // namespace

std::string owner_text(const GroupOwner& owner) {
  if (owner.kind == GroupOwner::Kind::kListener) {
    if (owner.topic.empty()) return as_line(owner.name);
    return as_line(
        fmt::format("{} topic {}, partition {}", owner.name, owner.topic, owner.partition));
  }
  std::string kind = kind_name(owner.kind);
  std::ranges::replace(kind, '_', ' ');
  return owner.name.empty() ? kind : kind + " " + as_line(owner.name);
}

Json owner_json(const GroupOwner& owner) {
  Json json;
  json["kind"] = kind_name(owner.kind);
  if (!owner.name.empty()) json["name"] = as_line(owner.name);
  if (!owner.topic.empty()) {
    json["topic"] = as_line(owner.topic);
    json["partition"] = owner.partition;
  }
  return json;
}

std::string_view shared_content(const GroupOwner& owner) {
  if (owner.kind == GroupOwner::Kind::kOffsets) return "the offsets of consumers";
  if (owner.kind != GroupOwner::Kind::kListener || !owner.topic.empty()) return {};
  if (owner.name == "etcd") return "all keys and leases of 'sluice etcd'";
  if (owner.name == "redis") return "all data of 'sluice redis'";
  return owner.name == "kafka" ? "the list of Kafka's topics, and its consumers' offsets"
                               : "the state of a listener";
}

Task<client::Outcome<GroupOwner>> ask_owner(admin::Cluster& cluster, GroupId group,
                                            std::uint32_t timeout_ms) {
  const client::LogEndOptions question{
      .group = group, .producer = kAdminProducer, .with_epochs = true, .with_config = true};
  const client::LogEndOutcome end = co_await cluster.log_end(question, timeout_ms);
  if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
  if (end.config) co_return end.config->owner;
  if (!end.producer || !end.producer->fence) co_return GroupOwner();
  co_return owner_by_fence(group, kAdminProducer, end.producer->epoch, end.producer->next);
}

std::optional<GroupOwner> owner_behind(Errc refusal, Link& link, GroupId group) {
  constexpr std::uint32_t kAnswerMsMax = 2'000;
  if (refusal != Errc::kForbidden || !link.refusal().empty() || link.stopped()) return {};
  const auto owner =
      link.run(ask_owner(link.cluster(), group, std::min(link.options().timeout_ms, kAnswerMsMax)));
  if (!owner || *owner == GroupOwner{} || owner->kind == GroupOwner::Kind::kBenchmark) return {};
  return *owner;
}

void OwnerOverride::declare(OptionSet& options, std::string_view prefix) {
  options.flag(
      "force", is_forced_,
      fmt::format("{}also for a group that has an owner, such as a writer, PostgreSQL or a "
                  "listener, which may then lose data",
                  prefix));
  options.number("token", token_, {1},
                 fmt::format("{}act for the owner that 'sluice acquire' has given this token, and "
                             "fail if somebody has taken over",
                             prefix));
  options.command_line_only("token");
}

Sequence OwnerOverride::apply(Link& link, GroupId group) const {
  if (is_forced_ && token_ != 0) throw UsageError("give --force or --token, not both");
  link.client().act_as(
      group, is_forced_ || token_ != 0 ? client::Sender::kOwner : client::Sender::kOperator);
  if (token_ == 0) return kNoWriter;
  const client::LogEndOptions question{
      .group = group, .producer = kWriterProducer, .with_epochs = true, .with_config = true};
  const client::LogEndOutcome end = link.run(link.cluster().log_end(question));
  if (end.code != Errc::kOk) throw Failure(link.cluster().failure(group, end.code).error().message);
  if (end.tenure.token != token_) {
    throw Failure(fmt::format("{} is unchanged, because its owner does not have the token {}",
                              link.cluster().name_of(group), token_));
  }
  return end.opening;
}

void OwnerOverride::explain(Errc code, Link& link, GroupId group,
                            const std::string& group_text) const {
  const auto owner = is_forced_ || token_ != 0 ? std::nullopt : owner_behind(code, link, group);
  if (!owner) return;
  const std::string_view content = shared_content(*owner);
  throw Failure(fmt::format("{} has an owner ({}){}{}, so it is unchanged: {}add --force",
                            group_text, owner_text(*owner), content.empty() ? "" : " and holds ",
                            content, owner->topic.empty() ? "" : "use 'sluice topic', or "));
}

}  // namespace sluice::tools
