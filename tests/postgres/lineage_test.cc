// Which standbys `claim` accepts, after promotions that the log has seen or missed.
#include "tools/postgres/lineage.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/postgres/plain_log.h"
#include "tools/cli/errors.h"
#include "tools/postgres/segment_source.h"

namespace sluice::postgres::lineage_test {
namespace {

constexpr std::uint32_t kSegmentBytes = WalWriter::kSegmentBytes;
constexpr std::uint32_t kPageBytes = 8192;

/// The log has two records on timeline 1. Everything lies in one segment.
class Lineage : public testing::Test {
 protected:
  void SetUp() override {
    std::string path = testing::TempDir() + "lineage-XXXXXX";
    ASSERT_NE(::mkdtemp(path.data()), nullptr);
    data_ = path;
    std::filesystem::create_directory(data_ / "pg_wal");
    first_end_ = wal_.write(1, 1000);
    end_ = wal_.write(2, 1000);
    log_.receive({Timeline(1), WalWriter::kBegin}, "", wal_.from(WalWriter::kBegin), 500);
  }
  void TearDown() override { std::filesystem::remove_all(data_); }

  static std::string line(int parent, Lsn end) {
    return fmt::format("{}\t{}\tno recovery target specified\n", parent, to_string(end));
  }

  /// The segment of a timeline that begins at `begin`. Page headers interrupt its first record.
  static std::vector<std::byte> segment(Lsn begin, std::uint64_t previous, std::uint32_t checksum) {
    std::array<std::byte, 24> header{};
    std::memcpy(header.data() + 8, &previous, sizeof previous);
    std::memcpy(header.data() + 20, &checksum, sizeof checksum);
    std::vector<std::byte> bytes(kSegmentBytes);
    std::size_t at = begin - WalWriter::kBegin;
    for (const std::byte byte : header) {
      if (at % kPageBytes == 0) at += 24;
      bytes[at++] = byte;
    }
    return bytes;
  }

  void put_history(std::uint32_t timeline, const std::string& text) const {
    std::ofstream(data_ / "pg_wal" / fmt::format("{:08X}.history", timeline)) << text;
  }
  void put_segment(std::uint32_t timeline, const std::vector<std::byte>& bytes = {}) const {
    const std::string name = segment_name({Timeline(timeline), WalWriter::kBegin}, kSegmentBytes);
    std::ofstream(data_ / "pg_wal" / name)
        .write(reinterpret_cast<const char*>(bytes.data()), std::ssize(bytes));
  }
  void promote(std::uint32_t timeline, const std::string& history,
               const std::vector<std::byte>& bytes = {}) const {
    put_history(timeline, history);
    put_segment(timeline, bytes);
  }
  /// A receiver has reached a server that began timeline 2 at `begin`.
  void receive_second(Lsn begin, const std::vector<std::byte>& bytes) {
    log_.receive({Timeline(2), begin}, line(1, begin),
                 std::span(bytes).subspan(begin - WalWriter::kBegin, 200), 50);
  }
  void claim(bool may_lose) {
    log_.append(RecordWriter(1).claim(log_.last()->end(), "a test", may_lose));
  }

  Standing standing() {
    WalReader reader(log_);
    return standing_of(reader, LocalWal(data_));
  }
  void expect_refusal(const std::string& words) {
    try {
      (void)standing();
      ADD_FAILURE() << "accepted";
    } catch (const tools::Failure& error) {
      EXPECT_TRUE(std::string(error.what()).contains(words)) << error.what();
    }
  }

