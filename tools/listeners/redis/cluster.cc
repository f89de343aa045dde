#include "tools/listeners/redis/cluster.h"

#include <fmt/format.h>

namespace sluice::redis {
namespace {

using listeners::GroupUser;

void refuse_foreign(GroupId group, GroupUser user) {
  if (user == GroupUser::kNobody || user == GroupUser::kListener) return;
  const bool has_data = user == GroupUser::kOtherData || user == GroupUser::kOtherService;
  throw ForeignGroup(fmt::format("group {} {}: name an empty group with --redis-group",
                                 group.value(),
                                 has_data ? "has other data than that of Redis" : describe(user)));
}

}  // namespace

Cluster::Cluster(const client::Options& options, GroupId group, std::uint32_t timeout_ms,
                 std::function<bool()> is_stopping)
    : BlockingCluster(options, timeout_ms, std::move(is_stopping), "stopped by a signal"),
      group_(group) {
  (*this)->client().act_as(group, client::Sender::kOwner);
}

listeners::GroupStanding Cluster::look_at_group() {
  const listeners::GroupStanding standing =
      get(listeners::look_at_group(**this, group_, kRedisMark));
  refuse_foreign(group_, standing.user);
  return standing;
}

void Cluster::adopt_group(NodeId own) {
  refuse_foreign(group_, get(listeners::take_group(**this, group_, kRedisMark, own)));
}

std::string Cluster::address_of(NodeId member) {
  for (const client::Member& each : members().members) {
    if (each.node == member) return each.address;
  }
  throw Error(fmt::format("node {} is no member", member.value()));
}

client::AppendOutcome Cluster::append(const client::AppendOptions& where, std::string_view entry) {
  return wait((*this)->append(where, std::as_bytes(std::span(entry))));
}

}  // namespace sluice::redis
