// The owner that a session gives its offsets group.
#include "engine/admin/groups.h"
#include "engine/session/offsets_log.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/session_process.h"

namespace sluice::sim {
namespace {

class OffsetsOwner : public PlacedCluster {
 protected:
  using Kind = GroupOwner::Kind;
  static constexpr GroupId kOffsets{2};

  void begin(bool with_features) {
    nodes_ = cluster_.found(3, /*strict=*/false, with_features);
    cluster_.stop_appends();
    cluster_.add_groups(1, /*replicas=*/0);
    cluster_.sleep(kSecond);
    client_.emplace(cluster_, 0).repeat([this](admin::Cluster& link) {
      if (!log_) log_.emplace(link, kOffsets);
      log_->step(/*follow=*/false);
    });
    cluster_.wait("the session runs", [this] { return log_.has_value(); });
  }
  void TearDown() override {
    if (client_ && !HasFailure()) client_->end();
    PlacedCluster::TearDown();
  }

  bool write() {
    const session::Record forget{.kind = session::Record::Kind::kForget, .name = "mail"};
    return client_->run<void>([&](admin::Cluster&) { return log_->written(forget); }).has_value();
  }
  Kind owner_after(Time pause) {
    cluster_.sleep(pause);
    const auto ask = [](admin::Cluster& link) { return admin::describe_group(link, kOffsets); };
    return client_->run<admin::GroupInfo>(ask).value().config.owner.kind;
  }

  std::optional<session::OffsetsLog> log_;
  std::optional<SessionProcess> client_;
};

TEST_F(OffsetsOwner, ComesWithTheFirstRecordAndNotWithARead) {
  begin(/*with_features=*/true);
  ASSERT_TRUE(client_->run<void>([&](admin::Cluster&) { return log_->synced(); }));
  EXPECT_EQ(owner_after(kSecond), Kind::kNone);
  ASSERT_TRUE(write());
  EXPECT_EQ(owner_after(kSecond), Kind::kOffsets);
}

TEST_F(OffsetsOwner, ASessionEndsWhileItsQuestionHasNoAnswer) {
  begin(/*with_features=*/false);
  ASSERT_TRUE(write());
  cluster_.cut({&node(1)}, {&node(2), &node(3)});
  cluster_.cut({&node(2)}, {&node(3)});
  cluster_.sleep(61 * kSecond);
}

TEST_F(OffsetsOwner, ReplacesNoOtherOne) {
  begin(/*with_features=*/true);
  cluster_.change_members(
      {.change = Change::kSetOwner, .group = kOffsets, .owner = {Kind::kBenchmark, "run"}});
  ASSERT_TRUE(write());
  EXPECT_EQ(owner_after(kSecond), Kind::kBenchmark);
}

TEST_F(OffsetsOwner, HoldsUpNoRecordBeforeTheUpgradeAndFollowsAfterIt) {
  begin(/*with_features=*/false);
  ASSERT_TRUE(write());
  EXPECT_EQ(owner_after(kSecond), Kind::kNone);
  cluster_.change_members({.change = Change::kUpgrade});
  EXPECT_EQ(owner_after(61 * kSecond), Kind::kOffsets);
}

}  // namespace
}  // namespace sluice::sim
