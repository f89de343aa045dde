// engine/group/take_back on a simulated disk: a run that ends at any moment can be repeated.
#include "engine/group/take_back.h"

#include <gtest/gtest.h>

#include <array>

#include "engine/group/remembered.h"
#include "engine/group/stream_writer.h"
#include "engine/io/blocking.h"
#include "engine/node/node_start.h"
#include "engine/storage/index_files.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/members_file.h"
#include "engine/storage/segment_image.h"
#include "segments/names.h"
#include "tests/sim/lab.h"
#include "wire/data_count.h"

namespace sluice::sim {
namespace {

using segments::Holes;

constexpr const char* kStreamPath = "/data/shard-0";
constexpr std::uint64_t kStreamBatches = 40;
constexpr GroupId kLongLog{0}, kShortLog{1};

class TakeBack : public testing::Test {
 protected:
  using Words = std::vector<std::uint64_t>;
  using Program = std::function<void(SimIo&)>;

  static BatchView view(const Words& batch) {
    return BatchView::trusted(std::as_bytes(std::span(batch)));
  }
  /// A batch with one entry of 8,000 bytes, after `before`.
  [[nodiscard]] Words batch_after(const Words& before, GroupId group, std::uint64_t term) const {
    Words buffer(BatchBuilder::size_for(8000) / 8);
    const auto bytes = std::as_writable_bytes(std::span(buffer));
    BatchBuilder builder(bytes, {.cluster = options_.cluster, .group = group});
    EXPECT_TRUE(builder.append(std::vector<std::byte>(8000)));
    (void)builder.finish();
    seal_batch(bytes, {Term(term), before.empty() ? Index(1) : view(before).last_index().next(),
                       before.empty() ? 0 : view(before).header_checksum(), 1});
    return buffer;
  }
  void make_stream(SimIo& io) const {
    int error = 0;
    EXPECT_TRUE(io.make_directory("/data", error) && io.make_directory(kStreamPath, error));
    EXPECT_EQ(storage::make_manifest(io, kStreamPath, options_, {.counter = 1}), 0);
    EXPECT_GE(io::sync_directory(io, "/data"), 0);
    EXPECT_GE(io::sync_directory(io, "/"), 0);
  }
  void write(SimIo& io, const std::function<void(group::StreamWriter&)>& records) const {
    group::StreamWriter writer(io, kStreamPath, options_);
    records(writer);
    writer.finish();
    writer.end();
    EXPECT_EQ(writer.failure(), "");
  }
  /// It fills several segments.
  void append_long_log(group::StreamWriter& writer) {
    writer.set_hard_state(kLongLog, Term(1), kNoNode);
    Words batch;
    for (std::uint64_t i = 0; i < kStreamBatches; ++i) {
      writer.append(view(batch = batch_after(batch, kLongLog, 1)));
    }
    long_checksum_ = view(batch).header_checksum();
  }
  /// `stale` is the last entry of the short log, before the long log. A later leader replaces it by
  /// two entries of the term `newer`. The damage is between them. Returns the stale batch.
  Words write_replaced_end(SimIo& io, std::uint64_t stale, std::uint64_t newer) {
    make_stream(io);
    const Words first = batch_after({}, kShortLog, 1), old = batch_after(first, kShortLog, stale);
    const Words second = batch_after(first, kShortLog, newer),
                third = batch_after(second, kShortLog, newer);
    short_checksum_ = view(third).header_checksum();
    write(io, [&](group::StreamWriter& writer) {
      writer.set_hard_state(kShortLog, Term(stale), kNoNode);
      writer.append(view(first));
      writer.append(view(old));
      writer.finish();
      append_long_log(writer);
      writer.set_hard_state(kShortLog, Term(5), kNoNode);
      writer.append(view(second));
      writer.append(view(third));
    });
    damage(io, Index(1), /*of_chunk=*/true);
    return old;
  }
  /// Flips a bit in the header of a batch of the long log, or in that of the chunk that it begins.
  void damage(SimIo& io, Index index, bool of_chunk) {
    const segments::Location at = start(io).groups.at(kLongLog).index.find(index)->location;
    lab_->machines[0].disk->flip(
        std::string(kStreamPath) + "/" + segments::segment_name(at.epoch),
        at.offset - (of_chunk ? at.offset % segments::kBlockBytes : 0) + 40);
  }

