// A compacted log on a disk that is short of room: its shorter passes, and its credit.
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "engine/compaction/pass.h"
#include "engine/io/uring_io_impl.h"
#include "engine/state/compaction_driver.h"
#include "engine/state/room_keeper.h"
#include "tests/replica/lone_context.h"
#include "wire/feature_set.h"

namespace sluice::state::short_disk_test {
namespace {

constexpr NodeId kSecond{2}, kThird{3};
constexpr std::uint64_t kMiB = 1u << 20;

/// The disk of the stream has much room.
class TwoDisks final : public io::UringIo {
 public:
  using UringIo::UringIo;
  static std::unique_ptr<TwoDisks> make() {
    int error = 0;
    return std::make_unique<TwoDisks>(io::Ring::make({}, error).value());
  }
  std::optional<std::uint64_t> free_bytes(const char* path) override {
    return std::string_view(path).contains("/shard-0") ? 1024 * kMiB : first_free_bytes;
  }

  std::uint64_t first_free_bytes = 1024 * kMiB;
};

/// The node leads a compacted log with three voters.
class CompactedLog : public LoneContext {
 protected:
  CompactedLog() : LoneContext(TwoDisks::make()) {
    config_.data_dir = std::filesystem::path(node_.directory()).parent_path();
    node_.add({NodeId(1), kSecond, kThird});
    node_.win_votes();
    node_.groups().propose_noop(log());
    all_.try_emplace(log().id, context_, log());
    (void)node_.groups().propose_compaction(log(), {.from = Index(1)});
    replicate();
  }

  group::Group& log() { return node_.group(); }
  GroupSnapshots& snapshots() { return all_.at(log().id); }
  void upgrade() { node_.activate(kFloor | kGroupConfig); }

