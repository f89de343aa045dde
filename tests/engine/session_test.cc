#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <future>
#include <map>
#include <thread>

#include "tests/engine/sessions.h"

namespace sluice::client {
namespace {

using SessionTest = SessionFixture;

TEST_F(SessionTest, AppendsReadsAndTrims) {
  const Session session = open();
  EXPECT_EQ(texts_of(value_of(session.read(kLog, Index(0)))), Texts{});
  const Index first = value_of(session.append(kLog, "a"));
  const Index second = value_of(session.append(kLog, ""));
  EXPECT_GT(value_of(session.end(kLog)), second);
  const Batch batch = value_of(session.read(kLog, Index(0), 1));
  EXPECT_EQ(texts_of(batch), Texts{"a"});
  EXPECT_EQ(texts_of(value_of(session.read(kLog, batch.offset.next))), Texts{""});
  EXPECT_EQ(value_of(session.trim(kLog, second)), second);
  EXPECT_EQ(error_of(session.read(kLog, first)).code, Errc::kTrimmed);
  EXPECT_EQ(error_of(session.read(kLog, Index(999))).code, Errc::kConflict);
  EXPECT_TRUE(error_of(session.trim(kLog, Index(999))).message.contains("committed entries"));
  EXPECT_EQ(error_of(session.append(GroupId(99), "x")).code, Errc::kUnknownGroup);
  EXPECT_EQ(error_of(session.append(kOffsets, "x")).code, Errc::kInvalidRequest);
}

TEST_F(SessionTest, AReadFromTheStartOutlastsATrim) {
  const Session session = open();
  std::vector<Index> old;
  for (int i = 0; i < 200; ++i) old.push_back(value_of(session.append(kLog, "old")));
  // The log then begins with the entries of these trims, which the read skips one by one.
  for (const Index index : old) (void)value_of(session.trim(kLog, index.next()));
  const Index kept = value_of(session.append(kLog, "kept"));
  auto read = session.read(kLog, Index(0), 1);
  EXPECT_EQ(value_of(session.trim(kLog, kept)), kept);
  EXPECT_EQ(texts_of(value_of(std::move(read))), Texts{"kept"});
}

TEST_F(SessionTest, AFailureStopsTheLaterAppendsToItsLogUntilItIsSeen) {
  const Session session = open();
  // The second entry never leaves the caller's thread.
  for (const auto& [log, size] : {std::pair(GroupId(1), 2u << 20), {GroupId(2), 17u << 20}}) {
    auto before = session.append(log, "debit");
    auto refused = session.append(log, std::string(size, 'x'));
    auto in_flight = session.append(log, "credit");
    ASSERT_TRUE(in_flight.wait_for(60'000));
    auto later = session.append(log, "commit");
    EXPECT_EQ(error_of(session.append(kLog, "another log")).message, "");
    const Error error = error_of(std::move(refused));
    EXPECT_EQ(error.code, Errc::kTooLarge);
    EXPECT_FALSE(error.unknown || error.is_temporary());
    EXPECT_LT(value_of(std::move(before)), value_of(session.append(log, "abort")));
    for (const Error& stopped : {error_of(std::move(in_flight)), error_of(std::move(later))}) {
      EXPECT_EQ(stopped.code, Errc::kSequenceGap);
      EXPECT_TRUE(stopped.message.contains(error.message) && !stopped.unknown) << stopped.message;
    }
    EXPECT_EQ(texts_of(value_of(session.read(log, Index(0)))), (Texts{"debit", "abort"}));
  }
  EXPECT_TRUE(session.close());
}

TEST_F(SessionTest, AFailureIsSeenOnlyWhenItsCallbackRuns) {
  const Session session = open({.timeout_ms = 60'000, .polled = true});
  std::optional<Future<Outcome<Index>>> retry;
  session.append(kLog, std::string(2u << 20, 'x')).then([&](const Outcome<Index>&) {
    retry = session.append(kLog, "retry");
  });
  pollfd wanted{session.descriptor(), POLLIN, 0};
  ASSERT_EQ(::poll(&wanted, 1, 60'000), 1);
  auto early = session.append(kLog, "early");
  ASSERT_EQ(session.poll(), 1u);
  (void)value_of(std::move(retry.value()));
  EXPECT_EQ(error_of(std::move(early)).code, Errc::kSequenceGap);
  EXPECT_EQ(texts_of(value_of(session.read(kLog, Index(0)))), Texts{"retry"});
}

TEST_F(SessionTest, FlushAndCloseReportTheFailuresThatNobodyHasSeen) {
  const Session session = open();
  const std::string large(2u << 20, 'x');
  (void)session.append(kLog, large);
  for (int i = 0; i < 1000; ++i) (void)session.append(kLog, "lost");
  EXPECT_EQ(error_of(session.flush()).code, Errc::kTooLarge);
  (void)session.append(kLog, "kept");
  EXPECT_EQ(error_of(session.flush()).message, "");
  EXPECT_EQ(texts_of(value_of(session.read(kLog, Index(0)))), Texts{"kept"});

  auto seen = session.append(kLog, large);
  (void)session.append(kLog, "lost");
  EXPECT_EQ(error_of(std::move(seen)).code, Errc::kTooLarge);
  EXPECT_EQ(error_of(session.flush()).code, Errc::kSequenceGap);

  (void)value_of(session.writer(GroupId(1))).append(large);
  (void)session.flush();
  EXPECT_EQ(session.close().error().code, Errc::kTooLarge);
}

TEST_F(SessionTest, TheLastHandlePrintsAFailureWhoseFutureWasDropped) {
  std::optional<Session> session = open();
  auto held = session->append(GroupId(99), "x");
  (void)session->append(kOffsets, "x");
  testing::internal::CaptureStderr();
  session.reset();
  const std::string printed = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(printed.contains("an append failed: group 4 is the offsets group")) << printed;
  EXPECT_EQ(error_of(std::move(held)).code, Errc::kUnknownGroup);
}

TEST_F(SessionTest, AFutureThatOutlivesItsSessionPrintsAFailureThatNobodyTakes) {
  std::optional<Session> session = open();
  auto taken = session->append(GroupId(98), "x");
  auto dropped = session->append(GroupId(99), "x");
  testing::internal::CaptureStderr();
  session.reset();
  EXPECT_EQ(error_of(std::move(taken)).code, Errc::kUnknownGroup);
  dropped = {};
  const std::string printed = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(printed.contains("an append failed: group 99") && !printed.contains("group 98"))
      << printed;
}

TEST_F(SessionTest, AThreadGoesOnOnlyAfterAFailureOfItsOwn) {
  const std::string large(2u << 20, 'x');
  const Session session = open();
  const auto elsewhere = [](auto call) { return std::async(std::launch::async, call).get(); };
  const auto code_of = [&](GroupId log, std::string_view text) {
    return error_of(session.append(log, text)).code;
  };

  // This thread has the first failure, and another one sees what that has stopped.
  auto first = session.append(GroupId(1), large);
  EXPECT_EQ(elsewhere([&] { return code_of(GroupId(1), "stopped"); }), Errc::kSequenceGap);
  auto behind = session.append(GroupId(1), "behind a hole");
  EXPECT_EQ(elsewhere([&] { return code_of(GroupId(1), "other"); }), Errc::kOk);
  // Any thread may be the one that looks at the future.
  EXPECT_EQ(elsewhere([&] { return error_of(std::move(first)).code; }), Errc::kTooLarge);
  EXPECT_EQ(code_of(GroupId(1), "own"), Errc::kOk);
  EXPECT_EQ(error_of(std::move(behind)).code, Errc::kSequenceGap);

  // The reverse.
  first = elsewhere([&] { return session.append(GroupId(2), large); });
  auto stopped = session.append(GroupId(2), "stopped");
  EXPECT_EQ(error_of(std::move(first)).code, Errc::kTooLarge);
  EXPECT_EQ(elsewhere([&] { return code_of(GroupId(2), "other"); }), Errc::kOk);
  EXPECT_EQ(code_of(GroupId(2), "behind a hole"), Errc::kSequenceGap);
  EXPECT_EQ(code_of(GroupId(2), "own"), Errc::kOk);

  EXPECT_EQ(error_of(std::move(stopped)).code, Errc::kSequenceGap);
  for (const GroupId log : {GroupId(1), GroupId(2)})
    EXPECT_EQ(texts_of(value_of(session.read(log, Index(0)))), (Texts{"other", "own"}));
}

TEST_F(SessionTest, TheFlushOfAnotherThreadHidesNoFailure) {
  const std::string large(2u << 20, 'x');
  const Session session = open();
  const LogWriter writer = value_of(session.writer(GroupId(1)));
  for (const bool is_writer : {true, false}) {
    is_writer ? (void)writer.append(large) : (void)session.append(kLog, large);
    std::thread([&] {
      EXPECT_EQ(error_of(session.flush()).code, Errc::kTooLarge);
      EXPECT_EQ(error_of(session.flush()).code, Errc::kOk);
    }).join();
    if (!is_writer) (void)session.append(kLog, "behind a hole");
    EXPECT_NE(error_of(session.flush()).code, Errc::kOk);
    (void)session.append(kLog, "kept");
    EXPECT_EQ(error_of(session.flush()).code, Errc::kOk);
  }
  EXPECT_EQ(texts_of(value_of(session.read(kLog, Index(0)))), (Texts{"kept", "kept"}));
}

TEST_F(SessionTest, CallsWithManyEntriesLandOnceAndInOrderWhileTheLeaderStops) {
  nodes_.emplace(Nodes::Options{.nodes = 3});
  const Session session = open();
  const std::size_t leader = leader_of(*nodes_);
  std::vector<Future<Outcome<std::vector<Index>>>> sent;
  Texts texts;
  for (int call = 0; call < 40; ++call) {
    std::string data;
    std::vector<std::size_t> sizes;
    for (int i = 0; i < 100; ++i) {
      data += texts.emplace_back(std::to_string(texts.size()));
      sizes.push_back(texts.back().size());
    }
    sent.push_back(session.append_many(kLog, bytes_of(data), sizes));
    if (call == 5) session.flush().get().value();
    if (call == 20) nodes_->stop(leader);
  }
  session.flush().get().value();
  std::map<std::uint64_t, std::string> acknowledged;
  for (auto& future : sent) {
    ASSERT_TRUE(future.ready());
    for (const Index index : value_of(std::move(future))) {
      ASSERT_TRUE(acknowledged.empty() || acknowledged.rbegin()->first < index.value());
      const std::string& text = texts[acknowledged.size()];
      acknowledged[index.value()] = text;
    }
  }
  std::map<std::uint64_t, std::string> found;
  for (Batch batch; !(batch = value_of(session.read(kLog, batch.offset.next))).entries.empty();) {
    for (const Entry& entry : batch.entries) {
      if (!entry.data.empty()) found[entry.index.value()] = entry.text();
    }
  }
  EXPECT_EQ(found, acknowledged);
  const std::size_t wrong[] = {2, ~std::size_t{0}};
  EXPECT_EQ(error_of(session.append_many(kLog, bytes_of("a"), wrong)).code, Errc::kInvalidRequest);
}

TEST_F(SessionTest, AFullSessionMakesAppendsWaitAndTakesOtherCalls) {
  const Session session = open(
      {.client = {.inflight_bytes_max = 1}, .timeout_ms = 60'000, .when_full = WhenFull::kWait});
  auto before = session.append(kLog, "first");
  for (int i = 0; i < 20; ++i) {
    auto next = session.append(kLog, "next");
    EXPECT_EQ(error_of(session.end(kLog)).message, "");
    ASSERT_TRUE(before.ready());
    EXPECT_EQ(error_of(std::exchange(before, std::move(next))).message, "");
  }
}

TEST_F(SessionTest, EntriesOfEachThreadLandOnceAndInOrderWhileTheLeaderStops) {
  nodes_.emplace(Nodes::Options{.nodes = 3});
  const Session session = open();
  const std::size_t leader = leader_of(*nodes_);
  const auto write = [&](char name) {
    std::vector<Future<Outcome<Index>>> sent;
    for (int i = 0; i < 2000; ++i) {
      sent.push_back(session.append(kLog, name + std::to_string(i)));
      while (i % 100 == 0 && !sent.back().wait_for(1000)) continue;
      if (name == 'a' && i == 550) nodes_->stop(leader);
    }
    for (auto& future : sent) EXPECT_EQ(error_of(std::move(future)).message, "");
  };
  std::thread other(write, 'b');
  write('a');
  other.join();
  std::map<char, int> counts;
  for (Batch batch; !(batch = value_of(session.read(kLog, batch.offset.next))).entries.empty();) {
    for (const std::string& text : texts_of(batch)) {
      if (text.empty()) continue;
      ASSERT_EQ(text.substr(1), std::to_string(counts[text[0]]++));
    }
  }
  EXPECT_EQ(counts, (std::map<char, int>{{'a', 2000}, {'b', 2000}}));
}

TEST_F(SessionTest, AFullSessionSaysSoAtOnce) {
  const Session session = open({.client = {.inflight_bytes_max = 1}, .offsets_group = kOffsets});
  const Consumer consumer = session.consumer(kLog, {.name = "a"});
  auto waiting = consumer.next();
  auto refused = session.append(kLog, "x");
  EXPECT_TRUE(refused.ready());
  EXPECT_EQ(error_of(std::move(refused)).code, Errc::kOverloaded);
  consumer.close();
  EXPECT_EQ(error_of(std::move(waiting)).code, Errc::kShuttingDown);
  EXPECT_EQ(error_of(session.append(kLog, "x")).code, Errc::kOk);
}

TEST_F(SessionTest, WithoutAClusterCallsEndWithATemporaryError) {
  const Session session = open({.offsets_group = kOffsets, .timeout_ms = 100});
  nodes_->stop(0);
  const Error error = error_of(session.append(kLog, "x"));
  EXPECT_TRUE(error.is_temporary() && !error.unknown) << error.message;
  EXPECT_TRUE(error_of(session.consumer(kLog, {.name = "a"}).next()).is_temporary());
  EXPECT_TRUE(error_of(session.offsets("a")).is_temporary());
}

Detached append_and_read(Session session, std::optional<Texts>& texts, std::thread::id& thread) {
  const Outcome<Index> index = co_await session.append(GroupId(0), "awaited");
  const Outcome<Batch> batch = co_await session.read(GroupId(0), index.value());
  thread = std::this_thread::get_id();
  texts = texts_of(batch.value());
}

TEST_F(SessionTest, CoroutinesOfAPolledSessionRunInPoll) {
  const Session session = open({.polled = true});
  std::optional<Texts> texts;
  std::thread::id thread;
  append_and_read(session, texts, thread);
  pollfd wanted{session.descriptor(), POLLIN, 0};
  while (!texts && ::poll(&wanted, 1, -1) == 1) EXPECT_GT(session.poll(), 0u);
  EXPECT_EQ(texts, Texts{"awaited"});
  EXPECT_EQ(thread, std::this_thread::get_id());
  EXPECT_EQ(::poll(&wanted, 1, 0), 0);
}

TEST_F(SessionTest, ACallbackMayBlockAndMayDropTheLastHandle) {
  std::optional<Session> session = open();
  const Promise<Errc> done;
  session->append(kLog, "a").then([&session, done](const Outcome<Index>&) {
    const Errc code = error_of(session->append(kLog, "b")).code;
    session.reset();
    done.set(code);
  });
  EXPECT_EQ(done.future().get(), Errc::kOk);
}

TEST_F(SessionTest, CloseWaitsForACallbackThatHasClosedTheSession) {
  const Session session = open();
  const Promise<bool> closed;
  bool ended = false;
  session.end(kLog).then([&](const Outcome<Index>&) {
    EXPECT_TRUE(session.close());
    closed.set(true);
    ::usleep(50'000);
    ended = true;
  });
  (void)closed.future().get();
  EXPECT_TRUE(session.close());
  EXPECT_TRUE(ended);
}

TEST_F(SessionTest, CloseFinishesTheCallsSoFar) {
  for (const bool polled : {false, true}) {
    const Session session = open({.polled = polled});
    int appended = 0;
    for (int i = 0; i < 100; ++i) {
      session.append(kLog, "x").then(
          [&](const Outcome<Index>& index) { appended += index ? 1 : 0; });
    }
    EXPECT_TRUE(session.close());
    EXPECT_EQ(appended, 100);
    EXPECT_EQ(error_of(session.append(kLog, "x")).code, Errc::kShuttingDown);
  }
}

/// With a node the calls succeed, and the replays end their wait. Without one they run out of time.
TEST_F(SessionTest, CloseEndsAdministrativeCallsAReplayAndALookupThatWait) {
  for (const bool has_node : {true, false}) {
    const Session session = open({.timeout_ms = has_node ? 60'000u : 300u});
    const GroupId log = has_node ? value_of(session.open_group("orders")) : GroupId(1);
    if (!has_node) nodes_->stop(0);
    std::map<std::string, std::vector<Errc>> codes;
    const auto note = [&](const char* call, auto future) {
      std::move(future).then([&codes, call](const auto& outcome) {
        codes[call].push_back(outcome ? Errc::kOk : outcome.error().code);
      });
    };
    note("replay", session.replay(log, {}, /*wait_ms=*/3'600'000));
    note("replay by name", session.replay("orders", {}, /*wait_ms=*/3'600'000));
    note("find_group", session.find_group("orders"));
    note("open_group", session.open_group("payments"));
    note("create_groups", session.create_groups(2));
    note("groups", session.groups());
    note("members", session.members());
    note("set_group_options", session.set_group_options(GroupId(2), {.writer_only = true}));
    note("delete_group", session.delete_group(GroupId(3)));
    note("read", session.read(log, Index(0)));
    note("offsets", session.offsets("mail"));
    note("writer", session.writer("orders"));
    EXPECT_TRUE(session.close());
    EXPECT_EQ(codes.size(), 12u);
    for (const auto& [call, outcomes] : codes) {
      ASSERT_EQ(outcomes.size(), 1u) << call;
      const Error error{outcomes[0], call};
      EXPECT_TRUE(has_node ? error.code == Errc::kOk : error.is_temporary())
          << call << ": " << code_name(error.code);
    }
  }
}

TEST_F(SessionTest, AChildProcessGetsErrorsAndCanExit) {
  std::optional<Session> session = open();
  (void)value_of(session->append(kLog, "a"));
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(20);  // ends it if it hangs
    const Errc code = error_of(session->append(kLog, "b")).code;
    session.reset();
    ::_exit(code == Errc::kShuttingDown ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(error_of(session->append(kLog, "c")).code, Errc::kOk);
}

}  // namespace
}  // namespace sluice::client
