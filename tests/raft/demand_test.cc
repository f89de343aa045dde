// Groups that demand the disk, on nodes that acknowledge other groups from memory.
#include "tests/raft/test_node.h"

namespace sluice::raft::demand_test {
namespace {

const Configuration kPlain{.voters = {NodeId(1), NodeId(2), NodeId(3)}};
const Configuration kDemanding{.voters = kPlain.voters, .demand = {.by_operator = true}};

/// Node 2 leads in `term`, and sends one entry at `index`.
void receive(Raft& raft, std::uint64_t term, std::uint64_t index,
             const Configuration* configuration = nullptr) {
  const BatchInfo batch{Term(term), Index(index), 1, kBytes, configuration};
  const AppendRequest request{.term = Term(term),
                              .prev_index = Index(index - 1),
                              .prev_term = raft.log().known_term(Index(index - 1))};
  ASSERT_TRUE(raft.step(node(2), request, std::span(&batch, 1)).accepted);
  hard_state_durable(raft);
}

bool takes_from_memory(Raft& raft) {
  const bool is_taken = raft.on_written(raft.log().last_index(), raft.log().last_term());
  EXPECT_EQ(is_taken, raft.durable_index() == raft.log().last_index());
  return is_taken;
}

TEST(RaftDemand, ItHoldsFromItsEntryUntilItsEndIsOnTheDisk) {
  Raft raft = make_follower(3, 1);
  receive(raft, 1, 1);
  EXPECT_TRUE(takes_from_memory(raft));
  receive(raft, 1, 2, &kDemanding);
  EXPECT_FALSE(takes_from_memory(raft));
  log_durable(raft);
  receive(raft, 1, 3);
  EXPECT_FALSE(takes_from_memory(raft));
  receive(raft, 1, 4, &kPlain);
  receive(raft, 1, 5);
  EXPECT_FALSE(takes_from_memory(raft));
  raft.on_durable(Index(3), Term(1));
  EXPECT_FALSE(takes_from_memory(raft));
  raft.on_durable(Index(4), Term(1));
  EXPECT_TRUE(takes_from_memory(raft));
}

TEST(RaftDemand, TheEntryThatReplacesItWaitsForTheDisk) {
  Raft raft = make_follower(3, 1, {1});
  receive(raft, 1, 2, &kDemanding);
  log_durable(raft);
  receive(raft, 2, 2);
  EXPECT_FALSE(takes_from_memory(raft));
  log_durable(raft);
  receive(raft, 2, 3);
  EXPECT_TRUE(takes_from_memory(raft));
}

TEST(RaftDemand, TheStartOfALogWaitsForTheDisk) {
  Raft raft = make_follower(3, 1, {1});
  ASSERT_TRUE(raft.step(node(2), LogStart{Term(1), Index(9), Term(1), &kPlain}));
  EXPECT_FALSE(takes_from_memory(raft));
  log_durable(raft);
  receive(raft, 1, 10);
  EXPECT_TRUE(takes_from_memory(raft));
}

TEST(RaftDemand, OnlyALogThatEndsWithOneIsTrustedAfterAPowerFailure) {
  Options options = options_for(3);
  options.lost_power = true;
  const auto eligibility = [&] {
    return Raft(options, {Term(1), kNoNode}, log_of({1, 1, 1})).eligibility();
  };
  EXPECT_EQ(eligibility(), Eligibility::kUnproven);
  options.configurations = {{Index(2), kDemanding}};
  EXPECT_EQ(eligibility(), Eligibility::kEligible);
  options.unproven = true;
  EXPECT_EQ(eligibility(), Eligibility::kUnproven) << "it does not protect against damage";
  options.unproven = false;
  options.configurations.push_back({Index(3), kPlain});
  EXPECT_EQ(eligibility(), Eligibility::kUnproven);
}

TEST(RaftDemand, ItOutlastsAChangeOfTheVoters) {
  Raft raft(options_for(1), {}, LogView());
  make_leader(raft, 1);
  EXPECT_EQ(raft.change_demand(kDemanding.demand, 0).error(), Errc::kOverloaded);
  log_durable(raft);
  ASSERT_TRUE(raft.change_demand(kDemanding.demand, /*revision=*/3));
  static_cast<void>(raft.propose_configuration(kBytes));
  log_durable(raft);
  EXPECT_EQ(raft.change_demand({}, /*revision=*/2).error(), Errc::kInvalidRequest);

  ASSERT_TRUE(raft.change_members({node(1), node(2)}, {}, 3));
  const Proposal joint = raft.propose_configuration(kBytes);
  log_durable(raft);
  raft.on_link_up(node(2));
  raft.on_append_sent(node(2), joint.first_index, 0);
  raft.step(node(2), AppendReply{.term = raft.term(), .match_index = joint.first_index});
  ASSERT_NE(raft.configuration_due(), nullptr);
  EXPECT_EQ(raft.configuration_due()->demand, kDemanding.demand);
}

}  // namespace
}  // namespace sluice::raft::demand_test
