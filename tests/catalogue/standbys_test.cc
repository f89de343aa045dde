// engine/catalogue/standbys: the list of standbys.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "engine/catalogue/catalogue.h"

namespace sluice::catalogue::standbys_test {
namespace {

class StandbysTest : public testing::Test {
 protected:
  /// Returns the reason of a refusal.
  std::string set(Standby standby, bool may_be_large = true) {
    Change change{.kind = Change::Kind::kSetStandby};
    change.may_be_large = may_be_large;
    change.standby = std::move(standby);
    const auto changed = apply(now_, change);
    if (!changed) return changed.error();
    now_ = changed->catalogue;
    EXPECT_EQ(decode(encode(now_)), now_);
    return {};
  }

  Catalogue now_ = founded_by(std::vector<PeerAddress>{{NodeId(1), "a:1"}});
};

TEST_F(StandbysTest, ThePrefixAndTheNameIdentifyOne) {
  for (const Standby& each : {Standby{"b/", "one", 1},
                              {"a/", "one", 2},
                              {"b/", "one", 3},
                              {"b/", "one", 3},
                              {"a/", "two", 0}})
    EXPECT_EQ(set(each), "");
  EXPECT_EQ(now_.standbys, (std::vector<Standby>{{"a/", "one", 2}, {"b/", "one", 3}}));
  EXPECT_EQ(now_.revision, 3u);
  EXPECT_EQ(set({"a/", "one", 0}), "");
  EXPECT_EQ(now_.standbys.size(), 1u);
  for (const Standby& bad :
       {Standby{"a", "one", 1}, {"", "", 1}, {"", "a b", 1}, {"", std::string(65, 'a'), 1}})
    EXPECT_NE(set(bad), "");
}

TEST_F(StandbysTest, AFullListStillChanges) {
  for (const bool may_be_large : {false, true}) {
    while (
        set({"acme/", "standby-" + std::to_string(now_.standbys.size()), 1}, may_be_large).empty())
      ASSERT_LT(now_.standbys.size(), 1000u);
    EXPECT_EQ(now_.is_large, may_be_large);
  }
  EXPECT_GT(now_.standbys.size(), 300u);
  EXPECT_EQ(set({"acme/", "standby-0", 2}), "");
  EXPECT_EQ(set({"acme/", "standby-0", 0}), "");
}

}  // namespace
}  // namespace sluice::catalogue::standbys_test