  [[nodiscard]] group::Recovered start(SimIo& io) const {
    auto found = group::recover(io, kStreamPath, options_,
                                {.producers_max = 1, .rewrites = true, .salvages = true});
    EXPECT_TRUE(found) << found.error();
    return found ? std::move(*found) : group::Recovered{};
  }
  void take_back(SimIo& io, Holes holes,
                 const std::function<bool(const group::TakenBack&)>& on_plan = {}) const {
    const auto report =
        group::take_back(io, kStreamPath, options_, {.producers_max = 1}, holes, on_plan);
    EXPECT_TRUE(report) << report.error();
  }

  /// Ends `run` by a kill or a power failure, each time a little later. `after` is the next
  /// process.
  void crash_at_any_moment(const Program& before, const Program& run, const Program& after,
                           std::uint64_t step) {
    for (std::uint64_t round = 0; !HasFailure(); ++round) {
      SCOPED_TRACE(round);
      lab_ = std::make_unique<Lab>(round + 1);
      lab_->run_program(before);
      Process& first = lab_->start(0, run);
      for (std::uint64_t i = 0; i <= round * step && !first.ended(); ++i) lab_->world.step();
      if (first.ended()) return;
      if (round % 2 == 0) {
        first.kill();
      } else {
        lab_->machines[0].disk->crash();  // while the buffers of its writes are there
        first.power_off();
      }
      lab_->run();
      lab_->run_program(after);
    }
  }

  segments::Options options_{.cluster = ClusterId(7),
                             .directory = {9, 9},
                             .shard = ShardId(0),
                             .segment_bytes = 128u << 10,
                             .chunk_bytes_max = 32u << 10};
  std::unique_ptr<Lab> lab_ = std::make_unique<Lab>();
  std::uint64_t long_checksum_ = 0, short_checksum_ = 0;
};

TEST_F(TakeBack, AfterACrashAtAnyMomentASecondRunBringsAllEntriesBack) {
  int crashes_between_batches = 0;
  const auto before = [&](SimIo& io) {
    make_stream(io);
    write(io, [&](group::StreamWriter& writer) { append_long_log(writer); });
    damage(io, Index(1), /*of_chunk=*/true);
  };
  const auto run = [&](SimIo& io) { take_back(io, Holes::kEndTheLog); };
  const auto after = [&](SimIo& io) {
    const group::Recovered between = start(io);
    const auto log = between.groups.find(kLongLog);
    if (log != between.groups.end() && log->second.index.batch_count() != 0) {
      EXPECT_TRUE(between.goes_alone) << "it must not rejoin with this log";
      crashes_between_batches += log->second.index.last_index() < Index(kStreamBatches);
    }
    run(io);
    EXPECT_EQ(start(io).groups.at(kLongLog).index.last_checksum(), long_checksum_);
  };
  crash_at_any_moment(before, run, after, 2);
  EXPECT_GT(crashes_between_batches, 0);
}

/// The first batch of the short log has moved to the end. So the cut breaks that log, and it stays
/// broken while the long log is copied.
TEST_F(TakeBack, ASalvageThatIsRepeatedKeepsTheEntriesAfterAHoleAndHasNamedIt) {
  constexpr Index kHole{10};
  std::vector<segments::IndexRange> named;
  std::optional<Epoch> held_to;
  int crashes_after_the_hole = 0;
  const auto before = [&](SimIo& io) {
    named.clear();
    held_to.reset();
    make_stream(io);
    const Words moved = batch_after({}, kShortLog, 1);
    write(io, [&](group::StreamWriter& writer) {
      writer.append(view(batch_after(moved, kShortLog, 1)));
      append_long_log(writer);
      writer.insert(view(moved));
    });
    damage(io, kHole, /*of_chunk=*/false);
  };
  const auto run = [&](SimIo& io) {
    take_back(io, Holes::kAreSkipped, [&](const group::TakenBack& plan) {
      for (const auto& log : plan.logs)
        named.insert(named.end(), log.plan.lost.begin(), log.plan.lost.end());
      if (!held_to) held_to = storage::read_lost_mark(io, kStreamPath).held_to;
      return true;
    });
  };
  const auto after = [&](SimIo& io) {
    const group::Recovered between = start(io);
    crashes_after_the_hole += between.groups.at(kShortLog).broken &&
                              between.groups.at(kLongLog).index.last_index() > kHole;
    run(io);
    const group::Recovered found = start(io);
    EXPECT_EQ(found.groups.at(kLongLog).index.last_index(), Index(kStreamBatches));
    EXPECT_EQ(found.groups.at(kShortLog).index.batch_count(), 2u);
    EXPECT_EQ(found.end.held_to, held_to) << "the copies are no leftovers";
    ASSERT_FALSE(named.empty());
    EXPECT_EQ(named.front(), (segments::IndexRange{kHole, kHole}));
  };
  crash_at_any_moment(before, run, after, 7);
  EXPECT_GT(crashes_after_the_hole, 0);
}

/// The long log begins after five entries, and its start has these members and this end of data.
class SalvagedCounts : public TakeBack {
 protected:
  static constexpr Index kTrimmed{5};

