// The rules of a backup's files, on logs that no cluster has written.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <array>
#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "engine/storage/manifest_file.h"
#include "segments/base_trailer.h"
#include "tools/backup/copy_place.h"
#include "tools/backup/expiry.h"
#include "tools/backup/log_restorer.h"
#include "tools/backup/plan.h"
#include "tools/backup/quiet_logs.h"
#include "tools/client/link.h"
#include "tools/objects/directory.h"
#include "wire/control.h"
#include "wire/gaps.h"
#include "wire/log_start.h"

namespace sluice::tools::backup {
namespace {

constexpr GroupId kGroup{0};
const GroupOwner kOwner{.kind = GroupOwner::Kind::kListener, .name = "kafka", .topic = "orders"};

class BackupFiles : public testing::Test {
 protected:
  BackupFiles() {
    store_.manifest().cluster = "test";
    store_.manifest().numbers = 1;
    store_.add({.kind = Record::Kind::kStart});
  }
  ~BackupFiles() override { std::filesystem::remove_all(directory_); }

  /// The entry with index n has the time n.
  void append(const ControlEntry& entry = {.kind = BatchKind::kData},
              ProducerId producer = kNoProducer) {
    Bytes buffer(BatchBuilder::size_for(entry.bytes.size())), sealed;
    BatchBuilder builder(buffer, {.kind = entry.kind, .producer = producer});
    ASSERT_TRUE(builder.append(entry.bytes));
    Manifest::Log& log = store_.manifest().logs[kGroup];
    log.time_ns = log.end.prev_index.next().value();
    log.end = end_of(reseal(
        builder.finish(),
        {ClusterId(1), kGroup, Term(1), log.end, entry.first_sequence, log.time_ns}, sealed));
    store_.add({.kind = Record::Kind::kBatches, .bytes = sealed});
  }
  void end_run() {
    store_.manifest().time_ns = store_.manifest().logs[kGroup].time_ns;
    store_.add({.kind = Record::Kind::kEnd, .number = store_.manifest().time_ns});
  }
  [[nodiscard]] Plan plan(const Goal& goal = {}) const {
    return plan_restore(*files_, read_manifest(*files_), goal);
  }
  [[nodiscard]] Point restored_end() const {
    const Plan wanted = plan();
    const auto io = open_io();
    const std::string shard = directory_ + "/shard";
    std::filesystem::create_directory(shard);
    segments::Options options;
    options.cluster = ClusterId(1);
    options.segment_bytes = 8u << 20;
    EXPECT_EQ(storage::make_manifest(*io, shard, options, {}), 0);
    Stream stream(*io, shard, options);
    LogRestorer log(kGroup, wanted.logs.at(kGroup), stream, shard, /*is_held=*/false);
    const Manifest manifest = read_manifest(*files_);
    read_records(
        *files_, manifest, {0, manifest.whole_parts, wanted.wrong_parts},
        [&](std::uint64_t number, const Record& record) { log.take(number, record); },
        [](const std::string& damage) { ADD_FAILURE() << damage; });
    return log.finish(nullptr);
  }

