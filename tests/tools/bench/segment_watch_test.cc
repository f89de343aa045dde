#include "tools/bench/segment_watch.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>

namespace sluice::tools {
namespace {

TEST(SegmentWatch, AFileThatIsASegmentAgainWasRecycled) {
  SegmentWatch watch({"a"});
  watch.see(0, {{10, "1.segment"}, {11, "2.segment"}});
  EXPECT_FALSE(watch.all_recycled());
  watch.see(0, {{11, "2.segment"}, {12, "3.segment"}});  // 10 is a spare
  EXPECT_FALSE(watch.all_recycled());
  watch.see(0, {{12, "3.segment"}, {10, "4.segment"}});  // prepared, not yet in use
  EXPECT_FALSE(watch.all_recycled());
  watch.see(0, {{10, "4.segment"}, {11, "5.segment"}});
  EXPECT_TRUE(watch.all_recycled());
}

TEST(SegmentWatch, ANodeIsSettledWhenNoNewFileLiesAhead) {
  SegmentWatch watch({"a"});
  watch.see(0, {{10, "1.segment"}, {11, "2.segment"}, {12, "3.segment"}});
  watch.see(0, {{10, "4.segment"}, {13, "5.segment"}}, {{11, "spare-6"}});
  EXPECT_TRUE(watch.all_recycled());
  EXPECT_FALSE(watch.all_settled()) << "the prepared segment is new";
  watch.see(0, {{13, "5.segment"}, {11, "6.segment"}}, {{12, "spare-7"}});
  EXPECT_FALSE(watch.all_settled()) << "the active segment is new";
  watch.see(0, {{11, "6.segment"}, {12, "7.segment"}}, {{14, "spare-8"}, {10, "spare-9"}});
  EXPECT_FALSE(watch.all_settled()) << "a spare is new";
  watch.see(0, {{12, "7.segment"}, {14, "8.segment"}}, {{10, "spare-9"}});
  watch.see(0, {{14, "8.segment"}, {10, "9.segment"}}, {{11, "spare-10"}});
  watch.see(0, {{10, "9.segment"}, {11, "a.segment"}}, {{14, "spare-11"}});
  EXPECT_TRUE(watch.all_settled());
  watch.see(0, {{10, "9.segment"}, {11, "a.segment"}}, {{12, "spare-12.tmp"}});
  watch.see(0, {{10, "9.segment"}, {11, "a.segment"}}, {{12, "spare-12"}});
  EXPECT_FALSE(watch.all_settled()) << "a new spare has the inode of an unlinked segment";
}

TEST(SegmentWatch, AllDirectoriesCount) {
  SegmentWatch watch({"a", "b"});
  watch.see(0, {{10, "1.segment"}});
  watch.see(0, {{10, "2.segment"}, {11, "3.segment"}});
  EXPECT_FALSE(watch.all_recycled());
  watch.see(1, {{10, "1.segment"}});
  watch.see(1, {{10, "2.segment"}, {11, "3.segment"}});
  EXPECT_TRUE(watch.all_recycled());
}

TEST(SegmentWatch, LooksAtRealFiles) {
  char path[] = "/tmp/sluice-watch-XXXXXX";
  const std::string directory = ::mkdtemp(path);
  SegmentWatch watch({directory});
  watch.look();
  EXPECT_FALSE(watch.all_recycled());
  std::ofstream(directory + "/1.segment") << "x";
  std::ofstream(directory + "/spare-1") << "x";
  watch.look();
  EXPECT_FALSE(watch.all_recycled());
  std::filesystem::rename(directory + "/1.segment", directory + "/2.segment");
  std::filesystem::rename(directory + "/spare-1", directory + "/3.segment");
  watch.look();
  EXPECT_TRUE(watch.all_recycled());
  std::filesystem::rename(directory + "/2.segment", directory + "/4.segment");
  std::filesystem::rename(directory + "/3.segment", directory + "/5.segment");
  watch.look();
  EXPECT_TRUE(watch.all_settled());
  std::ofstream(directory + "/spare-2.tmp") << "x";
  watch.look();
  EXPECT_FALSE(watch.all_settled());
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace sluice::tools