  /// Loses one batch, and returns the count after the last one.
  std::uint64_t count_after_loss(Index lost, const group::Membership& members,
                                 const group::DataEnd& data_end) {
    std::uint64_t count = 0;
    lab_->run_program([&](SimIo& io) {
      make_stream(io);
      Words batch;
      for (Index last; last < kTrimmed; last = last.next()) batch = batch_after(batch, kLongLog, 1);
      write(io, [&](group::StreamWriter& writer) {
        const std::array remembered{group::encode_remembered(members, group::ProducerTable(1),
                                                             kTrimmed.next(), data_end, 4096)};
        writer.set_hard_state(kLongLog, Term(1), kNoNode);
        writer.begin_log(kLongLog, {kTrimmed, Term(1), view(batch).header_checksum()}, remembered);
        writer.finish();
        for (std::uint64_t i = 0; i < kStreamBatches; ++i) {
          const bool is_mark = view(batch).last_index().next() == mark_;
          batch = is_mark ? mark_after(batch) : batch_after(batch, kLongLog, 1);
          writer.append(view(batch));
        }
      });
      damage(io, lost, /*of_chunk=*/false);
      take_back(io, Holes::kAreSkipped, [&](const group::TakenBack& plan) {
        is_counted_ = plan.logs.at(0).is_counted;
        return true;
      });
      const group::Recovered found = start(io);
      const group::RecoveredGroup& log = found.groups.at(kLongLog);
      EXPECT_EQ(log.index.last_index(), kTrimmed + kStreamBatches);
      count = log.counts.before(log.index.last_index().next());
      trimmed_count_ = log.counts.trimmed();
    });
    return count;
  }

  [[nodiscard]] Words mark_after(const Words& before) const {
    Words buffer(BatchBuilder::size_for(sizeof marked_count_) / 8);
    const auto bytes = std::as_writable_bytes(std::span(buffer));
    BatchBuilder builder(bytes, {.cluster = options_.cluster,
                                 .group = kLongLog,
                                 .kind = BatchKind::kNoop,
                                 .first_sequence = kCountMarkSequence});
    EXPECT_TRUE(builder.append(std::as_bytes(std::span(&marked_count_, 1))));
    (void)builder.finish();
    seal_batch(bytes, {Term(1), mark_, view(before).header_checksum(), 1});
    return buffer;
  }

