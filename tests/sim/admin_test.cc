// The operations of engine/admin on a simulated cluster.
#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/admin/survey.h"
#include "engine/client/statuses.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/placed_cluster.h"

namespace sluice::sim {
namespace {

class AdminTest : public PlacedCluster {
 protected:
  /// Runs `steps` in a process of its own, which knows only the address of node `first`.
  void run_as_operator(const std::function<void(admin::Cluster&)>& steps, std::size_t first = 1) {
    Process& process = cluster_.add_command_process();
    process.spawn([&](SimIo& io) {
      const client::Options client{.nodes = {node(first).config().listen},
                                   .batch_bytes_max = cluster_.config().batch_bytes_max};
      steps(*admin::Cluster::open({.client = client, .timeout_ms = 20'000, .io = &io}).value());
    });
    cluster_.check(cluster_.happens(600 * kSecond, [&] { return process.ended(); }),
                   "the operator does not end");
  }
};

TEST_F(AdminTest, AGroupKeepsItsPropertiesThroughAMoveUntilItIsDeleted) {
  start(5);
  const GroupConfig config{{GroupOwner::Kind::kListener, "kafka", "orders", 7},
                           {.bytes = 1u << 30},
                           {.consumer_bytes_max = 4096},
                           "renamed",
                           3};
  GroupId group;
  run_as_operator([&](admin::Cluster& at) {
    group = at.run(admin::open_group(at, "log", 3)).value();
    EXPECT_EQ(at.run(admin::open_group(at, "log")).value(), group);
    EXPECT_TRUE(at.run(admin::set_owner(at, group, config.owner)));
    EXPECT_EQ(at.run(admin::set_retention(at, group, config.retention)).error().code,
              Errc::kForbidden);
    at.client().act_as(group, client::Sender::kOwner);
    EXPECT_TRUE(at.run(admin::set_retention(at, group, config.retention)));
    EXPECT_TRUE(at.run(admin::set_options(at, group, {.consumer_bytes_max = 4096})));
    EXPECT_TRUE(at.run(admin::set_fsync(at, group, true)));
    EXPECT_TRUE(at.run(admin::place_group(at, group, {.nodes = ids({3, 4, 5}), .pinned = true})));
  });
  wait_for_voters(group, ids({3, 4, 5}));
  run_as_operator([&](admin::Cluster& at) {
    EXPECT_TRUE(at.run(admin::set_name(at, group, "renamed")));
    EXPECT_EQ(at.run(admin::find_group(at, "log")).error().code, Errc::kUnknownGroup);
    const auto infos =
        at.run(admin::describe_groups(at, {GroupId(1), group, GroupId(group.value() + 1)}));
    EXPECT_EQ(infos.at(0).value().config, GroupConfig{});
    EXPECT_EQ(infos.at(1).value().config, config);
    EXPECT_EQ(infos.at(1).value().name, "renamed");
    EXPECT_EQ(infos.at(2).error().code, Errc::kUnknownGroup);
    EXPECT_FALSE(at.run(admin::is_missing(at, group)));
    at.client().act_as(group, client::Sender::kOwner);
    EXPECT_TRUE(at.run(admin::delete_group(at, group)));
    (void)at.run(at.sleep(2000));
    EXPECT_TRUE(at.run(admin::is_missing(at, group)));
    EXPECT_EQ(at.run(admin::list_groups(at)).value().size(), 3u);  // with the directory
  });
}

TEST_F(AdminTest, ConcurrentCallersShareOneGroupAndLoseNoOption) {
  start(3);
  run_as_operator([&](admin::Cluster& at) {
    auto first = admin::find_default_offsets(at, true);
    const GroupId offsets = at.run(admin::find_default_offsets(at, true)).value().value();
    EXPECT_EQ(at.run(std::move(first)).value(), offsets);
    EXPECT_EQ(at.run(admin::describe_group(at, offsets)).value().config.owner.kind,
              GroupOwner::Kind::kOffsets);

    const GroupId group = at.run(admin::create_groups(at, {.count = 2, .token = 5})).value();
    EXPECT_EQ(at.run(admin::create_groups(at, {.count = 2, .token = 5})).value(), group);
    auto other = admin::set_options(at, group, {.writer_only = true});
    EXPECT_TRUE(at.run(admin::set_options(at, group, {.consumer_bytes_max = 9 << 10})));
    EXPECT_TRUE(at.run(std::move(other)));
    EXPECT_EQ(at.run(admin::options_of(at, group)).value(), (GroupOptions{true, 9 << 10}));
  });
}

TEST_F(AdminTest, ADeadVoterIsReplacedAndTheSettingsNameItAsLateUntilThen) {
  start(3);
  nodes_.push_back(&cluster_.join());
  cluster_.cut({&node(1)}, {&node(2), &node(3), &node(4)});
  run_as_operator(
      [&](admin::Cluster& at) {
        const ClusterSettings settings{{ClusterSetting::kCommitWaitUs, 50}};
        const auto changed = at.run(admin::change_settings(at, {.settings = settings})).value();
        EXPECT_EQ(changed.members.settings, settings);
        EXPECT_EQ(changed.late, ids({1}));
        EXPECT_TRUE(at.run(admin::set_zone(at, NodeId(4), "b")));
        EXPECT_TRUE(at.run(admin::change_members(
            at, {.change = Change::kReplace, .node = NodeId(1), .by = NodeId(4)})));
        EXPECT_EQ(at.run(admin::promote(at, NodeId(1))).error().code, Errc::kInvalidRequest);
        EXPECT_EQ(
            at.run(admin::transfer_leader(at, {.group = GroupId(1), .to = NodeId(4)})).value(),
            NodeId(4));
      },
      2);
  check_log(GroupId(1));
}

TEST_F(AdminTest, ABriefSurveyHasExactTotalsAndTheTroubledGroups) {
  constexpr std::uint32_t kCount = 2400;  // more than a shard reviews at once
  start(3);
  GroupId last;
  const auto expect_exact_totals = [](admin::Cluster& at) {
    (void)at.run(at.sleep(5000));
    const admin::Survey all = at.run(admin::survey(at));
    const admin::Survey brief = at.run(admin::brief_survey(at));
    ASSERT_TRUE(brief.is_selected());
    for (std::size_t i = 0; i < all.nodes.size(); ++i) {
      const std::vector<client::GroupState>& rows = all.nodes[i].groups;
      const client::GroupTotals totals = brief.nodes[i].totals.value();
      EXPECT_EQ(totals.groups, std::ranges::count(rows, false, &client::GroupState::deleted));
      EXPECT_EQ(totals.troubled, 0u);
      EXPECT_LT(brief.nodes[i].groups.size(), 50u);
    }
  };
  run_as_operator([&](admin::Cluster& at) {
    const GroupId first = at.run(admin::create_groups(at, {.count = kCount})).value();
    last = GroupId(first.value() + kCount - 1);
    expect_exact_totals(at);
    EXPECT_TRUE(at.run(admin::delete_group(at, first)));
    EXPECT_TRUE(at.run(admin::set_options(at, last, {.writer_only = true})));
    expect_exact_totals(at);
  });
  cluster_.stop_appends();
  run_as_operator([&](admin::Cluster& at) {
    const auto bytes = [&] { return at.run(admin::brief_survey(at)).nodes[0].totals->bytes; };
    (void)at.run(at.sleep(2000));
    const std::uint64_t before = bytes();
    EXPECT_EQ(bytes(), before) << "a review changes nothing";
    EXPECT_TRUE(at.run(admin::set_options(at, last, {.consumer_bytes_max = 4096})));
    (void)at.run(at.sleep(2000));
    EXPECT_GT(bytes(), before);
    EXPECT_TRUE(at.run(admin::transfer_leader(at, {.group = last, .to = NodeId(1)})));
  });
  cluster_.cut({&node(3)}, {&node(1), &node(2)});
  run_as_operator([&](admin::Cluster& at) {
    EXPECT_TRUE(at.run(admin::set_options(at, last, {.writer_only = false})));
    (void)at.run(at.sleep(10'000));
    const client::NodeStatus own =
        at.run(at.status(NodeId(1), 0, client::GroupSelection::named({last})));
    EXPECT_TRUE(own.groups.at(0).troubled);
    EXPECT_GT(at.run(admin::brief_survey(at)).nodes[0].totals->troubled, 0u);
  });
}

TEST_F(AdminTest, AListOfSeveralPagesHasEachGroupOnce) {
  constexpr std::uint32_t kCount = 600;  // a page names at most 256 rules of retention
  start(3);
  run_as_operator([&](admin::Cluster& at) {
    const std::uint32_t first = at.run(admin::create_groups(at, {.count = kCount})).value().value();
    const auto rule_of = [](std::size_t id) { return Retention{.bytes = (id + 1) << 20}; };
    const auto set = [&](std::size_t i) {
      return admin::set_retention(at, GroupId(first + static_cast<std::uint32_t>(i)),
                                  rule_of(first + i));
    };
    for (const auto& outcome : at.run(admin::when_each(kCount, 32, set))) EXPECT_TRUE(outcome);
    (void)at.run(at.sleep(2000));
    const client::NodeStatus all = at.run(at.status(NodeId(1)));
    ASSERT_EQ(all.groups.size(), first + kCount);
    for (std::uint32_t id = first; id < first + kCount; ++id)
      ASSERT_EQ(all.groups[id].retention.bytes, rule_of(id).bytes);
    const client::NodeStatus part =
        at.run(at.status(NodeId(1), 0, client::GroupSelection::range(GroupId(5), GroupId(590))));
    EXPECT_EQ(part.groups.size(), 585u);
    EXPECT_EQ(part.later_group, GroupId(590));
    EXPECT_FALSE(client::knows_as_deleted(part, GroupId(4)));
  });
}

TEST_F(AdminTest, TheNodeWithTheLeastRoomLimitsTheGroups) {
  cluster_.config().groups_max = 100;
  start(3);
  cluster_.config().groups_max = 10;
  nodes_.push_back(&cluster_.join());
  run_as_operator([&](admin::Cluster& at) {
    (void)at.run(at.sleep(2000));
    const GroupId first = at.run(admin::create_groups(at, {.count = 8})).value();
    const client::Error refusal = at.run(admin::create_groups(at, {.count = 1})).error();
    EXPECT_NE(refusal.message.find("node 4 has room for 10"), std::string::npos) << refusal.message;
    EXPECT_TRUE(at.run(admin::delete_group(at, first)));
    EXPECT_TRUE(at.run(admin::create_groups(at, {.count = 1})));
  });
}

}  // namespace
}  // namespace sluice::sim
