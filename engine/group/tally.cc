#include "engine/group/tally.h"

#include <algorithm>

namespace sluice::group {
namespace {

constexpr std::size_t kFewMax = 1024, kReviewedOfMany = 64, kSettledPerTick = 512, kLargestMax = 32;
constexpr std::uint64_t kLagMax = 10'000;  // entries, as for `sluice health`

/// True if `lags(progress, committed entries that it lacks)` holds for a follower of this leader.
template <class Lags>
bool has_follower_that(const raft::Raft& raft, const Lags& lags) {
  if (raft.role() != raft::Role::kLeader) return false;
  const auto does_lag = [&](NodeId node) {
    const raft::Progress* const progress = raft.progress(node);
    if (node == raft.leader() || progress == nullptr) return false;
    Index held = progress->held_index();
    // Of a node that has not answered this leader, only the entries of its term are known to lack.
    if (held == Index{})
      held = raft.log().last_index_with_term_at_most(raft.commit_index(), raft.term().prev());
    return held < raft.commit_index() && lags(*progress, raft.commit_index() - held);
  };
  const raft::Configuration& members = raft.configuration().configuration;
  return std::ranges::any_of(members.voters, does_lag) ||
         std::ranges::any_of(members.outgoing, does_lag) ||
         std::ranges::any_of(members.learners, does_lag);
}

bool may_be_tallied(const Group& group) {
  return !group.awake && !group.dirty && !group.deleted && !group.is_hidden &&
         trouble_of(group) == Trouble::kNone &&
         !has_follower_that(group.raft, [](const raft::Progress&, std::uint64_t) { return true; });
}

}  // namespace

Trouble trouble_of(const Group& group) {
  const raft::Raft& raft = group.raft;
  if (group.deleted) return Trouble::kNone;
  if (!raft.is_available()) return Trouble::kUnserved;
  const bool is_impaired =
      raft.role() == raft::Role::kLeader
          ? group.waits_for_consumer ||
                has_follower_that(raft,
                                  [](const raft::Progress& progress, std::uint64_t entries) {
                                    return !progress.link_up() || entries > kLagMax;
                                  })
          : raft.commit_index() + kLagMax < group.leader_commit;
  if (is_impaired || raft.unproven()) return Trouble::kImpaired;
  return raft.at_rest() ? Trouble::kNone : Trouble::kBusy;
}

void Tally::tick() {
  if (open_.size() > kFewMax) settle(kSettledPerTick);
}

void Tally::review(std::span<const std::unique_ptr<Group>> all) {
  next_open_ = 0;
  settle(open_.size());
  for (std::size_t left = all.size() <= kFewMax ? all.size() : kReviewedOfMany; left > 0; --left) {
    if (next_reviewed_ >= all.size()) next_reviewed_ = 0;
    open(*all[next_reviewed_++]);
  }
}

void Tally::let_groups_go(std::span<Group* const> leaving) {
  for (Group* const group : leaving) open(*group);
  std::erase_if(open_, [](const Group* group) { return group->leaves; });
  std::erase_if(largest_, [](const auto& each) { return each.second->leaves; });
}

Tally::Sizes Tally::largest() const {
  Sizes sizes;
  for (const auto& [bytes, group] : largest_) {
    if (group->tallied.counts) sizes.emplace_back(std::uint64_t{group->tallied.bytes}, group);
  }
  return sizes;
}

void Tally::take_out(Group& group) {
  const Tallied share = std::exchange(group.tallied, {});
  --totals_.groups;
  totals_.led -= share.leads;
  totals_.dormant -= share.is_dormant;
  totals_.demanding -= share.demands;
  totals_.bytes -= share.bytes;
  open_.push_back(&group);
}

void Tally::settle(std::size_t count) {
  for (; count > 0 && !open_.empty(); --count) {
    if (next_open_ >= open_.size()) next_open_ = 0;
    if (!may_be_tallied(*open_[next_open_])) {
      ++next_open_;
      continue;
    }
    put_in(*open_[next_open_]);
    open_[next_open_] = open_.back();
    open_.pop_back();
  }
}

void Tally::put_in(Group& group) {
  const std::uint64_t bytes = group.index.size_bytes();
  const bool leads = group.raft.role() == raft::Role::kLeader;
  const bool demands = group.raft.configuration().configuration.demand.any();
  group.tallied = {.bytes = bytes & Tallied::kBytesMax,
                   .counts = true,
                   .leads = leads,
                   .is_dormant = group.raft.leader() == kNoNode,
                   .demands = demands};
  ++totals_.groups;
  totals_.led += leads;
  totals_.dormant += group.tallied.is_dormant;
  totals_.demanding += demands;
  totals_.bytes += group.tallied.bytes;

  using Size = Sizes::value_type;
  if (const auto own = std::ranges::find(largest_, &group, &Size::second); own != largest_.end()) {
    own->first = bytes;
  } else if (largest_.size() < kLargestMax) {
    largest_.emplace_back(bytes, &group);
  } else if (Size& least = *std::ranges::min_element(largest_, {}, &Size::first);
             least.first < bytes) {
    least = {bytes, &group};
  }
}

}  // namespace sluice::group
