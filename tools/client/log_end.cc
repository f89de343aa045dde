#include "tools/client/log_end.h"

#include <algorithm>

#include "engine/client/statuses.h"
#include "tools/client/answers.h"

namespace sluice::tools {

bool LogEnd::look(const std::vector<client::NodeStatus>& nodes) {
  reachable_ = any_takes_part_ = group_found_ = false;
  Term newest;
  bool is_dormant = false;
  const client::GroupState* leader = nullptr;
  for (const client::NodeStatus& node : nodes) {
    reachable_ |= node.reachable;
    any_takes_part_ |= node.reachable && node.takes_part;
    for (const client::GroupState& group : node.groups) {
      if (group.group != group_ || group.deleted) continue;
      group_found_ = true;
      is_dormant |= client::is_dormant(group);
      newest = std::max(newest, group.term);
      end_ = std::max(end_, group.commit_index);
      if (is_leader(group) && (leader == nullptr || group.term > leader->term)) leader = &group;
    }
  }
  // A leader of an older term does not know yet that it leads no more.
  if (leader == nullptr || leader->term < newest) return is_dormant;
  if (leader->term != term_) {
    term_ = leader->term;
    target_ = leader->last_index;
  }
  return end_ >= target_;
}

}  // namespace sluice::tools
