// Counts of data entries and idempotent producers, as a listener and a command use them.
#include <gtest/gtest.h>

#include <vector>

#include "tests/listener/watcher.h"

namespace sluice {
namespace {

/// Reads and asks over the network.
class CountReader : private client::Events {
 public:
  explicit CountReader(Engine& engine) {
    int error = 0;
    std::string what;
    io_ = std::move(io::make_io({}, error).value());
    const client::Options options = engine.listener_host()->client_options();
    client_ = std::move(client::Client::make(options, *io_, *this, what).value());
  }

  /// Returns the counts of the data entries in one answer.
  std::vector<std::uint64_t> read(Index from) {
    client_->read(0, {.from = from, .timeout_ms = kPatienceMs, .with_counts = true});
    await();
    return data_before_;
  }
  client::Counts find(std::uint64_t count, Index index = {}) {
    client_->log_end(0, {.timeout_ms = kPatienceMs, .find_count = count, .find_index = index});
    await();
    return end_.counts.value();
  }

 private:
  void await() {
    for (client_->flush(); client_->pending() > 0; client_->flush()) io_->run_once();
  }
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override { end_ = outcome; }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    data_before_.clear();
    for (std::size_t i = 0; i < outcome.entries.size(); ++i) {
      if (!outcome.entries[i].internal) data_before_.push_back(outcome.data_before.at(i));
    }
  }

  std::vector<std::uint64_t> data_before_;
  client::LogEndOutcome end_;
  std::unique_ptr<io::Io> io_;
  std::unique_ptr<client::Client> client_;
};

class CountsTest : public testing::Test {
 protected:
  void SetUp() override {
    watcher_ = std::make_unique<Watcher>(*nodes_.node(0));
    ASSERT_TRUE(watcher_->until([&] { return view().leads; }));
    ASSERT_TRUE(has_all(nodes_.node(0)->listener_host()->active_features(), kFloor));
  }
  const GroupView& view() { return watcher_->views[GroupId(0)]; }
  void trim_and_restart(Index first) {
    const auto trim = [&](client::Client& client) { client.trim(0, {}, first, kPatienceMs); };
    ASSERT_EQ(NodeClient(*nodes_.node(0)).run(trim), Errc::kOk);
    nodes_.stop(0);
    nodes_.start(0);
    SetUp();
    ASSERT_TRUE(watcher_->until([&] { return view().first_index == first; }));
  }

  client::AppendOutcome outcome(Errc taken) {
    EXPECT_EQ(taken, Errc::kOk);
    settle(*watcher_->client);
    return watcher_->outcomes.at(watcher_->tag);
  }
  Errc begin(std::uint64_t id, std::uint32_t sequence = 0, std::uint16_t epoch = 1) {
    const LocalEpoch what{{}, ProducerId(id), ProducerEpoch(epoch), kIdempotentSequence + sequence};
    return outcome(watcher_->client->begin_epoch(++watcher_->tag, what)).code;
  }
  client::AppendOutcome append(std::uint64_t id, std::uint32_t sequence, std::uint32_t records) {
    const LocalEpochAppend where{.producer = ProducerId(id),
                                 .epoch = ProducerEpoch(1),
                                 .sequence = kIdempotentSequence + sequence,
                                 .counted = true};
    return outcome(watcher_->client->append_atomic(++watcher_->tag, where, bytes_of("x"), records));
  }
  client::LogEndOutcome log_end(const LocalLogEnd& question = {}) {
    EXPECT_EQ(watcher_->client->log_end(++watcher_->tag, question), Errc::kOk);
    settle(*watcher_->client);
    return watcher_->log_ends.at(watcher_->tag);
  }

