#include <gtest/gtest.h>

#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

TEST(KafkaTopicOptions, ThoseOfKafkaStreamsAreAccepted) {
  for (const auto& [name, value] : TopicOptions{{"cleanup.policy", "compact, delete"},
                                                {"retention.ms", "-1"},
                                                {"segment.bytes", "52428800"},
                                                {"message.timestamp.type", "CreateTime"},
                                                {"min.compaction.lag.ms", "86400000"},
                                                {"min.insync.replicas", "2"}})
    EXPECT_EQ(option_problem(name, value), "");
  for (const OptionRule& rule : option_rules())
    EXPECT_TRUE(rule.fallback.empty() || option_problem(rule.name, rule.fallback).empty());
}

TEST(KafkaTopicOptions, OthersAreRefusedByName) {
  for (const auto& [name, value] : TopicOptions{{"cleanup.policy", "compact,shred"},
                                                {"retention.ms", "-2"},
                                                {"retention.bytes", "1k"},
                                                {"segment.bytes", "2147483648"},
                                                {"message.timestamp.type", "Now"},
                                                {"max.compaction.lag.ms", "0"},
                                                {"min.cleanable.dirty.ratio", "nan"},
                                                {"min.insync.replicas", "0"},
                                                {"colour", "red"}})
    EXPECT_TRUE(option_problem(name, value).contains(name)) << name;
}

TEST(KafkaTopicOptions, CompactKeepsEverythingAndZeroIsNotUnlimited) {
  EXPECT_EQ(retention_of({}), Retention{});
  EXPECT_EQ(retention_of({{"cleanup.policy", "compact"}, {"retention.ms", "5"}}),
            (Retention{Retention::kAll, Retention::kAll}));
  EXPECT_EQ(retention_of({{"cleanup.policy", "compact,delete"}, {"retention.ms", "5"}}),
            (Retention{Retention::kAsConfigured, 5'000'000}));
  EXPECT_EQ(retention_of({{"retention.bytes", "0"}, {"retention.ms", "9223372036854775807"}}),
            (Retention{1, Retention::kAll}));
}

TEST(KafkaTopicOptions, ThoseOfOlderAndNewerKafkasAreAccepted) {
  for (const auto& [name, value] : TopicOptions{{"cleanup.policy", ""},
                                                {"flush.messages", "0"},
                                                {"max.compaction.lag.ms", "604800000"},
                                                {"message.format.version", "2.8-IV1"},
                                                {"min.insync.replicas", "3"},
                                                {"remote.log.copy.disable", "true"},
                                                {"remote.log.delete.on.disable", "true"},
                                                {"remote.storage.enable", "true"},
                                                {"retention.bytes", "-7"},
                                                {"unclean.leader.election.enable", "true"}})
    EXPECT_EQ(option_problem(name, value), "");
  EXPECT_EQ(retention_of({{"cleanup.policy", ""}}), (Retention{Retention::kAll, Retention::kAll}));
  EXPECT_EQ(retention_of({{"retention.bytes", "-7"}}).bytes, Retention::kAll);
}

TEST(KafkaTopicOptions, OneSpellingIsStored) {
  EXPECT_EQ(stored_name("Retention.MS"), "retention.ms");
  EXPECT_EQ(stored_name("Colour"), "Colour");
  EXPECT_EQ(stored_value("cleanup.policy", "Compact,DELETE "), "compact,delete");
  EXPECT_EQ(stored_value("preallocate", " False"), "false");
  EXPECT_EQ(stored_value("compression.type", "ZSTD"), "zstd");
  EXPECT_EQ(stored_value("message.timestamp.type", "logappendTIME"), "LogAppendTime");
  EXPECT_EQ(stored_value("message.format.version", "2.8-IV1"), "2.8-IV1");
  EXPECT_EQ(stored_value("retention.ms", "\t+5 "), "5");
  EXPECT_NE(option_problem("retention.ms", stored_value("retention.ms", "+-1")), "");
}

TEST(KafkaTopicOptions, AMessageLimitOfZeroIsNotTheDefault) {
  EXPECT_EQ(batch_bytes_max_of({}), 0u);
  EXPECT_EQ(batch_bytes_max_of({{"max.message.bytes", "0"}}), 1u);
}

TEST(KafkaTopicOptions, TheOldLimitOfTimesCountsWhereTheNewOneIsNotSet) {
  EXPECT_EQ(time_rules({}), TimeRules{});
  EXPECT_EQ(time_rules({{"message.timestamp.difference.max.ms", "7"},
                        {"message.timestamp.after.max.ms", "9"},
                        {"message.timestamp.type", "LogAppendTime"}}),
            (TimeRules{true, 7, 9}));
}

TEST(KafkaTopicOptions, ThoseThatDoNotHoldAreNamedWithTheirRemedy) {
  const ClusterLimits limits{.voters = 3, .batch_bytes_max = 2'000'000};
  TopicOptions options{{"max.compaction.lag.ms", "1000"},
                       {"max.message.bytes", "2000000"},
                       {"min.insync.replicas", "3"},
                       {"remote.storage.enable", "false"},
                       {"of.a.later.version", "1"}};
  EXPECT_TRUE(unmet_options(options, limits).empty());
  options = {{"cleanup.policy", "compact,delete"}, {"max.compaction.lag.ms", "1000"},
             {"max.message.bytes", "10485760"},    {"min.insync.replicas", "4"},
             {"remote.storage.enable", "true"},    {"unclean.leader.election.enable", "true"}};
  const std::vector<UnmetOption> unmet = unmet_options(options, limits);
  ASSERT_EQ(unmet.size(), 5u);
  EXPECT_EQ(unmet[1].text,
            "max.message.bytes=10485760 does not hold: the cluster takes 2000000 bytes. Start all "
            "nodes with --batch-bytes-max 11MiB, or lower the option");
  EXPECT_TRUE(unmet_options({{"max.message.bytes", "2147483647"}}, limits)
                  .at(0)
                  .text.ends_with("ends at 16MiB"));
}

TEST(KafkaTopicOptions, EachLimitOfFlushesCountsButOnlyOneMessageAllowsTransactions) {
  for (const std::string name : {"flush.messages", "flush.ms"}) {
    for (const std::string value : {"0", "1", "2", "9223372036854775807"}) {
      const TopicOptions options{{name, value}};
      EXPECT_EQ(wants_always(options), name == kFlushMessages && value == "1");
      EXPECT_EQ(limits_unflushed(options), value.size() == 1);
      EXPECT_TRUE(unmet_options(options, {}).empty());
    }
  }
  EXPECT_FALSE(limits_unflushed({}));
}

}  // namespace
}  // namespace sluice::kafka
