#include <chrono>
#include <thread>

#include "engine/admin/cluster.h"
#include "tests/engine/sessions.h"

namespace sluice::client {
namespace {

class ConsumerTest : public SessionFixture {
 protected:
  Index put(std::string_view text, GroupId group = kLog) {
    return value_of(session_.append(group, text));
  }
  Consumer mail() { return session_.consumer(kLog, {.name = "mail", .count_max = 1}); }
  static Texts next(const Consumer& consumer) { return texts_of(value_of(consumer.next())); }
  static void await_logs(const Consumer& consumer, std::size_t count) {
    while (value_of(consumer.logs()).size() != count) {
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  }
  /// Writes enough records for two checkpoints, and leaves the offset behind the first entry.
  void commit_often() {
    const Consumer consumer = open().consumer(kLog, {.name = "mail", .count_max = 1});
    const Offset offset = value_of(consumer.next()).offset;
    for (int i = 1; i <= 5000; ++i) {
      auto stored = consumer.commit(offset);
      if (i % 250 == 0) value_of(std::move(stored));
    }
  }
  /// A client that the leader lets change the offsets, as it does one of 0.5.0.
  std::unique_ptr<admin::Cluster> overrule_owner() {
    admin::Cluster::Options options;
    options.client.nodes = {"127.0.0.1:" + std::to_string(nodes_->node(0)->port())};
    options.client.cluster_name = nodes_->cluster_name();
    options.timeout_ms = 60'000;
    auto cluster = admin::Cluster::open(std::move(options)).value();
    cluster->client().act_as(kOffsets, Sender::kOwner);
    return cluster;
  }

  const Session session_ = open();
  const std::vector<GroupId> all_{GroupId(0), GroupId(1), GroupId(2), GroupId(3)};
};

TEST_F(ConsumerTest, TheNextOwnerFencesThePreviousOneAndBeginsAtItsOffset) {
  put("a");
  put("b");
  const Consumer old = mail();
  const Batch first = value_of(old.next());
  value_of(old.commit(first.offset));
  const Batch second = value_of(old.next());
  const Consumer successor = open().consumer(kLog, {.name = "mail"});
  const Batch again = value_of(successor.next());
  EXPECT_EQ(texts_of(again), Texts{"b"});
  EXPECT_GT(again.offset.token, second.offset.token);
  EXPECT_EQ(error_of(old.commit(second.offset)).code, Errc::kFenced);
  EXPECT_EQ(error_of(old.next()).code, Errc::kFenced);
  EXPECT_LE(value_of(session_.offsets("mail")).at(0).next, second.entries.at(0).index);
  EXPECT_EQ(next(session_.consumer(kLog, {.name = "other", .count_max = 1})), Texts{"a"});
}

TEST_F(ConsumerTest, OfTwoThatBeginTogetherTheLaterOneWins) {
  const Consumer first = mail(), second = mail();
  EXPECT_EQ(error_of(first.next()).code, Errc::kFenced);
  put("a");
  EXPECT_EQ(next(second), Texts{"a"});
}

TEST_F(ConsumerTest, EachOfManyConsumersOfASessionGetsItsEntriesWhileOthersClose) {
  std::vector<Consumer> consumers;
  for (std::size_t i = 0; i < 200; ++i)
    consumers.push_back(session_.consumer(kLog, {.name = "c" + std::to_string(i)}));
  put("a");
  for (const Consumer& consumer : consumers) ASSERT_EQ(next(consumer), Texts{"a"});
  consumers.erase(consumers.begin(), consumers.begin() + 100);
  put("b");
  for (const Consumer& consumer : consumers) ASSERT_EQ(next(consumer), Texts{"b"});
}

TEST_F(ConsumerTest, BeginsWhereItIsTold) {
  const Index old = put("old");
  const ConsumerOptions at_end{.name = "mail", .start = ConsumerOptions::Start::kEnd};
  await_logs(session_.consumer(kLog, at_end), 1);
  put("new");
  EXPECT_EQ(next(session_.consumer(kLog, at_end)), Texts{"new"}) << "the first start is stored";
  EXPECT_EQ(next(session_.consumer(kLog, {.name = "mail", .from = old})).at(0), "old");
  value_of(session_.forget("mail"));
  EXPECT_TRUE(value_of(session_.offsets("mail")).empty());
}

TEST_F(ConsumerTest, ATrimmedPartIsNotSkippedInSilence) {
  const Index first = put("lost");
  EXPECT_EQ(next(mail()), Texts{"lost"});
  const Index kept = value_of(session_.trim(kLog, put("kept")));
  const Consumer strict = mail();
  EXPECT_EQ(error_of(strict.next()).code, Errc::kTrimmed);
  EXPECT_EQ(error_of(strict.next()).code, Errc::kTrimmed);
  const Consumer lax =
      session_.consumer(kLog, {.name = "mail", .on_trimmed = ConsumerOptions::OnTrimmed::kSkip});
  const Batch batch = value_of(lax.next());
  EXPECT_EQ(texts_of(batch), Texts{"kept"});
  EXPECT_EQ(batch.skipped, kept - first);
}

TEST_F(ConsumerTest, ATrimOfTheClustersOwnEntriesIsNoLoss) {
  put("a");
  {
    const Consumer consumer = mail();
    value_of(consumer.commit(value_of(consumer.next()).offset));
  }
  // Each trim is an entry, which the next one deletes.
  for (int i = 0; i < 2; ++i) (void)value_of(session_.trim(kLog, value_of(session_.end(kLog))));
  const Consumer consumer = mail();
  await_logs(consumer, 1);
  put("b");
  EXPECT_EQ(next(consumer), Texts{"b"});
}

TEST_F(ConsumerTest, ATrimOfTheClustersOwnEntriesIsNoLossAlsoIfNewEntriesFollow) {
  put("a");
  {
    const Consumer consumer = mail();
    value_of(consumer.commit(value_of(consumer.next()).offset));
  }
  for (int i = 0; i < 2; ++i) (void)value_of(session_.trim(kLog, value_of(session_.end(kLog))));
  put("b");
  const Batch batch = value_of(mail().next());
  EXPECT_EQ(texts_of(batch), Texts{"b"});
  EXPECT_EQ(batch.skipped, 0u);
}

TEST_F(ConsumerTest, ADroppedFutureGivesNoBatchOfALostLog) {
  const Consumer old = mail();
  put("a");
  while (!old.next().ready()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  const Consumer successor = mail();
  value_of(successor.commit(value_of(successor.next()).offset));
  EXPECT_EQ(error_of(old.logs()).code, Errc::kFenced);
  EXPECT_EQ(error_of(old.next()).code, Errc::kFenced);
}

TEST_F(ConsumerTest, ADroppedFutureKeepsItsBatchIfAnotherLogMoves) {
  const Consumer first = session_.shared_consumer(all_, {.name = "work", .lease_ms = 600'000});
  put("a", all_.back());
  while (!first.next().ready()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  const Consumer second = session_.shared_consumer(all_, {.name = "work", .lease_ms = 600'000});
  await_logs(second, 2);
  EXPECT_EQ(next(first), Texts{"a"});
}

TEST_F(ConsumerTest, TheOnlyConsumerMayWorkLongerThanItsLimit) {
  put("a");
  const Consumer slow = session_.shared_consumer(all_, {.name = "work", .work_ms_max = 20});
  const Batch batch = value_of(slow.next());
  std::this_thread::sleep_for(std::chrono::milliseconds(100));
  EXPECT_EQ(error_of(slow.commit(batch.offset)).code, Errc::kOk);
}

TEST_F(ConsumerTest, ASlowBatchIsToldWhyItFailedAndGetsDone) {
  put("a");
  const ConsumerOptions options{.name = "work", .work_ms_max = 50};
  const Consumer slow = session_.shared_consumer({kLog}, options);
  Batch batch = value_of(slow.next());
  std::string told;
  for (int round = 0; round < 5; ++round) {
    const Consumer other = session_.shared_consumer({kLog}, {.name = "work"});
    (void)value_of(other.logs());
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    if (round == 0) await_logs(other, 1);  // the session may have had no turn meanwhile
    const Error error = error_of(slow.commit(batch.offset));
    if (error.code == Errc::kOk) {
      EXPECT_TRUE(told.contains("work_ms_max")) << told;
      return;
    }
    told = error.message;
    other.close();
    batch = value_of(slow.next());
  }
  ADD_FAILURE() << "the batch repeats: " << told;
}

TEST_F(ConsumerTest, ReadsNoFurtherAheadThanItMay) {
  put("read ahead");
  const Consumer consumer = session_.consumer(kLog, {.name = "mail", .read_ahead_bytes = 1});
  await_logs(consumer, 1);
  put("not read");
  (void)value_of(session_.trim(kLog, put("kept")));
  EXPECT_EQ(next(consumer), Texts{"read ahead"});
  EXPECT_EQ(error_of(consumer.next()).code, Errc::kTrimmed);
}

TEST_F(ConsumerTest, EntriesThatCameOneByOneWaitInFullBatches) {
  const Consumer consumer = session_.consumer(kLog, {.name = "mail", .count_max = 30});
  await_logs(consumer, 1);
  Texts sent, got;
  for (int i = 0; i < 100; ++i) put(sent.emplace_back(std::to_string(i)));
  std::vector<Batch> batches;
  for (std::size_t count = 0; count < sent.size(); count += batches.back().entries.size())
    batches.push_back(value_of(consumer.next()));
  EXPECT_LE(batches.size(), 10u);
  for (const Batch& batch : batches) {
    EXPECT_LE(batch.entries.size(), 30u);
    EXPECT_EQ(batch.offset.next, batch.entries.back().next());
    for (const auto& text : texts_of(batch)) got.push_back(text);
  }
  EXPECT_EQ(got, sent);
  value_of(consumer.commit(batches.back().offset));
}

TEST_F(ConsumerTest, ADroppedFutureLosesNoBatch) {
  put("a");
  put("b");
  const Consumer consumer = mail();
  while (!consumer.next().wait_for(1)) continue;
  EXPECT_EQ(next(consumer), Texts{"a"});
  EXPECT_EQ(next(consumer), Texts{"b"});
}

TEST_F(ConsumerTest, LogsWaitsUntilTheStartIsStoredAndForgetEndsTheConsumer) {
  const Consumer consumer =
      open().shared_consumer(all_, {.name = "work", .start = ConsumerOptions::Start::kEnd});
  EXPECT_TRUE(value_of(consumer.logs()) == all_);
  EXPECT_EQ(value_of(session_.offsets("work")).size(), 4u);
  value_of(session_.forget("work"));
  EXPECT_EQ(error_of(consumer.next()).code, Errc::kFenced);
}

TEST_F(ConsumerTest, WrongCallsAreRefused) {
  const auto code_of = [](const Consumer& consumer) { return error_of(consumer.next()).code; };
  for (const ConsumerOptions& options : {ConsumerOptions{},
                                         {.name = std::string(256, 'x')},
                                         {.name = "a", .count_max = 0},
                                         {.name = "a", .lease_ms = 1},
                                         {.name = "a", .forget_after_ms = 1}}) {
    EXPECT_EQ(code_of(session_.consumer(kLog, options)), Errc::kInvalidRequest);
  }
  EXPECT_EQ(code_of(session_.consumer(kOffsets, {.name = "a"})), Errc::kInvalidRequest);
  EXPECT_EQ(code_of(session_.shared_consumer({}, {.name = "a"})), Errc::kInvalidRequest);
  EXPECT_EQ(code_of(session_.consumer(GroupId(9), {.name = "a"})), Errc::kUnknownGroup);
  EXPECT_EQ(code_of(session_.consumer(kLog, {.name = "a", .from = Index(999)})), Errc::kConflict);
  const Consumer consumer = mail();
  value_of(consumer.commit(value_of(consumer.next(10)).offset));
  auto waiting = consumer.next();
  EXPECT_EQ(code_of(consumer), Errc::kInvalidRequest);
  put("a");
  Offset offset = value_of(std::move(waiting)).offset;
  offset.next = offset.next + 100;
  EXPECT_EQ(error_of(consumer.commit(offset)).code, Errc::kInvalidRequest);
}

TEST_F(ConsumerTest, TheFirstConsumersCreateOneDefaultOffsetsGroup) {
  const Session first = open({.timeout_ms = 60'000}), second = open({.timeout_ms = 60'000});
  put("a");
  put("b");
  EXPECT_TRUE(value_of(first.names()).empty());
  value_of(first.forget("mail"));
  EXPECT_EQ(nodes_->node(0)->groups(), 5u) << "a question creates nothing";
  const Consumer mail = first.consumer(kLog, {.name = "mail", .count_max = 1});
  const Consumer other = second.consumer(kLog, {.name = "other"});
  value_of(mail.commit(value_of(mail.next()).offset));
  await_logs(other, 1);
  EXPECT_EQ(nodes_->node(0)->groups(), 6u);
  EXPECT_EQ(next(second.consumer(kLog, {.name = "mail"})), Texts{"b"});
  EXPECT_EQ(value_of(open({.offsets_group = GroupId(5)}).names()), (Texts{"mail", "other"}));
  EXPECT_EQ(error_of(first.consumer(GroupId(5), {.name = "a"}).next()).code, Errc::kInvalidRequest);
}

TEST_F(ConsumerTest, AGroupWithDataIsNotTakenForOffsets) {
  const Index last = put("precious", GroupId(1));
  {
    const Consumer consumer = open({.offsets_group = GroupId(1)}).consumer(kLog, {.name = "a"});
    EXPECT_TRUE(error_of(consumer.next()).message.contains("holds other data"));
  }
  EXPECT_EQ(value_of(session_.end(GroupId(1))), last.next()) << "nothing was written";
}

TEST_F(ConsumerTest, TheOffsetsGroupStaysShortAndKeepsTheOffsets) {
  put("a");
  put("b");
  EXPECT_TRUE(value_of(session_.offsets("mail")).empty());  // this session falls behind the trim
  commit_often();
  EXPECT_EQ(error_of(session_.read(kOffsets, Index(1000))).code, Errc::kTrimmed);
  EXPECT_EQ(next(mail()), Texts{"b"});
  EXPECT_EQ(next(open().consumer(kLog, {.name = "mail"})), Texts{"b"});

  const Index end = value_of(session_.end(kOffsets));
  EXPECT_EQ(error_of(open({}).trim(kOffsets, end)).code, Errc::kForbidden);
  const auto insistent = overrule_owner();
  ASSERT_EQ(insistent->run(insistent->trim(kOffsets, end)).code, Errc::kOk);
  EXPECT_TRUE(error_of(open().offsets("mail")).message.contains("offsets are lost"));
}

TEST_F(ConsumerTest, DataThatStraysIntoTheOffsetsGroupIsNotDeleted) {
  put("a");
  await_logs(mail(), 1);
  EXPECT_EQ(error_of(open({}).append(kOffsets, "stray")).code, Errc::kForbidden);
  const auto insistent = overrule_owner();
  const auto data = std::as_bytes(std::span(std::string_view("stray")));
  const Index stray = insistent->run(insistent->append({.group = kOffsets}, data)).index;
  commit_often();
  EXPECT_EQ(texts_of(value_of(session_.read(kOffsets, stray, 1))), Texts{"stray"});
}

TEST_F(ConsumerTest, SharedLogsMoveAfterTheCommitSoThatNothingComesTwice) {
  const ConsumerOptions options{.name = "work", .lease_ms = 600'000};
  const Consumer first = session_.shared_consumer(all_, options);
  std::vector<Offset> in_work;
  for (const GroupId group : all_) {
    put("old", group);
    in_work.push_back(value_of(first.next()).offset);
  }
  const Consumer second = open().shared_consumer(all_, options);
  await_logs(second, 0);
  EXPECT_TRUE(value_of(second.next(100)).entries.empty());
  for (const Offset& offset : in_work) value_of(first.commit(offset));
  await_logs(second, 2);
  await_logs(first, 2);
  for (const GroupId group : all_) put("new", group);
  for (const Consumer* consumer : {&first, &second, &first, &second}) {
    EXPECT_EQ(next(*consumer), Texts{"new"});
  }
  second.close();
  EXPECT_EQ(next(first), Texts{"new"}) << "the second one did not commit it";
  await_logs(first, 4);
}

TEST_F(ConsumerTest, OneThatIsStuckGivesItsLogsAwayAndComesBack) {
  put("a");
  const Consumer stuck = session_.shared_consumer(all_, {.name = "work", .work_ms_max = 100});
  const Batch batch = value_of(stuck.next());
  const Consumer other = open().shared_consumer(all_, {.name = "work"});
  EXPECT_EQ(next(other), Texts{"a"});
  EXPECT_EQ(error_of(stuck.commit(batch.offset)).code, Errc::kFenced);
  other.close();
  EXPECT_EQ(next(stuck), Texts{"a"});
}

}  // namespace
}  // namespace sluice::client
