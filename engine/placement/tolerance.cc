#include "engine/placement/tolerance.h"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace sluice::placement {
namespace {

/// Some nodes, of which a number must stay up.
class Pool {
 public:
  template <typename Counts>
  void fill(std::span<const Node> nodes, std::span<const NodeId> ids, const Counts& counts) {
    members_.clear();
    for (const NodeId id : ids) {
      const auto node = std::ranges::find(nodes, id, &Node::id);
      if (node != nodes.end() && counts(*node)) members_.push_back(&*node);
    }
  }

  [[nodiscard]] std::size_t size() const { return members_.size(); }

  [[nodiscard]] bool survives_zone(std::size_t needed) const {
    return size() >= needed && std::ranges::all_of(members_, [&](const Node* failed) {
             const auto is_elsewhere = [&](const Node* node) {
               return !share_zone(*node, *failed);
             };
             return static_cast<std::size_t>(std::ranges::count_if(members_, is_elsewhere)) >=
                    needed;
           });
  }

  /// Lowers `tolerance` to what leaves `needed` of these nodes.
  void limit(Tolerance& tolerance, std::size_t needed) const {
    const std::size_t spare = size() - std::min(size(), needed);
    tolerance.nodes = std::min(tolerance.nodes, static_cast<std::uint32_t>(spare));
    tolerance.zone = tolerance.zone && survives_zone(needed);
  }

 private:
  std::vector<const Node*> members_;
};

std::size_t majority_of(std::span<const NodeId> voters) { return voters.size() / 2 + 1; }

class ServiceJudge {
 public:
  explicit ServiceJudge(std::span<const Node> nodes)
      : nodes_(nodes), has_three_zones_(has_three_zones(nodes)) {
    result_.zone = std::ranges::any_of(nodes, [](const Node& node) { return !node.zone.empty(); });
  }

  void add_cluster(std::span<const NodeId> voters) {
    voters_ = voters;
    add_majority(voters);
    want_voters(has_three_filled() ? 3 : 0);
    result_.has_sole_voter = voters.size() == 1 && has_three_filled();
    result_.needs_zone_of_voters = needs_one_zone(voters);
  }

  void add_group(const Quorum& group) {
    if (!std::ranges::equal(group.voters, voters_)) add_majority(group.voters);
    if (!group.outgoing.empty()) add_majority(group.outgoing);
    if (group.replicas != 0) {
      want_voters(group.replicas);
      result_.needs_zone_of_group |= needs_one_zone(group.voters);
    } else if (group.voters.size() == 1 && group.outgoing.size() <= 1) {
      result_.has_sole_voter |= has_three_filled();
    }
  }

  void add_listeners(const Quorum& group, const Listens& listens) {
    pool_.fill(nodes_, group.voters,
               [&](const Node& node) { return node.is_up && listens(node.id, group.group); });
    pool_.limit(result_, 1);
    if (group.voters.empty()) return;
    // Nobody knows the listeners of a node that is down.
    pool_.fill(nodes_, group.voters,
               [&](const Node& node) { return !node.is_up || listens(node.id, group.group); });
    const bool are_few = pool_.size() <= group.voters.size() - majority_of(group.voters);
    const bool share_one_zone =
        has_three_zones_ && group.voters.size() >= 3 && !pool_.survives_zone(1);
    result_.lacks_listeners |= are_few || (share_one_zone && !needs_one_zone(group.voters));
  }

  [[nodiscard]] const Tolerance& result() const { return result_; }

 private:
  void add_majority(std::span<const NodeId> voters) {
    pool_.fill(nodes_, voters, [](const Node& node) { return node.is_up; });
    pool_.limit(result_, majority_of(voters));
  }

  void want_voters(std::size_t count) {
    if (count <= voters_.size()) return;
    result_.voters_wanted = std::max(result_.voters_wanted, static_cast<std::uint32_t>(count));
  }

  /// Fewer than three voters need each of their nodes, which is another finding.
  [[nodiscard]] bool needs_one_zone(std::span<const NodeId> voters) {
    if (!has_three_zones_ || voters.size() < 3) return false;
    pool_.fill(nodes_, voters, [](const Node&) { return true; });
    return pool_.size() == voters.size() && !pool_.survives_zone(majority_of(voters));
  }

  [[nodiscard]] bool has_three_filled() const {
    return std::ranges::count_if(nodes_, &Node::is_fit) >= 3;
  }

  const std::span<const Node> nodes_;
  const bool has_three_zones_;
  std::span<const NodeId> voters_;
  Pool pool_;  // its memory serves all groups
  Tolerance result_;
};

}  // namespace

Tolerance tolerance_of(std::span<const Node> nodes, std::span<const NodeId> voters,
                       std::span<const Quorum> groups, const Listens& listens) {
  ServiceJudge judge(nodes);
  judge.add_cluster(voters);
  for (const Quorum& group : groups) {
    judge.add_group(group);
    if (listens) judge.add_listeners(group, listens);
  }
  return judge.result();
}

}  // namespace sluice::placement