  /// The followers commit the log, whether or not this node has written it.
  Index replicate() {
    node_.replicate_to(kSecond);
    node_.replicate_to(kThird);
    node_.groups().apply_trims(log());
    snapshots().review();
    EXPECT_EQ(log().raft.commit_index(), log().index.last_index());
    return log().index.last_index();
  }
  Index append(int batches) {
    for (int i = 0; i < batches; ++i) {
      EXPECT_EQ(node_.propose(10'000).answer, group::Proposed::Answer::kPlaced);
      node_.write();
    }
    return replicate();
  }
  Index mark() {
    (void)node_.groups().propose_compaction(log(), {.from = Index(1), .wants_base = true});
    return replicate();
  }
  segments::Snapshot base_at(Index index, std::uint64_t size_bytes) {
    const auto& batch = *log().index.find(index);
    return {.position = {index, batch.term, batch.header_checksum}, .size_bytes = size_bytes};
  }
  void hold(const segments::Snapshot& base, const segments::BaseTrailer& trailer = {}) {
    snapshots().add(base);
    snapshots().stored.at(index_of(base)).trailer = trailer;
    snapshots().review();
  }

  AllSnapshots all_;
};

class ShorterPass : public CompactedLog {
 protected:
  ShorterPass() {
    member_.port->group = log().id;
    member_.port->enqueue = [] {};
    member_.compactor = std::make_shared<KeepsNothing>();
  }

  std::optional<PassOrder> next_order() {
    driver_.tick();
    return std::exchange(member_.port->order, std::nullopt);
  }
  void fail_whole_pass() {
    node_.write();
    const std::optional<PassOrder> order = next_order();
    ASSERT_TRUE(order && !order->is_shorter());
    member_.port->report = PassReport{.problem = "no space", .is_too_large = true};
  }
  /// Runs the next pass. Returns the needed index of its base.
  Index run() {
    node_.write();
    compaction::Worker worker(node_.io());
    const PassReport report = compaction::run_pass(worker, config_, member_, next_order().value());
    EXPECT_EQ(report.problem, "");
    return Index(report.trailer.needed_index());
  }
  void fetch_shorter_base(Index needed) {
    segments::BaseTrailer trailer{.data_count = 2};
    trailer.set_needed_index(needed.value());
    hold(base_at(append(2), 1000), trailer);
  }

  struct KeepsNothing final : Compactor {
    PassResult compact(CompactionPass&) override { return {}; }
  };
  compaction::Member member_;
  ToLeader to_leader_{context_};
  PassCounters counters_;
  CompactionDriver driver_{context_, to_leader_, snapshots(), member_.port, counters_};
};

TEST_F(ShorterPass, ItWaitsForTheUpgrade) {
  append(8);
  const Index at = mark();
  fail_whole_pass();
  config_.election_timeout_ms = 0;  // no pause before the next try
  fail_whole_pass();
  EXPECT_TRUE(driver_.is_failing());
  upgrade();
  const PassOrder order = next_order().value();
  EXPECT_LT(order.mark, at);
  EXPECT_EQ(order.real_mark, at);
}

TEST_F(ShorterPass, ItWaitsUntilItsMarkIsOnThisDisk) {
  upgrade();
  append(8);
  mark();
  fail_whole_pass();
  const Index newer = mark();
  EXPECT_FALSE(next_order());
  EXPECT_FALSE(next_order());
  node_.write();
  const PassOrder order = next_order().value();
  EXPECT_TRUE(order.is_shorter());
  EXPECT_EQ(order.real_mark, newer);
}

TEST_F(ShorterPass, InTheQueueItDoesNotMoveOnToANewerMark) {
  upgrade();
  append(8);
  const Index durable = mark();
  fail_whole_pass();
  driver_.tick();
  mark();
  EXPECT_EQ(next_order().value().real_mark, durable);
}

TEST_F(ShorterPass, ItsBaseNeedsTheLogUpToItsMark) {
  upgrade();
  fetch_shorter_base(log().index.last_index() + 5);
  append(8);
  const Index at = mark();
  fail_whole_pass();
  EXPECT_EQ(run(), at);
}

TEST_F(ShorterPass, AWholePassToAnEarlierMarkInheritsTheNeed) {
  fetch_shorter_base(Index(100));
  mark();
  EXPECT_EQ(run(), Index(100));
}

TEST_F(ShorterPass, AnotherOneBeforeAnEarlierMarkInheritsTheNeed) {
  upgrade();
  fetch_shorter_base(Index(100));
  append(8);
  mark();
  fail_whole_pass();
  EXPECT_EQ(run(), Index(100));
}

TEST_F(ShorterPass, AWholePassToItsMarkEndsTheNeed) {
  const Index needed = log().index.last_index() + 3;
  fetch_shorter_base(needed);
  ASSERT_EQ(mark(), needed);
  EXPECT_EQ(run(), Index{});
}

class Credit : public CompactedLog {
 protected:
  /// With so much free space in the first data directory.
  group::Shortage shortage_with(std::uint64_t free_bytes) {
    dynamic_cast<TwoDisks&>(node_.io()).first_free_bytes = free_bytes;
    snapshots().review();
    keeper_.hear(kSecond, {kAnyBytes, log().id.value(), 0});  // so it looks at once
    keeper_.tick();
    return log().state->shortage;
  }

  const std::uint64_t segment_bytes_ = node_.commit().log().options().segment_bytes;
  RoomKeeper keeper_{context_, all_};
};

TEST_F(Credit, TheFirstDiskKeepsRoomOnlyForItsOwnStreams) {
  append(8);
  EXPECT_EQ(shortage_with(segment_bytes_), group::Shortage::kNoRoom);
  board_.shards_elsewhere = 1;
  EXPECT_EQ(shortage_with(segment_bytes_), group::Shortage::kNone);
  context_.shards = 3;
  EXPECT_EQ(shortage_with(2 * segment_bytes_), group::Shortage::kNoRoom);
  EXPECT_EQ(shortage_with(3 * segment_bytes_), group::Shortage::kNone);
}

TEST_F(Credit, ATrimOnAnotherDiskMakesNoRoomForABase) {
  board_.shards_elsewhere = 1;
  hold(base_at(append(30), 200'000));
  append(10);
  EXPECT_EQ(shortage_with(300'000), group::Shortage::kNoRoom);
}

TEST_F(Credit, ALeaderWithoutRoomForTheBaseOfTheMajorityDoesNotStopTheLog) {
  constexpr std::uint64_t kFreeBytes = 200'000;
  board_.shards_elsewhere = 1;
  append(30);
  const Index at = mark();
  const auto offer = [&](NodeId node) {
    snapshots().offers[node] = {base_at(at, 1000), node_.io().now_ns()};
  };
  offer(kSecond);
  EXPECT_EQ(shortage_with(kFreeBytes), group::Shortage::kNoRoom);
  offer(kThird);
  snapshots().busy = true;  // its own pass may still succeed
  EXPECT_EQ(shortage_with(kFreeBytes), group::Shortage::kNoRoom);
  snapshots().busy = false;
  EXPECT_EQ(shortage_with(kFreeBytes), group::Shortage::kNone);
}

TEST_F(Credit, TrimsWaitForALearnerOnlyWhileTheLogCanGoOn) {
  const auto waits_with = [this](std::uint64_t free_bytes) {
    EXPECT_NE(shortage_with(free_bytes), group::Shortage::kNone);
    snapshots().review();
    return log().state->has_room;
  };
  board_.shards_elsewhere = 1;
  append(8);
  EXPECT_TRUE(waits_with(200'000));
  EXPECT_FALSE(waits_with(100'000)) << "there is no credit";
  ASSERT_EQ(shortage_with(1024 * kMiB), group::Shortage::kNone);
  hold(base_at(append(30), 400'000));
  append(6);
  EXPECT_FALSE(waits_with(400'000)) << "the next base does not fit";
}

}  // namespace
}  // namespace sluice::state::short_disk_test
