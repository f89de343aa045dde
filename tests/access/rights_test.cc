// Every decision about rights: user x request x group x mode.
#include "engine/access/rights.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "engine/access/changes.h"
#include "engine/access/needs.h"

namespace sluice::access {
namespace {

using enum Act;
using Acts = std::set<Act>;

const Proof kOperator{.name = "operator"};

/// The table of docs/operating/secure.md, written down a second time.
struct Row {
  std::uint32_t right;
  Acts on_a_group, on_all;
};
const std::map<std::string, Row> kPage = {
    {"read", {Grant::kRead, {kRead, kLogEnd, kGroupStatus}, {}}},
    {"append", {Grant::kAppend, {kAppend, kLogEnd, kOwn, kGroupStatus}, {}}},
    {"trim", {Grant::kTrim, {kTrim, kRetention, kSetOwner, kGroupStatus}, {kSetStandby}}},
    {"status", {Grant::kStatus, {kGroupStatus}, {kNodeStatus}}},
    {"admin",
     {Grant::kAdmin,
      {kRead, kAppend, kLogEnd, kOwn, kTrim, kRetention, kSetOwner, kGroupStatus, kDelete,
       kTransfer},
      {kNodeStatus, kSetStandby, kChangeCluster, kListUsers, kChangeAccess, kCreateLog,
       kBindName}}}};

void include(Acts& acts, const Row& row, bool on_all) {
  acts.insert(row.on_a_group.begin(), row.on_a_group.end());
  if (on_all) acts.insert(row.on_all.begin(), row.on_all.end());
}

/// What everybody may do who is let in.
Acts of_everybody(AccessMode mode) {
  Acts acts{kListMembers};
  for (const auto& [name, row] : kPage) {
    if (mode == AccessMode::kOpen || (mode == AccessMode::kBoth && name != "admin"))
      include(acts, row, true);
  }
  return acts;
}

Acts allowed(const State& state, const Proof& proof, std::uint32_t group) {
  Acts acts;
  const auto rights = rights_of(state, proof);
  for (const Need& need : kNeeds) {
    if (rights && allows(*rights, need.act, GroupId(group))) acts.insert(need.act);
  }
  return acts;
}

State begun(AccessMode mode) { return first_state({.revision = 1, .origin = 7, .mode = mode}); }

auto changed(const State& state, AccessChangeKind kind, User user, const Proof& by = kOperator) {
  return access::apply(state, {.kind = kind, .token = 1, .user = std::move(user)}, by);
}

constexpr std::array kModes = {AccessMode::kOpen, AccessMode::kBoth, AccessMode::kSecure};

TEST(Rights, EachUserRequestGroupAndMode) {
  for (const AccessMode mode : kModes) {
    for (const auto& [name, row] : kPage) {
      for (const Grant grant : {Grant{row.right}, Grant{row.right, 3, 5}, Grant{row.right, 1}}) {
        const State state =
            changed(begun(mode), AccessChangeKind::kAdd, {"anna", {grant}}).value_or(begun(mode));
        for (const std::uint32_t group : {0u, 2u, 3u, 5u, 6u, Grant::kLastGroup}) {
          Acts expected = of_everybody(mode);
          if (group >= grant.first && group <= grant.last) include(expected, row, grant.first == 0);
          EXPECT_EQ(allowed(state, {.name = "anna"}, group), expected)
              << mode_name(mode) << ", " << describe(grant) << ", group " << group;
        }
      }
    }
  }
}

TEST(Rights, StrangersAndNodesInEachMode) {
  for (const AccessMode mode : kModes) {
    for (const char* name : {"", "anonymous", "stranger"}) {
      EXPECT_EQ(allowed(begun(mode), {.name = name}, 1),
                mode == AccessMode::kSecure ? Acts{} : of_everybody(mode));
    }
    EXPECT_EQ(allowed(begun(mode), {.is_node = true, .name = "1"}, 1).size(), kNeeds.size());
  }
}

TEST(Rights, AnonymousLosesWhatIsRevokedAndIsNeverAnAdmin) {
  const State both = begun(AccessMode::kBoth);
  EXPECT_FALSE(changed(both, AccessChangeKind::kGrant, {"anonymous", {{Grant::kAdmin, 4, 4}}}));
  const auto state =
      changed(both, AccessChangeKind::kRevoke, {"anonymous", {{Grant::kAppend, 4, 4}}});
  ASSERT_TRUE(state);
  for (const std::uint32_t group : {3u, 4u, 5u})
    EXPECT_EQ(allowed(*state, {}, group).contains(kAppend), group != 4);
}

TEST(Rights, TheLastAdminStays) {
  const State secure = begun(AccessMode::kSecure);
  const Proof node{.is_node = true, .name = "1"};
  EXPECT_FALSE(changed(secure, AccessChangeKind::kRemove, {"operator"}, node));
  EXPECT_FALSE(
      changed(secure, AccessChangeKind::kRevoke, {"operator", {{Grant::kAdmin, 9, 9}}}, node));
  const auto two = changed(secure, AccessChangeKind::kAdd, {"anna", {{Grant::kAdmin}}});
  ASSERT_TRUE(two);
  EXPECT_TRUE(changed(*two, AccessChangeKind::kRemove, {"operator"}, {.name = "anna"}));
}

TEST(Rights, NoStrangerBecomesAnAdminWhileTheClusterIsOpen) {
  const State open = begun(AccessMode::kOpen);
  EXPECT_FALSE(changed(open, AccessChangeKind::kAdd, {"stranger", {{Grant::kAdmin}}}, {}));
  const Change close{.kind = AccessChangeKind::kMode, .token = 1, .mode = AccessMode::kBoth};
  EXPECT_FALSE(access::apply(open, close, {.name = "stranger"}));
  EXPECT_TRUE(access::apply(open, close, kOperator));
}

TEST(Rights, AnOpenTimeEndsTheCertificatesOfAllUsers) {
  const auto in_mode = [](const State& state, AccessMode mode, const Proof& by) {
    const Change change{.kind = AccessChangeKind::kMode, .token = 1, .mode = mode};
    State next = access::apply(state, change, by, /*now_s=*/500).value();
    return changed(next, AccessChangeKind::kAdd, {"anna"}).value_or(next);
  };
  const Proof closer{.name = "operator", .issued_s = 200},
      lost{.name = "operator", .issued_s = 100};
  const Proof old{.name = "anna", .issued_s = 300}, fresh{.name = "anna", .issued_s = 500};
  const State first = in_mode({}, AccessMode::kSecure, closer);
  EXPECT_TRUE(user_of(first, old) && user_of(first, lost));
  const State again = in_mode(in_mode(begun(AccessMode::kSecure), AccessMode::kOpen, closer),
                              AccessMode::kSecure, closer);
  EXPECT_FALSE(user_of(again, old) || user_of(again, lost));
  EXPECT_TRUE(user_of(again, fresh) && user_of(again, closer));
}

}  // namespace
}  // namespace sluice::access
