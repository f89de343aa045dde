// The bounds of the audit log.
#include "engine/access/audit_log.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace sluice::access {
namespace {

class AuditLogTest : public ::testing::Test {
 protected:
  using Source = AuditLog::Source;
  static constexpr std::uint64_t kBytesMax = 2u << 20;

  void SetUp() override { std::filesystem::create_directory(directory_); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  /// Makes changes until the next one has to wait. Returns their number.
  std::size_t change_until_it_waits(const std::string& user, Source source = Source::kAdmin) {
    const AuditLog::Line line{source, "trim", user, "127.0.0.1:1", "ok", "first 7"};
    std::size_t count = 0;
    for (; count < 100'000 && log_.has_room(false) && log_.admits_change(user); ++count) {
      log_.reserve(line);
      log_.add(line);
    }
    return count;
  }

  std::size_t lines_with(const std::string& part) {
    EXPECT_EQ(log_.flush(), "");
    std::size_t count = 0;
    for (const std::string& path : {path_ + ".1", path_}) {
      std::ifstream file(path);
      std::size_t size_bytes = 0;
      for (std::string line; std::getline(file, line); size_bytes += line.size() + 1) {
        EXPECT_TRUE(line.starts_with("{\"time\"") && line.ends_with('}')) << line;
        if (line.contains(part)) ++count;
      }
      EXPECT_LE(size_bytes, kBytesMax / 2);
    }
    return count;
  }

  const std::string directory_ = "audit_log_test_" + std::to_string(::getpid());
  const std::string path_ = directory_ + "/audit.log";
  AuditLog log_{path_, kBytesMax, NodeId(1)};
};

TEST_F(AuditLogTest, AUserWaitsLongBeforeTheLogRotatesAndOthersDoNot) {
  const std::size_t count = change_until_it_waits("tenant");
  EXPECT_GT(count, 1500u);
  EXPECT_TRUE(log_.admits_change("operator"));
  EXPECT_EQ(lines_with("tenant"), count);
  EXPECT_LT(std::filesystem::file_size(path_), kBytesMax / 4);
}

TEST_F(AuditLogTest, AFloodOfRefusalsOrLoginsHidesNoLineOfAnotherUser) {
  for (const Source source : {Source::kRefusal, Source::kLogin}) {
    for (int i = 0; i < 20'000; ++i) log_.add({source, "read", "noisy", "", "", ""});
    log_.add({source, "read", "quiet", "", "", ""});
  }
  EXPECT_EQ(lines_with("quiet"), 2u);
  EXPECT_EQ(lines_with("dropped"), 1u);
  EXPECT_LT(std::filesystem::file_size(path_), kBytesMax / 8);
}

TEST_F(AuditLogTest, StrangersShareOneRateWhateverTheySend) {
  const std::string long_when_escaped(200, '\x1b');
  for (int i = 0; i < 2000; ++i) {
    log_.add({Source::kStranger, "login", std::to_string(i), "", "", long_when_escaped});
    if (i % 100 == 0) (void)log_.flush();
  }
  EXPECT_LT(lines_with("login"), 100u);
}

TEST_F(AuditLogTest, ChangesAreKeptWhileTheFileCannotBeWrittenUntilTheQueueIsFull) {
  std::filesystem::remove(directory_);
  for (const char* user : {"a", "b", "c", "d"}) change_until_it_waits(user, Source::kFailure);
  EXPECT_NE(log_.flush(), "");
  std::size_t count = 0;
  for (const char* user : {"kept1", "kept2", "kept3"}) count += change_until_it_waits(user);
  EXPECT_GT(count, 3000u) << "failed requests leave room for changes";
  EXPECT_FALSE(log_.has_room(/*for_admin=*/false));
  EXPECT_TRUE(log_.has_room(/*for_admin=*/true));
  std::filesystem::create_directory(directory_);
  EXPECT_EQ(lines_with("kept"), count);
  EXPECT_TRUE(log_.has_room(/*for_admin=*/false));
}

}  // namespace
}  // namespace sluice::access
