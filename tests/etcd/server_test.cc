// The parts of the server that need no node.
#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/fuzz/etcd_connection.h"
#include "tools/listeners/etcd/server/paced_writer.h"
#include "tools/listeners/etcd/server/watch_index.h"

namespace sluice::etcd {
namespace {

/// The fuzzer's function ends the process if a call or a byte of memory is left over.
TEST(EtcdConnection, LeavesNothingBehindAfterAnyCutOrFlippedBit) {
  for (sluice::test::Bytes seed : fuzz::etcd_connection_seeds()) {
    for (std::size_t at = 0; at < seed.size(); ++at) {
      fuzz::etcd_connection(std::span(seed).first(at + 1));
      for (int bit = 0; bit < 8; ++bit) {
        seed[at] ^= std::byte{1} << bit;
        fuzz::etcd_connection(seed);
        seed[at] ^= std::byte{1} << bit;
      }
    }
  }
}

TEST(EtcdPacedWriter, PausesOnlyWhileItIsAheadOfABusyStore) {
  using server::PacedWriter;
  struct Sink : SnapshotWriter {
    void write(std::span<const std::byte> bytes) override { size_bytes += bytes.size(); }
    void add_to_digest(std::string_view item) override { digest += item; }
    std::size_t size_bytes = 0;
    std::string digest;
  } sink;
  std::atomic<std::uint64_t> applied_bytes = 1u << 30;
  int pauses = 0;
  PacedWriter paced(sink, applied_bytes, /*pace=*/2, [&] { ++pauses; });
  const std::vector<std::byte> step(PacedWriter::kStepBytes);
  const auto pauses_after = [&](std::uint64_t more_bytes) {
    applied_bytes += more_bytes;
    paced.write(step);
    return std::exchange(pauses, 0);
  };
  EXPECT_EQ(pauses_after(0), 0);
  EXPECT_EQ(pauses_after(PacedWriter::kBusyBytesMin - 1), 0);
  EXPECT_EQ(pauses_after(PacedWriter::kBusyBytesMin), PacedWriter::kPausesPerStepMax);
  EXPECT_EQ(pauses_after(2 * step.size()), 0);
  paced.add_to_digest("item");
  EXPECT_EQ(sink.size_bytes, 4 * step.size());
  EXPECT_EQ(sink.digest, "item");
}

TEST(EtcdPacedWriter, HurriesForALargeStoreAndOnADiskWithLittleRoom) {
  using server::PacedWriter;
  EXPECT_EQ(PacedWriter::pace_for(500, /*log_bytes=*/1000, /*free_bytes=*/80'000), 1.0);
  EXPECT_EQ(PacedWriter::pace_for(2000, 1000, 80'000), 2.0);
  EXPECT_EQ(PacedWriter::pace_for(2000, 1000, 800), 20.0);
  EXPECT_EQ(PacedWriter::pace_for(2000, 1000, 0), 2000.0);
}

TEST(EtcdWatchIndex, FindsExactlyTheRangesThatContainAKey) {
  struct Item {
    std::string key, end;
    [[nodiscard]] KeyRange range() const { return {key, end}; }
  };
  std::mt19937 random(1);
  const auto text = [&](std::size_t size_min) {
    std::string letters(size_min + random() % 4, '\0');
    for (char& letter : letters) letter = "\x00\x01\x7f\x80\xff"[random() % 5];
    return letters;
  };
  std::vector<Item> items(600);
  server::WatchIndex<Item> index;
  for (Item& item : items) index.add(item = {text(1), text(0)});
  for (std::size_t i = 400; i < items.size(); ++i) index.remove(items[i]);

  for (int round = 0; round < 2000; ++round) {
    const std::string key = text(1);
    std::multiset<const Item*> found, expected;
    index.for_each_with(key, [&](const Item& item) { found.insert(&item); });
    for (std::size_t i = 0; i < 400; ++i)
      if (items[i].range().contains(key)) expected.insert(&items[i]);
    ASSERT_EQ(found, expected);
  }
}

}  // namespace
}  // namespace sluice::etcd
