#include "tools/listeners/etcd/server/store_group.h"

#include "tools/listeners/common/own_group.h"

namespace sluice::etcd::server {

std::string take_store_group(listeners::ClusterCalls& cluster, GroupId group, NodeId own) {
  constexpr std::uint64_t kLetters = 0x6574'6364;  // "etcd"
  constexpr listeners::Mark kMark{Sequence((std::uint64_t{1} << 63) + kLetters), ProducerEpoch(2)};
  if (const std::uint32_t groups = cluster.members().groups; groups <= group.value()) {
    // Nodes that start together send the same token, and so create the groups once.
    const client::MembersOutcome added =
        cluster.change_members({.change = client::MembersOptions::Change::kAddGroups,
                                .token = kLetters << 32 | group.value(),
                                .groups = group.value() + 1 - groups});
    cluster.check("creating groups", added.code, added.message);
  }
  const listeners::GroupUser user = listeners::take_group(cluster, group, kMark, own);
  if (user == listeners::GroupUser::kListener) return {};
  return "group " + std::to_string(group.value()) + " " + std::string(describe(user)) +
         ": name an unused group in --group, on all nodes";
}

}  // namespace sluice::etcd::server
