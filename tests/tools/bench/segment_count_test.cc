#include "tools/bench/segment_count.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdio.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

namespace sluice::tools {
namespace {

class SegmentCounterTest : public ::testing::Test {
 protected:
  using Counts = std::pair<std::uint64_t, std::uint64_t>;  // created, recycled

  SegmentCounterTest() {
    char path[] = "/tmp/sluice-count-XXXXXX";
    root_ = ::mkdtemp(path);
    for (const char* shard : {"a", "b"}) std::filesystem::create_directory(root_ / shard);
  }
  ~SegmentCounterTest() override { std::filesystem::remove_all(root_); }

  void create(const char* name) const { std::ofstream(root_ / name) << "x"; }
  void move(const char* from, const char* to) const {
    std::filesystem::rename(root_ / from, root_ / to);
  }
  static Counts counts_of(SegmentCounter& counter) {
    const SegmentCounts counts = counter.counts().value();
    return {counts.created, counts.recycled};
  }

  std::filesystem::path root_;
};

TEST_F(SegmentCounterTest, AFileIsRecycledIfItWasASegmentBefore) {
  create("a/spare-1");
  SegmentCounter counter({root_ / "a"});
  move("a/spare-1", "a/1.segment");
  create("a/spare-2.tmp");
  move("a/spare-2.tmp", "a/spare-2");
  move("a/spare-2", "a/2.segment");
  EXPECT_EQ(counts_of(counter), Counts(2, 0));
  move("a/1.segment", "a/spare-3");
  EXPECT_EQ(counts_of(counter), Counts(2, 0));
  move("a/spare-3", "a/3.segment");
  EXPECT_EQ(counts_of(counter), Counts(2, 1));
}

TEST_F(SegmentCounterTest, AStubIsNoSegment) {
  create("a/1.segment");
  SegmentCounter counter({root_ / "a"});
  create("a/spare-1.tmp");
  move("a/spare-1.tmp", "a/1.segment");
  EXPECT_EQ(counts_of(counter), Counts(0, 0));
}

TEST_F(SegmentCounterTest, AFileThatHasExchangedItsNameWithAStubIsRecycled) {
  create("a/1.segment");
  SegmentCounter counter({root_ / "a"});
  create("a/spare-1");
  ASSERT_EQ(::renameat2(AT_FDCWD, (root_ / "a/spare-1").c_str(), AT_FDCWD,
                        (root_ / "a/1.segment").c_str(), RENAME_EXCHANGE),
            0);
  move("a/spare-1", "a/2.segment");
  EXPECT_EQ(counts_of(counter), Counts(0, 1));
}

TEST_F(SegmentCounterTest, EqualNamesInTwoDirectoriesAreTwoFiles) {
  create("a/1.segment");
  create("b/spare-1");
  SegmentCounter counter({root_ / "a", root_ / "b"});
  move("a/1.segment", "a/spare-1");
  move("b/spare-1", "b/1.segment");
  EXPECT_EQ(counts_of(counter), Counts(1, 0));
}

TEST_F(SegmentCounterTest, TheCountsAreNotKnownIfADirectoryCannotBeWatched) {
  EXPECT_FALSE(SegmentCounter({root_ / "a", root_ / "missing"}).counts());
}

}  // namespace
}  // namespace sluice::tools
