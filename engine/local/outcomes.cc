// LocalClientImpl: from a shard's answers to the events.
#include <algorithm>

#include "engine/client/append_rules.h"
#include "engine/local/local_client_impl.h"
#include "wire/batch.h"
#include "wire/check.h"

namespace sluice {
namespace {

using serving::LocalBatch;

client::LogEndOutcome outcome_of(const serving::LogEnd& end) {
  client::LogEndOutcome outcome{.code = end.code,
                                .leader = end.leader,
                                .commit_index = end.commit_index,
                                .data_index = end.data.last_index,
                                .data_term = end.data.term};
  if (end.code == Errc::kOk) outcome.counts = client::counts_of(end.counts);
  outcome.may_have_forgotten = end.may_have_forgotten;
  if (end.producer) {
    outcome.producer = {.epoch = end.producer->epoch,
                        .fence = end.producer->fence,
                        .next = end.producer->next,
                        .last_index = end.producer->last_index};
  }
  return outcome;
}

std::uint32_t number_of(const ShardQueue& queue, const LocalBatch& batch) {
  return static_cast<std::uint32_t>(&batch - queue.batches.data());
}

/// All of the batch was reported: its buffer is free.
void release(ShardQueue& queue, const LocalBatch& batch) {
  if (queue.large_bytes > 0) queue.shrink(number_of(queue, batch));
  queue.free.push_back(number_of(queue, batch));
}

}  // namespace

bool LocalClientImpl::has_news() const {
  return std::ranges::any_of(queues_, [this](const auto& queue) {
    return !queue->port.answered.empty() || queue->port.has_urgent_views.load() ||
           !queue->views.empty() || (queue->port.closed.load() && has_rest(*queue));
  });
}

/// True if refuse_rest() has something to refuse. Precondition: the port is closed.
bool LocalClientImpl::has_rest(const ShardQueue& queue) const {
  return !queue.port.submitted.empty() || std::ranges::any_of(gathering_, [&](GroupId group) {
    return groups_.at(group).open != kNoBatch && queue_of(group) == &queue;
  });
}

/// Throws what an event throws. The next call goes on behind that outcome (S107): a batch leaves
/// its queue only once all of it was reported.
std::size_t LocalClientImpl::deliver_all() {
  SLUICE_CHECK(!delivering_);
  const Delivering delivering(delivering_);
  std::size_t count = 0;
  for (const auto& queue : queues_) {
    // Looked at first: what was answered before the port closed is in the queue then.
    const bool closed = queue->port.closed.load();
    if (options_.watch_groups) count += report_views(*queue);
    // No more than can have been there now: what an event appends may be answered before it
    // returns, and so on. A closed port answers nothing new.
    for (std::size_t i = 0; (closed || i < queue->batches.size()) && !queue->port.answered.empty();
         ++i) {
      LocalBatch& batch = *queue->port.answered.front();
      count += report(*queue, batch);
      queue->port.answered.pop();
      if (options_.shard) note_answer(*queue, batch);
      release(*queue, batch);
    }
    if (closed) count += refuse_rest(*queue);
  }
  return count;
}

/// Reports the outcomes of a batch, from the first one that was not reported yet.
std::size_t LocalClientImpl::report(ShardQueue& queue, const LocalBatch& batch) {
  const std::uint32_t number = number_of(queue, batch);
  GatheredBatch& gathered = queue.gathered[number];
  if (batch.question != nullptr) return report_answer(gathered);
  // Before the first event: whoever answers a refusal with a retry knows of it.
  if (gathered.reported == 0) forget(queue, number);
  const std::uint32_t reported_before = gathered.reported;
  std::uint32_t skip = reported_before;
  for (const wire::AppendResult& result : batch.results) {
    client::AppendOutcome outcome = client::outcome_of(result);
    if (batch.counted && outcome.code == Errc::kOk) {
      outcome.data_before = batch.data_before.value_or(client::kNoCount);
    }
    const Index first = outcome.index;
    // The records of an atomic batch have one result, and one tag.
    const std::uint32_t count = std::min(result.count(), gathered.count - result.offset());
    const std::uint32_t begin = std::min(skip, count);
    skip -= begin;
    for (std::uint32_t i = begin; i < count; ++i) {
      --pending_;
      ++gathered.reported;
      if (outcome.code == Errc::kOk) outcome.index = client::index_of_entry(first, i);
      if (!silent_) events_.on_append(gathered.tags[result.offset() + i], outcome);
    }
  }
  return gathered.count - reported_before;
}

std::size_t LocalClientImpl::report_views(ShardQueue& queue) {
  std::size_t count = 0;
  // Some are left if an event has thrown. Newer ones come after them.
  for (const bool takes : {false, true}) {
    if (takes) queue.port.has_urgent_views.store(false);
    if (takes && queue.port.has_views.exchange(false)) queue.port.views.take(queue.views);
    for (; !queue.views.empty(); ++count) {
      const GroupView view = queue.views.back();
      queue.views.pop_back();
      views_[view.group] = view;
      if (!silent_) events_.on_group(view);
    }
  }
  return count;
}

const GroupView* LocalClientImpl::view(GroupId group) const {
  const auto known = views_.find(group);
  return known != views_.end() ? &known->second : nullptr;
}

std::size_t LocalClientImpl::report_answer(GatheredBatch& gathered) {
  if (gathered.reported > 0) return 0;  // its event threw
  --pending_;
  ++gathered.reported;
  if (gathered.question.read) {
    LocalReadOutcome outcome = std::move(gathered.question.entries);
    if (!silent_) events_.on_read(gathered.tags.front(), std::move(outcome));
  } else if (!silent_) {
    events_.on_log_end(gathered.tags.front(), outcome_of(gathered.question.answer));
  }
  return 1;
}

void LocalClientImpl::note_answer(const ShardQueue& queue, const LocalBatch& batch) {
  if (batch.question != nullptr) return;
  constexpr std::uint64_t kAnswersOfMean = 8;
  const std::uint64_t taken_ns =
      queue.port.now_ns - queue.gathered[number_of(queue, batch)].handed_ns;
  load_.answer_ns = (load_.answer_ns * (kAnswersOfMean - 1) + taken_ns) / kAnswersOfMean;
  --load_.inflight_batches;
}

void LocalClientImpl::forget(ShardQueue& queue, std::uint32_t number) {
  const GatheredBatch& gone = queue.gathered[number];
  if (gone.producer == kNoProducer || gone.epoch != kNoEpoch) return;
  std::uint32_t* at = &groups_[gone.group].newest;
  while (*at != number) at = &queue.gathered[*at].older;
  *at = gone.older;
}

/// The shard has ended and looks at nothing any more: what it left in the queue, and what gathers
/// here, was certainly not appended.
std::size_t LocalClientImpl::refuse_rest(ShardQueue& queue) {
  std::size_t count = 0;
  for (const GroupId group : gathering_) {
    const OfGroup& of = groups_[group];
    if (of.open != kNoBatch && queue_of(group) == &queue) hand_over(queue, of.open);
  }
  while (!queue.port.submitted.empty()) {
    LocalBatch& batch = *queue.port.submitted.front();
    batch.results.clear();
    if (batch.question == nullptr) {  // whose answer says it already
      batch.results.emplace_back(0u, 0u, 0u, 0u, 0u, BatchView::trusted(batch.bytes).entry_count(),
                                 0u, static_cast<std::uint16_t>(Errc::kShuttingDown),
                                 std::uint16_t{0});
    }
    count += report(queue, batch);
    queue.port.submitted.pop();
    release(queue, batch);
  }
  return count;
}

}  // namespace sluice
