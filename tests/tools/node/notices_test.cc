#include "tools/node/notices.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "engine/node/notice_thread.h"
#include "tools/cli/json.h"
#include "tools/cli/table.h"
#include "tools/cli/text.h"
#include "tools/node/stop_deadline.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

Notice leader_notice() {
  Notice notice(Notice::Level::kInfo, "leader", "node 2 leads in term 7");
  notice.shard = ShardId(1);
  notice.groups = "0-5,8";
  notice.numbers = {{"leader", 2}, {"term", 7}};
  return notice;
}

/// What is written to stderr.
std::string written(const LogOptions& options, const std::vector<Notice>& notices) {
  testing::internal::CaptureStderr();
  {
    Notices log(options);
    for (const Notice& notice : notices) log.take(notice);
  }
  return testing::internal::GetCapturedStderr();
}

TEST(Notices, ALineForPeopleHasTimeLevelAndPlace) {
  const std::string line = written({}, {leader_notice()});
  EXPECT_TRUE(line.ends_with(" info shard 1, groups 0-5,8: node 2 leads in term 7\n")) << line;
  EXPECT_EQ(line.substr(0, 2), "20") << line;
  EXPECT_EQ(line[10], 'T') << line;
}

TEST(Notices, ALineForProgramsHasEachNumberAsAField) {
  const std::string line = written({.format = "json"}, {leader_notice()});
  const Json json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  ASSERT_TRUE(json.is_object()) << line;
  EXPECT_TRUE(json["time"].is_string());
  EXPECT_EQ(json["level"], "info");
  EXPECT_EQ(json["event"], "leader");
  EXPECT_EQ(json["shard"], 1);
  EXPECT_EQ(json["groups"], "0-5,8");
  EXPECT_EQ(json["term"], 7);
  EXPECT_EQ(json["message"], "node 2 leads in term 7");
}

TEST(Notices, LowerLevelsAreLeftOut) {
  EXPECT_EQ(written({.level = "warning"}, {leader_notice()}), "");
  EXPECT_NE(written({.level = "warning"}, {Notice("a warning")}), "");
}

TEST(Notices, ATextWithoutAKindIsWrittenOnceAMinute) {
  const std::string lines = written({}, {Notice("again"), Notice("again"), Notice("other")});
  EXPECT_EQ(std::ranges::count(lines, '\n'), 2) << lines;
}

TEST(Printable, KeepsTextAndEscapesTheRest) {
  EXPECT_EQ(printable("päß 日本 😀 \\ '", 100), "päß 日本 😀 \\ '");
  EXPECT_EQ(printable(std::string("\n\r\0\x1b\x7f", 5), 100), R"(\x0a\x0d\x00\x1b\x7f)");
  EXPECT_EQ(printable("\xc2\x9b \x9b \xe2\x80\xa8", 100), R"(\xc2\x9b \x9b \xe2\x80\xa8)");
  EXPECT_EQ(printable("\xc0\x8a \xed\xa0\x80 \xe6\x97", 100), R"(\xc0\x8a \xed\xa0\x80 \xe6\x97)");
  EXPECT_EQ(printable("12345678", 8), "12345678");
  EXPECT_EQ(printable("1234日本", 8), "1234...");
  EXPECT_EQ(table_text({{"a\x1b", "b"}}), "a\\x1b  b\n");
}

TEST(Printable, AnyBytesBecomeOneBoundedLineThatStaysAsItIs) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  for (int round = 0; round < 5000; ++round) {
    std::string bytes(random() % 30, 0);
    for (char& byte : bytes) byte = static_cast<char>(random());
    const std::string line = printable(bytes, 40);
    ASSERT_TRUE(is_utf8(line) && line.size() <= 40) << line;
    ASSERT_TRUE(std::ranges::none_of(line, [](unsigned char c) { return c < ' '; })) << line;
    ASSERT_EQ(printable(line, 40), line);
  }
}

TEST(Notices, RemoteTextStaysOneBoundedLineInTheLogAndForAnEmbeddingProgram) {
  const Notice forged("x\ninfo forged\x1b[2J" + std::string(60'000, 'y'));
  std::string received;
  NoticeThread([&](const Notice& notice) { received = notice.text + "\n"; }).add(forged);
  for (const std::string& line : {written({}, {forged}), received}) {
    EXPECT_NE(line.find(R"(x\x0ainfo forged\x1b[2Jyyy)"), std::string::npos);
    EXPECT_EQ(line.find('\n'), line.size() - 1);
    EXPECT_LT(line.size(), kNoticeBytesMax + 100);
  }
}

TEST(StopDeadline, EndsAProcessThatStillWaits) {
  const auto wait_in_the_stop = [] {
    set_stop_deadline(std::chrono::milliseconds(20));
    set_stop_deadline(std::chrono::hours(1));
    ::sleep(20);
  };
  EXPECT_EXIT(wait_in_the_stop(), testing::ExitedWithCode(1), "the stop takes too long");
}

}  // namespace
}  // namespace sluice::tools
