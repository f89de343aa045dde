#include <gtest/gtest.h>

#include "tests/kafka/compaction_world.h"
#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/compaction/latest_offsets.h"
#include "tools/listeners/kafka/compaction/schedule.h"
#include "tools/listeners/kafka/compaction/scratch_file.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

/// Returns a base with a marker at each even offset.
std::string base_of_markers(std::int64_t count, std::size_t span_bytes = BaseIndex::kSpanBytes) {
  std::string base;
  BaseWriter writer([&](Slice bytes) { base += text_of(bytes); }, span_bytes);
  const std::string marker = marker_batch(7, 1, true, 9);
  for (std::int64_t i = 1; i <= count; ++i)
    writer.add({2 * i, 5, 6, *stored_batch(slice_of(marker), 1)}, 9);
  writer.finish({1, 2, 2 * count + 2});
  return base;
}

TEST(KafkaCompaction, TheHashIsThatOfOpenSslsSipHash) {
  EXPECT_EQ(hash_key("", {1, 2}), (KeyHash{0x79bd6c44cdff2c86, 0xfe4c9e441c86192b}));
  EXPECT_EQ(hash_key("a key of 23 characters.", {1, 2}),
            (KeyHash{0x4c579c54f4d7c2c0, 0xceeed48f44539aa5}));
}

TEST(KafkaCompaction, ABaseHasItsDocumentedBytes) {
  const auto words = [](std::initializer_list<std::uint64_t> values) {
    return std::string(text_of(std::as_bytes(std::span(values))));
  };
  EXPECT_EQ(base_of_markers(1), words({2, 5, 6, 78ull << 32 | 1}) + marker_batch(7, 1, true, 9) +
                                    words({0, 3, 9}) + words({1, 2, 4, 110}) + "SLKBASE\1");
}

TEST(KafkaCompaction, ABaseThatIsCutOrOfANewerFormatIsRefused) {
  std::string base = base_of_markers(2);
  for (std::size_t size = 0; size < base.size(); ++size)
    EXPECT_THROW(scanner_of(base.substr(0, size)), std::runtime_error) << size;
  base.back() = 2;
  EXPECT_THROW(scanner_of(base), std::runtime_error);
}

TEST(KafkaCompaction, TheTailOfABaseHasItsIndex) {
  for (const std::int64_t count : {0, 1, 298, 299, 5000}) {
    const std::string base = base_of_markers(count);
    const Slice tail = slice_of(base).subspan(BaseIndex::tail_of(base.size()).position);
    EXPECT_TRUE(BaseIndex::decode(tail, base.size())) << count;
  }
}