  const std::string directory_ = [] {
    std::string name = testing::TempDir() + "backup-XXXXXX";
    return std::string(::mkdtemp(name.data()));
  }();
  const std::unique_ptr<Store> files_ = objects::open_directory(directory_);
  StoreWriter store_{*files_, {.part_bytes = 1u << 20}};
};

TEST_F(BackupFiles, ARestoreToATimeUndoesLaterEntriesAndTrims) {
  for (int i = 0; i < 3; ++i) append();
  append(encode_control(Trim{Index(3)}));
  end_run();
  EXPECT_EQ(plan().logs.at(kGroup).first, Index(3));
  const LogPlan earlier = plan({.time_ns = 2}).logs.at(kGroup);
  EXPECT_EQ(earlier.first, Index(1));
  EXPECT_EQ(earlier.last, Index(2));
}

TEST_F(BackupFiles, ATimeBeforeADeletionNeedsTheLastEntriesOfTheLog) {
  append();
  end_run();
  store_.add(deletion_of(kGroup, 9, Index(3)));
  store_.manifest().logs.clear();
  store_.manifest().time_ns = 9;
  store_.add({.kind = Record::Kind::kEnd, .number = 9});
  EXPECT_TRUE(plan({.time_ns = 1}).shortfalls.empty());
  EXPECT_EQ(plan({.time_ns = 5}).shortfalls.size(), 1u);
  EXPECT_TRUE(plan().shortfalls.empty());
  EXPECT_FALSE(gap_of(deletion_of(kGroup, 9, Index(3)), Index(3)));
  EXPECT_TRUE(gap_of(deletion_of(kGroup, 9, std::nullopt), Index(3)));
}

TEST(BackupPieces, TheBaseOfAShorterPassNeedsTheLogUpToItsMark) {
  segments::BaseTrailer trailer{.again_at_ns = 1'800'000'000'000'000'000};
  const auto needed_with_cut_at = [&](std::size_t cut) {
    const auto bytes = std::as_bytes(std::span(&trailer, 1));
    const segments::TrimPoint point{Index(5), Term(1), 0};
    NeededIndex needed;
    needed.take({Record::Kind::kPiece, kGroup, point, 0, bytes.size(), bytes.first(cut)});
    needed.take({Record::Kind::kPiece, kGroup, point, cut, bytes.size(), bytes.subspan(cut)});
    return needed.index();
  };
  EXPECT_EQ(needed_with_cut_at(20), Index(5));
  trailer.set_needed_index(9);
  for (const std::size_t cut : {1u, 20u, 47u}) EXPECT_EQ(needed_with_cut_at(cut), Index(9));
}

TEST_F(BackupFiles, ARunThatHasNotEndedIsNotRestored) {
  append();
  end_run();
  append();
  store_.close_part();
  EXPECT_EQ(plan().logs.at(kGroup).last, Index(1));
}

TEST_F(BackupFiles, BatchesOfAnotherHistoryAreNotJoined) {
  append();
  store_.manifest().logs[kGroup].end.prev_checksum ^= 1;
  append();
  end_run();
  EXPECT_THROW((void)plan(), Failure);
}

TEST_F(BackupFiles, OnlyAnOwnerRaisesTheFormat) {
  append(encode_control(SetRetention{{1, 2}}));
  end_run();
  EXPECT_TRUE(encode_manifest(read_manifest(*files_)).contains("\"format\":5"));
  append(encode_control(ConfigRecord{.owner = kOwner}));
  end_run();
  EXPECT_TRUE(encode_manifest(read_manifest(*files_)).contains("\"format\":6"));
}

TEST_F(BackupFiles, ARestoreSkipsTheTokensThatItLoses) {
  append(encode_control(ConfigRecord{.tenure = TenureRecord{.last_token = 7, .token = 7}}));
  end_run();
  const Point end = store_.manifest().logs[kGroup].end;
  const ControlEntry entry =
      encode_control(ConfigRecord{.tenure = TenureRecord{.last_token = 7 + kLostTokensMax}});
  Bytes buffer(BatchBuilder::size_for(entry.bytes.size())), sealed;
  BatchBuilder builder(buffer, {.kind = entry.kind});
  ASSERT_TRUE(builder.append(entry.bytes));
  const Point expected = end_of(reseal(
      builder.finish(), {ClusterId(1), kGroup, Term(1), end, entry.first_sequence, 1}, sealed));
  EXPECT_EQ(restored_end().prev_checksum, expected.prev_checksum);
}

TEST_F(BackupFiles, ARestoreLeavesAGapWhereACopyWithoutGapsHasBegun) {
  append({.kind = BatchKind::kNoop});
  const Point before = store_.manifest().logs[kGroup].end;
  append({.kind = BatchKind::kNoop, .first_sequence = Sequence(9)}, kCopyPlace);
  end_run();
  Bytes gap;
  const Point end = add_note(ClusterId(1), kGroup, before, 2, {kGapProducer, kUnknownRecord}, gap);
  EXPECT_EQ(restored_end().prev_checksum, end.prev_checksum);
}

TEST_F(BackupFiles, AnExpiryKeepsTheConfigOfTrimmedEntries) {
  append(encode_control(ConfigRecord{.owner = kOwner}));
  append(encode_control(SetRetention{{1, 2}}));
  end_run();
  append();
  append(encode_control(Trim{Index(3)}));
  end_run();
  store_.manifest().is_format_6 = false;  // as after runs of version 0.5.0
  ASSERT_EQ(expire(store_, {.runs = 1}, [] {}).runs, 1u);

  const Manifest manifest = read_manifest(*files_);
  Bytes start;
  read_again(*files_, manifest, std::array{plan().logs.at(kGroup).start_record},
             [&](std::uint64_t, const Record& record) { start.assign_range(record.bytes); });
  std::span<const std::byte> bytes = start;
  EXPECT_EQ(take_start_fields(bytes).value().config, (StoredConfig{kOwner, {1, 2}}));
  EXPECT_TRUE(manifest.is_format_6);
}

class QuietLog : public testing::Test {
 protected:
  QuietLog() {
    for (const NodeId id : voters_) {
      client::GroupState row{};
      row.group = kGroup;
      row.last_index = row.commit_index = Index(5);
      row.last_term = Term(2);
      row.at_rest = row.members_settled = true;
      client::NodeStatus& node = nodes_.emplace_back();
      node.node = id;
      node.groups = {row};
    }
  }
  client::GroupState& row(std::size_t node) { return nodes_.at(node).groups.at(0); }
  [[nodiscard]] bool is_quiet() const { return quiet_end(kGroup, voters_, nodes_).has_value(); }

  const std::vector<NodeId> voters_{NodeId(1), NodeId(2), NodeId(3)};
  std::vector<client::NodeStatus> nodes_;
};

TEST_F(QuietLog, AQuietLogNeedsAMajority) {
  nodes_.pop_back();
  EXPECT_EQ(quiet_end(kGroup, voters_, nodes_).value().last, Index(5));
  nodes_.pop_back();
  EXPECT_FALSE(is_quiet());
}

TEST_F(QuietLog, ACopyThatMayHaveLostEntriesProvesNoQuietLog) {
  nodes_.pop_back();
  row(1).troubled = true;
  EXPECT_FALSE(is_quiet());
}

TEST_F(QuietLog, ALogWithOtherVotersIsNotQuiet) {
  for (std::size_t node = 0; node < nodes_.size(); ++node) row(node).members_settled = false;
  EXPECT_FALSE(is_quiet());
}

TEST_F(QuietLog, ALogWithALongerCopyIsNotQuiet) {
  row(2).last_index = Index(6);
  EXPECT_FALSE(is_quiet());
}

}  // namespace
}  // namespace sluice::tools::backup
