// Rights by name: who has them, how they change, and their bytes.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "engine/access/access_file.h"
#include "engine/access/changes.h"
#include "engine/access/needs.h"
#include "engine/tls/scram.h"
#include "wire/access_export.h"
#include "wire/access_generated.h"

namespace sluice::access {
namespace {

constexpr NameKind kTopic = NameKind::kTopic, kConsumerGroup = NameKind::kConsumerGroup;

NameGrant on(std::string text, std::uint32_t rights = Grant::kRead, NameKind kind = kTopic) {
  const bool is_prefix = text.ends_with('*');
  if (is_prefix) text.pop_back();
  return {rights, kind, text, is_prefix};
}

Change change_of(AccessChangeKind kind, std::vector<NameGrant> grants, std::string user = "app") {
  return {.kind = kind,
          .token = 1,
          .user = {.name = std::move(user), .name_grants = std::move(grants)}};
}

class NamesTest : public ::testing::Test {
 protected:
  void begin(AccessMode mode = AccessMode::kSecure) {
    state_ = first_state({.revision = 1, .origin = 7, .mode = mode});
    ASSERT_EQ(make(change_of(AccessChangeKind::kAdd, {})), "");
  }
  /// Returns the refusal. The change and the state pass through their bytes.
  std::string make(const Change& change) {
    const auto next =
        access::apply(state_, decode_change(encode(change)).value(), {.name = "operator"});
    if (!next) return next.error();
    state_ = decode_file(encode_file({*next})).value().current;
    EXPECT_EQ(state_, *next);
    return {};
  }
  std::string grant(std::vector<NameGrant> grants, std::string user = "app") {
    return make(change_of(AccessChangeKind::kGrant, std::move(grants), std::move(user)));
  }
  std::string revoke(std::vector<NameGrant> grants) {
    return make(change_of(AccessChangeKind::kRevoke, std::move(grants)));
  }
  [[nodiscard]] Rights rights(std::string user = "app") const {
    return rights_of(state_, {.name = std::move(user)}).value();
  }
  [[nodiscard]] bool reads(std::string_view name) const {
    return rights().on_name(kTopic, name, Grant::kRead);
  }

