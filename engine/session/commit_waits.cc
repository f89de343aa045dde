#include "engine/session/commit_waits.h"

#include <algorithm>

namespace sluice::session {

struct CommitWaits::Waiter {
  Waiter(Waiters& first_list, GroupId group, Index awaited)
      : list(&first_list), place(list->emplace(group, this)), next(awaited) {}
  ~Waiter() { list->erase(place); }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  [[nodiscard]] bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> handle) { task = handle; }
  void await_resume() const {}

  Waiters* list;
  Waiters::iterator place;
  Index next;
  std::coroutine_handle<> task;
};

bool CommitWaits::is_usable() {
  if (is_closed_) return false;
  used_ms_ = cluster_.turn_ms();
  if (!watch_) {
    Watch::Listener& listener = *this;
    watch_.emplace(cluster_, Watch::Options{}, listener);
    has_lost_ = true;
  }
  return !has_lost_ || watch_->standing().problem == Errc::kOk;
}

Task<> CommitWaits::wait(GroupId group, Index next, std::uint64_t wait_ms) {
  Waiter waiter(waiting_, group, next);
  // A shard keeps one position for each log, and its row ends all waits for that log.
  Index lowest = next;
  for (auto [at, last] = waiting_.equal_range(group); at != last; ++at)
    lowest = std::min(lowest, at->second->next);
  watch_->await(~Watch::Nodes{0}, group, lowest);
  const Chore timer = end_after(waiter, wait_ms);
  co_await waiter;
}

Chore CommitWaits::end_after(Waiter& waiter, std::uint64_t wait_ms) {
  (void)co_await cluster_.sleep(wait_ms);
  end(waiter);
}

void CommitWaits::end(Waiter& waiter) {
  if (waiter.list == &ended_) return;
  waiter.place = ended_.insert(waiting_.extract(waiter.place));
  waiter.list = &ended_;
}

void CommitWaits::on_begun(const Watch::Place& place) {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    const GroupId group = at->first;
    Index lowest = at->second->next;
    for (; at != waiting_.end() && at->first == group; ++at)
      lowest = std::min(lowest, at->second->next);
    if (place.has(group)) watch_->await(place.node, group, lowest);
  }
}

void CommitWaits::on_rows(const Watch::Place&, std::span<const LogRow> rows) {
  for (const LogRow& row : rows) {
    for (auto at = waiting_.find(row.group); at != waiting_.end(); at = waiting_.find(row.group))
      end(*at->second);
  }
}

void CommitWaits::step() {
  constexpr std::uint64_t kUnusedMsMax = 30'000;
  if (!watch_ && ended_.empty()) return;
  if (watch_ && has_lost_) {
    const Watch::Standing standing = watch_->standing();
    has_lost_ = !standing.has_majority;
    while (standing.problem != Errc::kOk && !waiting_.empty()) end(*waiting_.begin()->second);
  }
  // Each one leaves the list before it can wait again.
  while (!ended_.empty()) ended_.begin()->second->task.resume();
  if (!waiting_.empty()) used_ms_ = cluster_.turn_ms();
  if (cluster_.turn_ms() > used_ms_ + kUnusedMsMax) watch_.reset();
  if (watch_) watch_->step();
}

void CommitWaits::close() {
  is_closed_ = true;
  while (!waiting_.empty()) end(*waiting_.begin()->second);
  watch_.reset();
}

}  // namespace sluice::session
