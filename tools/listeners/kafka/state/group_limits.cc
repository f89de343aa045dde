#include "tools/listeners/kafka/state/group_limits.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "tools/listeners/kafka/state/records.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace {

constexpr std::string_view kUserAccount = "user ";

std::string account_of_topic(const Topic* topic) {
  return topic != nullptr ? "topic " + topic->name : "groups without offsets";
}

}  // namespace

void code(Codec& codec, command::ClaimGroup& value) { code_fields(codec, value.group, value.user); }

std::string account_of_user(std::string_view user) {
  return std::string(kUserAccount).append(user);
}

std::string_view user_of_account(std::string_view account) {
  return account.starts_with(kUserAccount) ? account.substr(kUserAccount.size()) : "";
}

std::string account_of_group(const State& state, const StoredGroup& group) {
  if (!user_of_account(group.charge.account).empty()) return group.charge.account;
  return account_of_topic(
      group.offsets.empty() ? nullptr : state.place_of(group.offsets.begin()->first).topic);
}

bool adds_bytes(const command::Commit& commit, const StoredGroup* group) {
  return group == nullptr || std::ranges::any_of(commit.offsets, [&](const auto& offset) {
           const auto old = group->offsets.find(offset.log);
           return old == group->offsets.end() ||
                  offset.metadata.size() > old->second.metadata.size();
         });
}

bool has_room(const State& state, std::string_view group, std::string_view user,
              const Topic* oldest) {
  const StoredGroup* const stored = state.find_group(group);
  const bool is_new = stored == nullptr || stored->offsets.empty();
  std::string account = stored != nullptr ? stored->charge.account : "";
  if (user_of_account(account).empty()) {
    if (is_new) account = account_of_topic(oldest);
    if (!user.empty()) account = account_of_user(user);
  }
  return state.group_accounts().fill_of(account) < (is_new ? kFillRefusesNew : kFillRefusesGrowth);
}

std::string limit_warning(const Accounts& accounts, std::string_view subject) {
  const std::string_view account = accounts.largest();
  if (accounts.fill_of(account) < kFillWarns) {
    // Many small accounts reach that fill only when almost no byte is free.
    if (accounts.total_bytes() < 3 * accounts.free_bytes()) return "";
    return std::string(subject) + " take " + std::to_string(accounts.total_bytes() >> 20) +
           " MiB together, and only " + std::to_string(accounts.free_bytes() >> 20) +
           " MiB are free";
  }
  return std::string(subject) + " take " + std::to_string(accounts.bytes_of(account) >> 20) +
         " MiB for " + std::string(account) + ", and get no new ones beyond the free " +
         std::to_string(accounts.free_bytes() >> 20) + " MiB";
}

std::string limit_warning(const State& state) {
  constexpr std::string_view kAdvice = ": delete unused ones with 'sluice consumer forget'";
  std::string text = limit_warning(state.group_accounts(), "the consumer groups");
  return text.empty() ? text : text.append(kAdvice);
}

// --- State ---------------------------------------------------------------------------------------

bool State::groups_are_full() const {
  return group_accounts_.total_bytes() >
         (view_.format >= 3 ? kSharedGroupBytesMax : kGroupBytesMax);
}

bool State::is_crowded() const {
  return group_accounts_.fill_of(group_accounts_.largest()) >= kFillExpires;
}

std::vector<command::DeleteGroup> State::expired_groups(std::int64_t now_ms) const {
  constexpr std::int64_t kIdleMs = std::int64_t{7} * 24 * 3600 * 1000;
  constexpr std::size_t kCountMax = 1000;
  std::vector<command::DeleteGroup> expired;
  for (const auto& [name, group] : groups_) {
    if (group.member_count() > 0 || group.active_ms >= now_ms - kIdleMs) continue;
    if (group_accounts_.fill_of(group.charge.account) >= kFillExpires)
      expired.push_back({Term{}, name, group.active_ms});
  }
  std::ranges::sort(expired, {}, &command::DeleteGroup::active_ms);
  expired.resize(std::min(expired.size(), kCountMax));
  return expired;
}

Verdict State::run(command::ClaimGroup& claim, const LogEntry&) {
  const auto group = groups_.find(claim.group);
  if (group == groups_.end() || claim.user.empty()) return {};
  Charge& charge = group->second.charge;
  if (user_of_account(charge.account).empty())
    group_accounts_.replace(charge, {account_of_user(claim.user), charge.size_bytes});
  return {};
}

}  // namespace sluice::kafka
