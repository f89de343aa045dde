// TransactionService: the machine's thread and the timer.
#include "tools/listeners/kafka/control/transaction_service.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

namespace sluice::kafka {

void TransactionService::lead(const State& state, Term term) {
  coordinator_.reset();
  coordinated_ = &state;
  if (term != Term{})
    coordinator_.emplace(term, state.transactions(),
                         static_cast<TransactionCoordinator::Host&>(*this));
}

void TransactionService::on_state(const State& state, bool replaced) {
  const Transactions& all = state.transactions();
  const auto publish = [&](GroupId log) {
    auto known = std::make_shared<PartitionTransactions>(all.partition(log));
    // A fetch that still runs in a deleted topic must not take aborted records for committed ones.
    if (!state.place_of(log)) known->deleted_end = kNoOffsetLimit;
    partitions_.publish(log, std::move(known));
  };
  if (replaced)
    for (const auto& [log, known] : all.logs()) publish(log);
  for (const GroupId log : all.changed()) publish(log);
  if (coordinator_) coordinator_->on_state();
  joiner_.on_state(all);

  const bool is_used = !all.ids().empty() || all.range_count() > 0;
  if (is_used == is_used_) return;
  check_limits(state);
  const std::lock_guard lock(mutex_);
  is_used_ = is_used;
  changed_.notify_one();
}

void TransactionService::check_limits(const State& state) {
  LimitFill nearest = nearest_limit(state);
  const std::lock_guard lock(mutex_);
  fullest_limit_ = std::move(nearest);
}

LimitFill TransactionService::fullest_limit() const {
  const std::lock_guard lock(mutex_);
  return fullest_limit_;
}

void TransactionService::on_view(const State& state) {
  check_limits(state);
  const View& view = state.view();
  const auto any = [&](bool Topic::* flag) {
    return std::ranges::any_of(view.topics, [&](const auto& of) { return *of.second.*flag; });
  };
  always_topics_ = any(&Topic::has_demands)    ? AlwaysTopics::kSome
                   : any(&Topic::wants_always) ? AlwaysTopics::kPerhaps
                                               : AlwaysTopics::kNone;
}

void TransactionService::propose(const command::Transact& command,
                                 std::function<void(Verdict)> done) {
  store_.propose(command, [to = std::move(done)](Result<Verdict> verdict) {
    if (verdict) return to(*verdict);
    to({verdict.error() == Errc::kTooLarge ? ErrorCode::kPolicyViolation
                                           : ErrorCode::kCoordinatorNotAvailable});
  });
}

std::int64_t TransactionService::steady_ns() const {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

std::int64_t TransactionService::wall_ms() const {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

void TransactionService::run_timer(const std::stop_token& stop) {
  constexpr std::chrono::milliseconds kTick{200};
  constexpr std::uint64_t kSweepTicks = 10;
  for (std::uint64_t ticks = 1;; ++ticks) {
    std::unique_lock lock(mutex_);
    (void)changed_.wait(lock, stop, [this] { return is_used_; });
    (void)changed_.wait_for(lock, stop, kTick, [] { return false; });
    if (stop.stop_requested()) return;
    lock.unlock();
    store_.visit(/*linearizable=*/false, [this, ticks](const State* state) {
      if (state == nullptr) return;
      if (coordinator_) coordinator_->tick();
      joiner_.on_state(state->transactions());
      if (ticks % kSweepTicks != 0) return;
      sweep(*state);
      check_limits(*state);
    });
  }
}

/// Drops the aborted ranges whose records are gone. It also stands in for the leader of a group
/// that was deleted without its topic, or not restored.
void TransactionService::sweep(const State& state) {
  const std::vector<NodeId> all_voters = host_.voting_nodes();
  const auto submit = [this](auto step) { propose({std::move(step)}, [](Verdict) {}); };
  for (const auto& [group, known] : state.transactions().logs()) {
    if (known.open.empty() && known.aborted.size() == 0) continue;
    const auto [topic, partition] = state.place_of(group);
    const LocalPartitions::Log log = partitions_.look(*topic->find(partition));
    if (log.is_deleted) {
      for (const auto& [producer_id, open] : known.open) {
        if (coordinator_ && open.decision != Decision::kNone)
          submit(command::Marked{group, producer_id, open.number, {open.from + 1}});
      }
      continue;
    }
    if (log.is_elsewhere) continue;
    const bool is_placed = !log.placed_on.empty();
    std::vector<std::uint32_t> voters;
    for (const NodeId node : is_placed ? log.placed_on : all_voters) {
      // A node that never had a listener only copies the bases of others.
      if (state.view().brokers.contains(node)) voters.push_back(node.value());
    }
    std::ranges::sort(voters);
    const bool votes = std::ranges::count(voters, node_.value()) > 0;
    const bool tells_start = is_placed ? log.leads : coordinator_.has_value();
    const bool is_news =
        votes && (!std::ranges::equal(std::views::keys(known.cleaned_ends), voters) ||
                  known.cleaned_ends.at(node_.value()) != log.cleaned_end);
    if ((tells_start && known.aborted.has_below(log.start)) ||
        (is_news && known.aborted.has_below(log.cleaned_end)))
      submit(command::ForgetAborted{group, log.start, log.cleaned_end, node_.value(), voters});
  }
}

}  // namespace sluice::kafka