  Index mark_;  // 0: the log has no count mark
  std::uint64_t marked_count_ = 0;
  std::uint64_t trimmed_count_ = 0;
  bool is_counted_ = false;
};

/// The mark names 3 trimmed data entries and 23 others. So the lost entry was a no-op.
TEST_F(SalvagedCounts, AMarkAfterAHoleLetsNoCountFall) {
  mark_ = Index(30);
  marked_count_ = 3 + 23;
  EXPECT_EQ(count_after_loss(Index(15), {}, {kTrimmed, Term(1)}), 3 + kStreamBatches - 1);
  EXPECT_EQ(trimmed_count_, 3u);
}

TEST_F(SalvagedCounts, LostEntriesCountAsData) {
  EXPECT_EQ(count_after_loss(Index(15), {.without_data = 2}, {kTrimmed, Term(1)}),
            3 + kStreamBatches);
  EXPECT_TRUE(is_counted_);
}

TEST_F(SalvagedCounts, LostEntriesAtTheStartCountAsData) {
  EXPECT_EQ(count_after_loss(kTrimmed.next(), {.without_data = 2}, {kTrimmed, Term(1)}),
            3 + kStreamBatches);
  EXPECT_TRUE(is_counted_);
}

/// The lost entries may have had the count mark.
TEST_F(SalvagedCounts, AStartWithoutDataDoesNotHideLostEntries) {
  EXPECT_GE(count_after_loss(kTrimmed.next(), {}, {}), kStreamBatches);
  EXPECT_FALSE(is_counted_);
}

/// No chunk follows the damage in its segment. No batch follows that of the short log.
class DamagedLastChunk : public TakeBack {
 protected:
  void write_and_damage(SimIo& io) {
    make_stream(io);
    const Words first = batch_after({}, kShortLog, 1), last = batch_after(first, kShortLog, 1);
    short_checksum_ = view(last).header_checksum();
    const Words one = batch_after({}, kLongLog, 1), two = batch_after(one, kLongLog, 1);
    write(io, [&](group::StreamWriter& writer) {
      writer.append(view(first));
      writer.finish();
      writer.append(view(one));
      writer.append(view(last));
    });
    write(io, [&](group::StreamWriter& writer) { writer.append(view(two)); });
    long_checksum_ = view(two).header_checksum();
    // The writer has ended with durable marks. Their chunks are damaged too.
    const segments::Location at = start(io).groups.at(kLongLog).index.find(Index(1))->location;
    const std::string name = segments::segment_name(at.epoch), path = kStreamPath + ("/" + name);
    storage::SegmentImage image(io, /*direct=*/false);
    ASSERT_EQ(image.read_segment(path), "");
    const auto scan = segments::scan_segment(options_, name, image.bytes(), [](auto&, auto&) {});
    for (const segments::FoundChunk& chunk : scan.chunks) {
      if (chunk.seq >= at.seq) lab_->machines[0].disk->flip(path, chunk.offset + 40);
    }
  }
  void expect_whole_logs(SimIo& io) {
    take_back(io, Holes::kEndTheLog);
    const group::Recovered found = start(io);
    ASSERT_EQ(found.groups.size(), 2u);
    EXPECT_EQ(found.groups.at(kLongLog).index.batch_count(), 2u);
    EXPECT_EQ(found.groups.at(kLongLog).index.last_checksum(), long_checksum_);
    EXPECT_EQ(found.groups.at(kShortLog).index.last_checksum(), short_checksum_);
  }
};

TEST_F(DamagedLastChunk, ItsBatchesAreTakenBackAfterACrashAtAnyMomentOfTheCut) {
  crash_at_any_moment([&](SimIo& io) { write_and_damage(io); }, [&](SimIo& io) { (void)start(io); },
                      [&](SimIo& io) { expect_whole_logs(io); }, 1);
}

TEST_F(DamagedLastChunk, ItsSegmentIsHeldIfThereIsNoRoomForACopy) {
  lab_->run_program([&](SimIo& io) {
    write_and_damage(io);
    Disk& disk = *lab_->machines[0].disk;
    const auto capacity = std::exchange(disk.capacity_pages, disk.pages_in_use() + 8);
    const group::Recovered cut = start(io);
    EXPECT_EQ(cut.end.held_to, Epoch(1));
    EXPECT_EQ(cut.groups.at(kShortLog).index.batch_count(), 1u) << "the segment stays in the log";
    disk.capacity_pages = capacity;
    expect_whole_logs(io);
  });
}

TEST_F(TakeBack, CommittedEntriesOfAnOlderTermReplaceAStaleOne) {
  lab_->run_program([&](SimIo& io) {
    write_replaced_end(io, /*stale=*/4, /*newer=*/3);
    EXPECT_EQ(start(io).end.rewrite_from, Epoch{}) << "the stale batch would pass for a new one";
    take_back(io, Holes::kEndTheLog);
    EXPECT_EQ(start(io).groups.at(kShortLog).index.last_checksum(), short_checksum_);
  });
}

TEST_F(TakeBack, ASecondRunDoesNotTakeTheTermOfTheFirstForALeaders) {
  const auto before = [&](SimIo& io) {
    const Words stale = write_replaced_end(io, /*stale=*/1, /*newer=*/2);
    ASSERT_TRUE(start(io).lost);
    write(io, [&](group::StreamWriter& writer) { writer.insert(view(stale)); });  // as the cleaner
  };
  const auto run = [&](SimIo& io) { take_back(io, Holes::kEndTheLog); };
  const auto after = [&](SimIo& io) {
    run(io);
    const group::Recovered found = start(io);
    EXPECT_EQ(found.groups.at(kShortLog).index.last_checksum(), short_checksum_);
    EXPECT_EQ(found.groups.at(kShortLog).hard_state.term, Term(5));
  };
  crash_at_any_moment(before, run, after, 11);
}

/// The start of `sluice recover` on node 1 of three.
class RecoverStart : public TakeBack {
 protected:
  using NodeProgram = std::function<void(SimIo&, shard::NodeStart&)>;

