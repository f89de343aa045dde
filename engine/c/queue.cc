#include "engine/c/queue.h"

#include <algorithm>
#include <array>
#include <limits>

namespace sluice::c {

Event::Event(std::uint64_t of_tag) : sluice_event() {
  size = sizeof(sluice_event);
  tag = of_tag;
  message = "";
}

void Event::fail(const client::Error& error) {
  code = static_cast<std::int32_t>(error.code);
  unknown = error.unknown;
  temporary = error.is_temporary();
  text = error.message;
  message = text.c_str();
  set_indexes(error.appended);
}

void Event::set_indexes(std::span<const Index> all) {
  index_list.reserve(all.size());
  for (const Index each : all) index_list.push_back(each.value());
  indexes = index_list.data();
  index_count = index_list.size();
}

void Queue::reserve() {
  if (is_in_child()) {
    throw Failure(Errc::kShuttingDown, "this object belongs to the parent process: make a new one");
  }
  const std::lock_guard lock(mutex_);
  if (reserved_ == capacity_) {
    throw Failure(Errc::kOverloaded,
                  "the queue has " + std::to_string(capacity_) + " open requests: take events");
  }
  ++reserved_;
}

void Queue::unreserve() {
  const std::lock_guard lock(mutex_);
  --reserved_;
}

void Queue::push(std::unique_ptr<Event> event) {
  const std::lock_guard lock(mutex_);
  events_.push_back(std::move(event));
  ready_.set(true);
}

void Queue::relay_receipts() {
  if (is_in_child()) return;
  const std::lock_guard lock(mutex_);
  relays_receipts_ = true;
}

std::size_t Queue::poll(std::span<sluice_event*> out, std::uint32_t wait_ms) {
  if (is_in_child()) return 0;
  if (const std::size_t count = take(out); count > 0 || wait_ms == 0) return count;
  constexpr std::uint32_t kWaitMsMax = std::numeric_limits<int>::max();
  ready_.wait(wait_ms > kWaitMsMax ? -1 : static_cast<int>(wait_ms));
  return take(out);
}

std::size_t Queue::take(std::span<sluice_event*> out) {
  const std::lock_guard lock(mutex_);
  std::size_t count = 0;
  for (; count < out.size() && !events_.empty(); events_.pop_front()) {
    if (const auto& receipt = events_.front()->receipt; receipt && !relays_receipts_)
      receipt->sign();
    out[count++] = events_.front().release();
  }
  reserved_ -= count;
  ready_.set(!events_.empty());
  return count;
}

}  // namespace sluice::c

using namespace sluice::c;

int sluice_queue_new(size_t capacity, sluice_queue** queue) {
  return guarded([&] {
    given(queue) = nullptr;
    *queue = new sluice_queue{std::make_shared<Queue>(capacity == 0 ? 65'536 : capacity)};
  });
}

int sluice_queue_descriptor(const sluice_queue* queue) {
  return queue == nullptr ? -1 : queue->queue->descriptor();
}

size_t sluice_poll(sluice_queue* queue, sluice_event** events, size_t count_max, uint32_t wait_ms) {
  if (queue == nullptr || events == nullptr) return 0;
  return queue->queue->poll({events, count_max}, wait_ms);
}

size_t sluice_poll_results(sluice_queue* queue, sluice_result* results, size_t count_max,
                           uint32_t wait_ms) {
  if (results == nullptr) return 0;
  std::array<sluice_event*, 256> events;
  std::size_t count = 0;
  for (std::size_t taken = events.size(); taken == events.size() && count < count_max;) {
    taken = sluice_poll(queue, events.data(), std::min(events.size(), count_max - count),
                        count == 0 ? wait_ms : 0);
    for (sluice_event* const event : std::span(events).first(taken)) {
      const bool is_plain = static_cast<Event*>(event)->has_only_index;
      results[count++] = {event->tag, event->index, is_plain ? nullptr : event};
      if (is_plain) sluice_event_free(event);
    }
  }
  return count;
}

void sluice_event_free(sluice_event* event) { delete static_cast<Event*>(event); }

void sluice_queue_free(sluice_queue* queue) { delete queue; }

int sluice_queue_relay_receipts(sluice_queue* queue) {
  return guarded([&] { given(queue).queue->relay_receipts(); });
}

int sluice_event_receipt(const sluice_event* event, sluice_receipt** receipt) {
  return guarded([&] {
    given(receipt) = nullptr;
    const auto& own = static_cast<const Event&>(given(event)).receipt;
    if (own) *receipt = new sluice_receipt{own};
  });
}

void sluice_receipt_sign(sluice_receipt* receipt) {
  if (receipt != nullptr) receipt->receipt->sign();
}

void sluice_receipt_free(sluice_receipt* receipt) { delete receipt; }
