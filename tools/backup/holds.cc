#include "tools/backup/holds.h"

#include <algorithm>

#include "engine/group/holds.h"
#include "tools/backup/batches.h"

namespace sluice::tools::backup {
namespace {
constexpr std::uint32_t kHoldLeaseMs = 120'000;
constexpr std::uint64_t kHoldRenewalMs = 30'000;
constexpr std::uint32_t kHoldAnswerMsMax = 5000;
}  // namespace

std::map<GroupId, Holds::Extent> Holds::begin(const std::map<GroupId, Index>& needed) {
  if (holds_.empty()) {
    token_ = std::max<std::uint64_t>(source_.cluster().io().random(), 1);
    renewal_ms_ = source_.cluster().now_ms() + kHoldRenewalMs;
    silent_.clear();
  }
  std::vector<GroupId> held, others;
  for (const auto& [group, from] : needed) {
    if (holds_.contains(group)) held.push_back(group);
    holds_[group].from = from;
  }
  std::map<GroupId, Extent> extents = ask(held, kHoldLeaseMs);
  for (const auto& [group, from] : needed) {
    if (extents.contains(group) && holds_.contains(group)) continue;
    holds_[group] = {.from = from};
    others.push_back(group);
  }
  for (const auto& [group, extent] : ask(others, kHoldLeaseMs)) extents[group] = extent;
  return extents;
}

void Holds::keep() {
  if (source_.cluster().now_ms() >= renewal_ms_) renew(kHoldLeaseMs);
}

void Holds::release() {
  for (auto& [group, hold] : holds_) hold.from = client::ReadHold::kEnd;
  renew(0);
  holds_.clear();
}

void Holds::renew(std::uint32_t lease_ms) {
  renewal_ms_ = source_.cluster().now_ms() + kHoldRenewalMs;
  silent_.clear();
  std::vector<GroupId> groups;
  groups.reserve(holds_.size());
  for (const auto& [group, hold] : holds_) groups.push_back(group);
  ask(groups, lease_ms);
}

std::map<GroupId, Holds::Extent> Holds::ask(const std::vector<GroupId>& groups,
                                            std::uint32_t lease_ms) {
  admin::Cluster& cluster = source_.cluster();
  std::map<GroupId, Extent> extents;
  const auto ask_one = [&](std::size_t i) -> admin::Task<bool> {
    Hold& hold = holds_.at(groups[i]);
    if (silent_.contains(hold.node)) co_return false;
    const client::ReadOptions request{.group = groups[i],
                                      .from = kBeyondAllLogs,
                                      .node = hold.node,
                                      .level = client::ReadLevel::kCommitted,
                                      .hold = {token_, hold.from, lease_ms}};
    const admin::Read answer =
        co_await cluster.read(request, std::min(cluster.timeout_ms(), kHoldAnswerMsMax));
    if (note_silence(hold.node, answer.code)) co_return false;  // it may still have the hold
    hold.node = answer.held_from != Index{} ? answer.node : kNoNode;
    if (answer.code == Errc::kOk) extents[groups[i]] = {answer.first_index, answer.commit_index};
    co_return true;
  };
  (void)source_.run(admin::when_each(groups.size(), kReadsMax, ask_one));
  for (const GroupId group : groups) {
    if (holds_.at(group).node == kNoNode) holds_.erase(group);
  }
  return extents;
}

bool Holds::note_silence(NodeId node, Errc code) {
  const bool is_silent = code == Errc::kUnreachable || code == Errc::kTimeout;
  if (is_silent && node != kNoNode) silent_.insert(node);
  return is_silent;
}

void Holds::attach(client::ReadOptions& options) {
  if (is_of_archive_) options.hold = {group::kArchiveHold};
  const auto found = holds_.find(options.group);
  if (found == holds_.end()) return;
  Hold& hold = found->second;
  if (options.count_max == 0) hold.from = std::max(hold.from, options.from);
  options.hold = {token_, hold.from};
}

bool Holds::may_have_more(GroupId group, const admin::Read& answer) const {
  const auto hold = holds_.find(group);
  return answer.code == Errc::kTrimmed && hold != holds_.end() &&
         answer.node != hold->second.node && !silent_.contains(hold->second.node);
}

admin::Task<admin::Read> Holds::read(client::ReadOptions options) {
  admin::Cluster& cluster = source_.cluster();
  attach(options);
  admin::Read answer = co_await cluster.read(options);
  if (!may_have_more(options.group, answer)) co_return answer;
  const Hold& hold = holds_.at(options.group);
  // Reads go to the leader. After a change of leaders, only the earlier one has the entries.
  options.node = hold.node;
  options.level = client::ReadLevel::kCommitted;
  admin::Read held = co_await cluster.read(options);
  note_silence(hold.node, held.code);
  const bool has_entries = held.code == Errc::kOk && !held.batches.empty() &&
                           BatchView::trusted(held.batches).last_index() <= held.commit_index;
  if (has_entries || (held.code == Errc::kTrimmed && held.first_index <= answer.first_index))
    co_return held;
  co_return answer;
}

}  // namespace sluice::tools::backup
