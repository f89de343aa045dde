#include "tools/client/line_appender.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/tools/client/fake_client.h"

namespace sluice::tools {
namespace {

/// A cluster of the simplest kind: one log, epochs in order without gaps, a largest entry.
class TinyCluster {
 public:
  static constexpr std::size_t kEntryBytesMax = 10;

  client::AppendOutcome begin(const client::EpochOptions& options) {
    if (refuses_epochs != Errc::kOk) return refused_with(refuses_epochs);
    next_[{options.producer.value(), options.epoch.value()}] = options.first;
    return acknowledged_at(log.size());
  }
  client::AppendOutcome append(const FakeClient::Append& entry) {
    const auto epoch = next_.find({entry.options.producer.value(), entry.options.epoch.value()});
    if (epoch == next_.end()) return refused_with(Errc::kUnknownProducer);
    if (entry.options.sequence != epoch->second) {
      client::AppendOutcome gap = refused_with(Errc::kSequenceGap);
      gap.expected = epoch->second;
      return gap;
    }
    if (entry.data.size() > kEntryBytesMax) return refused_with(Errc::kTooLarge);
    const client::Condition& condition = entry.options.condition;
    if (condition.kind == client::Condition::Kind::kLastIs && condition.index != Index(log.size()))
      return refused_with(Errc::kConflict);
    epoch->second = epoch->second.next();
    log.push_back(entry.data);
    return acknowledged_at(log.size());
  }
  void forget() { next_.clear(); }
  std::vector<std::string> log;
  Errc refuses_epochs = Errc::kOk;

 private:
  std::map<std::pair<std::uint64_t, std::uint16_t>, Sequence> next_;
};

class LineAppenderTest : public testing::Test {
 protected:
  LineAppender make(LineAppender::Options options = {}) {
    return {options, [this] { return ++random_; },
            [this](std::uint64_t line, const client::AppendOutcome& outcome) {
              failed_.emplace(line, outcome.code);
            }};
  }
  void answer_epochs(LineAppender& lines) {
    for (; !client_.epochs.empty(); client_.epochs.pop_front())
      lines.on_append(client_.epochs.front().tag, cluster_.begin(client_.epochs.front().options));
  }
  /// Begins an epoch if one is needed, and hands over what waits.
  void submit(LineAppender& lines) {
    lines.submit(client_);
    answer_epochs(lines);
    lines.submit(client_);
  }
  /// Lets the cluster answer everything that was asked, in order.
  void answer(LineAppender& lines) {
    answer_epochs(lines);
    for (; !client_.appends.empty(); client_.appends.pop_front())
      lines.on_append(client_.appends.front().tag, cluster_.append(client_.appends.front()));
  }
  void run(LineAppender& lines) {
    while (!lines.idle()) {
      lines.submit(client_);
      answer(lines);
    }
  }

