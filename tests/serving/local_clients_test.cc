// engine/serving/local_clients: how much it takes from a client in the process at a time, and that
// each question returns once. The batches are of a group that does not exist, so that each is
// answered from within take_batches().
#include "engine/serving/local_clients.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "tests/group/lone_node.h"
#include "tests/serving/lone_cluster.h"
#include "wire/batch.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kAtOnce = 256;

class LocalClientsTest : public testing::Test, private RequestEvents, private LocalPort::Events {
 protected:
  void SetUp() override {
    RequestEvents& events = *this;
    appends_ =
        std::make_unique<AppendRequests>(node_.io(), AppendRequests::Options{}, node_.groups(),
                                         waiting_, node_.commit().stages(), events);
    log_ends_ =
        std::make_unique<LogEndRequests>(node_.io(), node_.groups(), cluster_, waiting_, events);
    local_clients_ =
        std::make_unique<LocalClients>(node_.io(), *appends_, *log_ends_,
                                       LocalClients::Logs{node_.groups(), node_.commit(), events});
    for (auto& buffer : buffers_) {
      BatchBuilder builder(buffer.bytes,
                           {.cluster = group::LoneNode::kCluster, .group = GroupId(1)});
      ASSERT_TRUE(builder.append({}));
      LocalBatch batch;
      batch.bytes = std::span(buffer.bytes).first(builder.finish().size_bytes());
      batches_.push_back(batch);
    }
    port_ = std::make_unique<LocalPort>(batches_, static_cast<LocalPort::Events&>(*this));
    local_clients_->attach(*port_);
    (void)local_clients_->turn();
  }
  void TearDown() override {
    local_clients_->close_all();
    local_clients_.reset();
  }

  /// Hands over so many batches.
  void submit(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) port_->submitted.push(&batches_[i]);
  }
  /// Takes back what was answered and returns how many.
  std::size_t answered() {
    std::size_t count = 0;
    for (; !port_->answered.empty(); port_->answered.pop()) ++count;
    return count;
  }

  /// Asks for the end of a group's log, with batch 0.
  void ask(GroupId group = {}) {
    question_ = {.log_end = {.group = group}};
    batches_[0].question = &question_;
    submit(1);
    local_clients_->take_batches();
  }
  void commit() {
    node_.commit_all();
    waiting_.of(node_.group()).ask_read_index(node_.group().raft);
    log_ends_->on_read_index(node_.group());
  }

  ClientSession* find(const ClientRef&) override { return nullptr; }
  void on_local_result(const ClientRef& client, const wire::AppendResult& result) override {
    local_clients_->answer(client, result);
  }
  void on_local_log_end(const ClientRef& client, std::uint64_t request_id,
                        const LogEnd& end) override {
    local_clients_->answer(client, request_id, end);
  }
  void on_log_damaged(const std::string& what) override { ADD_FAILURE() << what; }
  void on_given_away(const group::Group&) override {}
  void on_window_read() override {}
  void on_turn() override {}
  void on_closed(LocalPort&) override { ++closed_; }

  struct Buffer {
    alignas(8) std::array<std::byte, 256> bytes{};
  };
  group::LoneNode node_;
  WaitingClients waiting_;
  std::unique_ptr<AppendRequests> appends_;
  LoneCluster cluster_;
  std::unique_ptr<LogEndRequests> log_ends_;
  std::unique_ptr<LocalClients> local_clients_;
  std::vector<Buffer> buffers_{3 * kAtOnce};
  std::vector<LocalBatch> batches_;
  LocalQuestion question_;
  std::unique_ptr<LocalPort> port_;
  int closed_ = 0;
};

TEST_F(LocalClientsTest, APortionIsTakenAtATimeAndTheRestIsWork) {
  submit(2 * kAtOnce + 1);
  for (const std::size_t portion : {kAtOnce, kAtOnce, std::size_t{1}}) {
    EXPECT_TRUE(local_clients_->has_work());
    local_clients_->take_batches();
    EXPECT_TRUE(local_clients_->turn()) << "batches came back";
    EXPECT_EQ(answered(), portion);
  }
  EXPECT_FALSE(local_clients_->has_work());
}

TEST_F(LocalClientsTest, APortThatClosesIsAnsweredWhole) {
  submit(3 * kAtOnce);
  local_clients_->close(*port_);
  EXPECT_EQ(answered(), 3 * kAtOnce);
  EXPECT_EQ(closed_, 1);
}

TEST_F(LocalClientsTest, AQuestionReturnsWhenTheLogIsCommitted) {
  node_.lead();
  ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  const Index data = node_.group().index.last_index();
  ask();
  EXPECT_EQ(answered(), 0u);
  commit();
  EXPECT_EQ(answered(), 1u);
  EXPECT_EQ(question_.answer.code, Errc::kOk);
  EXPECT_EQ(question_.answer.data.last_index, data);
  EXPECT_EQ(question_.answer.commit_index, data);
}

TEST_F(LocalClientsTest, AQuestionThatIsRefusedReturnsAtOnce) {
  ask();
  EXPECT_EQ(answered(), 1u);
  EXPECT_EQ(question_.answer.code, Errc::kNotLeader);
  ask(GroupId(1));
  EXPECT_EQ(answered(), 1u);
  EXPECT_EQ(question_.answer.code, Errc::kUnknownGroup);
}

TEST_F(LocalClientsTest, APortThatClosesGetsItsQuestionsBackOnce) {
  node_.lead();
  ask();
  LocalQuestion untaken;
  batches_[1].question = &untaken;
  port_->submitted.push(&batches_[1]);
  local_clients_->close(*port_);
  EXPECT_EQ(answered(), 2u);
  EXPECT_EQ(question_.answer.code, Errc::kShuttingDown);
  EXPECT_EQ(untaken.answer.code, Errc::kShuttingDown);
  commit();
  EXPECT_EQ(answered(), 0u);
}

}  // namespace
}  // namespace sluice::serving
