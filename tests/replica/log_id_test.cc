// Which stores provably belong to another log.
#include "engine/state/log_id.h"

#include <gtest/gtest.h>

namespace sluice::state {
namespace {

const LogId kOwnLog{3, 77, "a/b"};

TEST(LogId, ItsTextNeverChanges) {
  EXPECT_EQ(kOwnLog.text(), "3/77/a/b");
  EXPECT_EQ(LogId::parse("3/77/a/b")->text(), "3/77/a/b");
  for (const char* wrong : {"", "3", "3/77", "3/77/", "/77/a", "3/-1/a", "4294967296/77/a"}) {
    EXPECT_FALSE(LogId::parse(wrong)) << wrong;
  }
}

TEST(LogId, OnlyAProofMakesAStoreForeign) {
  const auto is_foreign = [](const char* stored, Restored restored) {
    return !why_foreign(stored, kOwnLog, restored).empty();
  };
  for (const Restored restored : {Restored::kNo, Restored::kYes, Restored::kNotKnown}) {
    EXPECT_FALSE(is_foreign("", restored));
    EXPECT_FALSE(is_foreign("3/77/a/b", restored));
    EXPECT_FALSE(is_foreign("3/0/a/b", restored));
    EXPECT_TRUE(is_foreign("4/77/a/b", restored));
    EXPECT_TRUE(is_foreign("nonsense", restored));
    EXPECT_EQ(is_foreign("3/78/other", restored), restored == Restored::kNo);
    EXPECT_EQ(is_foreign("3/78/a/b", restored), restored != Restored::kYes);
  }
  EXPECT_EQ(why_foreign("3/78/a/b", {3, 0, "a/b"}, Restored::kNo), "");
}

}  // namespace
}  // namespace sluice::state
