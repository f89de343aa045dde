#include "tools/backup/quiet_logs.h"

#include <algorithm>
#include <cstddef>

#include "engine/client/statuses.h"

namespace sluice::tools::backup {

std::optional<QuietEnd> quiet_end(GroupId group, std::span<const NodeId> voters,
                                  std::span<const client::NodeStatus> nodes) {
  std::optional<QuietEnd> end;
  std::size_t agreeing = 0;
  bool has_these_voters = false;
  Index highest;
  for (const client::NodeStatus& node : nodes) {
    if (client::knows_as_deleted(node, group)) return std::nullopt;
    const client::GroupState* const row = client::row_of(node, group);
    if (row == nullptr || row->elsewhere || !node.takes_part) continue;
    highest = std::max(highest, row->last_index);
    // A troubled copy may have lost entries that it has acknowledged.
    if (!row->at_rest || row->troubled || row->commit_index != row->last_index ||
        row->last_term == Term{} || std::ranges::count(voters, node.node) == 0)
      continue;
    if (end && (end->last != row->last_index || end->term != row->last_term)) return std::nullopt;
    end = {group, row->last_index, row->last_term};
    ++agreeing;
    has_these_voters |= row->members_settled && (is_leader(*row) || is_dormant(*row));
  }
  if (!end || end->last != highest || !has_these_voters || 2 * agreeing <= voters.size())
    return std::nullopt;
  return end;
}

QuietLogs::QuietLogs(Endpoint& at, const Survey& survey) {
  constexpr std::size_t kPartMax = 32'768;
  std::vector<NodeId> asked = survey.holders.empty() ? survey.voters : survey.members;
  for (std::span rest(survey.groups); !rest.empty();) {
    const auto part = rest.first(std::min(kPartMax, rest.size()));
    rest = rest.subspan(part.size());
    std::vector<client::NodeStatus> nodes = statuses_of(
        at, asked, client::GroupSelection::range(part.front(), GroupId(part.back().value() + 1)));
    asked.clear();  // a silent node would cost a time-out for each part
    for (const client::NodeStatus& node : nodes) asked.push_back(node.node);
    std::erase_if(nodes, [&](const auto& node) { return node.members_revision < survey.revision; });
    for (const GroupId group : part) {
      if (const auto end = quiet_end(group, survey.voters_of(group), nodes)) ends_.push_back(*end);
    }
  }
  if (!std::ranges::is_permutation(bare_survey(at).voters, survey.voters)) ends_.clear();
}

const QuietEnd* QuietLogs::find(GroupId group) const {
  const auto end = std::ranges::lower_bound(ends_, group, {}, &QuietEnd::group);
  return end != ends_.end() && end->group == group ? &*end : nullptr;
}

}  // namespace sluice::tools::backup
