#include "tools/listeners/kafka/data/batch_checker.h"

#include <pthread.h>

#include <algorithm>

namespace sluice::kafka {

CheckThread::~CheckThread() {
  std::unique_lock lock(mutex_);
  stops_ = true;
  lock.unlock();
  news_.notify_one();
  thread_.join();
}

void CheckThread::post(Job job) {
  std::unique_lock lock(mutex_);
  jobs_.push_back(std::move(job));
  lock.unlock();
  news_.notify_one();
}

void CheckThread::run() {
  ::pthread_setname_np(::pthread_self(), "sluice-kafka-z");
  Decompressor decompressor;
  const std::function<bool()> goes_on = [this] { return !stops_; };
  for (;;) {
    std::unique_lock lock(mutex_);
    news_.wait(lock, [this] { return stops_ || !jobs_.empty(); });
    if (stops_) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    const bool is_last = jobs_.empty();
    lock.unlock();
    job(decompressor, goes_on);
    if (is_last) decompressor.shrink(2 * BatchChecker::kShardBytesMax);
  }
}

std::optional<Validation> BatchChecker::check_here(const RecordBatch& batch,
                                                   const RecordRules& rules, Budget& budget) {
  if (batch.compression() == Compression::kNone) return validate_records(batch, rules);
  using Clock = std::chrono::steady_clock;  // the loop's clock stands still in a turn
  if (!budget.shard_deadline) budget.shard_deadline = Clock::now() + kShardTimeMax;
  const auto has_time = [deadline = *budget.shard_deadline] { return Clock::now() < deadline; };
  if (!has_time()) return std::nullopt;
  auto result = validate_records(batch, rules, decompressor_, kShardBytesMax, has_time);
  if (result && result->refusal.code == ErrorCode::kMessageTooLarge) return std::nullopt;
  return result;
}

std::shared_ptr<BatchChecker::Copy> BatchChecker::enqueue(GroupId group, const RecordBatch& batch,
                                                          std::optional<Validation> result,
                                                          Done done) {
  auto copy = std::make_shared<Copy>(std::string(text_of(batch.bytes)), batch, std::move(result));
  copy->batch.bytes = slice_of(copy->bytes);
  queues_[group].push_back({copy, std::move(done)});
  return copy;
}

void BatchChecker::check_there(GroupId group, std::shared_ptr<Copy> copy, const RecordRules& rules,
                               Budget& budget) {
  if (!budget.bytes_left) budget.bytes_left = std::make_shared<std::size_t>(kRequestBytesMax);
  thread_.post(
      [this, group, job = std::move(copy), rules, left = budget.bytes_left, mailbox = mailbox_](
          Decompressor& decompressor, const std::function<bool()>& goes_on) {
        auto found = validate_records(job->batch, rules, decompressor,
                                      std::min(*left, Decompressor::kPlainBytesMax), goes_on);
        *left -= std::min(*left, decompressor.plain().size());
        if (!found) return;  // the listener stops
        mailbox->post([this, group, job, result = std::move(found)]() mutable {
          job->result = std::move(result);
          release(group);
        });
      });
}

void BatchChecker::release(GroupId group) {
  std::deque<Waiting>& queue = queues_.at(group);
  for (; !queue.empty() && queue.front().copy->result; queue.pop_front())
    queue.front().done(queue.front().copy->batch, *queue.front().copy->result);
  if (queue.empty()) queues_.erase(group);
}

}  // namespace sluice::kafka
