// Coordinator: the shares of users, topics and groups in the state and in its own memory.
#include <algorithm>

#include "tools/listeners/kafka/groups/coordinator.h"
#include "tools/listeners/kafka/state/group_limits.h"

namespace sluice::kafka {

/// A group keeps its account while it has members.
std::string Coordinator::memory_account(std::string_view group, std::string_view user) const {
  if (const auto found = groups_.find(group); found != groups_.end())
    return found->second.charge.account;
  if (const auto found = consumer_groups_.find(group); found != consumer_groups_.end())
    return found->second.charge.account;
  const StoredGroup* const stored = state_.find_group(group);
  if (stored != nullptr && !user_of_account(stored->charge.account).empty())
    return stored->charge.account;
  return user.empty() ? std::string("group ").append(group) : account_of_user(user);
}

double Coordinator::memory_fill(std::string_view group, std::string_view user) const {
  return memory_.fill_of(memory_account(group, user));
}

bool Coordinator::admits_member(std::string_view group, std::string_view user) const {
  return memory_fill(group, user) < kFillRefusesNew && has_room(state_, group, user);
}

bool Coordinator::admits_offsets(const command::Commit& commit, std::string_view user) const {
  if (!adds_bytes(commit, state_.find_group(commit.group))) return true;
  const GroupId oldest = std::ranges::min_element(commit.offsets, {}, &ConsumerOffset::log)->log;
  return has_room(state_, commit.group, user, state_.place_of(oldest).topic);
}

/// If the command is lost, the next change of the group repeats it.
void Coordinator::claim(const std::string& group, std::string_view user) {
  if (user.empty()) return;
  const StoredGroup* const stored = state_.find_group(group);
  if (stored == nullptr || user_of_account(stored->charge.account).empty())
    host_.propose(command::ClaimGroup{group, std::string(user)}, [](ErrorCode) {});
}

std::string Coordinator::warning() const {
  const std::string text = limit_warning(state_);
  return text.empty() ? limit_warning(memory_, "the members of consumer groups") : text;
}

}  // namespace sluice::kafka
