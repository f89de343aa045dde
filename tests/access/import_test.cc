// A standby takes the users of its source, and keeps its own.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "engine/access/changes.h"
#include "engine/access/removals.h"
#include "wire/access_export.h"

namespace sluice::access::import_test {
namespace {

using Names = std::vector<std::string>;
constexpr std::uint64_t kNowS = 1000;

State secure(std::uint64_t origin) {
  return first_state({.revision = 1, .origin = origin, .mode = AccessMode::kSecure});
}

void change(State& state, AccessChangeKind kind, const User& user, std::uint64_t now_s = 0) {
  state =
      apply(state, {.kind = kind, .token = 1, .user = user}, {.name = "operator"}, now_s).value();
}

void add(State& state, const std::string& name, std::uint32_t rights) {
  change(state, AccessChangeKind::kAdd, {.name = name, .grants = {{rights}}});
}

/// By way of its bytes, and so is the result.
State imported(const State& now, const State& source, const std::string& by = "operator") {
  const Change sent =
      decode_change(encode(Change{.kind = kImportUsers, .token = 2, .source = source})).value();
  return decode_copy(encode(Copy{apply(now, sent, {.name = by}, kNowS).value()})).value().current;
}

Names names_of(const auto& list) {
  Names names;
  for (const auto& each : list) names.push_back(each.name);
  return names;
}

TEST(Import, OwnUsersStayAndImportedOnesFollowTheSource) {
  State source = secure(1), standby = secure(2);
  for (const char* name : {"anna", "boss", "shop"}) add(source, name, Grant::kRead);
  add(standby, "boss", Grant::kAdmin);
  add(standby, "monitor", Grant::kStatus);
  add(standby, "shop", Grant::kAppend);
  standby = imported(standby, source);
  EXPECT_EQ(standby.find("boss")->grants, std::vector<Grant>{{Grant::kAdmin}});
  EXPECT_EQ(standby.find("shop")->grants, std::vector<Grant>{{Grant::kRead}});
  EXPECT_EQ(imported(standby, source), standby);

  for (const char* name : {"boss", "shop"})
    change(source, AccessChangeKind::kRemove, {.name = name}, 500);
  standby = imported(standby, source);
  EXPECT_EQ(names_of(standby.users), (Names{"anna", "anonymous", "boss", "monitor", "operator"}));
  EXPECT_TRUE(predates_removal(standby, "shop", 500));
  EXPECT_FALSE(predates_removal(standby, "shop", 501));
  EXPECT_FALSE(predates_removal(standby, "boss", 1));
  EXPECT_EQ(standby.mark.origin, 2u);
}

TEST(Import, AnImportedAdminGoesUnlessItAsks) {
  State source = secure(1);
  add(source, "boss", Grant::kAdmin);
  const State standby = imported(imported(secure(2), source), secure(1), "boss");
  EXPECT_NE(standby.find("boss"), nullptr);
  const State later = imported(standby, secure(1));
  EXPECT_EQ(later.find("boss"), nullptr);
  EXPECT_TRUE(predates_removal(later, "boss", kNowS)) << "the source has noted no time";
}

TEST(Import, AnAdminThatIsAddedUnderAnImportedNameIsTheStandbysOwn) {
  State source = secure(1);
  add(source, "boss", Grant::kRead);
  State standby = imported(secure(2), source);
  change(standby, AccessChangeKind::kRemove, {.name = "boss"});
  add(standby, "boss", Grant::kAdmin);
  EXPECT_EQ(imported(standby, source).find("boss")->grants, std::vector<Grant>{{Grant::kAdmin}});
  EXPECT_NE(imported(standby, secure(1)).find("boss"), nullptr);
}

TEST(Import, ClientsWithoutALoginGetNoRightThatTheStandbyHasWithheld) {
  const State wide = first_state({.revision = 1, .origin = 1, .mode = AccessMode::kBoth});
  State narrow = wide;
  change(narrow, AccessChangeKind::kRevoke, {.name = "anonymous", .grants = {{Grant::kRead}}});
  EXPECT_FALSE(
      apply(narrow, {.kind = kImportUsers, .token = 2, .source = wide}, {.name = "operator"}));

  const State following = imported(wide, narrow);
  EXPECT_EQ(following.users, narrow.users);
  EXPECT_EQ(imported(following, wide).users, wide.users);

  State closed = wide;
  closed.mark.mode = AccessMode::kSecure;
  EXPECT_TRUE(imported(narrow, closed).find("anonymous")->grants.empty());
}

TEST(Import, PrincipalsFollowTheSameRule) {
  const Acl reads{Acl::kRead, AclResource::kTopic, "orders"};
  State source = secure(1), standby = secure(2);
  source.principals = {{"anna", {reads}}};
  standby.principals = {{"own", {reads}}};
  standby = imported(standby, source);
  EXPECT_EQ(names_of(standby.principals), (Names{"anna", "own"}));
  EXPECT_EQ(names_of(imported(standby, secure(1)).principals), Names{"own"});
}

TEST(Import, ASecondSourceDoesNotRemoveTheUsersOfTheFirst) {
  State first = secure(1), second = secure(3);
  add(first, "anna", Grant::kRead);
  add(second, "bert", Grant::kRead);
  State standby = imported(secure(2), first);
  const auto refused =
      apply(standby, {.kind = kImportUsers, .token = 3, .source = second}, {.name = "operator"});
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().contains("anna"));

  change(standby, AccessChangeKind::kRemove, {.name = "anna"});
  EXPECT_NE(imported(standby, second).find("bert"), nullptr);
}

TEST(Import, AnOpenClusterNeitherGivesNorTakesUsers) {
  EXPECT_FALSE(decode_change(encode(Change{.kind = kImportUsers, .token = 2})));
  EXPECT_FALSE(apply({}, {.kind = kImportUsers, .token = 2, .source = secure(1)}, {}));
}

}  // namespace
}  // namespace sluice::access::import_test
