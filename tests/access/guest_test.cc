// One connection while the users change, and its lines in the audit log.
#include "engine/access/guest.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "engine/access/changes.h"
#include "engine/access/removals.h"

namespace sluice::access {
namespace {

using Words = std::vector<std::string>;

class GuestTest : public ::testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove(path_); }

  static Policy policy(AccessMode mode, bool has_anna) {
    State state = first_state({.revision = 1, .origin = 7, .mode = mode});
    if (has_anna) state.users.insert(state.users.begin(), {"anna", {{Grant::kAdmin}}});
    return {state};
  }

  /// The state after one more change of anna. A password is only its salt here.
  static State after(const State& now, AccessChangeKind kind, std::uint8_t password = 0) {
    Change change{.kind = kind, .token = 1, .user = {"anna"}};
    if (password != 0) change.user.verifier = {.iterations = kIterationsLeast, .salt = {password}};
    State next = apply(now, change, {.name = "operator"}).value();
    ++next.mark.revision;
    return decode_copy(encode(Copy{next})).value().current;
  }
  static State with_anna() {
    return after(policy(AccessMode::kSecure, false).state, AccessChangeKind::kAdd, 1);
  }
  static State with_another_anna(std::uint8_t password) {
    return after(after(with_anna(), AccessChangeKind::kRemove), AccessChangeKind::kAdd, password);
  }
  static State as_of_0_2_0(State state) {
    for (User& user : state.users) user.added = 0;
    return state;
  }
  static void log_in(Guest& guest, const State& state) {
    ASSERT_TRUE(guest.login.first("n,,n=anna,r=x", state, "y"));
    guest.on_password(state, guest.login.user());
  }

  Words outcomes() {
    EXPECT_EQ(audit_.flush(), "");
    const std::string key = R"("outcome":")";
    Words all;
    std::ifstream file(path_);
    for (std::string line; std::getline(file, line);) {
      const std::size_t at = line.find(key) + key.size();
      all.push_back(line.substr(at, line.find('"', at) - at));
    }
    return all;
  }

  const std::string path_ = "guest_test_" + std::to_string(::getpid());
  AuditLog audit_{path_, 1u << 20, NodeId(1)};
  Guest guest_{audit_, "127.0.0.1:1"};
};

TEST_F(GuestTest, ACertificateFromBeforeARemovalGetsNoRightsOfTheNextUser) {
  const Change removal{.kind = AccessChangeKind::kRemove, .token = 1, .user = {"anna"}};
  State state =
      after(apply(with_anna(), removal, {.name = "operator"}, 100).value(), AccessChangeKind::kAdd);
  const auto user_at = [&](std::optional<std::uint64_t> issued_s) {
    return rights_of(state, {false, "anna", issued_s}).value_or(Rights{"refused"}).user;
  };
  EXPECT_EQ((Words{user_at(99), user_at(100), user_at(101), user_at(std::nullopt)}),
            (Words{"refused", "refused", "anna", "anna"}));
  state.mark.mode = AccessMode::kBoth;
  EXPECT_EQ((Words{user_at(100), user_at(101)}), (Words{"anonymous", "anna"}));
}

TEST_F(GuestTest, AFullListOfRemovalsAdmitsNoOldCertificate) {
  State state = with_anna();
  note_removal(state, "anna", 5);
  for (std::size_t i = 0; i <= kRemovalsMax; ++i) note_removal(state, std::to_string(i), 10 + i);
  state = decode_copy(encode(Copy{state})).value().current;
  EXPECT_EQ(state.removals.size(), kRemovalsMax);
  const Change add{.kind = AccessChangeKind::kAdd, .token = 1, .user = {"0"}};
  state = apply(state, add, {.name = "operator"}).value();
  EXPECT_FALSE(rights_of(state, {false, "0", 10}));
  EXPECT_TRUE(rights_of(state, {false, "0", 20}));
  EXPECT_FALSE(rights_of(state, {false, "anna", 5}));
  EXPECT_TRUE(rights_of(state, {false, "anna", 6}));
  EXPECT_TRUE(rights_of(state, {false, "operator", 1}));
}

TEST_F(GuestTest, TheConnectionOfARemovedUserEndsAlsoInTheModeBoth) {
  guest_.proof.name = "anna";
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kOpen, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, true)));
  EXPECT_FALSE(guest_.follow(policy(AccessMode::kBoth, false)));
}

