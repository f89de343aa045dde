// The expiry and the index of an archive, on logs that no cluster has written.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <string>

#include "tests/tools/memory_bucket.h"
#include "tools/backup/expiry.h"
#include "tools/backup/index.h"
#include "tools/backup/joining.h"
#include "tools/backup/plan.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace archive_expiry {

constexpr std::uint64_t kPartBytes = 16u << 10;
constexpr GroupId kLarge{0};

class ArchiveFiles : public testing::Test {
 protected:
  ArchiveFiles() {
    manifest().cluster = "test";
    manifest().archive = 1;
  }
  Manifest& manifest() { return writer_.manifest(); }

  GroupId begin_log() {
    const GroupId group(manifest().numbers++);
    manifest().logs[group] = {.first = Index(1), .sums = {.stretch = 1}};
    writer_.add({.kind = Record::Kind::kStart, .group = group});
    return group;
  }
  /// A batch of data has two entries.
  void append(GroupId group, const ControlEntry& entry) {
    Bytes buffer(BatchBuilder::size_for(2 * entry.bytes.size() + 64)), sealed;
    BatchBuilder builder(buffer, {.kind = entry.kind});
    for (int left = entry.kind == BatchKind::kData ? 2 : 1; left > 0; --left)
      ASSERT_TRUE(builder.append(entry.bytes));
    Manifest::Log& log = manifest().logs.at(group);
    const Sums before = log.sums;
    log.time_ns = ++time_ns_;
    const BatchView batch =
        reseal(builder.finish(), {ClusterId(1), group, Term(1), log.end, {}, time_ns_}, sealed);
    log.end = end_of(batch);
    log.sums.add(batch, time_ns_);
    writer_.add(
        {.kind = Record::Kind::kBatches, .group = group, .bytes = sealed, .before = before});
  }
  void append_data(GroupId group, std::size_t size_bytes) {
    append(group, {.kind = BatchKind::kData, .bytes = Bytes(size_bytes)});
  }
  void trim(GroupId group, Index first) {
    append(group, encode_control(Trim{first}));
    trims_[group] = std::max(trims_[group], first);
  }
  void remove(GroupId group) {
    const Index last = manifest().logs.extract(group).mapped().end.prev_index;
    writer_.add(deletion_of(group, ++time_ns_, last));
  }
  void end_run() {
    manifest().time_ns = ++time_ns_;
    manifest().is_checked = true;
    writer_.add({.kind = Record::Kind::kEnd, .number = time_ns_});
  }
  /// Each log gains a record, and the first one fills most of the part.
  void run_with_all_logs() {
    for (const auto& [group, log] : manifest().logs) append_data(group, group == kLarge ? 4000 : 8);
    end_run();
  }

  /// Returns the number of parts that it has written.
  std::size_t expire_all() {
    const std::uint64_t last_file = manifest().last_file;
    (void)expire(writer_, {.runs = 1}, [] {});
    return static_cast<std::size_t>(std::ranges::count_if(
        manifest().parts, [&](const Manifest::Part& part) { return part.file > last_file; }));
  }

  /// A restore has just the living logs, and the index leads to each of their entries.
  void check_logs() {
    const Manifest published = read_manifest(store_);
    const Plan plan = plan_restore(store_, published, {});
    ASSERT_EQ(plan.damage, std::vector<std::string>());
    ASSERT_EQ(plan.gaps, std::vector<std::string>());
    ASSERT_EQ(plan.shortfalls, std::vector<std::string>());
    ASSERT_EQ(plan.logs.size(), published.logs.size());
    const PartPositions positions = positions_of(published);
    IndexReader index(store_);
    for (const auto& [group, log] : plan.logs) {
      ASSERT_EQ(log.last, published.logs.at(group).end.prev_index);
      const Index first = std::max(trims_[group], Index(1));
      ASSERT_TRUE(log.first == first || log.first.next() == first) << group.value();
      for (Index at = log.first; at <= log.last; at = at + 7) {
        const auto item = index.find_last({published.indexes, positions, group, 1},
                                          [&](const IndexItem& each) { return each.first <= at; });
        ASSERT_TRUE(item && item->stretch == 1) << group.value() << " " << at.value();
      }
    }
  }
  /// Returns the first index that the parts have of each log.
  std::map<GroupId, Index> stored_firsts() {
    std::map<GroupId, Index> firsts;
    read_records(
        store_, manifest(), {0, manifest().parts.size()},
        [&](std::uint64_t, const Record& record) {
          if (record.kind == Record::Kind::kBatches)
            firsts.try_emplace(record.group, BatchView::trusted(record.bytes).first_index());
        },
        [](const std::string& damage) { ADD_FAILURE() << damage; });
    return firsts;
  }

