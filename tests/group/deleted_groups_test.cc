// engine/group/deleted_groups: whole pages become one record, and no search counts through them.
#include "engine/group/deleted_groups.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/group/lone_node.h"

namespace sluice::group::deleted_groups_test {
namespace {

using segments::DeletedPage;
constexpr std::uint32_t kPage = DeletedPage::kGroups, kShards = 3;

/// Deletes the numbers of shard 1 in these pages.
void delete_pages(DeletedGroups& deleted, std::uint32_t first, std::uint32_t count) {
  for (std::uint32_t id = first * kPage; id < (first + count) * kPage; ++id) {
    if (id % kShards == 1) deleted.add(GroupId(id));
  }
  ASSERT_TRUE(deleted.write_due());
  deleted.make_ranges();
}

TEST(DeletedGroups, WholePagesJoinTheRangesOnBothSides) {
  LoneNode node;
  DeletedGroups deleted(node.commit(), ShardId(1), kShards);
  delete_pages(deleted, 1, 2);
  delete_pages(deleted, 4, 1);
  EXPECT_EQ(deleted.pages().size(), 2u);
  EXPECT_EQ(deleted.next_kept(GroupId(kPage)), GroupId(3 * kPage + 1));
  delete_pages(deleted, 3, 1);
  ASSERT_EQ(deleted.pages().size(), 1u);
  EXPECT_EQ(deleted.pages().at(GroupId(kPage)).range.pages, 4u);
  for (std::uint32_t id = 0; id < 6 * kPage; ++id)
    ASSERT_EQ(deleted.has(GroupId(id)), id % kShards == 1 && id >= kPage && id < 5 * kPage) << id;

  DeletedGroups restored(node.commit(), ShardId(1), kShards);
  restored.restore({{GroupId(kPage), deleted.pages().at(GroupId(kPage))}});
  EXPECT_EQ(restored.count(), deleted.count());
}

TEST(DeletedGroups, APageWithALivingGroupKeepsItsBits) {
  LoneNode node;
  DeletedGroups deleted(node.commit(), ShardId(0), 1);
  for (std::uint32_t id = kPage; id < 2 * kPage; ++id) {
    if (id != kPage + 9) deleted.add(GroupId(id));
  }
  EXPECT_EQ(deleted.next_without_record(GroupId(kPage)), GroupId(kPage));
  ASSERT_TRUE(deleted.write_due());
  deleted.make_ranges();
  EXPECT_EQ(deleted.next_without_record(GroupId(kPage)), GroupId(kPage + 9));
  EXPECT_EQ(deleted.next_kept(GroupId(kPage + 10)), GroupId(2 * kPage));
}

TEST(DeletedGroups, AShardThatHasUsedUpItsNumbersFindsTheLastAtOnce) {
  LoneNode node;
  DeletedPage range;
  range.range = {.pages = kGroupNumbersMax / kPage - 2, .shards = 1, .shard = 0};
  ASSERT_TRUE(DeletedPage::is_record(GroupId(kPage), range.record()));
  EXPECT_FALSE(DeletedPage::is_record(GroupId(3 * kPage), range.record()));
  DeletedGroups deleted(node.commit(), ShardId(0), 1);
  deleted.restore({{GroupId(kPage), range}});
  EXPECT_EQ(deleted.next_kept(GroupId(kPage)), GroupId(kGroupNumbersMax - kPage));
}

}  // namespace
}  // namespace sluice::group::deleted_groups_test
