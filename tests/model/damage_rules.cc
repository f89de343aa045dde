#include "tests/model/damage_rules.h"

#include <algorithm>
#include <variant>

#include "tests/model/state_fold.h"

namespace sluice::raft::model {

namespace {

/// Any node will do, whatever its role and term. Equal entries stand for equal checksums.
bool has_source(const Node& self, Index index, std::span<const Node* const> nodes) {
  return std::ranges::any_of(nodes, [&](const Node* other) {
    return other->can_read(index) && *other->at(index) == *self.at(index);
  });
}

/// The highest index that the messages acknowledge.
Index acknowledged_in(std::span<const Message> sent) {
  Index highest;
  for (const Message& message : sent) {
    const auto* const reply = std::get_if<AppendReply>(&message.body);
    if (reply != nullptr && !reply->rejected) highest = std::max(highest, reply->match_index);
  }
  return highest;
}

/// A follower may acknowledge its log up to here. The hole is the model's, not Raft's.
Index acknowledgeable(const Node& node) {
  const Index held = std::min(node.raft().durable_index(), StateFold::verified_index(node.raft()));
  return node.damage().holds_back(held) ? node.damage().hole().prev() : held;
}

/// The hole has gone or moved on. Nothing else may happen for long, so the node acts at once.
const char* broken_after_hole(const Node& before, const Node& now, std::span<const Message> sent) {
  const Raft& raft = now.raft();
  if (raft.role() == Role::kLeader) {
    return StateFold::could_commit(raft) ? "does not commit when its hole is gone" : nullptr;
  }
  const bool may_answer = raft.leader() != kNoNode && raft.durable_hard_state().term == raft.term();
  const bool has_news = acknowledgeable(now) > acknowledgeable(before);
  if (may_answer && has_news && acknowledged_in(sent) < acknowledgeable(now)) {
    return "does not acknowledge when its hole is gone";
  }
  return nullptr;
}

}  // namespace

std::vector<DamageEvent> damage_events(const Node& self, std::span<const Node* const> nodes) {
  std::vector<DamageEvent> events;
  const Damage& damage = self.damage();
  const Raft& raft = self.raft();
  for (Index i = raft.log().first_index(); i <= raft.durable_index(); i = i.next()) {
    if (!damage.is_on_disk(i)) {
      events.push_back({Action::kDamage, i});
    } else if (!damage.is_known(i)) {
      events.push_back({Action::kFindAgain, i});
    } else if (has_source(self, i, nodes)) {
      events.push_back({Action::kRepair, i});
    }
  }
  events.push_back({Action::kReview, Index{}});
  // Each source may be down for too long, so a node can give up at any time.
  if (damage.hole() != Index{}) events.push_back({Action::kGiveUp, damage.hole()});
  return events;
}

const char* broken_damage_rule(const Node& before, const Node& now, std::span<const Message> sent) {
  if (now.damage().holds_back(acknowledged_in(sent))) return "acknowledges from a hole on";
  const Index hole_before = before.damage().hole();
  if (hole_before == Index{} || now.damage().holds_back(hole_before)) return nullptr;
  return broken_after_hole(before, now, sent);
}

}  // namespace sluice::raft::model