TEST(KafkaCompaction, TheIndexOfALargeBaseStaysBounded) {
  const std::string base = base_of_markers(140'000, /*span_bytes=*/1);
  BaseScanner scanner = scanner_of(base);
  EXPECT_LE(scanner.index().spans.size(), BaseIndex::kSpansMax);
  for (std::int64_t offset = 1; offset < 280'000; offset += 997) {
    scanner.seek(offset);
    EXPECT_EQ(scanner.next().value().offset, offset + offset % 2);
  }
}

TEST(KafkaCompaction, ManyTablesOfKeysGoThroughAFile) {
  SpentFiles spent;
  // The file has other bytes from an earlier pass.
  ScratchFile(::testing::TempDir(), spent).append(slice_of(std::string(9u << 20, 'x')));
  spent.shrink();
  ScratchFile file("/no/such/directory", spent);
  LatestOffsets latest(64u << 10, {1, 2}, file);
  const auto key = [](std::int64_t offset) { return std::to_string(offset % 30'000); };
  for (std::int64_t offset = 0; offset < 70'000; ++offset)
    latest.add(latest.entry(key(offset), offset));
  ASSERT_TRUE(latest.has_spilled());
  latest.finish();
  for (std::int64_t offset = 0; offset < 70'000; ++offset)
    ASSERT_EQ(latest.is_latest(latest.entry(key(offset), offset)), offset >= 40'000) << offset;
  latest.verify();
  EXPECT_THROW(ScratchFile("/no/such/directory", spent).append(slice_of("x")), Scratch::Error);
}

TEST(KafkaCompaction, TheSwitchOfAnOldTopicHasFormat2AndOutlastsASnapshot) {
  State state(GroupId(1));
  const auto apply = [&](const Command& command) {
    const ErrorCode error = state.apply({.data = slice_of(encode_command(command))}).error;
    test::restore(state, test::snapshot_of(state));
    return error;
  };
  apply(command::CreateTopic{"t", {7}, {GroupId(2), 1}, {{"cleanup.policy", "compact"}}});
  EXPECT_EQ(apply(command::StartCompaction{"t", {8}}), ErrorCode::kUnknownTopicOrPartition);
  EXPECT_FALSE(is_compacted(*state.view().find("t")));
  EXPECT_FALSE(test::snapshot_of(state).contains("SLKS\2"));
  EXPECT_EQ(encode_command(command::StartCompaction{"t", {7}}),
            "SLKC\2\21\2t\7" + std::string(15, '\0'));
  apply(command::StartCompaction{"t", {7}});
  EXPECT_TRUE(is_compacted(*state.view().find("t")));
  EXPECT_TRUE(test::snapshot_of(state).contains("SLKS\2\11\2t\7"));
}

TEST(KafkaCompaction, KafkasDefaultsMeanTheSameAsNoOptions) {
  TopicOptions defaults;
  for (const OptionRule& rule : option_rules()) defaults.emplace(rule.name, rule.fallback);
  Topic topic{.name = "t", .partitions = {}, .options = defaults, .spares_segment = true};
  EXPECT_EQ(compaction_rules(topic), CompactionRules{});
  topic.options = {{"min.compaction.lag.ms", "9223372036854775807"}};
  EXPECT_EQ(compaction_rules(topic).lag_ms_max, CompactionRules::kNeverMs);
}

TEST(KafkaCompaction, AnOlderTopicSpares16MibUntilItsOptionIsSetUnderFormat3) {
  State state(GroupId(1));
  const auto head_bytes_after = [&](const Command& command) {
    EXPECT_EQ(state.apply({.data = slice_of(encode_command(command))}).error, ErrorCode::kNone);
    test::restore(state, test::snapshot_of(state));
    return compaction_rules(*state.view().find("t")).head_bytes;
  };
  command::ConfigureTopic set{"t", {7}, false, {{"segment.bytes", "50000000"}}};
  EXPECT_EQ(head_bytes_after(command::CreateTopic{"t", {7}, {GroupId(2), 1}}), 16 << 20);
  EXPECT_EQ(head_bytes_after(set), 16 << 20);
  EXPECT_EQ(head_bytes_after(command::Announce{NodeId(1), {"host", 1, 3}}), 16 << 20);
  EXPECT_EQ(head_bytes_after(command::ConfigureTopic{"t", {7}, false, {{"segment.bytes", {}}}}),
            16 << 20);
  EXPECT_FALSE(test::snapshot_of(state).contains("SLKS\3\2"));
  set.spares_segment = true;
  EXPECT_TRUE(encode_command(set).starts_with("SLKC\3"));
  EXPECT_EQ(head_bytes_after(set), 50'000'000);
  EXPECT_TRUE(test::snapshot_of(state).contains("SLKS\3\2"));

  const command::CreateTopic create{
      .name = "u", .id = {8}, .groups = {GroupId(3), 1}, .spares_segment = true};
  EXPECT_TRUE(encode_command(create).starts_with("SLKC\3"));
  head_bytes_after(create);
  EXPECT_EQ(compaction_rules(*state.view().find("u")).head_bytes, 1 << 30);
}

TEST(KafkaCompaction, APassWaitsUntilItCanCleanAQuarterOfTheHead) {
  constexpr std::uint64_t kMib = 1 << 20;
  PassFacts facts;
  GroupView view;
  const Backlog backlog{facts.partition, facts.rules, view};
  EXPECT_EQ(backlog.log_bytes_min(), 1280 * kMib);
  view.base.size_bytes = 2000 * kMib;
  EXPECT_EQ(backlog.log_bytes_min(), 256 * kMib);
  const PassSummary made{.size_bytes = 1000 * kMib,
                         .dirty_bytes = 1000 * kMib,
                         .dirty_oldest_ms = 5,
                         .dirty_newest_ms = 9,
                         .head_bytes = 1000 * kMib};
  EXPECT_EQ(next_pass_ms(made, facts, 10), 5 + facts.rules.segment_ms);
  facts.rules.segment_ms = 1;
  EXPECT_EQ(backlog.log_bytes_min(), 16 * kMib);
}

TEST(KafkaCompaction, HeadsGoWhenTheirCopiesWouldFillTheDisk) {
  constexpr std::uint64_t kGib = 1 << 30;
  EXPECT_FALSE(is_short_of_space({1000 * kGib, 20 * kGib}, 9 * kGib));
  EXPECT_TRUE(is_short_of_space({1000 * kGib, 20 * kGib}, 10 * kGib));
  EXPECT_TRUE(is_short_of_space({kGib, kGib / 11}, 1));
}

TEST(KafkaCompaction, OneTombstoneOrDeletedRecordDoesNotRewriteALargeBaseAtOnce) {
  const PassFacts facts{.partition = {GroupId(1), 1, TopicFormat::kNew},
                        .rules = {.tombstone_ms = 1}};
  EXPECT_EQ(next_pass_ms({.size_bytes = 1'000'000'000, .tombstone_ms = 5}, facts, 5), 10'000'005);
  GroupView view{.data_count = 1000, .compacted = true, .base = {Index(9), 0, 1'000'000'000}};
  const Backlog backlog{facts.partition, facts.rules, view};
  EXPECT_FALSE(backlog.has_dead_records(9'999'999));
  EXPECT_TRUE(backlog.has_dead_records(10'000'000));
  view.data_count = 4;
  EXPECT_TRUE(backlog.has_dead_records(0));
}

TEST(KafkaCompaction, ATombstoneDoesNotAgeInABackup) {
  constexpr std::int64_t kCleanedMs = 1000;
  MemoryPass first;
  BaseWriter writer([&](Slice bytes) { first.old_base += text_of(bytes); });
  const std::string tombstone = keyed_batch({}, {{"deleted"}}),
                    last = keyed_batch({}, {{"a", "1"}});
  writer.add({0, kCleanedMs, kCleanedMs, *stored_batch(slice_of(tombstone), 1)}, 0);
  writer.add({1, kCleanedMs, kCleanedMs, *stored_batch(slice_of(last), 1)}, 0);
  writer.finish({0, 2, 2});
  first.about.old_base = {.index = Index(9), .size_bytes = first.old_base.size(), .data_count = 2};
  first.about.first_count = first.about.end_count = 2;
  first.pauses.add(1'040'000'000, 9'040'000'000);
  const auto clean_at = [&](std::uint64_t mark_ms) {
    MemoryPass pass = first;
    pass.about.time_ns = mark_ms * 1'000'000;
    MemoryScratch scratch;
    const PassFacts facts{.partition = {GroupId(1), 0, TopicFormat::kNew},
                          .rules = {.tombstone_ms = 100}};
    return clean(pass, facts, {.scratch = scratch, .table_bytes = 64u << 10});
  };
  EXPECT_EQ(clean_at(9099).removed_records, 0u);
  EXPECT_EQ(clean_at(9099).tombstone_ms, 9000) << "the next pass is due 100 ms after this";
  EXPECT_EQ(clean_at(9100).removed_records, 1u);
}

TEST(KafkaCompaction, AShorterPassKeepsAValueThatOnlyAForgottenAbortReplaces) {
  // The pass ends after two entries, and sees the transaction's marker only as a later one.
  const auto removed_records = [](bool commits, std::int64_t forgotten_end) {
    const std::string batches[] = {
        keyed_batch({}, {{"a", "1"}}), keyed_batch({}, {{"last", "1"}}),
        keyed_batch({.attributes = RecordBatch::kTransactional, .producer_id = 7}, {{"a", "2"}}),
        marker_batch(7, 0, commits, 0)};
    MemoryPass pass;
    pass.about = {.end_count = 2, .data_index = index_of(1), .lacks_room = true};
    for (std::uint32_t i = 0; i < std::size(batches); ++i) {
      CountedEntry& entry = (i < 2 ? pass.entries : pass.later).emplace_back();
      entry.index = index_of(i);
      entry.data = slice_of(batches[i]);
      entry.records = 1;
      entry.data_before = i;
    }
    PassFacts facts{.partition = {GroupId(1), 0, TopicFormat::kNew}, .rules = {.head_bytes = 0}};
    facts.transactions.cleaned_end = forgotten_end;
    facts.final_end = 4;
    MemoryScratch scratch;
    return clean(pass, facts, {.scratch = scratch, .table_bytes = 64u << 10}).removed_records;
  };
  EXPECT_EQ(removed_records(/*commits=*/true, /*forgotten_end=*/0), 1u);
  EXPECT_EQ(removed_records(/*commits=*/false, /*forgotten_end=*/4), 0u);
}

TEST(KafkaCompaction, AbortedRangesStayWhileTheLogHasTheirRecords) {
  const PassFacts facts{.partition = {GroupId(1), 0, TopicFormat::kNew}};
  GroupView view{.trimmed_count = 10, .base = {.index = Index(99), .notes = {0, 80}}};
  const Backlog backlog{facts.partition, facts.rules, view};
  EXPECT_EQ(backlog.own_cleaned_end(view.base), 10);
  view.trimmed_count = 90;
  EXPECT_EQ(backlog.own_cleaned_end(view.base), 80);
}

}  // namespace
}  // namespace sluice::kafka
