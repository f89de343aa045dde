// engine/local for listeners: reads, the views of groups, and wake-ups of an event loop.
#include <gtest/gtest.h>
#include <poll.h>

#include <string>

#include "tests/listener/watcher.h"

namespace sluice {
namespace {

std::string text_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

class LocalReadTest : public testing::Test {
 protected:
  void SetUp() override { watch(); }
  void watch(const LocalOptions& options = {}) {
    watcher_ = std::make_unique<Watcher>(*nodes_.node(0), options);
    ASSERT_TRUE(watcher_->until([&] { return view(0).leads && view(1).leads; }));
  }
  const GroupView& view(std::uint32_t group = 0) { return watcher_->views[GroupId(group)]; }
  void restart() {
    nodes_.stop(0);
    nodes_.start(0);
    watch();
  }

  Nodes nodes_{{.groups = 2, .shards = 2}};
  std::unique_ptr<Watcher> watcher_;
};

TEST_F(LocalReadTest, AtomicBatchesWithoutAProducerComeWholeAndBackToBack) {
  const Index first = watcher_->append("three", 3).index;
  ASSERT_EQ(watcher_->append("three", 3).index, first + 3);  // nothing recognizes a repetition
  const LocalReadOutcome outcome = watcher_->read({.from = first + 1});
  ASSERT_EQ(outcome.code, Errc::kOk);
  ASSERT_EQ(outcome.entries.size(), 2u);
  EXPECT_EQ(outcome.entries[0].index, first);
  EXPECT_EQ(outcome.entries[1].next(), first + 6);
  EXPECT_GT(outcome.entries[1].time_ns, 0u);
  EXPECT_EQ(text_of(outcome.bytes()), "threethree");
  EXPECT_EQ(outcome.view.data_index, first + 5);
  EXPECT_TRUE(watcher_->read({.from = first + 6}).entries.empty());
  EXPECT_EQ(watcher_->client->append_atomic(9, {.sequence = Sequence(1)}, bytes_of("x"), 1),
            Errc::kInvalidRequest);
}

TEST_F(LocalReadTest, TheLimitIsExactAndTheFirstBatchMayExceedIt) {
  const Index first = watcher_->append("12345").index;
  watcher_->append("678");
  const auto read = [&](std::uint32_t bytes_max, bool at_least_one) {
    return text_of(watcher_->read({{}, first, bytes_max, at_least_one}).bytes());
  };
  EXPECT_EQ(read(8, false), "12345678");
  EXPECT_EQ(read(7, false), "12345");
  EXPECT_EQ(read(4, false), "");
  EXPECT_EQ(read(0, true), "12345");
}

TEST_F(LocalReadTest, EntriesBeginInsideABatchThatWasCompressed) {
  watch({.compression = Codec::kLz4});
  const std::string entry(500, 'a');
  std::uint64_t tag = 0;
  ASSERT_TRUE(watcher_->until([&] {  // until the feature is active
    for (const char* end : {"1", "2", "3"}) {
      EXPECT_EQ(watcher_->client->append(++tag, {}, bytes_of(entry + end)), Errc::kOk);
    }
    settle(*watcher_->client);
    return watcher_->code(tag) == Errc::kOk;
  }));
  const LocalReadOutcome outcome = watcher_->read({.from = Index(watcher_->index(tag - 1))});
  ASSERT_EQ(outcome.entries.size(), 2u);
  EXPECT_EQ(outcome.entries[0].records, 0u);
  EXPECT_EQ(text_of(outcome.entries[0].data), entry + "2");
  EXPECT_EQ(text_of(outcome.entries[1].data), entry + "3");
}

TEST_F(LocalReadTest, ManyReadsShareTheDiskAfterARestart) {
  constexpr std::size_t kBatches = 120, kBytes = 200'000;  // three segments
  const auto payload = [](std::size_t i) { return std::string(kBytes, static_cast<char>(i)); };
  const Index first = watcher_->append(payload(0)).index;
  for (std::size_t i = 1; i < kBatches; ++i) watcher_->append(payload(i));
  restart();
  for (std::size_t i = 0; i < kBatches; ++i) {
    ASSERT_EQ(watcher_->client->read(i, {.from = first + i, .bytes_max = 2 * kBytes}), Errc::kOk);
  }
  settle(*watcher_->client);
  std::map<Index, std::string> found;
  for (const LocalReadOutcome& outcome : watcher_->reads) {
    ASSERT_EQ(outcome.code, Errc::kOk);
    ASSERT_LE(outcome.size_bytes, 2 * kBytes);
    found[outcome.entries.at(0).index] = text_of(outcome.entries[0].data);
  }
  for (std::size_t i = 0; i < kBatches; ++i) EXPECT_TRUE(found[first + i] == payload(i)) << i;

  // Reads that wait for the disk end with their client.
  for (std::size_t i = 0; i < kBatches; ++i) (void)watcher_->client->read(i, {.from = first + i});
  watcher_->client->flush();
  watcher_->client->close();
  EXPECT_EQ(watcher_->reads.size(), 2 * kBatches);
}

TEST_F(LocalReadTest, LoansOutlastLaterReadsAndTheNodeAndAreLimited) {
  constexpr std::size_t kBatches = 20, kBytes = 200'000, kLoansMax = 8;
  const auto payload = [](std::size_t i) { return std::string(kBytes, static_cast<char>(i + 1)); };
  const auto borrow = [&](Index from) {
    return watcher_->read({.from = from, .bytes_max = 1, .may_borrow = true});
  };
  const Index small = watcher_->append("small").index;
  const Index first = watcher_->append(payload(0)).index;
  EXPECT_FALSE(borrow(first).loan) << "it is in the tail";
  // Three segments. A start may bring the newest one into the tail.
  for (std::size_t i = 1; i < 120; ++i) watcher_->append(payload(i));
  restart();
  EXPECT_FALSE(watcher_->read({.from = first}).loan);
  EXPECT_EQ(text_of(borrow(small).bytes()), "small");

  std::vector<LocalReadOutcome> kept;
  for (const char* round : {"new buffers", "buffers that were given back"}) {
    kept.clear();
    for (std::size_t i = 0; i < kBatches; ++i) {
      const LocalReadOutcome& outcome = kept.emplace_back(borrow(first + i));
      EXPECT_EQ(outcome.loan != nullptr, i < kLoansMax) << round << ", " << i;
      EXPECT_EQ(outcome.bytes().size(), outcome.loan ? 0 : kBytes);
    }
    for (std::size_t i = 0; i < kBatches; ++i)
      EXPECT_TRUE(text_of(kept[i].entries.at(0).data) == payload(i)) << round << ", " << i;
  }
  // The window still has this one.
  kept[0] = {};
  kept[0] = borrow(first);
  ASSERT_TRUE(kept[0].loan);
  nodes_.stop(0);
  for (std::size_t i = 0; i < kBatches; ++i)
    EXPECT_TRUE(text_of(kept[i].entries.at(0).data) == payload(i)) << i;
}

TEST_F(LocalReadTest, AReaderBehindTheLastTrimmedDataHasMissedNothing) {
  const Index old = watcher_->append("old", 3).index + 2;
  restart();  // the new term has an entry without data
  const Index young = watcher_->append("young").index;
  ASSERT_GT(young, old.next());
  NodeClient admin(*nodes_.node(0));
  ASSERT_EQ(admin.run([&](auto& client) { client.trim(0, {}, young, kPatienceMs); }), Errc::kOk);
  ASSERT_TRUE(watcher_->until([&] { return view().first_index == young; }));
  EXPECT_EQ(view().trimmed_index, old);
  EXPECT_EQ(watcher_->read({.from = old}).code, Errc::kTrimmed);
  EXPECT_EQ(text_of(watcher_->read({.from = old.next()}).bytes()), "young");
  restart();
  EXPECT_EQ(view().trimmed_index, old);
  EXPECT_EQ(view().data_index, young);
  EXPECT_GT(view().commit_index, young);
}

TEST_F(LocalReadTest, ViewsFollowCreationRetentionAndDeletion) {
  const GroupId added(2);
  EXPECT_EQ(watcher_->client->view(added), nullptr);
  nodes_.create_groups(1);
  ASSERT_TRUE(watcher_->until([&] { return view(2).leads; }));
  EXPECT_TRUE(std::ranges::equal(watcher_->client->view(added)->voters(), std::array{NodeId(1)}));
  NodeClient admin(*nodes_.node(0));
  const Retention all{Retention::kAll, Retention::kAll};
  ASSERT_EQ(admin.run([&](auto& client) { client.set_retention(0, {added, all, kPatienceMs}); }),
            Errc::kOk);
  ASSERT_TRUE(watcher_->until([&] { return view(2).retention == all; }));
  ASSERT_EQ(admin.run([&](auto& client) { client.delete_group(0, added, kPatienceMs); }),
            Errc::kOk);
  ASSERT_TRUE(watcher_->until([&] { return view(2).deleted; }));
  EXPECT_EQ(watcher_->read({.group = added}).code, Errc::kUnknownGroup);
  restart();
  EXPECT_TRUE(watcher_->until([&] { return view(2).deleted; }));
}

TEST(LocalReadClusterTest, AnEmptyReadHasConfirmedTheEndOfTheLog) {
  Nodes nodes({.nodes = 3, .election_timeout_ms = Nodes::kSteadyMs});
  const std::size_t leader = leader_of(nodes), follower = (leader + 1) % 3;
  Watcher reader(*nodes.node(follower));
  Index last;
  for (Watcher writer(*nodes.node(leader)); last < Index(200);) {
    last = writer.append("x").index;
    ASSERT_EQ(text_of(reader.read({.from = last}).bytes()), "x") << last.value();
  }
  const LocalReadOutcome end = reader.read({.from = last.next()});
  EXPECT_EQ(end.code, Errc::kOk);
  EXPECT_TRUE(end.entries.empty());
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (i != follower) nodes.stop(i);
  }
  EXPECT_EQ(reader.read({.from = last.next(), .may_be_stale = true}).code, Errc::kOk);
  EXPECT_EQ(text_of(reader.read({.from = last}).bytes()), "x");
  EXPECT_EQ(reader.read({.from = last.next()}).code, Errc::kTimeout);
}

TEST_F(LocalReadTest, TheDescriptorWakesALoopForTheAppendOfAnotherClient) {
  LocalClient& client = *watcher_->client;
  pollfd ready{client.descriptor(), POLLIN, 0};
  EXPECT_TRUE(watcher_->until([&] {  // until the start has no more news
    client.arm();
    return ::poll(&ready, 1, 0) == 0;
  }));
  const Index index = Watcher(*nodes_.node(0)).append("x", 1, GroupId(1)).index;
  while (view(1).data_index != index) {
    ASSERT_EQ(::poll(&ready, 1, kPatienceMs), 1);
    client.poll();
    client.arm();
  }
}

TEST_F(LocalReadTest, AWakerWakesAnIoAlsoIfTheOutcomeCameBeforeArm) {
  int error = 0;
  const auto io = std::move(io::make_io({}, error).value());
  const auto waker = io->make_waker();
  io::Completion woken(nullptr, [](void*, std::int32_t) {});
  Watcher looped(*nodes_.node(0), {.waker = waker.get()});
  EXPECT_EQ(looped.client->descriptor(), -1);
  ASSERT_EQ(looped.client->append(1, {}, bytes_of("x")), Errc::kOk);
  looped.client->flush();
  ASSERT_TRUE(watcher_->until([&] { return view().data_index != Index{}; }));
  looped.client->arm();
  io->wait_for_wake(woken, *waker);
  while (woken.pending()) io->run_once();
  looped.client->poll();
  EXPECT_EQ(looped.code(1), Errc::kOk);
}

}  // namespace
}  // namespace sluice
