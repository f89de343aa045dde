// A coordinator whose commands are applied when the test lets time pass.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka {

/// The topic "t" has two partitions, and "u" has one.
class KafkaConsumerGroup : public testing::Test, private Coordinator::Host {
 protected:
  using enum ErrorCode;
  using Request = ConsumerGroup::Request;
  using Response = ConsumerGroup::Response;

  KafkaConsumerGroup() {
    announce();
    store(command::CreateTopic{"t", {'t'}, {GroupId(2), 2}});
    store(command::CreateTopic{"u", {'u'}, {GroupId(4), 1}});
    fail_over();
  }

  void announce(std::uint8_t format = kStateFormat) {
    store(command::Announce{NodeId(1), {"h", 1, format}});
  }
  void fail_over() {
    term_ = term_.next();
    coordinator.emplace(term_, state, static_cast<Coordinator::Host&>(*this));
  }
  ErrorCode store(const Command& command) {
    const std::string bytes = encode_command(command);
    if (bytes.size() > 100'000) return kMessageTooLarge;
    return state.apply({.term = term_, .data = std::as_bytes(std::span(bytes))}).error;
  }
  void wait(std::int64_t ms) {
    now_ms_ += ms;
    coordinator->tick();
    for (; !commands_.empty(); commands_.pop_front(), ++command_count)
      commands_.front().second(store(commands_.front().first));
  }

  /// The coordinator hears that the outcome of its next command is unknown. Then that is applied.
  void time_out() {
    const auto [command, done] = commands_.front();
    commands_.pop_front();
    done(kCoordinatorNotAvailable);
    store(command);
  }

  static Request join(std::string id, std::vector<std::string> topics = {"t"},
                      std::optional<std::string> instance = {}) {
    return {.group_id = "g",
            .member_id = id,
            .instance_id = instance,
            .rebalance_timeout_ms = 10'000,
            .subscribed_topic_names = topics,
            .topics = std::vector<Request::Topic>()};
  }
  static Request join_by_pattern(std::string id, std::string pattern) {
    Request request = join(std::move(id), {});
    request.subscribed_topic_regex = std::move(pattern);
    return request;
  }
  /// The answer comes in wait().
  const Response& post(Request request, bool asks_for_id = false) {
    Response& slot = answers_.emplace_back(Response{.error_code = kRequestTimedOut});
    coordinator->heartbeat({std::move(request), "client", "host", may_read,
                            [&slot](const auto& got) { slot = got; }, connection},
                           asks_for_id, may_read);
    return slot;
  }
  Response send(Request request, bool asks_for_id = false) {
    const Response& response = post(std::move(request), asks_for_id);
    wait(0);
    return response;
  }
  Response beat(std::string id, std::int32_t epoch) { return send({"g", std::move(id), epoch}); }
  Response report(std::string id, std::int32_t epoch, std::vector<std::int32_t> of_t) {
    Request request{"g", std::move(id), epoch};
    request.topics = {{{'t'}, std::move(of_t)}};
    return send(request);
  }
  /// Returns the epoch and the assignment, such as "1 t0 t1", or the error.
  static std::string text(const Response& response) {
    if (response.error_code != kNone) return "error " + std::to_string(int(response.error_code));
    std::string all = std::to_string(response.member_epoch);
    if (!response.assignment) return all + " as before";
    for (const auto& [id, numbers] : response.assignment->topics) {
      for (const std::int32_t number : numbers)
        all += std::string{' ', static_cast<char>(id[0])} + std::to_string(number);
    }
    return all;
  }
  /// Member "a" gets t0, and "b" gets t1, in epoch 2.
  void share_t(std::optional<std::string> instance_of_b = {}) {
    EXPECT_EQ(text(send(join("a"))), "1 t0 t1");
    EXPECT_EQ(text(send(join("b", {"t"}, instance_of_b))), "2");
    EXPECT_EQ(text(beat("a", 1)), "1 t0");
    EXPECT_EQ(text(report("a", 1, {0})), "2 t0");
    EXPECT_EQ(text(beat("b", 2)), "2 t1");
  }
  ErrorCode commit(std::string id, std::int32_t epoch, std::int32_t partition = 0) {
    ErrorCode error = kRequestTimedOut;
    coordinator->commit(
        {"g", epoch, std::move(id), {}, -1, {{"t", {{partition, 7}}}}}, may_read,
        [&](const auto& response) { error = response.topics[0].partitions[0].error_code; });
    wait(0);
    return error;
  }
  OffsetFetchResponse::Group fetch(std::optional<std::string> id, std::int32_t epoch) {
    return coordinator->fetch({.groups = {{"g", std::move(id), epoch}}}, may_read, connection)
        .groups.at(0);
  }
  ConsumerGroupDescribeResponse::Group describe() const {
    return coordinator->describe(ConsumerGroupDescribeRequest{{"g"}}, may_read).groups.at(0);
  }
  std::string listed(std::vector<std::string> states = {}, std::vector<std::string> types = {}) {
    std::string all;
    for (const auto& group : coordinator->list({states, types}, may_read).groups)
      all += group.group_id + " " + group.group_type + " " + group.group_state;
    return all;
  }
  const JoinGroupResponse& join_classic() {
    coordinator->join({"g", 10'000, 10'000, "", {}, "consumer", {{"range", ""}}}, {"c", "h"},
                      may_read, [this](const auto& response) { joined_ = response; });
    wait(Membership::kFirstDelayMs);
    return joined_;
  }

  State state{GroupId(1)};
  std::string forbidden;
  Coordinator::MayRead may_read = [this](const Topic& topic) { return topic.name != forbidden; };
  std::size_t command_count = 0;
  std::int64_t connection = 0;

 private:
  void propose(const Command& command, std::function<void(ErrorCode)> done) override {
    commands_.emplace_back(command, std::move(done));
  }
  std::int64_t now_ms() const override { return now_ms_; }
  std::uint64_t random() override { return ++random_; }

  Term term_{};
  std::int64_t now_ms_ = 1;
  std::uint64_t random_ = 0;
  std::deque<std::pair<Command, std::function<void(ErrorCode)>>> commands_;
  std::deque<Response> answers_;
  JoinGroupResponse joined_;

 protected:
  std::optional<Coordinator> coordinator;  // it answers when it ends
};

}  // namespace sluice::kafka
