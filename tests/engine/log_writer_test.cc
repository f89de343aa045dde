// A log's writer, its replay and its name, with real nodes in this process.
#include "engine/session/log_writer.h"

#include <gtest/gtest.h>

#include <sstream>

#include "tests/engine/sessions.h"

namespace sluice::client::log_writer_test {
namespace {

class SessionWriter : public SessionFixture {
 protected:
  static constexpr GroupId kWal{1};

  static Texts replayed(const Session& session, GroupId log, Checkpoint after = {}) {
    Texts texts;
    for (Batch batch; !(batch = value_of(session.replay(log, after))).entries.empty();) {
      for (const Entry& entry : batch.entries) {
        const auto records = records_of(entry).value();
        texts.insert(texts.end(), records.begin(), records.end());
        after = entry.checkpoint();
      }
    }
    return texts;
  }
};

TEST_F(SessionWriter, ARefusedRecordStopsTheLaterOnes) {
  const Session session = open();
  Texts expected;
  for (const std::size_t size :
       {2u << 20, 17u << 20}) {  // the client refuses one, the handle the other
    const LogWriter writer = value_of(session.writer(kWal));
    auto begin = writer.append("BEGIN");
    auto large = writer.append(std::string(size, 'x'));
    auto commit = writer.append("COMMIT");
    EXPECT_EQ(value_of(std::move(begin)).first, writer.end());
    EXPECT_EQ(error_of(std::move(large)).code, Errc::kTooLarge);
    const Error later = error_of(std::move(commit));
    EXPECT_TRUE(later.code == Errc::kShuttingDown && !later.unknown) << later.message;
    EXPECT_EQ(error_of(writer.check_owner()).code, Errc::kShuttingDown);
    expected.emplace_back("BEGIN");
  }
  EXPECT_EQ(replayed(session, kWal), expected);
}

TEST_F(SessionWriter, AFullSessionLeavesNoHole) {
  const Session session = open({.client = {.inflight_bytes_max = 4096}, .timeout_ms = 60'000});
  const LogWriter writer = value_of(session.writer(kWal));
  std::vector<Future<Outcome<Written>>> futures;
  for (int i = 0; i < 20'000; ++i) futures.push_back(writer.append(std::to_string(i)));
  Texts acknowledged;
  for (auto& future : futures) {
    if (future.get()) acknowledged.push_back(std::to_string(acknowledged.size()));
  }
  EXPECT_LT(acknowledged.size(), futures.size());
  EXPECT_EQ(replayed(session, kWal), acknowledged);
}

TEST_F(SessionWriter, ADeclinedRecordDoesNotStopTheWriter) {
  const Session session = open({.client = {.inflight_bytes_max = 4096}, .timeout_ms = 60'000});
  const LogWriter writer = value_of(session.writer(kWal));
  Texts given;
  while (given.size() < 200) {
    const std::string& text = given.emplace_back(std::to_string(given.size()));
    while (!writer.try_append(std::as_bytes(std::span(text)))) ASSERT_TRUE(session.room().get());
  }
  ASSERT_TRUE(session.flush().get());
  EXPECT_EQ(replayed(session, kWal), given);
}

TEST_F(SessionWriter, OpeningFencesTheEarlierWriter) {
  const Session one = open(), other = open();
  const LogWriter old = value_of(one.writer(kWal));
  const Written written = value_of(old.append_atomic({"a", "", "c"}));
  EXPECT_EQ(written.last - written.first, 2u);
  EXPECT_TRUE(old.check_owner().get());

  const LogWriter current = value_of(other.writer(kWal));
  EXPECT_GT(current.end(), written.last);
  EXPECT_EQ(error_of(old.append("stale")).code, Errc::kFenced);
  EXPECT_EQ(error_of(old.check_owner()).code, Errc::kFenced);
  value_of(current.append("d"));
  EXPECT_EQ(replayed(one, kWal), (Texts{"a", "", "c", "d"}));
  EXPECT_EQ(replayed(one, kWal, written.checkpoint), Texts{"d"});
  EXPECT_EQ(error_of(one.replay(kWal, {written.first})).code, Errc::kConflict) << "inside an entry";
}

TEST_F(SessionWriter, AReplayWaitsForTheNextRecordOrForTheClose) {
  const Session session = open(), standby = open();
  const Checkpoint first = value_of(value_of(session.writer(kWal)).append("a")).checkpoint;
  auto next = standby.replay(kWal, first, Consumer::kForever);
  const Written second = value_of(value_of(session.writer(kWal)).append("b"));
  EXPECT_EQ(texts_of(value_of(std::move(next))), Texts{"b"});
  next = standby.replay(kWal, second.checkpoint, Consumer::kForever);
  EXPECT_TRUE(standby.close());
  EXPECT_EQ(texts_of(value_of(std::move(next))), Texts{});
}

TEST_F(SessionWriter, ALogCanTakeOnlyItsWritersRecords) {
  const Session session = open();
  value_of(session.append(kWal, "before"));
  EXPECT_TRUE(value_of(session.set_group_options(kWal, {.writer_only = true})).writer_only);
  EXPECT_EQ(value_of(session.set_group_options(kWal, {.consumer_bytes_max = 1000})),
            (GroupOptions{.writer_only = true, .consumer_bytes_max = 1024}));
  for (const Session& stranger : {session, open()}) {
    const Error error = error_of(stranger.append(kWal, "stray"));
    EXPECT_TRUE(error.code == Errc::kForbidden && error.message.contains("writer"))
        << error.message;
  }
  value_of(session.set_group_options(kWal, {.writer_only = false}));
  value_of(open().append(kWal, "after"));
  value_of(value_of(session.writer(kWal)).append("own"));
  EXPECT_EQ(error_of(open().append(kWal, "stray")).code, Errc::kForbidden);
  EXPECT_EQ(error_of(session.set_group_options(kWal, {.writer_only = false})).code,
            Errc::kConflict);
  EXPECT_EQ(replayed(session, kWal), (Texts{"before", "after", "own"}));
}

TEST_F(SessionWriter, AHandleDoesNotMoveToANewLogOfItsName) {
  const Session session = open(), other = open();
  EXPECT_EQ(error_of(session.writer("orders")).code, Errc::kUnknownGroup);
  auto rival = other.open_group("orders");
  const GroupId log = value_of(session.open_group("orders"));
  EXPECT_EQ(value_of(std::move(rival)), log);
  const LogWriter writer = value_of(session.writer("orders"));
  EXPECT_EQ(writer.group(), log);

  ASSERT_TRUE(other.delete_group(log).get());
  const GroupId next = value_of(other.open_group("orders"));
  EXPECT_NE(next, log);
  const Error error = error_of(writer.append("lost"));
  EXPECT_TRUE(error.code == Errc::kUnknownGroup && error.message.contains("orders"))
      << error.message;
  EXPECT_EQ(value_of(session.find_group("orders")), next);
  EXPECT_EQ(replayed(session, next), Texts{});
}

TEST_F(SessionWriter, AReplayTakesAName) {
  const Session session = open();
  EXPECT_EQ(error_of(session.replay("orders", {})).code, Errc::kUnknownGroup);
  value_of(session.open_group("orders"));
  const LogWriter writer = value_of(session.writer("orders"));
  const Written first = value_of(writer.append("applied"));
  value_of(writer.append("next"));
  const Batch batch = value_of(session.replay("orders", first.checkpoint));
  ASSERT_EQ(batch.entries.size(), 1u);
  EXPECT_EQ(batch.entries[0].text(), "next");
}

TEST_F(SessionWriter, ANodeInTheProcessOpensOne) {
  (void)open();
  std::optional<Session> session = nodes_->node(0)->session({.timeout_ms = 60'000}).value();
  const LogWriter writer = value_of(session->writer(kWal));
  session.reset();  // the writer keeps it alive
  EXPECT_EQ(value_of(writer.append("a")).first, writer.end());
}

TEST_F(SessionWriter, FirstDraftsCompile) {
  (void)open();
  const std::string address = "127.0.0.1:" + std::to_string(nodes_->node(0)->port());
  const auto session =
      Session::open({.client = {.nodes = {address + ", " + address}}, .timeout_ms = 60'000});
  const Index index = value_of(session->append(kWal, "text", {.if_last = LastEntry{}}));
  std::ostringstream out;
  out << kWal << ' ' << index;
  EXPECT_EQ(out.str(), "1 " + std::to_string(index.value()));
}

TEST(OutcomeDeathTest, UsingAFailedOneSaysWhy) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH((void)Session::open({})->flush(), "no address of a node given");
  try {
    (void)Session::open({}).value();
    FAIL();
  } catch (const std::bad_expected_access<Error>& error) {
    EXPECT_STREQ(error.what(), "no address of a node given");
  }
}

}  // namespace
}  // namespace sluice::client::log_writer_test
