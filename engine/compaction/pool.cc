#include "engine/compaction/pool.h"

#include <algorithm>

#include "engine/compaction/pass.h"
#include "engine/replica/state_host.h"
#include "engine/shard/common/mailbox.h"

namespace sluice::compaction {
namespace {

/// Under load the next pass comes sooner, and new pages would take it longer than its work.
constexpr std::uint64_t kCacheKeptNs = 10'000'000'000;

void follow_order(Worker& worker, const Config& config, Member& member) {
  const std::lock_guard running(member.running);
  state::CompactionPort& port = *member.port;
  std::unique_lock lock(port.mutex);
  if (!port.order || member.is_cancelled()) return;  // the shard takes the order back
  const state::PassOrder order = *std::exchange(port.order, std::nullopt);
  lock.unlock();
  state::PassReport report = run_pass(worker, config, member, order);
  lock.lock();
  port.report = std::move(report);
}

}  // namespace

void Member::set_options(const CompactionOptions& options) {
  const std::lock_guard lock(port->mutex);
  port->rules = {.is_on = options.mode == CompactionOptions::Mode::kOn,
                 .drops_base = options.mode == CompactionOptions::Mode::kDropBase,
                 .log_bytes_min = options.log_bytes_min,
                 .dirty_ratio = std::min(options.dirty_ratio, 0.99),
                 .lag_ms_max = options.lag_ms_max};
}

void Member::request_pass() {
  const std::lock_guard lock(port->mutex);
  port->is_pass_asked = port->status.is_busy = true;
}

CompactionStatus Member::status() const {
  const std::lock_guard lock(port->mutex);
  const state::CompactionPort::Status& own = port->status;
  CompactionStatus status{.passes = own.passes,
                          .problem = own.problem,
                          .view = own.view,
                          .log_bytes = own.log_bytes,
                          .oldest_ns = own.oldest_ns,
                          .is_busy = own.is_busy};
  status.view.group = port->group;
  status.view.deleted = port->end == Errc::kUnknownGroup;
  if (port->end != Errc::kOk)
    status.problem = status.view.deleted ? "the group was deleted" : kNodeHasStopped;
  return status;
}

void Member::close() {
  port->closed = true;
  const std::lock_guard lock(running);
  compactor.reset();
}

std::shared_ptr<Member> Pool::join(GroupId group, const CompactionOptions& options,
                                   std::shared_ptr<Compactor> compactor,
                                   std::shared_ptr<shard::Mailbox> mailbox) {
  const auto member = std::make_shared<Member>();
  member->mailbox = std::move(mailbox);
  member->compactor = std::move(compactor);
  member->set_options(options);
  member->port->group = group;
  member->port->enqueue = [pool = shared_from_this(), weak = std::weak_ptr(member)] {
    pool->enqueue(weak);
  };
  return member->mailbox != nullptr && member->mailbox->attach(member->port) ? member : nullptr;
}

void Pool::enqueue(const std::weak_ptr<Member>& member) {
  const std::lock_guard lock(mutex_);
  queue_.push_back(member);
  if (queue_.size() > 1) return;  // no loop sleeps
  for (const auto& waker : wakers_) waker->wake();
}

void Pool::run(Worker& worker, const Config& config) {
  io::Completion cache_timer(nullptr, [](void*, std::int32_t) {});
  std::uint64_t pass_end_ns = 0;
  std::unique_lock lock(mutex_);
  wakers_.push_back(worker.waker);
  while (!stopping_) {
    const bool is_idle = queue_.empty();
    const std::shared_ptr<Member> member = is_idle ? nullptr : queue_.front().lock();
    if (!is_idle) queue_.pop_front();
    lock.unlock();
    if (is_idle) {
      const std::uint64_t cache_end_ns = pass_end_ns + kCacheKeptNs;
      if (worker.io.now_ns() >= cache_end_ns) worker.cache = {};
      if (worker.cache.size_bytes() > 0 && !cache_timer.pending())
        worker.io.timer(cache_timer, cache_end_ns);
      worker.sleeper.sleep();
    }
    if (member != nullptr) {
      follow_order(worker, config, *member);
      pass_end_ns = worker.io.now_ns();
    }
    lock.lock();
  }
  std::erase(wakers_, worker.waker);
  lock.unlock();
  worker.io.cancel(cache_timer);
  while (cache_timer.pending()) worker.io.run_once();
  worker.sleeper.end();
}

void Pool::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  for (const auto& waker : wakers_) waker->wake();
}

}  // namespace sluice::compaction
