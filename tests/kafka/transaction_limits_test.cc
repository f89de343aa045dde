// Whom the limits of transactions refuse, and the sets that hold millions of ids and ranges.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/kafka/snapshot_bytes.h"
#include "tests/kafka/transaction_fixture.h"
#include "tools/listeners/kafka/state/paged_set.h"
#include "tools/listeners/kafka/transactions/daily_count.h"
#include "tools/listeners/kafka/transactions/limits.h"

namespace sluice::kafka::limits {
namespace {

using enum ErrorCode;

struct SmallPages {
  using Entry = std::pair<int, std::int64_t>;
  using Key = int;
  static constexpr std::size_t kPageEntriesMax = 8;
  static Key key_of(const Entry& entry) { return entry.first; }
  static std::int64_t stamp_of(const Entry& entry) { return entry.second; }
};

TEST(KafkaPagedSet, ItAgreesWithAMapAndItsCopiesNeverChange) {
  using Model = std::map<int, std::int64_t>;
  std::mt19937 random(1);
  std::vector<std::pair<PagedSet<SmallPages>, Model>> copies;
  PagedSet<SmallPages> set;
  Model model;
  for (std::int64_t now = 0; now < 5000; ++now) {
    const int key = static_cast<int>(random() % 500);
    if (model.contains(key)) set.change(key, [&](auto& entry) { entry.second = now; });
    if (!model.contains(key)) set.insert({key, now});
    model[key] = now;
    if (random() % 50 == 0) copies.emplace_back(set, model);
    if (random() % 100 != 0) continue;
    const std::int64_t before = now - static_cast<std::int64_t>(random() % 600);
    ASSERT_EQ(set.has_below(before),
              std::ranges::any_of(model, [&](const auto& of) { return of.second < before; }));
    set.erase_below(before, [](const auto& entry) { return entry.first % 50 != 0; });
    std::erase_if(model, [&](const auto& of) { return of.second < before && of.first % 50 != 0; });
  }
  for (const auto& [copy, then] : copies) {
    ASSERT_EQ(copy.size(), then.size());
    auto wanted = then.begin();
    for (const SmallPages::Entry& entry : copy.entries())
      ASSERT_EQ(entry, SmallPages::Entry(*wanted++));
    for (int key = 0; key < 501; key += 7) {
      const auto next = then.lower_bound(key);
      const auto* const found = copy.lower_bound(key);
      ASSERT_EQ(found != nullptr ? found->first : -1, next != then.end() ? next->first : -1);
    }
  }
}

/// Transactions with small limits, in a cluster of two topics.
class KafkaShares : public testing::Test, public Transactions::Context {
 protected:
  static constexpr GroupId kWide{2}, kAlsoWide{3}, kOther{4};

  ErrorCode run(decltype(command::Transact::step) step) {
    command::Transact command{std::move(step)};
    return all.apply(command, {.index = Index(++index), .time_ns = now_ns}, *this).error;
  }
  ErrorCode init(const std::string& id, const std::string& user) {
    return run(command::InitTransactions{{}, id, {}, 1000, user});
  }
  ErrorCode add(const std::string& id, GroupId log) {
    return run(command::AddPartitions{{}, id, all.ids().at(id).producer, {{log, 0}}});
  }
  void abort(const std::string& id, GroupId log) {
    const ProducerName producer = all.ids().at(id).producer;
    run(command::EndTransaction{{}, id, producer, false});
    run(command::Marked{
        log, producer.id, all.running().at(id).number, {all.partition(log).marked.offset + 10}});
  }

  std::uint8_t format() const override { return 3; }
  const Topic* topic_of(GroupId log) const override { return log == kOther ? &other : &wide; }
  bool is_adopted_by(std::string_view) const override { return true; }
  ErrorCode admit(const command::AddOffsets&) const override { return kNone; }
  Verdict new_producer() override { return {.producer_id = static_cast<std::int64_t>(index)}; }
  std::optional<CommittedOffset> exchange(const OffsetKey&,
                                          std::optional<CommittedOffset>) override {
    return std::nullopt;
  }

