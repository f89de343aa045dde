// The names of groups in the catalogue.
#include <gtest/gtest.h>

#include <string>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue::names_test {
namespace {

using Kind = Change::Kind;

class NamesTest : public testing::Test {
 protected:
  /// Returns the refusal, or the number of the group that a creation names.
  std::string make(Change change) {
    change.groups_now = 1;
    change.takes_large_batches = takes_large_;
    change.deleted = deleted_;
    const auto changed = apply(now_, change);
    if (!changed) return changed.error();
    now_ = changed->catalogue;
    return changed->created ? std::to_string(changed->created->first.value()) : "";
  }
  std::string create(const std::string& name) {
    return make({.kind = Kind::kAddGroups, .token = ++token_, .groups = 1, .name = name});
  }
  std::string rename(std::uint32_t group, const std::string& name) {
    return make({.kind = Kind::kSetName, .group = GroupId(group), .name = name});
  }

  Catalogue now_ = founded_by(std::vector<PeerAddress>{{NodeId(1), "a:1"}});
  std::vector<GroupId> deleted_;
  bool takes_large_ = true;
  std::uint64_t token_ = 0;
};

TEST_F(NamesTest, AllWhoAskForANameGetOneGroup) {
  EXPECT_EQ(create("orders"), "1");
  EXPECT_EQ(create("users"), "2");
  const std::uint64_t revision = now_.revision;
  EXPECT_EQ(create("orders"), "1");
  EXPECT_EQ(make({.kind = Kind::kNone, .name = "orders"}), "");
  EXPECT_EQ(now_.revision, revision);
  EXPECT_EQ(decode(encode(now_)), now_);
}

TEST_F(NamesTest, OnlyADeletionOrARenameFreesAName) {
  EXPECT_EQ(create("orders"), "1");
  EXPECT_EQ(create("users"), "2");
  EXPECT_EQ(rename(2, "orders"), "group 1 has the name orders");
  EXPECT_EQ(rename(2, "people"), "");
  deleted_ = {GroupId(1)};
  EXPECT_EQ(create("orders"), "3");
  EXPECT_EQ(now_.names, (GroupNames{{GroupId(2), "people"}, {GroupId(3), "orders"}}));
  EXPECT_EQ(rename(2, ""), "");
  EXPECT_EQ(now_.names.size(), 1u);
}

TEST_F(NamesTest, ARefusedNameCreatesNoGroup) {
  for (const char* name : {"7", "1-5", "a,b", "a=b", "-a", "a b", "\xc3\xa4"})
    EXPECT_EQ(create(name), kGroupNameRule) << name;
  EXPECT_EQ(create(std::string(256, 'a')), kGroupNameRule);
  EXPECT_TRUE(create(std::string(65, 'a')).contains("sluice upgrade"));
  EXPECT_EQ(rename(0, "zero"), "group 0 cannot have a name");
  EXPECT_EQ(rename(1, "one"), "there is no group 1");
  takes_large_ = false;
  EXPECT_TRUE(create("orders").contains("64KiB"));
  EXPECT_EQ(now_.revision, 0u);
}

TEST_F(NamesTest, FullNamesLeaveRoomForMembersAndFitIntoALargeBatch) {
  std::string last;
  for (int i = 1000; last.size() < 5; ++i) last = create(std::string(60, 'n') + std::to_string(i));
  EXPECT_TRUE(last.contains("28 KiB")) << last;
  EXPECT_GT(now_.names.size(), 400u);
  for (int i = 0; i < 63; ++i) {
    const std::string address = std::string(240, 'h') + ":" + std::to_string(i + 1);
    EXPECT_EQ(make({.kind = Kind::kJoin, .address = address, .may_be_large = true}), "");
  }
  EXPECT_LT(now_.bytes_max(), kLargeBatchBytesMin - 3000);
  deleted_ = {GroupId(1)};
  EXPECT_LT(create("another").size(), 5u);
}

TEST(GroupNamesText, MalformedListsAreRefused) {
  EXPECT_EQ(decode_names("3=a,7=b.c,"), (GroupNames{{GroupId(3), "a"}, {GroupId(7), "b.c"}}));
  for (const char* text : {"3=a", "=a,", "3=,", "3,", "0=a,", "3=a,3=b,", "3=a,4=a,", "3x=a,",
                           "4294959104=a,", "99999999999=a,", ","})
    EXPECT_EQ(decode_names(text), std::nullopt) << text;
}

TEST(GroupNamesText, NoNameLooksLikeNumbersOrAPrefix) {
  for (const char* name : {"a", "acme/orders/wal", "7f3a/wal"}) EXPECT_TRUE(is_group_name(name));
  for (const char* name : {"", "7", "1-5", "7up", "acme/", "/wal", "a b", "a,b", "a=b"})
    EXPECT_FALSE(is_group_name(name)) << name;
  EXPECT_TRUE(is_group_name(std::string(255, 'a')));
  EXPECT_FALSE(is_group_name(std::string(256, 'a')));
  EXPECT_FALSE(is_short_name("acme/wal") || is_short_name(std::string(65, 'a')));
  EXPECT_TRUE(is_name_prefix("") && is_name_prefix("acme/") && !is_name_prefix("acme"));
}

}  // namespace
}  // namespace sluice::catalogue::names_test
