#include "tools/listeners/kafka/data/throttle.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace sluice::kafka {

void Throttle::add(GroupId group, Batch batch) {
  Queue& queue = queues_[group];
  if (is_throttled(group)) pace(queue);
  if (!queue.is_paced && !batch.repeats) return batch.attempt(std::move(batch.done));
  const auto entry =
      std::make_shared<Entry>(std::move(batch), ++last_number_, logs_.loop().now_ns() + kWaitNsMax);
  if (!queue.is_paced) return attempt(group, queue, entry);
  queue.waiting.emplace(entry->number, entry);
}

void Throttle::pace(Queue& queue) {
  queue.is_paced = true;
  queue.pace_end_ns = logs_.loop().now_ns() + kCarefulNs;
  if (timer_ == Loop::Timer{}) set_timer();
}

void Throttle::release(std::uint64_t now_ns) {
  bool is_any_paced = false;
  for (auto at = queues_.begin(); at != queues_.end();) {
    Queue& queue = at->second;
    if (queue.is_paced) step(at->first, queue, now_ns);
    is_any_paced |= queue.is_paced;
    at = !queue.is_paced && queue.open == 0 ? queues_.erase(at) : std::next(at);
  }
  logs_.loop().cancel(std::exchange(timer_, {}));
  if (is_any_paced) set_timer();
}

void Throttle::step(GroupId group, Queue& queue, std::uint64_t now_ns) {
  const auto is_due = [&](const Entry& entry) {
    return entry.deadline_ns <= now_ns || memory_.is_tight();
  };
  if (queue.has_returned && queue.open > 0 && !queue.waiting.empty()) {
    if (!is_due(*queue.waiting.begin()->second)) return;
    give_up(queue);  // On full disks, an open attempt can last for long.
  }
  queue.has_returned = false;
  const bool waits = is_throttled(group) || now_ns < queue.pause_end_ns;
  if (waits) queue.pace_end_ns = now_ns + kCarefulNs;
  std::size_t bytes = 0;
  while (!queue.waiting.empty()) {
    const std::shared_ptr<Entry> entry = queue.waiting.begin()->second;
    entry->is_last_attempt = is_due(*entry);
    if (!entry->is_last_attempt && (waits || bytes >= queue.step_bytes)) break;
    queue.waiting.erase(queue.waiting.begin());
    bytes += entry->batch.size_bytes;
    attempt(group, queue, entry);
  }
  queue.step_bytes = std::max(2 * std::min(bytes, queue.step_bytes), kStepBytesMin);
  queue.is_paced = !queue.waiting.empty() || now_ns < queue.pace_end_ns;
}

void Throttle::attempt(GroupId group, Queue& queue, const std::shared_ptr<Entry>& entry) {
  Batch& batch = entry->batch;
  if (!batch.repeats) return batch.attempt(std::move(batch.done));
  ++queue.open;
  batch.attempt([this, group, entry](const Appended& result) { on_outcome(group, entry, result); });
}

void Throttle::on_outcome(GroupId group, const std::shared_ptr<Entry>& entry,
                          const Appended& result) {
  Queue& queue = queues_.at(group);
  --queue.open;
  const bool is_refused_anew = result.lacks_room() && entry->number > queue.given_up_until;
  if (is_refused_anew && !entry->is_last_attempt) {
    queue.waiting.emplace(entry->number, entry);
    queue.has_returned = true;
    queue.pause_end_ns = logs_.loop().now_ns() + kPauseNs;
    return pace(queue);
  }
  const bool has_passed = !queue.waiting.empty() && queue.waiting.begin()->first < entry->number;
  if (is_refused_anew || has_passed) give_up(queue);
  if (!queue.is_paced && queue.open == 0) queues_.erase(group);
  entry->batch.done(result);
}

void Throttle::give_up(Queue& queue) const {
  queue.given_up_until = last_number_;
  for (auto at = queue.waiting.begin(); at != queue.waiting.end();) {
    Batch& batch = at->second->batch;
    if (batch.repeats) batch.done({Appended::kNoRoom});
    at = batch.repeats ? queue.waiting.erase(at) : std::next(at);
  }
}

void Throttle::set_timer() {
  constexpr std::uint64_t kStepNs = 5 * kMsNs;
  Loop& loop = logs_.loop();
  timer_ = loop.at(loop.now_ns() + kStepNs, [this] { release(logs_.loop().now_ns()); });
}

}  // namespace sluice::kafka