  Nodes nodes_{{.adjust = [](Config& config) { config.producers_max = 1; }}};
  std::unique_ptr<Watcher> watcher_;
};

TEST_F(CountsTest, AppendsReadsAndQuestionsAgreeThroughATrimAndARestart) {
  std::vector<Index> indexes;
  for (std::uint64_t id = 1; id <= 5; ++id) {
    ASSERT_EQ(begin(id), Errc::kOk);
    const client::AppendOutcome appended = append(id, 0, 3);
    EXPECT_EQ(appended.data_before, 3 * (id - 1));
    indexes.push_back(appended.index);
  }
  EXPECT_EQ(CountReader(*nodes_.node(0)).read(indexes[1] + 1),
            (std::vector<std::uint64_t>{3, 6, 9, 12}));
  ASSERT_NO_FATAL_FAILURE(trim_and_restart(indexes[2]));
  EXPECT_EQ(view().trimmed_count, 6u);
  EXPECT_EQ(view().data_count, 15u);

  EXPECT_EQ(watcher_->read({.from_count = 5}).code, Errc::kTrimmed);
  const LocalReadOutcome read = watcher_->read({.from_count = 10});
  ASSERT_FALSE(read.entries.empty());
  EXPECT_EQ(read.entries[0].index, indexes[3]);
  EXPECT_EQ(read.entries[0].data_before, 9u);
  for (const std::uint64_t count : {std::uint64_t{15}, ~std::uint64_t{0}}) {
    const LocalReadOutcome none = watcher_->read({.from_count = count});
    EXPECT_TRUE(none.code == Errc::kOk && none.entries.empty());
  }

  const client::AppendOutcome retry = append(4, 0, 3), trimmed = append(1, 0, 3);
  EXPECT_TRUE(retry.duplicate && trimmed.duplicate);
  EXPECT_EQ(retry.data_before, 9u);
  EXPECT_EQ(trimmed.data_before, client::kNoCount);

  CountReader remote(*nodes_.node(0));
  for (const client::Counts& counts :
       {remote.find(10, indexes[4]),
        log_end({.find_count = 10, .find_index = indexes[4]}).counts.value()}) {
    EXPECT_EQ(counts.trimmed, 6u);
    EXPECT_EQ(counts.committed, 15u);
    EXPECT_EQ(counts.found_index, indexes[3] + 1);
    EXPECT_EQ(counts.found_count, 12u);
  }
  EXPECT_EQ(remote.find(0).found_index, indexes[2]);
  EXPECT_EQ(remote.find(99).found_index, log_end().commit_index.next());
  EXPECT_EQ(append(1, 3, 1).data_before, 15u);
}

TEST_F(CountsTest, AReadByCountMakesALogCounted) {
  watcher_->append("native", 4);
  const Index second = watcher_->append("native", 2).index;
  EXPECT_EQ(watcher_->read({.from_count = 4}).code, Errc::kOk);
  ASSERT_NO_FATAL_FAILURE(trim_and_restart(second));
  EXPECT_EQ(view().trimmed_count, 4u);
}

TEST_F(CountsTest, AProducerResumesOnlyWhereItCannotHaveBeenForgotten) {
  EXPECT_FALSE(log_end().may_have_forgotten);
  ASSERT_EQ(begin(1, 57), Errc::kOk);
  EXPECT_EQ(append(1, 57, 1).code, Errc::kOk);
  EXPECT_EQ(append(1, 56, 1).code, Errc::kSequenceGap);
  EXPECT_EQ(begin(1, 58, 2), Errc::kSequenceGap) << "a new epoch begins at 0";
  ASSERT_NO_FATAL_FAILURE(trim_and_restart(log_end().commit_index.next()));
  for (std::uint64_t id = 2; id <= 100; ++id) ASSERT_EQ(begin(id, 5), Errc::kOk);
  EXPECT_EQ(begin(101), Errc::kOverloaded) << "the first one may still retry";
  EXPECT_EQ(begin(2, 0, 2), Errc::kOk) << "a known producer needs no room";
  EXPECT_TRUE(append(1, 57, 1).duplicate);

  nodes_.config(0).producers_max = 2;
  ASSERT_NO_FATAL_FAILURE(trim_and_restart(log_end().commit_index.next()));
  ASSERT_EQ(begin(101), Errc::kOk);
  nodes_.config(0).producers_max = 1;
  for (int restarts = 0; restarts < 2; ++restarts) {
    ASSERT_NO_FATAL_FAILURE(trim_and_restart(log_end().commit_index.next()));
    EXPECT_TRUE(log_end().may_have_forgotten);
    EXPECT_EQ(append(1, 57, 1).code, Errc::kUnknownProducer);
    EXPECT_EQ(begin(1, 57), Errc::kUnknownProducer);
  }
}

}  // namespace
}  // namespace sluice