TEST_F(GuestTest, APasswordDoesNotCountForALaterUserOfItsName) {
  guest_.proof.name = "anna";
  guest_.by_password = true;
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kSecure, true)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kOpen, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, true)));
  EXPECT_EQ(guest_.rights().user, kAnonymous);
}

TEST_F(GuestTest, AUserWhoWasAddedAgainIsAnotherOneAlsoIfTheRemovalWasMissed) {
  log_in(guest_, with_anna());
  EXPECT_TRUE(guest_.follow({with_anna()}));
  EXPECT_FALSE(guest_.follow({with_another_anna(2)}));

  Guest by_certificate(audit_, "127.0.0.1:2");
  by_certificate.proof.name = "anna";
  EXPECT_TRUE(by_certificate.follow({with_anna()}));
  EXPECT_FALSE(by_certificate.follow({with_another_anna(0)}));
}

TEST_F(GuestTest, ALoginDoesNotCountForAUserWhoWasAddedBeforeTheHello) {
  log_in(guest_, with_anna());
  for (const bool is_replaced : {false, true}) {
    Guest on_another_shard(audit_, "127.0.0.1:1");
    on_another_shard.import_login(guest_.export_login());
    EXPECT_EQ(on_another_shard.proof.name, "anna");
    EXPECT_EQ(on_another_shard.follow({is_replaced ? with_another_anna(2) : with_anna()}),
              !is_replaced);
  }
  EXPECT_FALSE(guest_.follow({with_another_anna(2)}));
}

TEST_F(GuestTest, NewPasswordsLeaveAConnectionOpenAlsoIfOneWasMissed) {
  constexpr auto kPassword = AccessChangeKind::kPassword;
  log_in(guest_, with_anna());
  EXPECT_TRUE(guest_.follow({after(after(with_anna(), kPassword, 2), kPassword, 3)}));
}

TEST_F(GuestTest, AmongUsersThatVersion020WroteAMissedChangeOfThePasswordEndsAConnection) {
  using enum AccessChangeKind;
  log_in(guest_, with_anna());
  State state = as_of_0_2_0(after(after(with_anna(), kLimits), kLimits));
  EXPECT_TRUE(guest_.follow({state}));
  state = after(state, kPassword, 2);
  EXPECT_TRUE(guest_.follow({state}));
  EXPECT_FALSE(guest_.follow({as_of_0_2_0(after(after(state, kRemove), kAdd, 3))}));
}

TEST_F(GuestTest, EachOfManyPipelinedChangesGetsItsOutcome) {
  constexpr std::uint64_t kCount = 600;
  for (std::uint64_t id = 1; id <= kCount; ++id) guest_.begin({Act::kTrim, id, GroupId(1)});
  for (std::uint64_t id = 1; id <= kCount; ++id) guest_.on_answer(id, Errc::kOk);
  EXPECT_EQ(outcomes(), Words(kCount, "ok"));
}

TEST_F(GuestTest, OnlyChangesWithALineMakeTheNextOneWait) {
  guest_.proof.name = "anna";
  ASSERT_TRUE(guest_.follow(policy(AccessMode::kSecure, true)));
  const Request transfer{Act::kTransfer, 5, GroupId(1)};
  for (const Errc answer : {Errc::kNotLeader, Errc::kInvalidRequest}) {
    for (int i = 0; i < 5000; ++i) {
      guest_.begin(transfer);
      guest_.on_answer(5, answer);
    }
    EXPECT_EQ(guest_.may_begin(transfer), answer == Errc::kNotLeader);
  }
  EXPECT_TRUE(guest_.may_begin({Act::kRead, 6, GroupId(1)}));
}

TEST_F(GuestTest, AnActNeverGetsTheAnswerOfAnotherWithItsId) {
  guest_.begin({Act::kTransfer, 5, GroupId(1)});
  guest_.begin({Act::kTransfer, 5, GroupId(1)});
  guest_.begin({Act::kDelete, 5, GroupId(1)});
  guest_.on_answer(5, Errc::kNotLeader);
  guest_.on_answer(5, Errc::kTimeout);
  guest_.on_answer(5, Errc::kOk);
  guest_.begin({Act::kDelete, 5, GroupId(2)});
  guest_.on_answer(5, Errc::kOk);
  EXPECT_EQ(outcomes(), (Words{"unknown", "unknown", "unknown", "ok"}));
}

}  // namespace
}  // namespace sluice::access
