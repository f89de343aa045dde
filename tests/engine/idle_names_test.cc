// Which names are idle, and that a name is not forgotten while a consumer joins it.
#include "engine/session/idle_names.h"

#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "engine/session/forgetter.h"
#include "tests/engine/sessions.h"

namespace sluice::session {
namespace {

class IdleNamesTest : public testing::Test {
 protected:
  using Names = std::vector<std::string>;
  static constexpr std::uint64_t kSecondNs = 1'000'000'000;

  void join(const std::string& name, bool alone, std::uint64_t age_ms, MemberId member = 1) {
    apply({.kind = Record::Kind::kJoin,
           .name = name,
           .member = member,
           .logs = {GroupId(static_cast<std::uint32_t>(member))},
           .alone = alone,
           .lease_ms = 20'000,
           .process = "host:1",
           .forget_after_ms = age_ms});
  }
  void leave(const std::string& name) {
    apply({.kind = Record::Kind::kLeave, .name = name, .member = 1});
  }
  void apply(const Record& record, std::uint64_t second = 100) {
    ASSERT_EQ(ledger_.apply(record, index_ = index_.next(), second * kSecondNs), Errc::kOk);
  }

  Ledger ledger_;
  Index index_;
};

TEST_F(IdleNamesTest, ANameWithoutMembersGoesAtItsOwnAgeOrAtTheGivenOne) {
  join("aged", true, 10'000);
  leave("aged");
  join("kept", true, 0);
  leave("kept");
  const std::string checkpoint = ledger_.encode();
  ASSERT_TRUE(Ledger::decode(std::as_bytes(std::span(checkpoint))) == ledger_);
  EXPECT_EQ(IdleNames().choose(ledger_, 50 * kSecondNs), Names{});
  EXPECT_EQ(IdleNames().choose(ledger_, 110 * kSecondNs), Names{});
  EXPECT_EQ(IdleNames().choose(ledger_, 111 * kSecondNs), Names{"aged"});
  EXPECT_EQ(IdleNames(5000).choose(ledger_, 106 * kSecondNs), (Names{"aged", "kept"}));
}

TEST_F(IdleNamesTest, AMemberCountsAsDeadOnlyIfItOwesHeartbeatsAtTwoLooks) {
  join("alone", true, 0);
  join("alone with an age", true, 10'000);
  join("back", false, 0);
  join("mixed", true, 0);
  join("mixed", true, 10'000, 2);
  join("shared", false, 0);
  IdleNames idle(1000);
  EXPECT_EQ(idle.choose(ledger_, 109 * kSecondNs), Names{});
  EXPECT_FALSE(idle.waits());
  EXPECT_EQ(idle.choose(ledger_, 200 * kSecondNs), Names{});
  EXPECT_TRUE(idle.waits());
  apply({.kind = Record::Kind::kBeat, .name = "back", .member = 1}, 201);
  EXPECT_EQ(idle.choose(ledger_, 204 * kSecondNs), (Names{"alone with an age", "shared"}));
}

using NameExpiryTest = client::SessionFixture;

TEST_F(NameExpiryTest, AConsumerThatJoinsAfterTheChoiceIsNotHit) {
  const client::Session session = open();
  for (const char* name : {"idle", "wakes"}) {
    (void)value_of(session.consumer(kLog, {.name = name}).logs());
  }
  const std::string address = "127.0.0.1:" + std::to_string(nodes_->node(0)->port());
  const auto cluster =
      Cluster::open(
          {.client = {.nodes = {address}}, .timeout_ms = 60'000, .data_path = &data_path()})
          .value();
  OffsetsLog log(*cluster, kOffsets);
  Forgetter forgetter(*cluster, log);
  std::optional<client::Consumer> late;
  const auto choose = [&](const Ledger& ledger, std::uint64_t) {
    Forgetter::Names names;
    for (const auto& [name, team] : ledger.teams()) {
      if (team.members.empty()) names.push_back(name);
    }
    if (!late) (void)value_of(late.emplace(session.consumer(kLog, {.name = "wakes"})).logs());
    return names;
  };
  value_of(session.forget("nobody"));  // after both have left
  const auto forgotten = forgetter.forget(choose);
  const auto step = [&] {
    log.step(/*follow=*/true);
    return false;
  };
  EXPECT_TRUE(cluster->run_unless(forgotten, step));
  for (cluster->close(); !cluster->closed();) cluster->turn();
  EXPECT_EQ(forgotten.result().value(), Forgetter::Names{"idle"});
  EXPECT_EQ(value_of(session.names()), client::Texts{"wakes"});
  EXPECT_EQ(value_of(late->logs()).size(), 1u);
}

TEST_F(NameExpiryTest, ASessionForgetsAnAgedNameButNotOneThatRuns) {
  const client::Session session = open();
  const client::Consumer quiet = session.consumer(kLog, {.name = "quiet", .forget_after_ms = 1000});
  (void)value_of(quiet.logs());
  (void)value_of(session.consumer(kLog, {.name = "once", .forget_after_ms = 1000}).logs());
  while (value_of(session.names()).size() > 1) {
    // A new session looks at once.
    (void)value_of(open().consumer(kLog, {.name = "visitor"}).logs());
    value_of(session.forget("visitor"));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  EXPECT_EQ(value_of(session.names()), client::Texts{"quiet"});
  EXPECT_EQ(value_of(quiet.logs()).size(), 1u);
}

}  // namespace
}  // namespace sluice::session