  State state_;
};

TEST_F(NamesTest, ANameIsNoPrefixAndAKindIsNoOther) {
  begin();
  EXPECT_EQ(grant({on("billing-*", Grant::kAdmin), on("orders"),
                   on("billing", Grant::kRead, kConsumerGroup)}),
            "");
  for (const char* name : {"billing-", "billing-store", "orders"}) EXPECT_TRUE(reads(name)) << name;
  for (const char* name : {"billing", "billing2-store", "order", "orders2", "Orders", ""})
    EXPECT_FALSE(reads(name)) << name;
  EXPECT_FALSE(rights().on_name(kTopic, "orders", Grant::kAppend));
  EXPECT_FALSE(rights().on_name(kConsumerGroup, "billing-store", Grant::kAnyRight));
  EXPECT_TRUE(rights().on_some_name(kTopic, Grant::kTrim));
  EXPECT_FALSE(rights().on_some_name(kConsumerGroup, Grant::kAppend));
  EXPECT_FALSE(rights().on_some_name(NameKind::kTransactionalId, Grant::kAnyRight));
}

TEST_F(NamesTest, TheyAllowNothingAtTheNodesOwnPort) {
  begin();
  EXPECT_EQ(grant({on("*", Grant::kAnyRight), on("*", Grant::kAnyRight, kConsumerGroup)}), "");
  for (const Need& need : kNeeds) {
    EXPECT_EQ(allows(rights(), need.act), need.act == Act::kListMembers) << need.name;
    EXPECT_EQ(allows(rights(), need.act, GroupId(1)), need.act == Act::kListMembers) << need.name;
  }
}

TEST_F(NamesTest, ARevocationTakesAllThatItCoversOrIsRefused) {
  begin();
  EXPECT_EQ(grant({on("a*"), on("ab*"), on("abc"), on("b", Grant::kAdmin)}), "");
  EXPECT_EQ(revoke({on("abc")}),
            "app keeps this right by 'read on topic a*': revoke that, and grant what should stay");
  EXPECT_NE(revoke({on("ab*")}), "");
  EXPECT_NE(revoke({on("*")}), "");  // admin includes it
  EXPECT_EQ(revoke({on("a*")}), "");
  EXPECT_EQ(rights().name_grants, std::vector{on("b", Grant::kAdmin)});
}

TEST_F(NamesTest, AnonymousLendsItsNamesAndIsNoAdminOfOne) {
  begin(AccessMode::kBoth);
  EXPECT_NE(grant({on("tmp-*", Grant::kAdmin)}, "anonymous"), "");
  EXPECT_EQ(grant({on("public-*")}, "anonymous"), "");
  EXPECT_EQ(grant({on("own")}), "");
  EXPECT_TRUE(reads("public-news") && reads("own"));
  EXPECT_EQ(rights("").name_grants, std::vector{on("public-*")});
  EXPECT_EQ(make({.kind = AccessChangeKind::kMode, .token = 1, .mode = AccessMode::kSecure}), "");
  EXPECT_FALSE(reads("public-news"));
}

/// The model has the rights of each name of up to four letters.
TEST_F(NamesTest, SeededChangesAgreeWithATableOfAllNames) {
  std::vector<std::string> names{""};
  for (std::size_t i = 0; names[i].size() < 4; ++i) {
    for (const char letter : {'a', 'b', '\xff'}) names.push_back(names[i] + letter);
  }
  std::size_t revoked = 0, refused = 0;
  for (unsigned seed = 1; seed <= 20; ++seed) {
    std::mt19937 random(seed);
    std::map<std::pair<NameKind, std::string>, std::uint32_t> model;
    begin();
    for (int step = 0; step < 40; ++step) {
      const std::string& text = names[random() % 40];
      const NameGrant one = on(text + (text.empty() || random() % 2 == 0 ? "*" : ""),
                               1u << random() % 3, random() % 2 == 0 ? kTopic : kConsumerGroup);
      const bool takes = random() % 3 == 0;
      const bool is_made = (takes ? revoke({one}) : grant({one})).empty();
      ASSERT_TRUE(is_made || (takes && (model[{one.kind, one.name}] & one.rights) != 0)) << seed;
      if (takes) ++(is_made ? revoked : refused);
      const Rights now = rights();
      for (const std::string& name : names) {
        if (is_made && (one.is_prefix ? name.starts_with(one.name) : name == one.name)) {
          std::uint32_t& bits = model[{one.kind, name}];
          bits = takes ? bits & ~one.rights : bits | one.rights;
        }
        for (const NameKind kind : {kTopic, kConsumerGroup}) {
          const std::uint32_t bits = model[{kind, name}];
          ASSERT_EQ(now.on_name(kind, name, one.rights), (bits & one.rights) != 0) << seed << name;
        }
      }
    }
  }
  EXPECT_GT(revoked, 20u);
  EXPECT_GT(refused, 20u);
}

TEST_F(NamesTest, TheirNumberAndTheirBytesAreLimited) {
  const auto many = [](std::size_t first, std::size_t count, std::size_t padding) {
    std::vector<NameGrant> grants;
    for (std::size_t i = first; i < first + count; ++i)
      grants.push_back(on(std::to_string(i) + std::string(padding, 'x')));
    return grants;
  };
  begin();
  EXPECT_EQ(grant(many(0, kNameGrantsMax, 40)), "");
  EXPECT_TRUE(decode_copy(encode(Copy{state_, state_})).has_value());
  EXPECT_TRUE(grant({on("more")}).contains("at most 5000 names"));
  begin();
  EXPECT_EQ(grant(many(0, 1500, 250)), "");
  EXPECT_TRUE(grant(many(1500, 500, 250)).contains("510 KiB"));
  EXPECT_FALSE(decode_change(encode(change_of(AccessChangeKind::kGrant, many(0, 2000, 250)))));
}

TEST(NameBytes, TheLargestStateOf030FitsWithTheKeysOfSha512) {
  State state{.mark = {1, 1, 1, 7, AccessMode::kSecure},
              .tokens = std::vector<std::uint64_t>(kTokensMax)};
  for (std::size_t i = 0; i < kUsersMax; ++i) {
    User& user = state.users.emplace_back(std::to_string(1000 + i) + std::string(60, 'x'));
    for (std::uint32_t group = 0; group < kGrantsMax / kUsersMax; ++group)
      user.grants.push_back({Grant::kRead, 2 * group, 2 * group});
    user.limits = {1, 1, 1};
    user.added = 1;
    user.verifier = {.iterations = kIterationsLeast, .sha_512 = Sha512Keys{}};
  }
  state.removals.resize(kRemovalsMax);
  EXPECT_LE(encode(Copy{state}).size(), kStateBytesMax);
  EXPECT_LE(encode(Copy{state, state}).size(), kEnvelopeBytesMax);
}

TEST(NameBytes, OlderVersionsRefuseWhatTheyWouldTakeInPart) {
  const auto kind_of = [](const Change& change) {
    const std::vector<std::byte> bytes = encode(change);
    return flatbuffers::GetRoot<wire::AccessChange>(bytes.data())->kind();
  };
  EXPECT_EQ(kind_of(change_of(AccessChangeKind::kRevoke, {})), 5);
  EXPECT_EQ(kind_of(change_of(AccessChangeKind::kRevoke, {on("a")})), 133);
  State state = first_state({.revision = 1, .origin = 7, .mode = AccessMode::kSecure});
  const State before = state;
  state.users.back().name_grants = {on("a")};
  EXPECT_EQ(encode_file({before})[4], std::byte{1});
  EXPECT_EQ(encode_file({state})[4], std::byte{2});
  EXPECT_EQ(encode_file({before, state})[4], std::byte{2});
  for (const bool keeps : {false, true}) {
    const Change change{.kind = kExportUsers, .token = 1, .keeps_names = keeps};
    EXPECT_EQ(decode_change(encode(change)).value(), change);
  }
}

TEST(NameBytes, BadGrantsAreRefusedAndALaterKindIsKept) {
  State state = first_state({.revision = 1, .origin = 7, .mode = AccessMode::kSecure});
  const auto is_stored = [&](std::vector<NameGrant> grants) {
    state.users.back().name_grants = std::move(grants);
    const auto copy = decode_copy(encode(Copy{state}));
    return copy && copy->current == state;
  };
  for (const NameGrant& bad :
       {on(""), on(std::string(256, 'a')), on("a", 0), on("a", 32), on("a", 1, NameKind{0})}) {
    EXPECT_FALSE(is_stored({bad}));
    EXPECT_FALSE(decode_change(encode(change_of(AccessChangeKind::kGrant, {bad}))));
  }
  EXPECT_FALSE(is_stored({on("b"), on("a")}));
  EXPECT_FALSE(is_stored({on("a"), on("a", Grant::kTrim)}));
  EXPECT_FALSE(decode_change(encode(change_of(AccessChangeKind::kLimits, {on("a")}))));
  const NameGrant later = on(std::string("/\0\xff*", 4), Grant::kRead, NameKind{6});
  EXPECT_TRUE(is_stored({later}));
  EXPECT_EQ(describe(later), "read on kind_6 /\\x00\\xff*");
  EXPECT_FALSE(decode_change(encode(change_of(AccessChangeKind::kGrant, {later}))));
}

TEST_F(NamesTest, RightsOnLogsFollowTheNamesOfTheirGroups) {
  struct Logs final : LogNames {
    [[nodiscard]] Known of(GroupId group) const override {
      constexpr std::array<std::string_view, 3> kNames{"", "acme/wal", "acme2/wal"};
      return {.name = kNames.at(group.value())};
    }
  } const logs;
  begin();
  NameGrant acme = on("acme/*", Grant::kRead | Grant::kCreate, NameKind::kLog);
  acme.count_max = 7;
  EXPECT_NE(grant({on("acme*", Grant::kRead, NameKind::kLog)}), "");
  EXPECT_EQ(grant({acme}), "");
  EXPECT_EQ(grant({on("acme/*", Grant::kTrim, NameKind::kLog)}), "");
  Rights own = rights();
  own.logs = &logs;
  EXPECT_EQ(describe(own.name_grants.at(0)), "read,trim,create on log acme/* up to 7");
  for (const Act act : {Act::kRead, Act::kTrim, Act::kDelete, Act::kAppend, Act::kTransfer}) {
    for (const std::uint32_t group : {0u, 1u, 2u}) {
      EXPECT_EQ(allows(own, act, GroupId(group)),
                group == 1 && act != Act::kAppend && act != Act::kTransfer);
    }
  }
  EXPECT_TRUE(allows(own, Request{.act = Act::kCreateLog, .name = "acme/new"}));
  EXPECT_FALSE(allows(own, Request{.act = Act::kCreateLog, .name = "acme2/new"}));
  EXPECT_FALSE(allows(own, Request{.act = Act::kBindName}));
  EXPECT_EQ(revoke({on("acme/*", Grant::kCreate, NameKind::kLog)}), "");
  EXPECT_EQ(describe(rights().name_grants.at(0)), "read,trim on log acme/*");
}

TEST_F(NamesTest, APasswordOfAnOlderClientEndsTheKeysOfSha512) {
  begin();
  Change change = change_of(AccessChangeKind::kPassword, {});
  change.user.verifier = tls::Password("new").new_verifier();
  EXPECT_EQ(make(change), "");
  EXPECT_EQ(state_.find("app")->verifier, change.user.verifier);
  ASSERT_TRUE(state_.find("app")->verifier.sha_512);
  // A client learns that there are such keys, and not which.
  EXPECT_EQ(decode_state(encode_for_client(state_)).value().find("app")->verifier.sha_512,
            Sha512Keys{tls::kIterations});
  EXPECT_NE(state_.find("app")->verifier.sha_512->stored_key, LongKey{});
  change.user.verifier.sha_512.reset();
  EXPECT_EQ(make(change), "");
  EXPECT_FALSE(state_.find("app")->verifier.sha_512);
}

}  // namespace
}  // namespace sluice::access
