// A consumer with a rack and read_committed, for fetch_simulation.cc. The follower in its zone has
// the real FollowerReads, and the leader has the real Redirects. The follower's copies of the
// partition and of the state lag independently, and either can stand still for seconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <random>
#include <set>
#include <stdexcept>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/follower_reads.h"
#include "tools/listeners/kafka/data/redirects.h"

namespace sluice::kafka::test {

class FollowerWorld final : FollowerReads::Host {
 public:
  explicit FollowerWorld(unsigned seed) : random_(seed) {}

  /// Throws std::runtime_error with the rule that is broken.
  void run() {
    every(FollowerReads::kTickMs, [this] {
      reads_.tick();
      has_idled_ |= reads_.is_idle();
    });
    every(130, [this] { write(); });
    every(1000, [this] { disturb(); });
    every(100, [this] { check_follower(); });
    fetch();
    for (int round = 0; round < 3; ++round) {
      phase_ = Phase::kFaults;
      run_for(20'000);
      phase_ = Phase::kCalm;
      run_for(Redirects::kStayNs / 1'000'000 + 15'000);
      require(!is_at_leader_, "the consumer returns to a healthy follower");
    }
    phase_ = Phase::kEnded;
    run_for(25'000);
    require(reads_.is_idle() && slot_.status == FollowerSlot::Status::kUnchecked,
            "the checks end without a consumer");
  }

 private:
  using Job = std::function<void()>;
  enum class Phase : std::uint8_t { kFaults, kCalm, kEnded };
  static constexpr GroupId kLog{2};
  static constexpr std::int64_t kLagMsMax =
      std::int64_t{FollowerReads::kCheckTicks + FollowerReads::kLateTicks + 1} *
      FollowerReads::kTickMs;

  struct Transaction {
    std::int64_t from = 0;
    bool aborts = false;
    std::size_t added_at = 0, completed_at = 0;  // counts of the state's entries; 0: not yet
  };
  struct Record {
    std::size_t transaction = 0;  // 0: none
    std::int64_t time_ms = 0;
  };
  /// The way of one group's entries to the follower.
  struct Link {
    std::size_t count = 0;     // that have arrived
    std::int64_t free_ms = 0;  // nothing arrives earlier
  };

  static void require(bool holds, const char* rule) {
    if (!holds) throw std::runtime_error(rule);
  }
  std::int64_t below(std::uint32_t limit) { return static_cast<std::int64_t>(random_() % limit); }
  void after(std::int64_t ms, Job job) { events_.emplace(now_ms_ + ms, std::move(job)); }
  void every(std::int64_t ms, const Job& job) {
    after(ms, [=, this] { job(), every(ms, job); });
  }
  void run_for(std::int64_t ms) {
    for (const std::int64_t end_ms = now_ms_ + ms; events_.begin()->first <= end_ms;) {
      const auto event = events_.extract(events_.begin());
      now_ms_ = event.key();
      event.mapped()();
    }
  }
  void over(Link& link, Job job) {
    link.free_ms = std::max(link.free_ms, now_ms_ + 1 + below(phase_ == Phase::kFaults ? 300 : 5));
    events_.emplace(link.free_ms, std::move(job));
  }

  // --- the rest of the cluster -------------------------------------------------------------------

  void append(std::size_t transaction) {
    log_.push_back({transaction, now_ms_});
    over(log_link_, [this] {
      ++log_link_.count;
      wake_readers(kLog);
      reads_.on_group(kLog);
    });
  }
  std::size_t change_state() {
    over(state_link_, [this] {
      ++state_link_.count;
      slot_.on_state();
    });
    return ++state_count_;
  }
  /// The coordinator can name an old end of the log as `from`.
  void write() {
    const std::int64_t what = below(5);
    if (what == 0) return append(0);
    if (open_ == 0) {
      open_ = transactions_.size();
      const std::int64_t from = std::max(marked_end_, std::ssize(log_) - below(3));
      transactions_.push_back({from, below(2) == 0, change_state()});
      return append(open_);
    }
    if (what < 3) return append(open_);
    append(0);  // its marker
    marked_end_ = std::ssize(log_);
    after(below(40), [this, ended = std::exchange(open_, 0)] {
      transactions_[ended].completed_at = change_state();
    });
  }
  void disturb() {
    if (phase_ != Phase::kFaults) start_ = 0;
    if (phase_ != Phase::kFaults || below(5) > 0) return;
    const std::int64_t what = below(4), until_ms = now_ms_ + below(8000);
    if (what == 0) start_ = std::ssize(log_) + 5;  // the leader does not know of it
    if ((what & 1) != 0) log_link_.free_ms = std::max(log_link_.free_ms, until_ms);
    if ((what & 2) != 0) state_link_.free_ms = std::max(state_link_.free_ms, until_ms);
  }
  /// By a copy of the state with so many entries.
  [[nodiscard]] std::int64_t limit_at(std::size_t count) const {
    std::int64_t limit = std::numeric_limits<std::int64_t>::max();
    // They complete in their order.
    for (std::size_t i = transactions_.size() - 1;
         i > 0 && !is_complete_at(transactions_[i], count); --i) {
      if (transactions_[i].added_at <= count) limit = std::min(limit, transactions_[i].from);
    }
    return limit;
  }
  static bool is_complete_at(const Transaction& one, std::size_t count) {
    return one.completed_at != 0 && one.completed_at <= count;
  }
  [[nodiscard]] const Record& record_at(std::int64_t offset) const {
    return log_.at(static_cast<std::size_t>(offset));
  }

  // --- the follower ------------------------------------------------------------------------------

  FollowerSlot& slot(GroupId) override { return slot_; }
  [[nodiscard]] std::int64_t high_watermark(GroupId) const override {
    return static_cast<std::int64_t>(log_link_.count);
  }
  std::int64_t stable_limit(GroupId) override { return limit_at(state_link_.count); }
  void await_state(GroupId log) override {
    slot_.await_state([this, log] { after(1, [this, log] { reads_.on_known(log); }); });
  }
  bool fails() { return phase_ == Phase::kFaults && below(30) == 0; }
  void catch_up(GroupId, std::function<void(bool)> done) override {
    if (fails()) return after(1, [done] { done(false); });
    over(log_link_, [done] { done(true); });
  }
  void read_state(std::set<GroupId> logs,
                  std::function<void(const std::set<GroupId>&)> done) override {
    if (fails()) return after(1, [done] { done({}); });
    over(state_link_, [done, logs] { done(logs); });
  }
  void wake_readers(GroupId) override {
    if (std::exchange(sleeps_, false)) after(0, [this] { read_at_follower(); });
  }

  void check_follower() {
    const std::int64_t stable_before = std::exchange(last_stable_, slot_.stable_offset);
    require(stable_before <= slot_.stable_offset || has_idled_,
            "the stable offset only rises while consumers read");
    has_idled_ = false;
    require(asked_ms_ == 0 || now_ms_ - asked_ms_ <= kLagMsMax, "a fetch gets its answer");
    const std::int64_t end = high_watermark(kLog);
    const bool lags = end < std::ssize(log_) && now_ms_ - record_at(end).time_ms > kLagMsMax;
    require(!lags || slot_.status != FollowerSlot::Status::kInSync,
            "a follower that is far behind serves nobody");
    require(!sleeps_ || slot_.status == FollowerSlot::Status::kInSync,
            "a follower that stops serving ends its long polls");
    // What the leader can give now, a healthy follower gives a moment later.
    const bool is_healthy = phase_ == Phase::kCalm && now_ms_ - last_fault_ms_ > 15'000;
    if (phase_ == Phase::kFaults) last_fault_ms_ = now_ms_;
    require(!is_healthy || !sleeps_ || offset_ >= leaders_stable_, "a long poll ends promptly");
    leaders_stable_ = std::min(std::ssize(log_), limit_at(state_count_));
  }

  // --- the consumer ------------------------------------------------------------------------------

  void fetch() {
    if (phase_ == Phase::kEnded) return;
    if (is_at_leader_) return read_at_leader();
    const FollowerSlot::Status status = slot_.use();
    const bool is_ready = offset_ <= high_watermark(kLog) && slot_.follows_stable;
    if (status == FollowerSlot::Status::kBehind ||
        (status == FollowerSlot::Status::kInSync && is_ready))
      return read_at_follower();
    asked_ms_ = now_ms_;
    reads_.check(kLog, /*wants_stable=*/true, [this] {
      asked_ms_ = 0;
      after(0, [this] { read_at_follower(); });
    });
  }

  void read_at_leader() {
    const std::int64_t end = std::min(std::ssize(log_), limit_at(state_count_));
    is_at_leader_ = !redirects_.send({1, kLog, offset_, offset_ < std::ssize(log_)},
                                     static_cast<std::uint64_t>(now_ms_) * 1'000'000);
    require(is_at_leader_ || ++futile_redirects_ <= 2, "the consumer does not go back and forth");
    if (is_at_leader_) consume(end, state_count_);
    after(is_at_leader_ ? 200 : 1, [this] { fetch(); });
  }

  void read_at_follower() {
    is_at_leader_ = slot_.use() != FollowerSlot::Status::kInSync || offset_ < start_ ||
                    offset_ > high_watermark(kLog);
    sleeps_ = !is_at_leader_ && offset_ >= slot_.stable_offset && phase_ != Phase::kEnded;
    if (sleeps_) return;
    if (!is_at_leader_) consume(slot_.stable_offset, state_link_.count);
    after(1 + below(10), [this] { fetch(); });
  }

  /// The node lists the aborted transactions that its copy of the state has.
  void consume(std::int64_t end, std::size_t state_count) {
    for (; offset_ < end; ++offset_) {
      futile_redirects_ = 0;
      const std::size_t number = record_at(offset_).transaction;
      const Transaction& one = transactions_[number];
      if (number == 0 || (one.aborts && is_complete_at(one, state_count))) continue;
      require(!one.aborts, "no aborted record is read");
      require(one.completed_at != 0, "no uncommitted record is read");
    }
  }

  std::mt19937 random_;
  std::int64_t now_ms_ = 1000, last_fault_ms_ = 0;
  std::multimap<std::int64_t, Job> events_;
  Phase phase_ = Phase::kFaults;

  std::vector<Record> log_;
  std::vector<Transaction> transactions_{1};
  std::size_t open_ = 0, state_count_ = 0;
  std::int64_t marked_end_ = 0, leaders_stable_ = 0;
  Redirects redirects_;

  Link log_link_, state_link_;
  std::int64_t start_ = 0, last_stable_ = 0;
  bool has_idled_ = false;  // since `last_stable_`
  FollowerSlot slot_;
  FollowerReads reads_{*this};

  std::int64_t offset_ = 0;
  std::int64_t asked_ms_ = 0;  // for a check; 0: it has its answer
  int futile_redirects_ = 0;
  bool is_at_leader_ = true, sleeps_ = false;
};

}  // namespace sluice::kafka::test