  std::filesystem::path data_;
  WalWriter wal_;
  Lsn first_end_, end_;
  PlainLog log_;
};

TEST_F(Lineage, AStandbyOnTheLogsTimelineOrAnOlderOneNeedsTheLog) {
  put_segment(1);
  EXPECT_EQ(standing(), Standing::kNeedsLog);
  receive_second(end_, segment(end_, 7, 1));
  EXPECT_EQ(standing(), Standing::kNeedsLog);
  promote(2, line(1, end_), segment(end_, 7, 1));
  EXPECT_EQ(standing(), Standing::kNeedsLog);
}

TEST_F(Lineage, AHistoryFileOrASegmentAloneIsNoPromotion) {
  put_history(2, line(1, first_end_));
  put_segment(3);
  EXPECT_EQ(standing(), Standing::kNeedsLog);
}

TEST_F(Lineage, PromotionsThatTheLogMissedAreAccepted) {
  claim(false);
  promote(2, line(1, end_));
  EXPECT_EQ(standing(), Standing::kHasLog);
  promote(3, line(1, end_) + "\n" + line(2, end_ + 200));
  EXPECT_EQ(standing(), Standing::kHasLog);
}

TEST_F(Lineage, AStandbyMayHaveMoreThanTheLog) {
  promote(2, line(1, end_ + 800));
  EXPECT_EQ(standing(), Standing::kHasLog);
}

TEST_F(Lineage, APartOfARecordIsNoCommit) {
  wal_.write(3, 1000);
  log_.receive({Timeline(1), end_}, "", wal_.from(end_).first(999), 500);
  promote(2, line(1, end_));
  EXPECT_EQ(standing(), Standing::kHasLog);
}

TEST_F(Lineage, AStandbyThatLeftOutARecordIsRefusedUnlessTheLastClaimAllowedIt) {
  promote(2, line(1, first_end_));
  expect_refusal("it lacks them");
  claim(true);
  EXPECT_EQ(standing(), Standing::kGaveUp);
  claim(false);
  expect_refusal("it lacks them");
}

TEST_F(Lineage, ATimelineThatPassesByTheLogsIsRefused) {
  receive_second(end_, segment(end_, 7, 1));
  promote(3, line(1, end_));
  expect_refusal("does not come from timeline 2");
}

TEST_F(Lineage, TheSameTimelineFromAnotherPositionIsRefused) {
  receive_second(end_, segment(end_, 7, 1));
  promote(2, line(1, end_ + 800));
  expect_refusal("two servers were promoted to timeline 2");
}

TEST_F(Lineage, TheSameTimelineFromTheSamePositionIsRefusedWhereverItsPageEnds) {
  const Lsn page = WalWriter::kBegin + kPageBytes;
  const Index before = log_.last()->index();
  for (const Lsn begin : {end_, Lsn(page.value() - 16), Lsn(page.value() - 8), page}) {
    log_.truncate(before);
    receive_second(begin, segment(begin, 7, 1));
    promote(2, line(1, begin), segment(begin, 7, 1));
    EXPECT_EQ(standing(), Standing::kNeedsLog);
    promote(2, line(1, begin), segment(begin, 7, 2));
    expect_refusal("two servers were promoted to timeline 2");
  }
}

TEST_F(Lineage, SoIsATimelineThatComesFromTheOtherPromotion) {
  receive_second(end_, segment(end_, 7, 1));
  promote(2, line(1, end_), segment(end_, 7, 2));
  promote(3, line(1, end_) + "\n" + line(2, end_ + 800));
  expect_refusal("two servers were promoted to timeline 2");
}

TEST_F(Lineage, OldBytesOfARecycledFileAreNoOtherPromotion) {
  receive_second(end_, segment(end_, 7, 1));
  promote(2, line(1, end_), segment(end_, 6, 2));
  EXPECT_EQ(standing(), Standing::kNeedsLog);
}

TEST_F(Lineage, WalGetDoesNotReplaceTheFilesThatShowAnotherPromotion) {
  receive_second(end_, segment(end_, 7, 1));
  promote(2, line(1, end_), segment(end_, 7, 2));
  SegmentSource source(log_);
  const auto ask = [&](const char* name) {
    source.refuse_to_mix(parse_wal_file(name, kSegmentBytes), LocalWal(data_));
  };
  EXPECT_THROW(ask("00000002.history"), tools::Failure);
  EXPECT_THROW(ask("000000020000000000000001"), tools::Failure);
  EXPECT_NO_THROW(ask("000000010000000000000001"));
}

TEST_F(Lineage, TheRefusalOutlastsStreamingFromTheOtherServer) {
  const Index before = log_.last()->index();
  receive_second(end_, segment(end_, 7, 1));
  promote(2, line(1, end_), segment(end_, 7, 2));
  expect_refusal("two servers were promoted to timeline 2");
  put_segment(2, segment(end_, 7, 1));
  expect_refusal("two servers were promoted to timeline 2");
  // A log that has this server's promotion takes it.
  log_.truncate(before);
  receive_second(end_, segment(end_, 7, 2));
  EXPECT_EQ(standing(), Standing::kNeedsLog);
}

TEST_F(Lineage, ADamagedHistoryFileIsNamed) {
  for (const char* text : {"", "1\tnonsense\n"}) {
    promote(2, text);
    expect_refusal("00000002.history is unreadable or damaged");
  }
}

}  // namespace
}  // namespace sluice::postgres::lineage_test
