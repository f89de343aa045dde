// A state with two topics, and the steps of transactions in it.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/state/state.h"
#include "tools/listeners/kafka/transactions/coordinator.h"

namespace sluice::kafka::test {

class KafkaTransactions : public testing::Test, public TransactionCoordinator::Host {
 protected:
  static constexpr Term kNow{1};
  static constexpr GroupId kA{2}, kB{3}, kC{4};
  using Step = decltype(command::Transact::step);

  KafkaTransactions() {
    apply(command::CreateTopic{"t", {1}, {kA, 2}, {}, TopicFormat::kNew});
    apply(command::CreateTopic{"u", {2}, {kC, 1}, {}, TopicFormat::kNew});
  }

  Verdict apply(const Command& command) {
    return state.apply({.index = Index(++index),
                        .term = kNow,
                        .data = slice_of(encode_command(command)),
                        .time_ns = static_cast<std::uint64_t>(clock_ms) * 1'000'000});
  }
  void upgrade() { apply(command::Announce{NodeId(1), {.host = "h", .format_max = 3}}); }
  ErrorCode run(Step step) { return apply(command::Transact{std::move(step)}).error; }
  const Transactions& all() const { return state.transactions(); }
  ProducerName owner(const std::string& id) const { return all().ids().at(id).producer; }
  ErrorCode init(const std::string& id, ProducerName producer = {}) {
    return run(command::InitTransactions{kNow, id, producer, 1000});
  }
  ErrorCode add(const std::string& id, GroupId log) {
    if (all().find_id(id) == nullptr) init(id);
    return run(command::AddPartitions{kNow, id, owner(id), {{log, 0}}});
  }
  void consume(const std::string& id, const std::string& group, GroupId log, std::int64_t offset) {
    EXPECT_EQ(run(command::AddOffsets{kNow, id, owner(id), group, {{log, offset}}}),
              ErrorCode::kNone);
  }
  /// The transaction takes the next 10 offsets of `log`.
  void end(const std::string& id, GroupId log, bool commits = true) {
    run(command::EndTransaction{kNow, id, owner(id), commits});
    run(command::Marked{log,
                        owner(id).id,
                        all().running().at(id).number,
                        {all().partition(log).marked.offset + 10}});
  }
  std::int64_t offset(const std::string& group, GroupId log) const {
    return state.groups().at(group).offsets.at(log).offset;
  }
  bool is_aborted(const std::string& id, GroupId log, std::int64_t at) const {
    return all().partition(log).aborted.covers(owner(id).id, at);
  }

  void propose(const command::Transact& command, std::function<void(Verdict)>) override {
    proposed.push_back(command);
  }
  std::int64_t steady_ns() const override { return steady_ms * 1'000'000; }
  std::int64_t wall_ms() const override { return clock_ms; }
  void pass(TransactionCoordinator& coordinator, std::int64_t ms) {
    clock_ms += ms, steady_ms += ms;
    coordinator.tick();
    for (const command::Transact& command : std::exchange(proposed, {})) apply(command);
  }

  State state{GroupId(1)};
  std::uint64_t index = 0;
  std::int64_t clock_ms = 1'800'000'000'000, steady_ms = 0;
  std::vector<command::Transact> proposed;
};

}  // namespace sluice::kafka::test
