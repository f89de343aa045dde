#include "tools/listeners/kafka/state/answered_offsets.h"

#include <map>
#include <set>
#include <utility>

namespace sluice::kafka {

std::map<GroupId, CommittedOffset> Transactions::decided_offsets(const std::string& group) const {
  std::map<GroupId, CommittedOffset> decided;
  for (auto pending = pending_.lower_bound({group, GroupId{}});
       pending != pending_.end() && pending->first.first == group; ++pending) {
    const Transaction::Offset* newest = nullptr;
    for (const std::string& id : pending->second) {
      const Transaction& transaction = *find_running(id);
      if (transaction.decision != Decision::kCommit) continue;
      const Transaction::Offset& offset = transaction.offsets.at(pending->first);
      if (newest == nullptr || offset.added_index > newest->added_index) newest = &offset;
    }
    if (newest != nullptr) decided.emplace(pending->first.second, newest->value);
  }
  return decided;
}

std::optional<StoredGroup> with_decided_offsets(const State& state, const std::string& name) {
  auto decided = state.transactions().decided_offsets(name);
  if (decided.empty()) return std::nullopt;
  const StoredGroup* const stored = state.find_group(name);
  StoredGroup group = stored != nullptr ? *stored : StoredGroup{};
  for (auto& [log, offset] : decided) group.offsets[log] = std::move(offset);
  return group;
}

void for_each_answered_group(
    const State& state, const std::function<void(const std::string&, const StoredGroup&)>& visit) {
  std::set<std::string> changed;
  for (const auto& [id, transaction] : state.transactions().running()) {
    if (transaction.decision != Decision::kCommit) continue;
    for (const auto& [key, offset] : transaction.offsets) changed.insert(key.first);
  }
  auto stored = state.groups().begin();
  const auto end = state.groups().end();
  for (const std::string& name : changed) {
    const std::optional<StoredGroup> group = with_decided_offsets(state, name);
    if (!group) continue;
    for (; stored != end && stored->first < name; ++stored) visit(stored->first, stored->second);
    if (stored != end && stored->first == name) ++stored;
    visit(name, *group);
  }
  for (; stored != end; ++stored) visit(stored->first, stored->second);
}

}  // namespace sluice::kafka
