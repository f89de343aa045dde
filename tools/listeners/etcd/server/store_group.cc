#include "tools/listeners/etcd/server/store_group.h"

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "tools/listeners/common/own_group.h"

namespace sluice::etcd::server {

io::Task<admin::Outcome<std::string>> take_store_group(admin::Cluster& cluster, GroupId group,
                                                       NodeId own) {
  constexpr std::uint64_t kLetters = 0x6574'6364;  // "etcd"
  const auto members = co_await admin::ask_members(cluster);
  if (!members) co_return std::unexpected(members.error());
  if (members->groups <= group.value()) {
    // Nodes that start together send the same token, and so create the groups once.
    const admin::NewGroups missing{.count = group.value() + 1 - members->groups,
                                   .token = kLetters << 32 | group.value()};
    const auto added = co_await admin::add_groups(cluster, missing);
    if (!added) co_return std::unexpected(added.error());
  }
  const auto user = co_await listeners::take_group(cluster, group, kEtcdMark, own);
  if (!user) co_return std::unexpected(user.error());
  if (*user == listeners::GroupUser::kListener) co_return std::string();
  co_return admin::name_of(group) + " " + std::string(describe(*user)) +
      ": name an unused group in --group, on all nodes";
}

}  // namespace sluice::etcd::server