  Transactions all{{.id_bytes_max = 100'000, .running_bytes_max = 10'000, .ranges_max = 100}};
  Topic wide{"wide", {}, {{kWide}, {kAlsoWide}}, {}}, other{"other", {}, {{kOther}}, {}};
  std::uint64_t index = 0, now_ns = 0;
};

TEST_F(KafkaShares, AUserWithTooManyIdsIsRefusedAloneUntilTheyExpire) {
  int count = 0;
  while (count < 1000 && init("id-" + std::to_string(1000 + count), "flink") == kNone) ++count;
  EXPECT_EQ(count, 50'000 / (TransactionalIds::kIdBytes + 7) + 1);
  EXPECT_GE(all.id_share(1).fill(), 1);
  EXPECT_EQ(init("id-1000", "flink"), kNone);
  EXPECT_EQ(init("billing", "shop"), kNone);
  EXPECT_LT(all.id_share(2).fill(), 0.01);
  now_ns = (Transactions::kIdleMs + 1) * 1'000'000;
  run(command::ExpireIds{1});
  EXPECT_EQ(all.ids().total().id_bytes, 0);
  EXPECT_EQ(init("one more", "flink"), kNone);
}

TEST_F(KafkaShares, AUserWithTooManyOpenTransactionsIsRefusedAlone) {
  for (int i = 0; i < 30; ++i) init(std::to_string(i), "greedy"), add(std::to_string(i), kWide);
  EXPECT_EQ(all.running().size(), 16u);
  EXPECT_EQ(add("29", kOther), kPolicyViolation);
  EXPECT_EQ(run(command::AddOffsets{{}, "0", all.ids().at("0").producer, "g", {{kOther, 1}}}),
            kInvalidCommitOffsetSize);
  init("billing", "shop");
  EXPECT_EQ(add("billing", kWide), kNone);
  abort("0", kWide), abort("1", kWide);
  EXPECT_EQ(add("29", kOther), kNone);
}

TEST_F(KafkaShares, ATopicWithTooManyAbortsIsRefusedAloneUntilItsRecordsAreGone) {
  init("a", "shop");
  for (int i = 0; i < 25; ++i) {
    for (const GroupId log : {kWide, kAlsoWide}) {
      ASSERT_EQ(add("a", log), kNone);
      abort("a", log);
    }
  }
  EXPECT_EQ(add("a", kWide), kPolicyViolation);
  EXPECT_EQ(add("a", kOther), kNone);
  run(command::ForgetAborted{kAlsoWide, /*deleted_end=*/100, 0, 1, {1}});
  EXPECT_EQ(add("a", kWide), kNone);
}

using KafkaLimits = test::KafkaTransactions;

TEST_F(KafkaLimits, TheUpgradeLiftsTheOldOnesAndARestoreDoesNotBringThemBack) {
  constexpr std::int64_t kHourMs = 3'600'000;
  for (std::size_t i = 0; i < Transactions::kIdsMax; ++i) init(std::to_string(i));
  EXPECT_EQ(init("one more"), kPolicyViolation);
  upgrade();
  clock_ms += 2 * kHourMs;
  run(command::ExpireIds{clock_ms - kHourMs});
  EXPECT_EQ(run(command::InitTransactions{kNow, "one more", {}, 1000, "flink"}), kNone);
  EXPECT_LT(nearest_limit(state).fill, 0.02);

  apply(command::Adopt{"restored", 5});
  const std::string snapshot = test::snapshot_of(state);
  test::restore(state, snapshot);
  EXPECT_TRUE(test::snapshot_of(state) == snapshot);
  ASSERT_EQ(state.view().format, 1);
  EXPECT_EQ(all().id_share(1).own, TransactionalIds::kIdBytes + 8);
  TransactionCoordinator coordinator(kNow, all(), *this);
  pass(coordinator, Transactions::kIdleMs - 3 * kHourMs);
  EXPECT_EQ(init("and another"), kNone);
  EXPECT_EQ(all().ids().size(), Transactions::kIdsMax + 2);
  pass(coordinator, 2 * kHourMs);
  EXPECT_EQ(all().ids().size(), 2u);
}

TEST_F(KafkaLimits, BeforeTheUpgradeATimeOutFencesAndASnapshotHasFormat2) {
  add("a", kA);
  const ProducerName slow = owner("a");
  run(command::TimeOut{"a", all().running().at("a").number});
  EXPECT_EQ(init("a", slow), kProducerFenced);
  EXPECT_FALSE(test::snapshot_of(state).contains("SLKS\3"));
  upgrade(), init("b");
  EXPECT_TRUE(test::snapshot_of(state).contains("SLKS\3"));
}

TEST(KafkaDailyCount, EventsFadeDuringTheNextDay) {
  constexpr std::uint64_t kDayMs = DailyCount::kDayMs;
  DailyCount count;
  for (int i = 0; i < 100; ++i) count.add(5 * kDayMs);
  EXPECT_EQ(count.at(6 * kDayMs - 1), 100u);
  EXPECT_EQ(count.at(6 * kDayMs + kDayMs / 4), 75u);
  count.add(6 * kDayMs + kDayMs / 2);
  EXPECT_EQ(count.at(6 * kDayMs + kDayMs / 2), 51u);
  EXPECT_EQ(count.at(8 * kDayMs), 0u);
}

}  // namespace
}  // namespace sluice::kafka::limits
