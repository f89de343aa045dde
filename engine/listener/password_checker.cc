#include "engine/listener/password_checker.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "engine/tls/scram.h"

namespace sluice::listener {

bool PasswordChecker::check(Job job) {
  constexpr std::size_t kJobsMax = 256;  // the last one waits about as long as clients do
  // Beyond that there is a reserve, for hosts with few jobs.
  constexpr std::size_t kReserveJobs = 256, kFewJobs = 4;
  const std::lock_guard lock(mutex_);
  const auto queue = std::ranges::find_if(
      queues_, [&](const auto& jobs) { return jobs.front().host == job.host; });
  const bool has_few = queue == queues_.end() || queue->size() < kFewJobs;
  if (job_count_ >= kJobsMax + (has_few ? kReserveJobs : 0)) return false;
  if (!thread_.joinable()) thread_ = std::jthread([this](const auto& stop) { run(stop); });
  job.number = next_number_++;
  (queue == queues_.end() ? queues_.emplace_back() : *queue).push_back(std::move(job));
  ++job_count_;
  added_.notify_one();
  return true;
}

void PasswordChecker::run(const std::stop_token& stop) {
  bool took_newest = false, was_in_vain = false;
  while (true) {
    std::unique_lock lock(mutex_);
    if (!added_.wait(lock, stop, [this] { return job_count_ > 0; }) || stop.stop_requested())
      return;
    const std::vector<Job> abandoned = take_abandoned();
    took_newest = !took_newest && (was_in_vain || !abandoned.empty());
    std::optional<Job> job;
    if (job_count_ > 0) job = took_newest ? take_newest() : take_in_turn();
    lock.unlock();
    for (const Job& each : abandoned) each.dropped();
    if (!job || !job->may_verify()) continue;
    const auto now_s = static_cast<std::uint64_t>(std::time(nullptr));
    const auto token = tls::make_token({job->user, now_s}, job->password, job->policy->state);
    was_in_vain = job->request.expired();
    job->done(token);
  }
}

std::vector<PasswordChecker::Job> PasswordChecker::take_abandoned() {
  std::vector<Job> abandoned;
  for (std::deque<Job>& queue : queues_) {
    for (Job& job : std::exchange(queue, {}))
      job.request.expired() ? abandoned.push_back(std::move(job)) : queue.push_back(std::move(job));
  }
  queues_.remove_if([](const auto& queue) { return queue.empty(); });
  job_count_ -= abandoned.size();
  return abandoned;
}

PasswordChecker::Job PasswordChecker::take_in_turn() {
  queues_.splice(queues_.end(), queues_, queues_.begin());
  Job job = std::move(queues_.back().front());
  queues_.back().pop_front();
  if (queues_.back().empty()) queues_.pop_back();
  --job_count_;
  return job;
}

PasswordChecker::Job PasswordChecker::take_newest() {
  const auto queue =
      std::ranges::max_element(queues_, {}, [](const auto& jobs) { return jobs.back().number; });
  Job job = std::move(queue->back());
  queue->pop_back();
  if (queue->empty()) queues_.erase(queue);
  --job_count_;
  return job;
}

}  // namespace sluice::listener
