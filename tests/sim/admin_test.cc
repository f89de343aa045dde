// The operations of engine/admin on a simulated cluster.
#include "engine/admin/groups.h"
#include "engine/admin/members.h"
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
  cluster_.config().batch_bytes_max = 64u << 10;  // for names
  start(5);
  const GroupConfig config{{GroupOwner::Kind::kListener, "kafka", "orders", 7},
                           {.bytes = 1u << 30},
                           {.consumer_bytes_max = 4096}};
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
    EXPECT_EQ(at.run(admin::list_groups(at)).value().size(), 2u);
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

}  // namespace
}  // namespace sluice::sim
