#include "tests/model/local_steps.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "engine/raft/invariants.h"
#include "tests/model/damage_rules.h"

namespace sluice::raft::model {

namespace {

constexpr std::uint32_t kNothing = NumberTable::kNone - 1;
constexpr std::uint32_t kArgumentBits = 22;

bool same_log(const Node& a, const Node& b) {
  if (a.raft().log().first_index() != b.raft().log().first_index()) return false;
  if (a.raft().log().last_index() != b.raft().log().last_index()) return false;
  for (Index i = a.raft().log().first_index(); a.at(i) != nullptr; i = i.next()) {
    if (*a.at(i) != *b.at(i)) return false;
  }
  return true;
}

}  // namespace

const LocalStep* LocalSteps::step(std::uint32_t node, Action action, std::uint32_t argument,
                                  NodeSet reached) {
  SLUICE_CHECK(argument < 1u << kArgumentBits);
  const std::uint64_t what = static_cast<std::uint64_t>(action) << kNodesMax | reached;
  const std::uint64_t key = (std::uint64_t{node} + 1) << 32 | what << kArgumentBits | argument;
  std::uint32_t known = known_.find(key);
  if (known == NumberTable::kNone) {
    Node next = nodes_[node];
    std::vector<Message> sent;
    const Message* const message = action == Action::kReceive ? &messages_[argument] : nullptr;
    known = kNothing;
    if (next.act(*world_, action, argument, message, reached, sent)) {
      const LocalStep step = record(node, std::move(next), action, message, sent);
      if (step.node != node || step.message_count > 0 || step.broken != nullptr) {
        known = static_cast<std::uint32_t>(steps_.size());
        steps_.push_back(step);
      }
    }
    known_.insert(key, known);
  }
  return known == kNothing ? nullptr : &steps_[known];
}

LocalStep LocalSteps::record(std::uint32_t node, Node next, Action action, const Message* message,
                             const std::vector<Message>& sent) {
  const Node& before = nodes_[node];
  LocalStep step;
  step.broken = next.broken();
  for (const Message& said : sent) {
    if (said.to == kNoNode) step.broken = "speaks to nobody";
    const auto* const reply = std::get_if<AppendReply>(&said.body);
    if (reply != nullptr && reply->match_index > next.disk_last_index() && !world_->weak_fsync) {
      step.broken = "acknowledges what is not on its disk";
    }
  }
  if (step.broken != nullptr) {
    step.node = node;
    return step;
  }
  step.first_message = static_cast<std::uint32_t>(sent_.size());
  step.message_count = static_cast<std::uint32_t>(sent.size());
  for (const Message& said : sent) sent_.push_back(messages_.number_of(said));
  step.broken = broken_damage_rule(before, next, sent);
  Invariants invariants;
  if (!restarts(action)) static_cast<void>(invariants.check(before.raft()));
  if (const char* const broken = invariants.check(next.raft())) step.broken = broken;

  const Raft& then = before.raft();
  const Raft& now = next.raft();
  const bool began = std::ranges::any_of(sent, [](const Message& said) {
    const auto* const request = std::get_if<VoteRequest>(&said.body);
    return request != nullptr && request->transfer;
  });
  if (message != nullptr && message->asks_to_campaign() && began &&
      message->term() != then.term()) {
    step.broken = "campaigns because a leader of the past asked for it";
  }
  step.log_changed = !same_log(before, next);
  step.elected = now.role() == Role::kLeader && then.role() != Role::kLeader;
  step.to_note = step.elected || then.commit_index() != now.commit_index() ||
                 then.reads_answered() != now.reads_answered() ||
                 before.question() != next.question();
  step.node = nodes_.number_of(std::move(next));
  return step;
}

}  // namespace sluice::raft::model
