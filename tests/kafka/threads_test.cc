// What the listener's threads share: memory, places and views.
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "tools/listeners/kafka/data/view_board.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/net/placement.h"
#include "tools/listeners/kafka/net/shortage.h"

namespace sluice::kafka {
namespace {

using enum Placement::Role;

auto at(std::optional<std::size_t> shard) {
  return [shard] { return shard; };
}

TEST(KafkaMemory, EachThreadSeesWhatAllHold) {
  constexpr std::size_t kMax = 1u << 20, kParts = 4, kSmall = 128;
  const auto whole = std::make_shared<Memory>(kMax);
  std::vector<std::shared_ptr<Memory>> parts;
  while (parts.size() < kParts) parts.push_back(std::make_shared<Memory>(whole, kParts));
  std::deque<Hold> holds;
  while (!parts[0]->is_full()) holds.emplace_back(parts[holds.size() % kParts]).set(kSmall);
  EXPECT_GE(holds.size() * kSmall, kMax);
  EXPECT_LE(holds.size() * kSmall, kMax + kMax / 64);
  for (Hold& hold : holds) hold.move_to(parts[1]);
  EXPECT_GE(parts[2]->used_bytes(), kMax - kMax / 64);
  holds.clear();
  for (const auto& part : parts) EXPECT_LE(part->used_bytes(), kMax / 64);
}

TEST(KafkaMemory, NoThreadIsFullWithoutTheOthersKnowing) {
  constexpr std::size_t kMax = 1u << 20, kLittle = kMax / 256;
  const auto whole = std::make_shared<Memory>(kMax);
  const auto one = std::make_shared<Memory>(whole, 2), other = std::make_shared<Memory>(whole, 2);
  Hold large(other), little(one);
  large.set(kMax / 2);
  EXPECT_FALSE(other->is_nearly_full());
  large.set(kMax - 1);
  large.set(kMax - kLittle);
  little.set(kLittle);
  ASSERT_TRUE(one->is_full());
  ASSERT_FALSE(other->is_full());
  EXPECT_TRUE(other->is_nearly_full());
}

TEST(KafkaShortage, OneConnectionOfAllThreadsOverdrawsAndTheSmallestRequestIsNext) {
  Shortage shortage;
  EXPECT_TRUE(shortage.ask_for_overdraft({900, 1, 0}));
  EXPECT_FALSE(shortage.ask_for_overdraft({800, 2, 0}));
  EXPECT_FALSE(shortage.ask_for_overdraft({700, 3, 1}));
  EXPECT_FALSE(shortage.ask_for_overdraft({600, 4, 2}));
  EXPECT_EQ(shortage.end_overdraft(4), std::nullopt);
  EXPECT_EQ(shortage.end_overdraft(1), (Shortage::Waiter{700, 3, 1}));
  EXPECT_FALSE(shortage.ask_for_overdraft({800, 2, 0}));
  EXPECT_TRUE(shortage.ask_for_overdraft({700, 3, 1}));
}

TEST(KafkaShortage, OnlyTheLargestHoldersOfAllThreadsAreInTheWay) {
  Shortage shortage;
  shortage.set_holders(0, {{10, 1}});
  shortage.set_holders(1, {{50, 2}, {60, 3}});
  EXPECT_EQ(shortage.in_the_way(100), (std::vector<Shortage::Holder>{{60, 3}, {50, 2}}));
  shortage.set_holders(1, {});
  EXPECT_EQ(shortage.in_the_way(100), (std::vector<Shortage::Holder>{{10, 1}}));
}

TEST(KafkaPlacement, ProducersAndConsumersAreEachSpread) {
  Placement placement(4);
  std::deque<Place> places;
  std::set<std::size_t> of_producers, of_consumers;
  for (int i = 0; i < 4; ++i) {
    of_producers.insert(places.emplace_back(placement, kProducer).shard());
    of_consumers.insert(places.emplace_back(placement, kConsumer).shard());
  }
  EXPECT_EQ(of_producers.size(), 4u);
  EXPECT_EQ(of_consumers.size(), 4u);
  const std::size_t freed = places.back().shard();
  places.pop_back();
  EXPECT_EQ(Place(placement, kConsumer).shard(), freed);
}

TEST(KafkaPlacement, AProducerFollowsItsPartitionsUnlessItIsBusyOrFetches) {
  Placement placement(4);
  Place place(placement, kProducer);
  place.on_produce(/*overlaps=*/true, at(2));
  EXPECT_EQ(place.shard(), 0u);
  place.on_produce(/*overlaps=*/false, at(2));
  for (std::uint32_t i = 0; i < Place::kBusyRequestsMax; ++i) place.on_produce(true, at(2));
  EXPECT_EQ(place.shard(), 2u);
  for (std::uint32_t i = 0; i < Place::kBusyRequestsMax; ++i) place.on_produce(true, at(3));
  EXPECT_EQ(place.shard(), 0u);
  place.on_produce(false, at(3));
  EXPECT_EQ(place.shard(), 3u);
  place.on_fetch();
  place.on_produce(false, at(3));
  EXPECT_EQ(place.shard(), 0u);
}

TEST(KafkaPlacement, OnePartitionDoesNotDrawAllProducersToItsShard) {
  Placement placement(8);
  std::deque<Place> places;
  while (places.size() < 80) places.emplace_back(placement, kProducer);
  for (Place& place : places) place.on_produce(false, at(5));
  EXPECT_EQ(std::ranges::count(places, 5u, &Place::shard), 10 + 10 + Placement::kVisitorsMin);
}

TEST(KafkaPlacement, OnePartitionDoesNotDrawAllConsumersToItsShard) {
  Placement placement(8);
  std::deque<Place> places;
  while (places.size() < 80) places.emplace_back(placement, kConsumer);
  for (Place& place : places) place.on_fetch(5);
  EXPECT_EQ(std::ranges::count(places, 5u, &Place::shard), 10 + 10 + Placement::kVisitorsMin);
  for (Place& place : places) place.on_fetch();
  EXPECT_EQ(std::ranges::count(places, 5u, &Place::shard), 10);
}

TEST(KafkaViewBoard, AWaiterWaitsForRecordsOrTheEndOfTheLeadership) {
  struct Waiter : ViewBoard::Waiter {
    void resume(std::size_t) override {}
  };
  const auto waiter = std::make_shared<Waiter>();
  ViewBoard::Slot slot;
  std::vector<ViewBoard::Watcher> watchers;
  const auto woken_by = [&](const GroupView& view) {
    ViewBoard::Waiters waiters;
    slot.write(view, watchers, waiters);
    return waiters.size();
  };
  EXPECT_FALSE(slot.add(waiter, Index(0)));
  EXPECT_EQ(woken_by({.leads = true, .data_index = Index(5)}), 0u);
  EXPECT_FALSE(slot.add(waiter, Index(4)));
  EXPECT_TRUE(slot.add(waiter, Index(5)));
  EXPECT_EQ(woken_by({.leads = true, .commit_index = Index(6), .data_index = Index(5)}), 0u);
  EXPECT_EQ(woken_by({.leads = true, .data_index = Index(7)}), 1u);
  EXPECT_TRUE(slot.add(waiter, Index(7)));
  EXPECT_EQ(woken_by({.data_index = Index(7)}), 1u);
  EXPECT_TRUE(waiter->claim());
  EXPECT_FALSE(waiter->claim());
}

TEST(KafkaViewBoard, AWatcherHearsOfOneChange) {
  ViewBoard board;
  ViewBoard::Slot& slot = board.slot(GroupId(7));
  GroupView view;
  EXPECT_EQ(slot.read(view, ViewBoard::Watcher{3, false}), 0u);
  EXPECT_EQ(slot.read(view, ViewBoard::Watcher{3, true}), 0u);
  std::vector<ViewBoard::Watcher> watchers;
  ViewBoard::Waiters waiters;
  slot.write({.data_index = Index(5)}, watchers, waiters);
  ASSERT_EQ(watchers.size(), 1u);
  EXPECT_TRUE(watchers[0].wants_entries);
  EXPECT_EQ(slot.write({.data_index = Index(9)}, watchers, waiters).index, Index(5));
  EXPECT_TRUE(watchers.empty());
  EXPECT_EQ(board.slot(GroupId(7)).read(view, std::nullopt), 2u);
  EXPECT_EQ(view.data_index, Index(9));
}

}  // namespace
}  // namespace sluice::kafka