  objects::BucketState bucket_;
  objects::MemoryBucket store_{bucket_};
  StoreWriter writer_{store_, {.part_bytes = kPartBytes, .is_archive = true}};
  std::map<GroupId, Index> trims_;
  std::uint64_t time_ns_ = 0;
};

TEST_F(ArchiveFiles, TheDeletionOfASmallLogRewritesFewPartsAtATime) {
  (void)begin_log();
  const GroupId small = begin_log();
  for (int left = 100; left > 0; --left) run_with_all_logs();
  (void)expire_all();
  remove(small);
  for (int left = 30; left > 0; --left) {
    run_with_all_logs();
    ASSERT_LE(expire_all(), 20u);
    ASSERT_NO_FATAL_FAILURE(check_logs());
    Goal whole_log;
    whole_log.only = {small};
    whole_log.takes_deleted = true;
    ASSERT_FALSE(plan_restore(store_, manifest(), whole_log).logs.contains(small)) << "a rest";
  }
  EXPECT_FALSE(stored_firsts().contains(small));
}

TEST_F(ArchiveFiles, ExpiriesThatLeaveWorkForLaterKeepAllLogsWholeAndComeToRest) {
  std::mt19937_64 random(1);
  for (int left = 8; left > 0; --left) (void)begin_log();
  for (int left = 100; left > 0; --left) run_with_all_logs();
  for (int left = 60; left > 0; --left) {
    const auto& [group, log] =
        *std::next(manifest().logs.begin(), 1 + static_cast<std::ptrdiff_t>(random() % 7));
    if (random() % 5 == 0) {
      remove(GroupId(group));
      (void)begin_log();
    } else {
      trim(group, Index(1 + random() % log.end.prev_index.next().value()));
    }
    run_with_all_logs();
    (void)expire_all();
    ASSERT_NO_FATAL_FAILURE(check_logs());
  }
  std::size_t written = 0;
  for (int left = 30; left > 0; --left) {
    run_with_all_logs();
    written = expire_all();
  }
  EXPECT_EQ(written, 0u);
  ASSERT_NO_FATAL_FAILURE(check_logs());
  for (const auto& [group, first] : stored_firsts()) {
    EXPECT_TRUE(manifest().logs.contains(group));
    EXPECT_GE(first.next(), trims_[group]);
  }
}

TEST_F(ArchiveFiles, JoiningKeepsTheRunBeforeALogIsTakenAnew) {
  (void)begin_log();
  const GroupId group = begin_log();
  append_data(group, 8);
  end_run();
  append_data(group, 8);
  end_run();
  const std::uint64_t before_loss_ns = time_ns_;
  manifest().logs[group] = {.first = Index(1), .sums = {.stretch = 2}};
  writer_.add({.kind = Record::Kind::kStart, .group = group, .size_bytes = 1});
  time_ns_ = 0;  // the entries that the cluster still has are old
  append_data(group, 8);
  time_ns_ = before_loss_ns;
  end_run();
  time_ns_ = 1000;
  end_run();
  join_small_parts(writer_, /*period_ns=*/1000, [] {});
  ASSERT_EQ(manifest().parts.size(), 2u);
  EXPECT_EQ(plan_restore(store_, manifest(), {.time_ns = before_loss_ns, .only = {group}})
                .logs.at(group)
                .last,
            Index(4));
  EXPECT_EQ(plan_restore(store_, manifest(), {}).logs.at(group).last, Index(2));
  EXPECT_EQ(manifest().retired.size(), 1u);
}

TEST_F(ArchiveFiles, TheNextRunMakesADamagedIndexAnew) {
  for (int left = 3; left > 0; --left) (void)begin_log();
  for (int left = 5; left > 0; --left) run_with_all_logs();
  bucket_.objects.at(manifest().indexes.back().name()).back() ^= 1;
  EXPECT_EQ(find_damaged_indexes(store_, manifest()).size(), 1u);
  StoreWriter next(store_, writer_.options());
  next.add({.kind = Record::Kind::kStart, .group = GroupId(3)});
  next.add(deletion_of(GroupId(3), ++time_ns_, Index{}));
  next.add({.kind = Record::Kind::kEnd, .number = ++time_ns_});
  EXPECT_EQ(find_damaged_indexes(store_, next.manifest()).size(), 0u);
  check_logs();
}

}  // namespace archive_expiry
}  // namespace sluice::tools::backup
