#include "engine/session/deleted_logs.h"

#include <algorithm>
#include <cstddef>

#include "engine/admin/members.h"
#include "engine/client/statuses.h"

namespace sluice::session {

/// It asks for statuses, because a read of another user's log would leave a line in the audit log.
io::Task<std::vector<GroupId>> find_deleted(admin::Cluster& cluster, std::vector<GroupId> logs) {
  constexpr std::size_t kAskedMax = 16'384;
  if (logs.size() > kAskedMax) {
    const auto first = static_cast<std::ptrdiff_t>(cluster.io().random() % logs.size());
    std::ranges::rotate(logs, logs.begin() + first);
    logs.resize(kAskedMax);
  }
  std::ranges::sort(logs);
  const client::MembersOutcome members = co_await cluster.members();
  const client::GroupSelection selection = client::GroupSelection::named(logs);
  const auto nodes = co_await admin::look_at_members(cluster, members, kNoNode, selection);
  std::erase_if(logs, [&](GroupId log) {
    return std::ranges::none_of(nodes, [&](const client::NodeStatus& node) {
      const client::GroupState* const row = client::row_of(node, log);
      return row != nullptr && row->deleted;
    });
  });
  co_return logs;
}

}  // namespace sluice::session