  RecoverStart() {
    config_.node_id = NodeId(1);
    config_.cluster_name = "sim";
    config_.data_dir = "/data";
    config_.listen = "m0:80";
    config_.peers = {{NodeId(1), "m0:80"}, {NodeId(2), "m1:80"}, {NodeId(3), "m1:81"}};
    config_.batch_bytes_max = 24u << 10;
    config_.segment_bytes = options_.segment_bytes;
    config_.recover_alone = true;
    config_.on_notice = [this](const Notice& notice) { notices_ += notice.line() + "\n"; };
  }

  void open_node(SimIo& io, const NodeProgram& program) {
    const auto node = shard::NodeStart::open(io, config_, 1);
    ASSERT_TRUE(node) << node.error();
    options_ = shard::segment_options((*node)->shard_options(ShardId(0)));
    program(io, **node);
    (*node)->stop_access();
  }
  void write_damaged_log(SimIo& io) {
    write(io, [&](group::StreamWriter& writer) { append_long_log(writer); });
    damage(io, Index(1), /*of_chunk=*/true);
  }
  /// The first chunk of its log is damaged.
  void with_node(const NodeProgram& program) {
    lab_->run_program([&](SimIo& io) {
      open_node(io, [&](SimIo&, shard::NodeStart& node) {
        write_damaged_log(io);
        program(io, node);
      });
    });
  }
  /// Runs the shard until `is_done`, and stops it. Returns why it does not start, or nothing.
  static std::string run_shard(SimIo& io, shard::NodeStart& node,
                               const std::function<bool(shard::Shard&)>& is_done) {
    const auto shard = shard::Shard::open(io, node.shard_options(ShardId(0)));
    if (!shard) return shard.error();
    const std::uint64_t end_ns = io.now_ns() + 60 * upkeep::kSecondNs;
    while (!is_done(**shard) && !(*shard)->stopped() && io.now_ns() < end_ns) (*shard)->step();
    EXPECT_TRUE(is_done(**shard));
    (*shard)->mailbox().request_stop();
    (*shard)->run();
    return {};
  }
  static std::string start_shard(SimIo& io, shard::NodeStart& node) {
    return run_shard(io, node, [](shard::Shard&) { return true; });
  }

