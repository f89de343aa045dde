// One idempotent producer and the ProducerStates of three nodes. Leaders change, connections are
// given up, the topic is created again, and the partition forgets the producer.
//
// No acknowledged record may be missing, no log may have a record twice or out of order, and the
// producer must get rid of all its records in each calm period. Each batch has one record.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <list>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/producer_state.h"

namespace sluice::kafka {
namespace {

class ProducerSimulation {
 public:
  explicit ProducerSimulation(unsigned seed) : seed_(seed), random_(seed), drains_(seed % 2 == 0) {}

  void run() {
    for (int round = 0; round < 40 && !has_ended_; ++round) {
      for (unsigned i = below(150); i > 0 && !has_ended_; --i) {
        if (below(8) == 0) disturb();
        if (below(4) == 0 && unacked_.size() < 5) unacked_.push_back({values_++, next_sequence_++});
        step();
      }
      for (int i = 0; i < 20'000 && !unacked_.empty() && !has_ended_; ++i) step();
      require(unacked_.empty() || has_ended_, "the producer is blocked");
    }
  }

 private:
  using Step = ProducerState::Step;
  static constexpr unsigned kNodes = 3;

  struct Record {
    int value = 0;
    std::int32_t sequence = 0;
    bool is_in_flight = false, has_failed = false;
  };
  struct Request {
    Record record;
    ProducerEpoch epoch;
    bool is_oldest = false;
    Step answer = Step::kSendAgain;  // kAppend: stored
    bool follows_stray = false;
  };
  struct Connection {
    unsigned node = 0;
    std::deque<Request> requests{}, answers{};
    bool is_given_up = false;
  };
  struct Node {
    ProducerState state{};
    bool knows_topic = true;
    bool had_stray =
        false;  // since a client's oldest batch: a request of a connection that was given up
  };
  struct Log {
    ProducerEpoch epoch{};
    std::int32_t first = 0, next = 0;
    bool may_have_forgotten = false;
    std::vector<int> values{};
  };

  unsigned below(std::size_t bound) { return static_cast<unsigned>(random_() % bound); }
  void require(bool holds, const char* what) const {
    if (holds) return;
    std::printf("FAILED seed=%u %s\n", seed_, what);
    std::exit(1);
  }

  void step() {
    now_ms_ += 20;
    if (below(6) == 0) believed_leader_ = leader_;
    if (below(10) == 0) nodes_[below(kNodes)].knows_topic = true;
    if (below(2) == 0) send();
    if (connections_.empty()) return;
    Connection& connection = *std::next(connections_.begin(), below(connections_.size()));
    if (below(2) == 0 && !connection.requests.empty()) serve(connection);
    if (below(2) == 0 && !connection.answers.empty() && !connection.is_given_up)
      receive(connection);
    connections_.remove_if([](const auto& one) { return one.is_given_up && one.requests.empty(); });
  }

  // --- faults ------------------------------------------------------------------------------------

  void disturb() {
    const unsigned kind = below(12);
    if (kind < 5) leader_ = below(kNodes);
    if (kind >= 5 && kind < 9 && !connections_.empty())
      give_up(*std::next(connections_.begin(), below(connections_.size())));
    // A stray request could begin the producer's life again, as in Kafka.
    if (std::ranges::any_of(connections_, &Connection::is_given_up)) return;
    if (kind == 9) {
      log_ = {};
      nodes_.fill({.knows_topic = false});
    }
    if (kind == 10 && unacked_.empty()) {
      now_ms_ += 86'400'000;
      log_.epoch = kNoEpoch;
      log_.may_have_forgotten = false;
    }
    // Nothing can tell the retry of a first batch from a new one.
    if (kind == 11 && below(20) == 0 && !unacked_.empty() && unacked_.front().sequence > 0) {
      log_.epoch = kNoEpoch;
      log_.may_have_forgotten = true;
    }
  }

  /// The node may serve its requests later, but only if it knows the topic now. Otherwise this
  /// connection and the next could each lose their first batch before the ProducerState sees it.
  void give_up(Connection& connection) {
    if (std::exchange(connection.is_given_up, true)) return;
    for (const auto* const queue : {&connection.requests, &connection.answers})
      for (const Request& request : *queue) fail(request);
    if (!nodes_[connection.node].knows_topic) connection.requests.clear();
  }

  // --- the nodes ---------------------------------------------------------------------------------

  void serve(Connection& connection) {
    Request& request = connection.answers.emplace_back(connection.requests.front());
    connection.requests.pop_front();
    Node& node = nodes_[connection.node];
    if (!node.knows_topic) return;
    const std::int32_t sequence = request.record.sequence;
    if (connection.node == leader_) node.state.learn(log_.epoch);
    node.state.note(request.epoch, sequence, now_ms_);
    node.state.note_order(request.epoch, sequence, 1);
    if (connection.is_given_up || request.is_oldest) node.had_stray = connection.is_given_up;
    request.follows_stray = node.had_stray;
    if (connection.node != leader_) return;
    node.state.may_be_forgotten = log_.may_have_forgotten;
    request.answer = node.state.step_for(request.epoch, sequence);
    if (request.answer == Step::kBeginEpoch) {
      node.state.learn(log_.epoch = request.epoch);
      log_.first = log_.next = sequence;
      request.answer = Step::kAppend;
    }
    if (request.answer != Step::kAppend) return;
    if (sequence < log_.first) request.answer = Step::kOutOfOrder;
    if (sequence > log_.next) request.answer = node.state.step_for_gap(request.epoch, sequence);
    if (sequence != log_.next) return;
    ++log_.next;
    require(log_.values.empty() || log_.values.back() < request.record.value,
            "a record is stored twice, or out of order");
    log_.values.push_back(request.record.value);
    stored_.insert(request.record.value);
  }

  // --- the client --------------------------------------------------------------------------------

  /// librdkafka waits for all answers before it resends, and before it turns to another node.
  /// Java's client sends a batch again only when it is the oldest, and new ones to any node.
  void send() {
    const bool is_idle = std::ranges::none_of(unacked_, &Record::is_in_flight);
    if (is_idle) must_drain_ = false;
    if (is_idle && std::exchange(begins_epoch_, false)) {
      epoch_ = ProducerEpoch(static_cast<std::uint16_t>(epoch_.value() + 1));
      next_sequence_ = acked_end_ = 0;
      for (Record& record : unacked_) record = {record.value, next_sequence_++};
    }
    const auto next = std::ranges::find(unacked_, false, &Record::is_in_flight);
    if (next == unacked_.end() || begins_epoch_) return;
    if (drains_ ? must_drain_ || (!is_idle && believed_leader_ != last_node_)
                : next->has_failed && next != unacked_.begin())
      return;
    last_node_ = believed_leader_;
    auto connection = std::ranges::find_if(
        connections_, [&](const auto& one) { return one.node == last_node_ && !one.is_given_up; });
    if (connection == connections_.end())
      connection = connections_.insert(connection, {last_node_});
    next->is_in_flight = true;
    connection->requests.push_back({*next, epoch_, next == unacked_.begin()});
  }

  void receive(Connection& connection) {
    const Request request = connection.answers.front();
    connection.answers.pop_front();
    const auto record = std::ranges::find(unacked_, request.record.value, &Record::value);
    if (record == unacked_.end()) return;
    if (request.answer == Step::kAppend) {
      // librdkafka takes the success of a batch for that of all earlier ones.
      const auto first = drains_ ? unacked_.begin() : record;
      for (auto acked = first; acked <= record; ++acked)
        require(stored_.contains(acked->value), "an acknowledged record is in no log");
      acked_end_ = std::max(acked_end_, record->sequence + 1);
      unacked_.erase(first, record + 1);
      return;
    }
    if (request.answer == Step::kForgotten && record == unacked_.begin() && !begins_epoch_) {
      begins_epoch_ = true;
      has_ended_ = std::ranges::any_of(unacked_, &Record::has_failed);  // it may be stored
    }
    // librdkafka begins a new epoch. A node cannot prevent that where a stray request hides the
    // order.
    if (request.answer == Step::kOutOfOrder && drains_ && record != unacked_.begin() &&
        !request.follows_stray)
      begins_epoch_ = true;
    // Java's client meets a gap if the old topic has acknowledged a batch between two others.
    if (request.answer == Step::kOutOfOrder && !drains_ && record == unacked_.begin() &&
        record->sequence == acked_end_ && log_.epoch == epoch_ && log_.next < acked_end_) {
      begins_epoch_ = true;
    }
    fail(request);
  }

  void fail(const Request& request) {
    const auto record = std::ranges::find(unacked_, request.record.value, &Record::value);
    if (record == unacked_.end()) return;
    record->is_in_flight = false;
    record->has_failed = must_drain_ = true;
  }

  const unsigned seed_;
  std::mt19937 random_;
  std::uint64_t now_ms_ = 0;

  std::array<Node, kNodes> nodes_;
  unsigned leader_ = 0;
  Log log_;
  std::set<int> stored_;  // also in the earlier topics
  std::list<Connection> connections_;

  const bool drains_;  // the client is like librdkafka
  ProducerEpoch epoch_{1};
  std::deque<Record> unacked_;
  int values_ = 0;
  std::int32_t next_sequence_ = 0, acked_end_ = 0;
  unsigned believed_leader_ = 0, last_node_ = 0;
  bool must_drain_ = false, begins_epoch_ = false, has_ended_ = false;
};

}  // namespace
}  // namespace sluice::kafka

int main(int count, char** arguments) {
  if (count != 3)
    return std::fputs("usage: kafka_producer_simulation FIRST_SEED LAST_SEED\n", stderr), 2;
  const auto number = [&](int i) {
    return static_cast<unsigned>(std::strtoul(arguments[i], nullptr, 10));
  };
  for (unsigned seed = number(1); seed <= number(2); ++seed)
    sluice::kafka::ProducerSimulation(seed).run();
  return 0;
}
