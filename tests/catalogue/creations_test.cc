// engine/catalogue: which groups a request has created.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue::creations_test {
namespace {

using Kind = Change::Kind;

class CreationsTest : public testing::Test {
 protected:
  Changed make(const Change& change) {
    const Changed changed = apply(now_, change).value();
    now_ = changed.catalogue;
    return changed;
  }
  /// Returns the first group of the answer.
  std::uint32_t create(std::uint64_t token, std::uint32_t count = 1) {
    const Changed changed =
        make({.kind = Kind::kAddGroups, .token = token, .groups = count, .groups_now = 4});
    if (!has_room_) now_.creations.clear();
    return changed.created.value().first.value();
  }

  Catalogue now_ = founded_by(std::vector<PeerAddress>{{NodeId(1), "a:1"}});
  bool has_room_ = true;  // for the list
};

TEST_F(CreationsTest, ARetryAfterOtherRequestsChangesNothingAndGetsTheSameGroups) {
  EXPECT_EQ(create(7, 2), 4u);
  EXPECT_EQ(make({.kind = Kind::kAddOffsetsGroup}).created, std::nullopt);
  EXPECT_EQ(create(8, 3), 7u);
  make({.kind = Kind::kJoin, .address = "b:1", .token = 7});
  now_ = decode(encode(now_)).value();
  const Catalogue before = now_;
  EXPECT_EQ(create(7, 2), 4u);
  EXPECT_EQ(create(8, 3), 7u);
  EXPECT_EQ(make({.kind = Kind::kAddGroups, .token = 7, .groups = 9}).created,
            (Creation{7, GroupId(4), 2}));
  EXPECT_EQ(now_, before);
}

TEST_F(CreationsTest, AForgottenRequestAndOneWithoutATokenGetNewGroups) {
  for (std::uint64_t token = 1; token <= kCreationsMax + 1; ++token) create(token);
  EXPECT_EQ(create(2), 5u);
  const std::uint32_t end = now_.groups;
  EXPECT_EQ(create(1), end);
  EXPECT_EQ(create(0), end + 1);
  EXPECT_EQ(create(0), end + 2);
}

TEST_F(CreationsTest, WithoutTheListOnlyTheLastRequestIsRemembered) {
  has_room_ = false;
  EXPECT_EQ(create(7, 2), 4u);
  make({.kind = Kind::kAddOffsetsGroup});
  EXPECT_EQ(create(7, 2), 4u);
  EXPECT_EQ(create(8), 7u);
  EXPECT_EQ(create(8), 7u);
  EXPECT_EQ(create(7, 2), 8u);

  make({.kind = Kind::kAddOffsetsGroup, .groups = 6});
  EXPECT_EQ(create(7, 2), 8u);
  make({.kind = Kind::kAddOffsetsGroup, .groups = 10});
  EXPECT_EQ(create(7, 2), 12u) << "two offsets groups follow the first answer";
}

TEST_F(CreationsTest, TheyGiveWayToMembersAndNeverMakeTheCatalogueLarge) {
  for (std::uint64_t token = 1; token <= kCreationsMax; ++token) create(token);
  Catalogue bare = now_;
  bare.creations.clear();
  for (char letter = 'b'; letter <= 'j'; ++letter) {
    const Change join{
        .kind = Kind::kJoin, .address = std::string(200, letter) + ":1", .may_be_large = true};
    make(join);
    bare = apply(bare, join).value().catalogue;
  }
  const AccessMark mark{.revision = 1, .term = 1, .attempt = 1, .origin = 1};
  now_ = with_access(now_, mark).value();
  EXPECT_LE(encode(now_).size(), now_.bytes_max());
  ASSERT_GT(now_.creations.size(), 0u);
  EXPECT_LT(now_.creations.size(), kCreationsMax);
  EXPECT_EQ(now_.creations.back().token, kCreationsMax);
  now_.creations.clear();
  EXPECT_EQ(now_, with_access(bare, mark).value());
  EXPECT_FALSE(now_.is_large);
}

TEST_F(CreationsTest, EachIsStoredAsTokenFirstAndCount) {
  create(0x0807060504030201, 2);
  const std::array<std::uint8_t, 20> list{1, 0, 0, 0, 1, 2, 3, 4, 5, 6,
                                          7, 8, 4, 0, 0, 0, 2, 0, 0, 0};
  const std::vector<std::byte> bytes = encode(now_);
  EXPECT_FALSE(std::ranges::search(bytes, std::as_bytes(std::span(list))).empty());
}

TEST_F(CreationsTest, OneThatNamesNoExistingGroupsIsRefused) {
  create(7, 2);
  for (const Creation wrong : {Creation{7, GroupId(0), 1}, Creation{7, GroupId(4), 0},
                               Creation{7, GroupId(4), 3}, Creation{7, GroupId(4), ~0u}}) {
    now_.creations = {wrong};
    EXPECT_FALSE(decode(encode(now_)).has_value());
  }
}

}  // namespace
}  // namespace sluice::catalogue::creations_test
