#include "tools/bench/native_groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "engine/session/ledger.h"
#include "tools/bench/calls.h"
#include "tools/bench/scratch_mark.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/members.h"
#include "tools/client/participation.h"
#include "wire/feature_set.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

bool has_admin_mark(const client::LogEndOutcome& end) {
  return end.producer && end.producer->fence && end.producer->next.value() >> 63 != 0;
}

bool knows_as_deleted(const client::NodeStatus& node, GroupId id) {
  const auto row = std::ranges::lower_bound(node.groups, id, {}, &client::GroupState::group);
  return row != node.groups.end() && row->group == id ? row->deleted
                                                      : id.value() < node.listed_below;
}

/// Finds the uses of the first groups. The first use that it finds for a group counts.
class UseFinder {
 public:
  UseFinder(const ClusterOptions& cluster, std::uint32_t count)
      : cluster_(without_load(cluster)), count_(count), calls_(cluster_) {}

  GroupUses find(const std::function<GroupUses()>& kafka_uses) {
    wait_for_leaders();
    // A node of version 0.1 has no features. With it, a cluster has only plain groups.
    if (std::ranges::any_of(nodes_, [](const auto& node) { return node.features == 0; }))
      return uses_;
    if (const auto offsets = calls_.members().offsets_group) uses_.emplace(*offsets, kOffsets);
    look_at_ends(kafka_uses);
    look_for_claims();
    look_for_state_machines();
    if (calls_.stopped()) throw Stopped();
    return uses_;
  }

 private:
  static constexpr const char* kOffsets = "the offsets of consumers";

  void wait_for_leaders() {
    constexpr std::uint64_t kPatienceS = 60, kPauseNs = 100'000'000;
    const std::uint64_t give_up_ns = monotonic_ns() + kPatienceS * 1'000'000'000;
    while (!look_at_statuses()) {
      if (calls_.stopped()) throw Stopped();
      if (monotonic_ns() > give_up_ns) {
        throw Failure(fmt::format(
            "the cluster is not ready after {} s: each of the {} groups must exist and have a "
            "leader. With --scratch, bench creates its own groups",
            kPatienceS, count_));
      }
      calls_.pause(kPauseNs);
    }
  }

  /// Returns true if each group has a leader or a use.
  bool look_at_statuses() {
    nodes_ = ask_all_nodes(cluster_).nodes;
    std::erase_if(nodes_, [](const auto& node) { return !node.reachable; });
    std::vector<bool> led(count_);
    for (const client::GroupState& group : client::merge_groups(nodes_)) {
      if (group.group.value() < count_) led[group.group.value()] = group.leader != kNoNode;
      if (ScratchRun::of_rule(group.retention)) uses_.emplace(group.group, "in use as scratch");
    }
    for (const GroupId id : open_groups()) {
      if (std::ranges::any_of(nodes_, [&](const auto& node) { return knows_as_deleted(node, id); }))
        uses_.emplace(id, "deleted");
    }
    return std::ranges::all_of(open_groups(), [&](GroupId id) { return led[id.value()]; });
  }

  void look_at_ends(const std::function<GroupUses()>& kafka_uses) {
    const std::vector<GroupId> groups = open_groups();
    const std::vector<client::LogEndOutcome> ends = calls_.ends(groups);
    std::vector<GroupId> with_data;
    std::vector<Index> last_entries;
    for (std::size_t i = 0; i < groups.size(); ++i) {
      check_answer(groups[i], ends[i].code);
      // The mark in group 0 only points to Kafka's state.
      if (has_admin_mark(ends[i]) && groups[i] != GroupId(0))
        uses_.emplace(groups[i], "the store of a listener (Kafka, etcd or Redis)");
      if (has_admin_mark(ends[i]) && groups[i] == GroupId(0) && count_ > 1)
        uses_.merge(kafka_uses());
      if (ends[i].data_index == Index{} || uses_.contains(groups[i])) continue;
      with_data.push_back(groups[i]);
      last_entries.push_back(ends[i].data_index);
    }
    // A session may name any group for its offsets, so only the entries tell.
    calls_.read_one(with_data, last_entries, [&](std::size_t i, const client::Entry& entry) {
      if (session::Record::decode(entry.data)) uses_.emplace(with_data[i], kOffsets);
    });
  }

  void look_for_claims() {
    if (!BenchCalls::has_claims(nodes_)) return;
    const std::vector<GroupId> groups = open_groups();
    const std::vector<BenchCalls::Claim> claims = calls_.claims(groups);
    for (std::size_t i = 0; i < groups.size(); ++i) {
      check_answer(groups[i], claims[i].code);
      if (claims[i].use != nullptr) uses_.emplace(groups[i], claims[i].use);
    }
  }

  /// A state machine may run on some of the nodes only.
  void look_for_state_machines() {
    for (const client::NodeStatus& node : nodes_) {
      if (!has_all(node.active_features, kSnapshots) || !node.takes_part) continue;
      const std::vector<GroupId> groups = open_groups();
      const std::vector<Errc> codes = calls_.ask_for_snapshots(groups, node.node);
      for (std::size_t i = 0; i < groups.size(); ++i) {
        check_answer(groups[i], codes[i]);
        if (codes[i] == Errc::kOk || codes[i] == Errc::kTrimmed || codes[i] == Errc::kDamaged)
          uses_.emplace(groups[i], "the log of a state machine, or a compacted log");
      }
    }
  }

  void check_answer(GroupId group, Errc code) const {
    if (!is_unknown(code) && code != Errc::kUnreachable) return;
    throw Failure(fmt::format("cannot tell what group {} holds: {}. --scratch needs no such check",
                              group.value(), calls_.why(code)));
  }

  /// Returns the groups without a known use.
  [[nodiscard]] std::vector<GroupId> open_groups() const {
    std::vector<GroupId> groups;
    for (std::uint32_t number = 0; number < count_; ++number)
      if (!uses_.contains(GroupId(number))) groups.emplace_back(number);
    return groups;
  }

  const ClusterOptions cluster_;
  const std::uint32_t count_;
  BenchCalls calls_;
  std::vector<client::NodeStatus> nodes_;  // those that answer
  GroupUses uses_;
};

}  // namespace

std::vector<GroupId> native_groups(const ClusterOptions& cluster, std::uint32_t count,
                                   const std::function<GroupUses()>& kafka_uses) {
  const GroupUses uses = UseFinder(cluster, count).find(kafka_uses);
  std::vector<GroupId> native;
  std::map<std::string, std::vector<GroupId>> skipped;
  for (std::uint32_t number = 0; number < count; ++number) {
    const auto use = uses.find(GroupId(number));
    (use == uses.end() ? native : skipped[use->second]).emplace_back(number);
  }
  for (const auto& [use, groups] : skipped) {
    fmt::print(stderr, "WARNING: bench skips {}: {}\n", groups_text(groups),
               printable(use, kNoticeBytesMax));
  }
  return native;
}

}  // namespace sluice::tools
