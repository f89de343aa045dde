// engine/serving/subscriptions: what one shard shows to whom.
#include "engine/serving/subscriptions.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/access/guest.h"
#include "tests/serving/fixture.h"
#include "wire/follow.h"

namespace sluice::serving::subscriptions_test {
namespace {

class SubscriptionsTest : public ServingTest {
 protected:
  using Rows = std::map<std::uint32_t, LogRow>;

  void SetUp() override {
    node_.activate(kFeatures);
    node_.lead();
    for (const char* name : {"acme/a", "acme/b/c", "acme2/a", ""}) {
      node_.add({NodeId(1)});
      node_.lead();
      node_.group().config.naming = {name, 1};
    }
    add_client();
    state_.mark = {.revision = 1, .origin = 7, .mode = AccessMode::kSecure};
    guest_.proof.name = "anna";
  }
  void TearDown() override {
    subscriptions_.stop();
    while (!subscriptions_.gone()) node_.io().run_once();
    ServingTest::TearDown();
  }

  void grant(std::vector<Grant> grants) {
    state_.users = {{"anna", std::move(grants)}};
    ASSERT_TRUE(guest_.follow({state_}));
    clients_[0].session.guest = &guest_;
    subscriptions_.on_rights_changed();
  }

  void send(bool begins, const char* prefix, std::uint32_t wait_ms,
            const std::vector<wire::FollowPosition>& awaited = {}) {
    flatbuffers::FlatBufferBuilder out;
    out.Finish(wire::CreateClientFollowDirect(out, 1, 7, begins, false, prefix, nullptr, &awaited,
                                              nullptr, wait_ms));
    const auto bytes = std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize()));
    ASSERT_EQ(subscriptions_.on_frame(clients_[0].session, {kClientFollow, bytes, {}, 0}),
              Taken::kYes);
  }

  /// Returns the rows of the answers so far, and sets code_ if there was one.
  Rows answers() {
    while (!subscriptions_.gone()) node_.io().run_once();
    Rows rows;
    code_.reset();
    const std::vector<std::uint64_t> words = take_sent(clients_[0]);
    for (auto bytes = std::as_bytes(std::span(words)); !bytes.empty();) {
      const FrameView frame = parse_frame(bytes, bytes.size()).value();
      bytes = bytes.subspan(frame.size_bytes);
      const wire::ClientFollowReply& reply = *envelope_as<wire::ClientFollowReply>(frame).value();
      code_ = static_cast<Errc>(reply.code());
      const std::vector<LogRow> decoded = decode_rows(reply).value();
      for (const LogRow& row : decoded) EXPECT_TRUE(rows.emplace(row.group.value(), row).second);
    }
    return rows;
  }
  Rows begin(const char* prefix) {
    send(/*begins=*/true, prefix, 5000);
    return answers();
  }
  Rows poll() {
    send(/*begins=*/false, nullptr, 5000);
    return answers();
  }
  void change(std::uint32_t log) { subscriptions_.on_changed(*node_.groups().find(GroupId(log))); }

  access::AuditLog audit_{node_.directory() + "/audit.log", 1u << 20, NodeId(1)};
  access::Guest guest_{audit_, "127.0.0.1:1"};
  access::State state_;
  std::optional<Errc> code_;
};

TEST_F(SubscriptionsTest, APrefixEndsWithASlash) {
  EXPECT_TRUE(begin("acme").empty());
  EXPECT_EQ(code_, Errc::kInvalidRequest);
  EXPECT_TRUE(poll().empty());
  EXPECT_EQ(code_, Errc::kConflict);
  const Rows rows = begin("acme/");
  ASSERT_EQ(rows.size(), 2u);
  EXPECT_EQ(rows.at(2).name, "acme/b/c");
}

TEST_F(SubscriptionsTest, AnIdleOneIsSilentAndASlowOneGetsOneRowForEachLog) {
  EXPECT_EQ(begin("").size(), 3u);
  for (int i = 0; i < 1000; ++i) change(1);
  change(4);
  EXPECT_EQ(poll().size(), 1u);
  EXPECT_TRUE(poll().empty());
  subscriptions_.tick();
  EXPECT_TRUE(answers().empty());
  EXPECT_EQ(code_, std::nullopt);
}

TEST_F(SubscriptionsTest, AFeedShowsOnlyWhatItsUserMayRead) {
  grant({{Grant::kAppend, 1, 1}});
  EXPECT_TRUE(begin("acme/").empty());
  EXPECT_EQ(code_, Errc::kForbidden);
  grant({{Grant::kAppend, 1, 1}, {Grant::kRead, 2, 2}});
  Rows rows = begin("acme/");
  ASSERT_EQ(rows.size(), 1u);
  EXPECT_TRUE(rows.contains(2));
  change(1);
  change(2);
  grant({{Grant::kRead, 1, 1}});
  EXPECT_TRUE(answers().empty());
  rows = poll();
  ASSERT_EQ(rows.size(), 2u);
  EXPECT_EQ(rows.at(1).name, "acme/a");
  EXPECT_EQ(rows.at(2), (LogRow{.group = GroupId(2), .flags = LogRow::kGone}));
}

TEST_F(SubscriptionsTest, AWaitTellsNothingOfALogThatItsUserMayNotRead) {
  grant({{Grant::kRead, 1, 1}});
  send(/*begins=*/true, nullptr, 5000, {{2, 1, 0}, {2, 2, 0}});
  EXPECT_EQ(answers(), (Rows{{2, {.group = GroupId(2)}}}));
}

TEST_F(SubscriptionsTest, ARenamedLogLeaves) {
  EXPECT_EQ(begin("acme/").size(), 2u);
  change(1);
  EXPECT_EQ(poll().size(), 1u);
  node_.groups().find(GroupId(1))->config.naming = {"globex/a", 2};
  change(1);
  EXPECT_EQ(poll(), (Rows{{1, {.group = GroupId(1), .flags = LogRow::kGone}}}));
}

TEST_F(SubscriptionsTest, ItEndsWithItsConnection) {
  EXPECT_FALSE(begin("acme/").empty());
  subscriptions_.on_closing(clients_[0].session);
  change(1);
  EXPECT_TRUE(poll().empty());
  EXPECT_EQ(code_, Errc::kConflict);
}

}  // namespace
}  // namespace sluice::serving::subscriptions_test
