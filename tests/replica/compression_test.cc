// Compressed entries in the process of a node: the local client, subscriptions, state machines.
#include "engine/replica/replica.h"
#include "engine/replica/subscription.h"
#include "tests/replica/helpers.h"

namespace sluice {
namespace {

struct Joiner : StateMachine {
  void apply(std::span<const Entry> batch, Replies&) override {
    for (const Entry& entry : batch) text += entry.text();
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([copy = text](SnapshotWriter& out) { out.put(copy); });
  }
  void restore(SnapshotReader& in) override { text = in.get().value(); }
  std::string text;
};

struct CompressionInANode : ::testing::Test {
  static constexpr GroupId kLog{1};
  static constexpr std::size_t kSize = 500;

  /// Returns the last index. Its client waits for the feature.
  Index append_compressed(std::uint64_t count, std::uint64_t first = 1) {
    return append(engine(), kLog, count, kSize, first, Codec::kZstd);
  }
  static std::string joined(std::uint64_t first, std::uint64_t last) {
    std::string text;
    while (first <= last) text += payload_of(first++, kSize);
    return text;
  }
  Engine& engine() { return *nodes.node(0); }
  Nodes nodes{{.groups = 2}};
};

TEST_F(CompressionInANode, ASubscriptionBeginsInsideABatchAndItsPinKeepsThePlainEntries) {
  const Index last = append_compressed(100);
  const auto log = engine().subscribe(kLog, {.from = last - 9}).value();
  const auto batch = log->next(kPatienceMs).value();
  const std::vector<LogEntry> pinned(batch.begin(), batch.end());
  const Subscription::Pin pin = log->pin().value();
  append_compressed(100, 101);
  EXPECT_EQ(log->next(kPatienceMs).value().front().text(), payload_of(101, kSize));
  ASSERT_EQ(pinned.size(), 10u);
  for (std::uint64_t i = 0; i < 10; ++i) {
    EXPECT_EQ(pinned[i].index, last - 9 + i);
    EXPECT_EQ(pinned[i].sequence.value(), 91 + i);
    EXPECT_EQ(pinned[i].text(), payload_of(91 + i, kSize));
  }

  const auto sparing =
      engine().subscribe(kLog, {.from = last, .pin_bytes_max = 100 * kSize}).value();
  ASSERT_FALSE(sparing->next(kPatienceMs).value().empty());
  EXPECT_EQ(sparing->pin().error(), Errc::kOverloaded) << "the plain entries count";
}

TEST_F(CompressionInANode, AStateMachineAppliesTheEntriesOfBothClients) {
  append_compressed(100);
  Heard heard;
  const auto local = engine().local_client({.compression = Codec::kLz4}, heard).value();
  // The first half is a retry, so the leader cuts the batch.
  for (std::uint64_t sequence = 51; sequence <= 150; ++sequence) {
    ASSERT_EQ(local->append(sequence, {kLog, ProducerId(7), Sequence(sequence)},
                            bytes_of(payload_of(sequence, kSize))),
              Errc::kOk);
  }
  settle(*local);
  EXPECT_TRUE(heard.outcomes.at(100).duplicate);
  for (std::uint64_t sequence = 151; sequence <= 200; ++sequence) {
    ASSERT_EQ(local->append(sequence, {kLog, ProducerId(7), Sequence(sequence)},
                            bytes_of(payload_of(sequence, kSize))),
              Errc::kOk);
  }
  settle(*local);
  const auto alone = engine().subscribe(kLog, {.from = Index(heard.index(200))}).value();
  const auto other = engine().subscribe(kLog, {.from = Index(heard.index(200))}).value();
  EXPECT_NE(alone->next(kPatienceMs)->front().data.data(),
            other->next(kPatienceMs)->front().data.data())
      << "each has decompressed it";

  const auto replica = engine().replicate<Joiner>(kLog, {.timeout_ms = kPatienceMs}).value();
  ASSERT_TRUE(replica->propose("!").get());
  EXPECT_TRUE(replica->read([](const Joiner& j) { return j.text; }).get().value() ==
              joined(1, 200) + "!");
}

}  // namespace
}  // namespace sluice