  Config config_;
  std::string notices_;
};

TEST_F(RecoverStart, WithoutSpaceForTheCopyTheNodeCanStillRejoin) {
  with_node([&](SimIo& io, shard::NodeStart& node) {
    EXPECT_TRUE(node.prepare_streams(kStreamBatches * 8000).contains("MB of space"));
    EXPECT_FALSE(start(io).goes_alone);
    EXPECT_FALSE(start(io).keeps_files);
    EXPECT_EQ(node.prepare_streams(1u << 20), "");
    EXPECT_EQ(start(io).groups.at(kLongLog).index.last_checksum(), long_checksum_);
  });
}

TEST_F(RecoverStart, TheNewMembersAreStoredBeforeAShardCanRemoveItsMark) {
  with_node([](SimIo&, shard::NodeStart& node) { EXPECT_EQ(node.prepare_streams(), ""); });
  lab_->machines[0].disk->crash();
  lab_->run_program([](SimIo& io) {
    const auto file = storage::read_members(io, "/data");
    ASSERT_TRUE(file && *file);
    EXPECT_EQ(catalogue::decode((*file)->catalogue).value().with(catalogue::State::kVoter),
              std::vector{NodeId(1)});
  });
}

TEST_F(RecoverStart, AfterACrashAtAnyMomentTheMarkIsThereOrEachLogNamesTheOnlyVoter) {
  config_.groups = 2;
  int crashes_with_mark = 0, crashes_without = 0;
  const auto before = [&](SimIo& io) {
    open_node(io, [&](SimIo&, shard::NodeStart& node) {
      write(io, [&](auto& writer) { writer.append(view(batch_after({}, kLongLog, 1))); });
      ASSERT_GE(storage::write_lost_mark(io, kStreamPath, {"damage"}), 0);
      EXPECT_EQ(node.prepare_streams(), "");
    });
    lab_->machines[0].times.durable_write = 10'000 * kUs;  // the ticks overtake the writes
  };
  const auto run = [&](SimIo& io) {
    open_node(io, [&](SimIo&, shard::NodeStart& node) {
      EXPECT_EQ(run_shard(io, node, [](shard::Shard& shard) { return !shard.rejoins(); }), "");
    });
  };
  const auto after = [&](SimIo& io) {
    const group::Recovered found = start(io);
    ++(found.goes_alone ? crashes_with_mark : crashes_without);
    if (found.goes_alone) return;
    ASSERT_EQ(found.groups.size(), 2u);
    for (const auto& [id, group] : found.groups) {
      ASSERT_FALSE(group.configurations.empty()) << "it would start with its first voters";
      EXPECT_EQ(group.configurations.back().configuration.voters, std::vector{NodeId(1)});
    }
  };
  crash_at_any_moment(before, run, after, 1);
  EXPECT_GT(crashes_with_mark, 0);
  EXPECT_GT(crashes_without, 0);
}

TEST_F(RecoverStart, ASalvageRefusesANodeWithOtherVoters) {
  config_.salvage = true;
  lab_->run_program([&](SimIo& io) {
    const auto node = shard::NodeStart::open(io, config_, 1);
    ASSERT_FALSE(node);
    EXPECT_TRUE(node.error().contains("is not the only voter")) << node.error();
  });
}

/// An ordinary start of a node without peers.
class OnlyVoter : public RecoverStart {
 protected:
  OnlyVoter() {
    config_.peers.resize(1);
    config_.recover_alone = false;
  }
};

TEST_F(OnlyVoter, ItRefusesALogThatWasCut) {
  with_node([&](SimIo& io, shard::NodeStart& node) {
    ASSERT_TRUE(start(io).lost);
    EXPECT_TRUE(start_shard(io, node).contains("run 'sluice salvage'"));
  });
}

TEST_F(OnlyVoter, ASummaryThatIsLostAndCannotBeWrittenIsNoDamage) {
  config_.scrub_period_ns = 0;
  const auto has_first_batch = [&](shard::Shard& shard) {
    const auto& first = *shard.groups().all().front()->index.find(Index(1));
    if (first.folded == 0) return notices_.contains("cannot write into");
    shard.commit().obstacles().want_unfolded(kLongLog, first);
    Disk& disk = *lab_->machines[0].disk;
    (void)disk.unlink(storage::index_directory(kStreamPath) + "/" +
                      segments::summary_name(first.location.epoch));
    disk.capacity_pages = 0;
    return false;
  };
  lab_->run_program([&](SimIo& io) {
    open_node(io, [&](SimIo&, shard::NodeStart& node) {
      write(io, [&](group::StreamWriter& writer) { append_long_log(writer); });
      EXPECT_EQ(run_shard(io, node, has_first_batch), "");
    });
  });
  EXPECT_FALSE(notices_.contains("damaged")) << notices_;
}

}  // namespace
}  // namespace sluice::sim
