#include "tools/client/owners.h"

#include <gtest/gtest.h>

#include "tools/cli/json.h"

namespace sluice::tools::owners_test {
namespace {

using Kind = GroupOwner::Kind;

TEST(Owners, HaveOnePrintableLineAndValidJson) {
  EXPECT_EQ(owner_text({}), "");
  EXPECT_EQ(owner_text({.kind = Kind::kStateMachine}), "state machine");
  EXPECT_EQ(owner_text({.kind = Kind{200}}), "unknown");
  const GroupOwner partition{Kind::kListener, "kafka", "a\n\xff", 3};
  EXPECT_EQ(owner_text(partition), R"(kafka topic a\x0a\xff, partition 3)");
  EXPECT_EQ(owner_json(partition).dump(),
            R"({"kind":"listener","name":"kafka","topic":"a\\x0a\\xff","partition":3})");
}

}  // namespace
}  // namespace sluice::tools::owners_test
