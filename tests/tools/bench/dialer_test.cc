#include "tools/bench/dialer.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "tools/bench/clients.h"
#include "tools/cli/errors.h"

namespace sluice::tools {
namespace {

/// One client and two nodes. The test gives the answers, so nothing is sent.
class BenchDialerTest : public testing::Test, private client::Events {
 protected:
  void answer(std::uint64_t node, Errc code) {
    client::ReadOutcome outcome;
    outcome.code = code;
    dialer_.on_read(node - 1, outcome);
  }

  static ClusterOptions target() {
    ClusterOptions options;
    options.cluster = {"127.0.0.1:1"};
    return options;
  }

  BenchClients clients_{target(), *this};
  BenchDialer dialer_{clients_, 1, {NodeId(1), NodeId(2)}, 1000};

 private:
  void on_append(std::uint64_t /*tag*/, const client::AppendOutcome& /*outcome*/) override {}
};

TEST_F(BenchDialerTest, ANodeThatHasNotOpenedTheGroupIsConnected) {
  answer(1, Errc::kOk);
  EXPECT_FALSE(dialer_.done());
  answer(2, Errc::kNotLeader);
  EXPECT_TRUE(dialer_.done());
}

TEST_F(BenchDialerTest, ANodeWithoutAnAnswerFailsTheRun) {
  answer(2, Errc::kUnreachable);
  EXPECT_THROW(dialer_.submit(), Failure);
}

}  // namespace
}  // namespace sluice::tools
