// Remote: the holds with which a run keeps entries that the cluster trims meanwhile.
#include <algorithm>
#include <utility>

#include "tools/backup/remote.h"
#include "tools/cli/usage.h"
#include "tools/client/members.h"

namespace sluice::tools::backup {
namespace {
constexpr std::uint32_t kHoldLeaseMs = 120'000;
constexpr std::uint64_t kHoldRenewalNs = 30'000'000'000;
constexpr std::uint32_t kHoldAnswerMsMax = 5000;
constexpr std::size_t kHoldRequestsMax = 256;  // at once
/// A read from here gets its answer at once, and without entries.
constexpr Index kBeyondAllLogs{std::uint64_t{1} << 63};
}  // namespace

std::map<GroupId, Remote::Extent> Remote::hold(const std::map<GroupId, Index>& needed) {
  if (holds_.empty()) {
    hold_token_ = std::max<std::uint64_t>(random_token(), 1);
    renew_holds_ns_ = monotonic_ns() + kHoldRenewalNs;
    silent_holders_.clear();
  }
  extents_.clear();
  for (const auto& [group, from] : needed) {
    const auto hold = holds_.find(group);
    if (hold == holds_.end() || silent_holders_.contains(hold->second.node)) continue;
    hold->second.from = from;
    ask_for_hold(group, kHoldLeaseMs);
  }
  await();
  for (const auto& [group, from] : needed) {
    if (extents_.contains(group) && holds_.at(group).node != kNoNode) continue;
    holds_[group] = {.from = from};
    ask_for_hold(group, kHoldLeaseMs);
  }
  await();
  std::erase_if(holds_, [](const auto& hold) { return hold.second.node == kNoNode; });
  return std::exchange(extents_, {});
}

void Remote::release_holds() {
  for (auto& [group, hold] : holds_) hold.from = client::ReadHold::kEnd;
  renew_holds(0);
  holds_.clear();
}

void Remote::keep_holds() {
  if (!holds_.empty() && monotonic_ns() >= renew_holds_ns_) renew_holds(kHoldLeaseMs);
}

void Remote::renew_holds(std::uint32_t lease_ms) {
  renew_holds_ns_ = monotonic_ns() + kHoldRenewalNs;
  silent_holders_.clear();
  for (const auto& [group, hold] : holds_) {
    if (!silent_holders_.contains(hold.node)) ask_for_hold(group, lease_ms);
  }
  await();
  std::erase_if(holds_, [](const auto& hold) { return hold.second.node == kNoNode; });
}

void Remote::ask_for_hold(GroupId group, std::uint32_t lease_ms) {
  const Hold& hold = holds_.at(group);
  loop_.client().read(kHoldTags + group.value(),
                      {.group = group,
                       .from = kBeyondAllLogs,
                       .timeout_ms = std::min(timeout_ms_, kHoldAnswerMsMax),
                       .node = hold.node,
                       .hold = {hold_token_, hold.from, lease_ms}});
  await(kHoldRequestsMax);
}

/// It erases nothing, because the callers of await() iterate over the holds.
void Remote::on_hold(GroupId group, const client::ReadOutcome& outcome) {
  const auto hold = holds_.find(group);
  if (hold == holds_.end()) return;
  if (outcome.code == Errc::kUnreachable || outcome.code == Errc::kTimeout) {
    silent_holders_.insert(hold->second.node);  // it may still have the hold
    return;
  }
  hold->second.node = outcome.held_from != Index{} ? outcome.node : kNoNode;
  if (outcome.code == Errc::kOk) extents_[group] = {outcome.first_index, outcome.commit_index};
}

/// Reads go to the leader. After a change of leaders, only the earlier one has the entries.
void Remote::read_held(client::ReadOptions options) {
  const auto hold = holds_.find(options.group);
  if (hold == holds_.end() || hold->second.node == answered_by_) return;
  if (silent_holders_.contains(hold->second.node)) return;
  Piece trimmed = std::move(piece_);
  options.node = hold->second.node;
  options.level = client::ReadLevel::kCommitted;
  loop_.client().read(0, options);
  await();
  if (code_ == Errc::kUnreachable || code_ == Errc::kTimeout) silent_holders_.insert(options.node);
  if (code_ == Errc::kOk && !piece_.batches.empty()) return;
  if (code_ != Errc::kTrimmed || piece_.first_index > trimmed.first_index)
    piece_ = std::move(trimmed);
  code_ = Errc::kTrimmed;
}

}  // namespace sluice::tools::backup
