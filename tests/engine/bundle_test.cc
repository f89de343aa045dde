// Appends that cross to the session's thread in one bundle, with a failure in the middle of it.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "engine/session/binding.h"
#include "engine/session/outcomes.h"
#include "tests/engine/sessions.h"

namespace sluice::client::bundle_test {
namespace {

/// Stands for C's queue. It runs callbacks on the session's thread.
struct Tags final : session::Binding {
  void take(std::span<const Result> results) override {
    for (const Result& each : results)
      codes.emplace_back(each.tag, each.failed ? each.failed->error.code : Errc::kOk);
  }
  std::vector<std::pair<std::uint64_t, Errc>> codes;
};

using Codes = std::vector<Errc>;

template <class T>
Codes codes_of(std::vector<Future<Outcome<T>>>& futures) {
  Codes codes;
  for (auto& each : std::exchange(futures, {})) codes.push_back(error_of(std::move(each)).code);
  return codes;
}

class SessionBundle : public SessionFixture {
 protected:
  static constexpr GroupId kOther{1}, kWal{2};
  static constexpr Errc kOk = Errc::kOk, kGap = Errc::kSequenceGap;

  Session open_with_tags(SessionOptions options = {.timeout_ms = 60'000}) {
    options.executor = tags_;
    return open(std::move(options));
  }

  /// The session's thread waits in a callback during `calls`, so it gets them all at once.
  static void in_one_bundle(const Session& session, const std::function<void()>& calls) {
    const Promise<bool> ended;
    for (bool waits = false; !waits;) {
      const Promise<bool> entered;
      session.room().then([=, own = std::this_thread::get_id()](const Outcome<void>&) {
        const bool is_elsewhere = std::this_thread::get_id() != own;
        entered.set(is_elsewhere);
        if (is_elsewhere) (void)ended.future().get();
      });
      waits = entered.future().get();
    }
    calls();
    ended.set(true);
  }

  static Texts all_of(const Session& session, GroupId log) {
    Texts texts;
    for (Batch batch; !(batch = value_of(session.read(log, batch.offset.next))).entries.empty();) {
      for (const Entry& entry : batch.entries) texts.emplace_back(entry.text());
    }
    return texts;
  }

  const std::shared_ptr<Tags> tags_ = std::make_shared<Tags>();
  std::vector<Future<Outcome<Index>>> plain_, other_;
  std::vector<Future<Outcome<Written>>> written_;
};

TEST_F(SessionBundle, AnOversizeEntryStopsOnlyTheLaterOnesOfItsLog) {
  const Session session = open_with_tags();
  const LogWriter writer = value_of(session.writer(kWal));
  in_one_bundle(session, [&] {
    std::uint64_t tag = 0;
    for (const std::string& text : Texts{"a", std::string(2u << 20, 'x'), "c"}) {
      plain_.push_back(session.append(kLog, text));
      other_.push_back(session.append(kOther, text.substr(0, 1)));
      written_.push_back(writer.append(text));
      EXPECT_TRUE(Tags::append(session, tag++, GroupId(3), bytes_of(text), {}));
    }
  });
  EXPECT_EQ(codes_of(plain_), (Codes{kOk, Errc::kTooLarge, kGap}));
  EXPECT_EQ(codes_of(other_), (Codes{kOk, kOk, kOk}));
  EXPECT_EQ(codes_of(written_), (Codes{kOk, Errc::kTooLarge, Errc::kShuttingDown}));
  EXPECT_EQ(error_of(session.flush()).code, Errc::kTooLarge);
  EXPECT_EQ(std::map(tags_->codes.begin(), tags_->codes.end()),
            (std::map<std::uint64_t, Errc>{{0, kOk}, {1, Errc::kTooLarge}, {2, kGap}}));
  for (const GroupId log : {kLog, kWal, GroupId(3)}) EXPECT_EQ(all_of(session, log), Texts{"a"});
  EXPECT_EQ(all_of(session, kOther), (Texts{"a", "x", "c"}));
}

TEST_F(SessionBundle, AFenceAndADeletedLogSpareTheOtherAppends) {
  const Session session = open_with_tags();
  const LogWriter old = value_of(session.writer(kWal)), current = value_of(session.writer(kWal));
  value_of(session.append(kOther, "before"));
  ASSERT_TRUE(session.delete_group(kOther).get());
  std::vector<Future<Outcome<Written>>> fenced;
  in_one_bundle(session, [&] {
    for (const std::string_view text : {"a", "b"}) {
      written_.push_back(current.append(text));
      fenced.push_back(old.append_atomic({"stale", text}));
      other_.push_back(session.append(kOther, text));
      plain_.push_back(session.append(kLog, text));
    }
  });
  EXPECT_EQ(codes_of(fenced), Codes(2, Errc::kFenced));
  const Codes deleted = codes_of(other_);
  EXPECT_TRUE(deleted[0] == Errc::kUnknownGroup && deleted[1] != kOk);
  EXPECT_EQ(codes_of(written_), Codes(2, kOk));
  EXPECT_EQ(codes_of(plain_), Codes(2, kOk));
  for (const GroupId log : {kLog, kWal}) EXPECT_EQ(all_of(session, log), (Texts{"a", "b"}));
  EXPECT_TRUE(session.close());
}

/// The other thread's append fails only after the first failure is seen, and after its next call.
TEST_F(SessionBundle, AThreadDoesNotPassItsOwnAppendThatIsAboutToFail) {
  const Session session = open_with_tags();
  value_of(session.append(kLog, "before"));
  const Promise<bool> seen, called;
  std::thread other;
  in_one_bundle(session, [&] {
    session.append(kLog, std::string(2u << 20, 'x')).then([=](const Outcome<Index>&) {
      seen.set(true);
      (void)called.future().get();
    });
    const Promise<bool> sent;
    other = std::thread([&, sent] {
      other_.push_back(session.append(kLog, "stopped"));
      sent.set(true);
      (void)seen.future().get();
      other_.push_back(session.append(kLog, "behind a hole"));
      called.set(true);
    });
    (void)sent.future().get();
  });
  other.join();
  EXPECT_EQ(codes_of(other_), Codes(2, kGap));
  EXPECT_EQ(all_of(session, kLog), Texts{"before"});
}

TEST_F(SessionBundle, EachKindOfAppendKeepsItsPlace) {
  const Session session = open_with_tags();
  const Index start = value_of(session.append(kLog, "start"));
  Future<Outcome<std::vector<Index>>> many;
  Future<Outcome<void>> flushed;
  const std::size_t sizes[] = {1, 1};
  in_one_bundle(session, [&] {
    plain_.push_back(session.append(kLog, "if", {.if_last = LastEntry{start}}));
    many = session.append_many(kLog, bytes_of("12"), sizes);
    plain_.push_back(session.append(kLog, "atomic", {.records = 3}));
    flushed = session.flush();
    plain_.push_back(session.append(kLog, "conflict", {.if_last = LastEntry{start}}));
    plain_.push_back(session.append(kLog, "stopped"));
  });
  EXPECT_TRUE(flushed.get());
  EXPECT_TRUE(many.ready() && plain_[1].ready());
  EXPECT_EQ(value_of(std::move(many)).size(), 2u);
  EXPECT_EQ(codes_of(plain_), (Codes{kOk, kOk, Errc::kConflict, kGap}));
  // The slots keep nothing of these.
  for (int i = 0; i < 8; ++i) plain_.push_back(session.append(kOther, "plain"));
  EXPECT_EQ(codes_of(plain_), Codes(8, kOk));
  EXPECT_EQ(all_of(session, kLog), (Texts{"start", "if", "1", "2", "atomic"}));
}

TEST_F(SessionBundle, ATimeOutEndsEachAppendAndFreesItsRoom) {
  const Session session =
      open_with_tags({.client = {.inflight_bytes_max = 200 * 513}, .timeout_ms = 1000});
  Outcome<LogWriter> writer = session.writer(kWal).get();
  while (!writer && writer.error().is_temporary()) writer = session.writer(kWal).get();
  nodes_->stop(0);
  in_one_bundle(session, [&] {
    for (int i = 0; i < 100; ++i) {
      plain_.push_back(session.append(kLog, "x"));
      written_.push_back(writer->append("x"));
    }
    EXPECT_FALSE(writer->try_append(bytes_of("x")));
  });
  for (auto& each : plain_) EXPECT_TRUE(error_of(std::move(each)).is_temporary());
  EXPECT_TRUE(error_of(std::move(written_[0])).is_temporary());
  written_.erase(written_.begin());
  EXPECT_EQ(codes_of(written_), Codes(99, Errc::kShuttingDown));
  EXPECT_TRUE(session.room().get());
  EXPECT_TRUE(session.close());
}

TEST_F(SessionBundle, ACloseAmongTheAppendsOfManyThreadsLeavesAPrefixOfEach) {
  const Session session = open();
  std::atomic<int> running = 0;
  std::vector<std::size_t> acknowledged(3);
  std::vector<std::thread> threads;
  for (std::uint32_t own = 0; own < acknowledged.size(); ++own) {
    threads.emplace_back([&, own] {
      std::deque<Future<Outcome<Index>>> sent;
      for (std::size_t i = 0; sent.size() < 64 || sent.front().get(); ++i) {
        if (sent.size() == 64) {
          sent.pop_front();
          if (++acknowledged[own] == 200) ++running;
        }
        sent.push_back(session.append(GroupId(own), std::to_string(i)));
      }
      sent.pop_front();
      EXPECT_TRUE(std::ranges::none_of(sent, [](auto& each) { return each.get().has_value(); }));
    });
  }
  while (running < 3) std::this_thread::yield();
  EXPECT_TRUE(session.close());
  for (std::thread& each : threads) each.join();
  const Session reader = open();
  for (std::uint32_t own = 0; own < acknowledged.size(); ++own) {
    const Texts texts = all_of(reader, GroupId(own));
    ASSERT_EQ(texts.size(), acknowledged[own]);
    for (std::size_t i = 0; i < texts.size(); ++i) ASSERT_EQ(texts[i], std::to_string(i));
  }
}

TEST_F(SessionBundle, CallbacksRunInOrderAndHeldFuturesKeepTheirOwnIndex) {
  const Session session = open();
  const LogWriter writer = value_of(session.writer(kWal));
  std::vector<Index> called;
  for (int i = 0; i < 3000; ++i) {
    writer.append("x").then([&](const Outcome<Written>& got) { called.push_back(got->first); });
    plain_.push_back(session.append(kLog, "held"));
    (void)session.append(kOther, "dropped");
    if (i % 200 == 0) (void)session.flush().get();
  }
  EXPECT_TRUE(session.close());
  EXPECT_TRUE(called.size() == 3000 && std::ranges::is_sorted(called));
  Index before;
  for (auto& each : plain_) {
    const Index index = value_of(std::move(each));
    ASSERT_LT(std::exchange(before, index), index);
  }
}

TEST(SessionOutcomes, ACallerThatIsWokenForTheOldestFutureFindsTheOthersReady) {
  struct Source final : session::Outcomes::Source {
    void release(std::uint64_t) override {}
    void give_back(session::SlotPool::Slots&) override {}
  } source;
  std::vector<Future<Outcome<Index>>> futures;
  std::vector<bool> wakes;
  const auto queue =
      std::make_shared<session::CallbackQueue>([&] { wakes.push_back(futures.back().ready()); });
  session::Failures failures;
  session::Outcomes outcomes(source, failures, queue.get());
  for (std::uint64_t index = 1; index <= 4; ++index) {
    session::Slot& slot = outcomes.expect(std::make_unique<session::Slot>());
    futures.push_back(slot.answer_by_future<Index>(queue));
    slot.succeed({.first = Index(index)});
  }
  std::vector<Index> called;
  const auto note = [&](const Outcome<Index>& got) { called.push_back(*got); };
  futures[0].then(note);
  futures[2].then(note);
  outcomes.publish();
  EXPECT_EQ(wakes, std::vector{true});
  futures[1].then(note);
  queue->poll();
  EXPECT_EQ(called, (std::vector{Index(1), Index(3), Index(2)}));
}

// C returns the refusal, but another thread can call before it has.
TEST_F(SessionBundle, AFullSessionOfCStopsNoOtherCall) {
  const Session session =
      open_with_tags({.client = {.inflight_bytes_max = 1u << 20}, .timeout_ms = 60'000});
  const std::string data(300u << 10, 'x');
  std::shared_ptr<Receipt> unsigned_receipt;
  for (bool is_full = false; !is_full;) {
    auto sent = session.append(kLog, data);
    sent.relay_receipt(unsigned_receipt);
    is_full = sent.ready() && error_of(std::move(sent)).code == Errc::kOverloaded;
  }
  EXPECT_EQ(error_of(session.flush()).message, "");
  EXPECT_EQ(error_of(session.append(kLog, "of another thread")).message, "");
}

}  // namespace
}  // namespace sluice::client::bundle_test