  std::uint64_t random_ = 0;
  FakeClient client_;
  TinyCluster cluster_;
  std::map<std::uint64_t, Errc> failed_;
};

TEST_F(LineAppenderTest, LinesLandInOrderWithTheirSequences) {
  LineAppender lines = make();
  for (std::uint64_t i = 1; i <= 5; ++i) lines.add(i, std::to_string(i));
  submit(lines);
  ASSERT_EQ(client_.appends.size(), 5u);
  EXPECT_NE(client_.appends.front().options.producer, kNoProducer);
  for (std::uint64_t i = 0; i < 5; ++i)
    EXPECT_EQ(client_.appends[i].options.sequence, Sequence(i + 1));
  run(lines);
  EXPECT_EQ(cluster_.log, (std::vector<std::string>{"1", "2", "3", "4", "5"}));
  EXPECT_EQ(lines.acknowledged(), 5u);
  EXPECT_EQ(lines.last_index(), Index(5));
}

TEST_F(LineAppenderTest, ItEndsIfTheClusterIsBelowTheFloor) {
  LineAppender lines = make();
  lines.add(1, "one");
  submit(lines);
  lines.on_append(client_.appends.front().tag, refused_with(Errc::kVersionInactive));
  EXPECT_TRUE(lines.ended());
  EXPECT_EQ(failed_.at(1), Errc::kVersionInactive);
}

TEST_F(LineAppenderTest, ALineThatIsTooLargeEndsTheAppenderAndLeavesNoHole) {
  LineAppender lines = make();
  const std::string big(11, 'x');
  std::uint64_t number = 0;
  for (const std::string& text : {std::string("a"), big, std::string("b"), std::string("c"), big,
                                  std::string(""), std::string("d")})
    lines.add(++number, text);
  run(lines);
  EXPECT_EQ(cluster_.log, std::vector<std::string>{"a"});
  EXPECT_EQ(failed_.at(2), Errc::kTooLarge);
  for (std::uint64_t line = 3; line <= number; ++line)
    EXPECT_EQ(failed_.at(line), Errc::kSequenceGap);
  EXPECT_EQ(lines.acknowledged(), 1u);
  EXPECT_TRUE(lines.ended());
  EXPECT_EQ(lines.first_left(), 2u);
}

TEST_F(LineAppenderTest, NothingNewIsSentWhileAHoleIsOpen) {
  LineAppender lines = make();
  lines.add(1, "a");
  lines.add(2, "b");
  submit(lines);
  lines.on_append(client_.appends[0].tag, refused_with(Errc::kUnknownProducer));
  lines.add(3, "c");
  submit(lines);
  EXPECT_EQ(client_.appends.size(), 2u);  // "b" may still land under the old producer
  lines.on_append(client_.appends[1].tag, refused_with(Errc::kSequenceGap));
  submit(lines);
  ASSERT_EQ(client_.appends.size(), 5u);
  EXPECT_EQ(client_.appends[2].data, "a");
  EXPECT_EQ(client_.appends[3].data, "b");
  EXPECT_EQ(client_.appends[4].data, "c");
  EXPECT_GT(client_.appends[2].options.epoch, client_.appends[0].options.epoch);
  EXPECT_EQ(client_.appends[2].options.sequence, Sequence(1));
}

TEST_F(LineAppenderTest, AnUnknownLineIsReportedAndNeverSentAgain) {
  LineAppender lines = make();
  lines.add(1, "a");
  submit(lines);
  lines.on_append(client_.appends[0].tag, unknown_with(Errc::kTimeout));
  submit(lines);
  EXPECT_EQ(client_.appends.size(), 1u);
  EXPECT_TRUE(lines.idle());
  EXPECT_EQ(failed_, (std::map<std::uint64_t, Errc>{{1, Errc::kTimeout}}));
}

TEST_F(LineAppenderTest, LinesAreRefusedIfNoEpochCanBegin) {
  cluster_.refuses_epochs = Errc::kUnreachable;
  LineAppender lines = make();
  lines.add(1, "a");
  lines.add(2, "b");
  run(lines);
  EXPECT_EQ(failed_,
            (std::map<std::uint64_t, Errc>{{1, Errc::kUnreachable}, {2, Errc::kUnreachable}}));
  EXPECT_TRUE(lines.has_room());
  EXPECT_TRUE(lines.ended()) << "the next lines would wait as long";
}

TEST_F(LineAppenderTest, S93_UnderAConditionLinesLandTogetherOrNotFromTheFirstFailureOn) {
  using Kind = client::Condition::Kind;
  cluster_.log = {"x"};
  LineAppender lines = make({.condition = {Kind::kLastIs, Index(1), Term(1)}});
  lines.add(1, "a");
  lines.add(2, "b");
  submit(lines);
  ASSERT_EQ(client_.appends.size(), 2u);
  EXPECT_EQ(client_.appends[1].options.condition.kind, Kind::kLastIsMine);
  answer(lines);
  EXPECT_EQ(lines.acknowledged(), 2u);
  EXPECT_FALSE(lines.ended());

  LineAppender late = make({.condition = {Kind::kLastIs, Index(1), Term(1)}});
  late.add(1, "c");
  late.add(2, "d");
  submit(late);
  answer(late);
  EXPECT_TRUE(late.ended());
  late.add(3, "e");
  run(late);
  EXPECT_EQ(cluster_.log, (std::vector<std::string>{"x", "a", "b"}));
  EXPECT_EQ(failed_, (std::map<std::uint64_t, Errc>{
                         {1, Errc::kConflict}, {2, Errc::kConflict}, {3, Errc::kConflict}}));
}

TEST_F(LineAppenderTest, S113_LinesOfAForgottenProducerGoOutInItsNextEpoch) {
  LineAppender lines = make();
  lines.add(1, "a");
  run(lines);
  cluster_.forget();
  lines.add(2, "b");
  lines.add(3, "c");
  run(lines);
  EXPECT_EQ(cluster_.log, (std::vector<std::string>{"a", "b", "c"}));
  EXPECT_TRUE(failed_.empty());
}

TEST_F(LineAppenderTest, S93_ALineThatWasNeverSentEndsWhatFollowsItUnderACondition) {
  using Kind = client::Condition::Kind;
  LineAppender lines = make({.condition = {Kind::kLastIs, Index(0), Term(0)}});
  lines.add(1, "a");
  lines.refuse(2, Errc::kTooLarge);
  lines.add(3, "c");
  run(lines);
  EXPECT_EQ(cluster_.log, std::vector<std::string>{"a"});
  EXPECT_EQ(failed_,
            (std::map<std::uint64_t, Errc>{{2, Errc::kTooLarge}, {3, Errc::kSequenceGap}}));
  EXPECT_TRUE(lines.ended());
}

TEST_F(LineAppenderTest, AClusterThatRefusesForLongEndsItAndLeavesNoHole) {
  LineAppender lines = make();
  for (std::uint64_t line = 1; line <= 4; ++line) lines.add(line, std::to_string(line));
  submit(lines);
  ASSERT_EQ(client_.appends.size(), 4u);
  lines.on_append(client_.appends[0].tag, acknowledged_at(1));
  lines.on_append(client_.appends[1].tag, refused_with(Errc::kUnreachable));
  lines.add(5, "5");
  lines.on_append(client_.appends[2].tag, refused_with(Errc::kSequenceGap));
  lines.on_append(client_.appends[3].tag, refused_with(Errc::kSequenceGap));
  EXPECT_TRUE(lines.ended());
  submit(lines);
  EXPECT_EQ(client_.appends.size(), 4u) << "nothing is sent behind the hole";
  EXPECT_TRUE(lines.idle());
  EXPECT_EQ(failed_, (std::map<std::uint64_t, Errc>{{2, Errc::kUnreachable},
                                                    {3, Errc::kUnreachable},
                                                    {4, Errc::kUnreachable},
                                                    {5, Errc::kUnreachable}}));
  EXPECT_EQ(lines.first_left(), 2u);
}

TEST_F(LineAppenderTest, TheLinesBeforeOneThatWasNeverSentStillLand) {
  LineAppender lines = make();
  lines.add(1, "a");
  lines.refuse(2, Errc::kTooLarge);
  lines.add(3, "c");
  run(lines);
  EXPECT_EQ(cluster_.log, std::vector<std::string>{"a"});
  EXPECT_EQ(lines.first_left(), 2u);
}

TEST_F(LineAppenderTest, BoundsOnLinesAndOnBytes) {
  LineAppender lines = make({GroupId(0), 5000, /*lines_max=*/3, /*bytes_max=*/100});
  for (std::uint64_t i = 1; i <= 3; ++i) {
    EXPECT_TRUE(lines.has_room());
    lines.add(i, "x");
  }
  EXPECT_FALSE(lines.has_room());
  run(lines);
  EXPECT_TRUE(lines.has_room());
  lines.add(4, std::string(100, 'x'));
  EXPECT_FALSE(lines.has_room());
}

TEST_F(LineAppenderTest, SlotsAreReused) {
  LineAppender lines = make();
  std::set<std::uint64_t> tags;
  for (std::uint64_t i = 1; i <= 1000; ++i) {
    lines.add(i, "x");
    submit(lines);
    tags.insert(client_.appends.front().tag);
    answer(lines);
  }
  EXPECT_EQ(tags.size(), 1u);
}

}  // namespace
}  // namespace sluice::tools
