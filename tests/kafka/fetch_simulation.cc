// A consumer with a fetch session, under seeded appends, trims, changes of leaders, topics and
// rights, and lost answers. After each answer it must know what a full fetch would have told it.
// Each fourth seed also runs a consumer with a rack (follower_world.h).
//
// usage: kafka_fetch_simulation FIRST_SEED LAST_SEED
#include <array>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <random>
#include <stdexcept>
#include <vector>

#include "tests/kafka/follower_world.h"
#include "tools/listeners/kafka/data/fetch_session.h"

namespace sluice::kafka {
namespace {

using Result = FetchResponse::Partition;

constexpr std::int32_t kPartitions = 8;
constexpr int kServedMax = 2;  // partitions with records in an answer

class FetchSimulation {
 public:
  explicit FetchSimulation(unsigned seed) : seed_(seed), random_(seed) {
    for (Log& log : logs_) log.group = GroupId(groups_++);
  }

  void run() {
    for (int step = 0; step < 200; ++step) {
      for (unsigned left = below(6); left > 0; --left) change_node();
      poll();
    }
  }

 private:
  struct Log {
    GroupId group{};
    std::int64_t start = 0, end = 0;
    bool leads = true;
  };
  /// The consumer's side of a partition.
  struct Known {
    std::int64_t offset = 0;
    bool is_sent = false;
    Result result{};
    int passed_over = 0;  // answers in a row without its records
  };

  unsigned below(unsigned limit) { return static_cast<unsigned>(random_() % limit); }
  Log& log_of(std::int32_t index) { return logs_[static_cast<std::size_t>(index)]; }
  void check(bool holds, const char* what) const {
    if (holds) return;
    std::printf("FAILED seed=%u %s\n", seed_, what);
    std::exit(1);
  }

  void change_node() {
    Log& log = logs_[below(kPartitions)];
    const GroupId group = log.group;
    const unsigned what = below(100);
    if (what < 80) {
      ++log.end;
    } else if (what < 87) {
      log.start = log.end;
    } else if (what < 95) {
      log.leads = !log.leads;
    } else if (what < 97) {
      log = {.group = GroupId(groups_++)};
      view_ = std::make_shared<int>();
    } else {
      may_read_ = below(3) > 0;
      caller_ = std::make_shared<int>();
      return;
    }
    sessions_.on_change(group);
  }

  /// The result of a full fetch, without records.
  Result look(std::int32_t index, std::int64_t offset) {
    const Log& log = log_of(index);
    if (!may_read_) return {index, ErrorCode::kTopicAuthorizationFailed};
    if (!log.leads) return {index, ErrorCode::kNotLeaderOrFollower};
    const bool is_inside = offset >= log.start && offset <= log.end;
    return {index, is_inside ? ErrorCode::kNone : ErrorCode::kOffsetOutOfRange, log.end, log.end,
            log.start};
  }

  FetchRequest next_request() {
    FetchRequest request{.session_id = id_, .session_epoch = epoch_, .topics = {{"t"}}};
    const auto index = static_cast<std::int32_t>(below(4 * kPartitions));
    if (index < kPartitions && known_.erase(index) == 0) {
      known_[index];
    } else if (index < kPartitions && epoch_ > 0) {
      request.forgotten_topics = {{"t", {index}}};
    }
    for (auto& [number, known] : known_) {
      if (epoch_ == 0) known.passed_over = 0;
      if (std::exchange(known.is_sent, true) && epoch_ > 0) continue;
      request.topics[0].partitions.push_back({.index = number, .fetch_offset = known.offset});
    }
    return request;
  }

  std::vector<Result> serve(FetchSession& session) {
    std::vector<Result> answer;
    int served = 0;
    session.look_with(view_, caller_);
    for (FetchSession::Entry* const entry : session.take_due()) {
      const Log& log = log_of(entry->index);
      if (may_read_ && log.leads) session.watch(*entry, {log.group});
      Result result = look(entry->index, entry->fetch_offset);
      if (result.error_code == ErrorCode::kNone && entry->fetch_offset < log.end &&
          served++ < kServedMax)
        result.records.slices.emplace_back();
      // The consumer stays all the same, as one does that lacks the follower's address.
      if (result.error_code == ErrorCode::kNone && entry->fetch_offset == log.end && below(10) == 0)
        result.preferred_read_replica = 2;
      const bool is_sent = session.report(*entry, result);
      check(is_sent || result.preferred_read_replica < 0, "the consumer hears of its follower");
      if (is_sent) answer.push_back(result);
    }
    return answer;
  }

  void poll() {
    const auto [error, session] = sessions_.begin(next_request(), "anna");
    if (session == nullptr) {
      check(error != ErrorCode::kNone || known_.empty(), "there is room for a session");
      epoch_ = 0;
      return;
    }
    const std::vector<Result> answer = serve(*session);
    const std::int32_t id = sessions_.end(*session, 0);
    if (epoch_ > 0 && below(40) == 0) return;  // the answer is lost, and the epoch is used again
    check(epoch_ > 0 || answer.size() == known_.size(), "a full answer has all partitions");
    id_ = id;
    epoch_ = next_fetch_epoch(epoch_);
    for (auto& [index, known] : known_) known.result.records = {};
    for (const Result& result : answer) {
      check(known_.contains(result.index), "an answer has no forgotten partition");
      known_[result.index].result = result;
    }
    for (auto& [index, known] : known_) consume(index, known);
  }

  void consume(std::int32_t index, Known& known) {
    const Result full = look(index, known.offset);
    check(known.result.error_code == full.error_code, "the consumer knows each error, and its end");
    check(known.result.high_watermark == full.high_watermark &&
              known.result.log_start_offset == full.log_start_offset,
          "the consumer knows both ends of the log");
    const bool is_served = !known.result.records.slices.empty();
    const bool waits = full.error_code == ErrorCode::kNone && known.offset < full.high_watermark;
    known.passed_over = waits && !is_served ? known.passed_over + 1 : 0;
    check(known.passed_over < kPartitions / kServedMax, "each partition gets its turn");
    // Sometimes it drops the answer, and expects the same again.
    if (below(5) == 0 || (!is_served && full.error_code != ErrorCode::kOffsetOutOfRange)) return;
    known.offset = is_served ? known.offset + 1 : full.log_start_offset;
    known.is_sent = false;
  }

  const unsigned seed_;
  std::mt19937 random_;
  std::array<Log, kPartitions> logs_;
  std::uint32_t groups_ = 0;
  bool may_read_ = true;
  std::shared_ptr<const void> view_ = std::make_shared<int>(), caller_ = std::make_shared<int>();
  FetchSessions sessions_{std::make_shared<FetchSessionPool>(1u << 20, 0)};

  std::map<std::int32_t, Known> known_;
  std::int32_t id_ = 0, epoch_ = 0;
};

}  // namespace
}  // namespace sluice::kafka

int main(int count, char** arguments) {
  if (count != 3)
    return std::fputs("usage: kafka_fetch_simulation FIRST_SEED LAST_SEED\n", stderr), 2;
  const auto number = [&](int i) {
    return static_cast<unsigned>(std::strtoul(arguments[i], nullptr, 10));
  };
  for (unsigned seed = number(1); seed <= number(2); ++seed) {
    sluice::kafka::FetchSimulation(seed).run();
    try {
      if (seed % 4 == 0) sluice::kafka::test::FollowerWorld(seed).run();
    } catch (const std::runtime_error& error) {
      return std::printf("FAILED seed=%u %s\n", seed, error.what()), 1;
    }
  }
  return 0;
}
