// The rules of a backup's files, on logs that no cluster has written.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <string>

#include "tools/backup/expiry.h"
#include "tools/backup/plan.h"
#include "wire/control.h"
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
  void append(const ControlEntry& entry = {.kind = BatchKind::kData}) {
    Bytes buffer(BatchBuilder::size_for(entry.bytes.size())), sealed;
    BatchBuilder builder(buffer, {.kind = entry.kind});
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
    return plan_restore(directory_, read_manifest(directory_), goal);
  }

  const std::string directory_ = [] {
    std::string name = testing::TempDir() + "backup-XXXXXX";
    return std::string(::mkdtemp(name.data()));
  }();
  StoreWriter store_{directory_, {.part_bytes = 1u << 20}};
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
  EXPECT_TRUE(encode_manifest(read_manifest(directory_)).contains("\"format\":5"));
  append(encode_control(ConfigRecord{.owner = kOwner}));
  end_run();
  EXPECT_TRUE(encode_manifest(read_manifest(directory_)).contains("\"format\":6"));
}

TEST_F(BackupFiles, AnExpiryKeepsTheConfigOfTrimmedEntries) {
  append(encode_control(ConfigRecord{.owner = kOwner}));
  append(encode_control(SetRetention{{1, 2}}));
  end_run();
  append();
  append(encode_control(Trim{Index(3)}));
  end_run();
  store_.manifest().has_group_config = false;  // as after runs of version 0.5.0
  ASSERT_EQ(expire(store_, {.runs = 1}, [] {}).runs, 1u);

  const Manifest manifest = read_manifest(directory_);
  const Bytes start = read_content(directory_, manifest, plan().logs.at(kGroup).start_record);
  std::span<const std::byte> bytes = start;
  EXPECT_EQ(take_start_fields(bytes).value().config, (StoredConfig{kOwner, {1, 2}}));
  EXPECT_TRUE(manifest.has_group_config);
}

}  // namespace
}  // namespace sluice::tools::backup
