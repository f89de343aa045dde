#include "tools/listeners/kafka/data/batch_checker.h"

#include <gtest/gtest.h>

#include <future>
#include <map>
#include <vector>

#include "bench/kafka_batches.h"

namespace sluice::kafka {
namespace {

class KafkaBatchChecker : public testing::Test {
 protected:
  struct NoWaker final : io::Waker {
    void wake() override {}
  };
  using Results = std::vector<std::pair<std::uint32_t, ErrorCode>>;  // with the number of records

  static bench::KafkaBatch batch_of(Compression codec, std::uint32_t records,
                                    std::size_t value_bytes) {
    std::string plain;
    for (std::uint32_t i = 0; i < records; ++i)
      plain += bench::kafka_record(i, std::string(value_bytes, 'v'));
    return {codec, records, bench::compressed(codec, plain)};
  }
  void check(std::uint32_t group, const bench::KafkaBatch& owner, BatchChecker::Budget& budget) {
    checker_.check(GroupId(group), owner.view(), {}, budget,
                   [this, group, sent = std::string(owner.view().body())](
                       const RecordBatch& batch, const Validation& result) {
                     EXPECT_EQ(batch.body(), sent);
                     results_[group].emplace_back(batch.records, result.refusal.code);
                   });
  }
  void finish() {
    std::promise<void> reached;
    const std::future<void> future = reached.get_future();
    thread_.post([to = std::move(reached)](auto&, auto&) mutable { to.set_value(); });
    future.wait();
    mailbox_->empty_into([](listeners::Job& job) { job(); });
  }

  NoWaker waker_;
  const std::shared_ptr<listeners::Mailbox> mailbox_ = std::make_shared<listeners::Mailbox>(waker_);
  CheckThread thread_;
  BatchChecker checker_{mailbox_, thread_};
  std::map<std::uint32_t, Results> results_;
};

TEST_F(KafkaBatchChecker, ALargeBatchLeavesTheShardAndHoldsUpOnlyItsOwnPartition) {
  using enum ErrorCode;
  BatchChecker::Budget budget{.shard_deadline = std::chrono::steady_clock::time_point::max()};
  check(1, batch_of(Compression::kZstd, 5, BatchChecker::kShardBytesMax / 4), budget);
  check(1, batch_of(Compression::kNone, 2, 1), budget);
  check(1, {Compression::kGzip, 3, "no gzip"}, budget);
  check(2, batch_of(Compression::kLz4, 4, 1), budget);
  EXPECT_EQ(results_[1], Results{});
  EXPECT_EQ(results_[2], (Results{{4, kNone}}));
  finish();
  check(1, batch_of(Compression::kNone, 1, 1), budget);
  EXPECT_EQ(results_[1], (Results{{5, kNone}, {2, kNone}, {3, kInvalidRecord}, {1, kNone}}));
}

TEST_F(KafkaBatchChecker, TheBatchesOfARequestShareItsTimeAndItsBytes) {
  using enum ErrorCode;
  BatchChecker::Budget spent{std::chrono::steady_clock::time_point::min(),
                             std::make_shared<std::size_t>(2500)};
  for (int i = 0; i < 3; ++i) check(1, batch_of(Compression::kGzip, 1, 1000), spent);
  EXPECT_EQ(results_[1], Results{});
  finish();
  EXPECT_EQ(results_[1], (Results{{1, kNone}, {1, kNone}, {1, kMessageTooLarge}}));
}

}  // namespace
}  // namespace sluice::kafka
