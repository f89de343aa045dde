#include "tools/client/status_board.h"

#include <gtest/gtest.h>

#include "tests/tools/client/fake_client.h"

namespace sluice::tools::status_board_test {
namespace {

client::NodeStatus status_of(std::uint32_t node) {
  client::NodeStatus status;
  status.node = NodeId(node);
  return status;
}

TEST(StatusBoard, IsCompleteWithTheAnswersToTheLastQuestion) {
  FakeClient client;
  StatusBoard board;
  board.ask(client, 2, 1000);
  board.on_status(client.statuses[0], status_of(1));
  board.ask(client, 2, 1000);
  ASSERT_EQ(client.statuses.size(), 4u);
  board.on_status(client.statuses[2], status_of(1));
  board.on_status(client.statuses[1], status_of(9));  // late
  EXPECT_FALSE(board.complete());
  board.on_status(client.statuses[3], status_of(2));
  EXPECT_TRUE(board.complete());
  EXPECT_EQ(board.nodes()[1].node, NodeId(2));
}

}  // namespace
}  // namespace sluice::tools::status_board_test
