#include "tools/listeners/kafka/data/batch_checker.h"

#include <pthread.h>

#include <algorithm>

#include "tools/listeners/kafka/protocol/linked_blocks.h"

namespace sluice::kafka {
namespace {

struct CheckedBatch {
  std::optional<Validation> result;        // nothing: it was interrupted
  std::optional<std::string> converted{};  // the batch to store instead
};

/// Takes the size of the records from `bytes_left`.
CheckedBatch check_slowly(const RecordBatch& batch, const RecordRules& rules,
                          std::size_t& bytes_left, Decompressor& decompressor,
                          const std::function<bool()>& goes_on) {
  CheckedBatch checked;
  if (rules.is_old_format && !rules.needs_keys) {
    PlainStream stream(batch, decompressor, bytes_left, goes_on);
    checked.result = validate_stream(batch, rules, stream);
  } else {
    checked.result = validate_records(batch, rules, decompressor,
                                      std::min(bytes_left, Decompressor::kPlainBytesMax), goes_on);
  }
  const std::size_t plain_bytes = decompressor.written_bytes();
  bytes_left -= std::min(bytes_left, plain_bytes);
  if (!checked.result || !checked.result->has_linked_blocks) return checked;
  checked.converted = with_independent_blocks(batch, decompressor, plain_bytes, goes_on);
  if (!checked.converted)
    checked.result->refusal = {ErrorCode::kMessageTooLarge,
                               "the batch is too large with independent blocks of lz4"};
  return checked;
}

}  // namespace

static_assert(BatchChecker::kRequestBytesMax <= Decompressor::kStreamBytesMax);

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
  if (result && (result->refusal.code == ErrorCode::kMessageTooLarge || result->has_linked_blocks))
    return std::nullopt;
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
        CheckedBatch found = check_slowly(job->batch, rules, *left, decompressor, goes_on);
        if (!goes_on()) return;  // the listener stops
        mailbox->post([this, group, job, checked = std::move(found)]() mutable {
          job->result = std::move(checked.result);
          if (checked.converted) {
            job->bytes = std::move(*checked.converted);
            job->batch.bytes = slice_of(job->bytes);
          }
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
