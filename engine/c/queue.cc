#include "engine/c/queue.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <limits>
#include <memory>
#include <type_traits>

namespace sluice::c {

/// The last sluice_event_free() of its events frees it.
struct EventBlock {
  static constexpr std::size_t kEventsMax = 64;  // one that a program keeps holds them all
  std::vector<PlainEvent> events;
  std::atomic<std::size_t> held = 0;
};

namespace {

/// Whole blocks for the next events. The allocator would give the memory of each large batch back
/// to the kernel, and touch it anew. No lock, because a forked child can free events.
std::array<std::atomic<EventBlock*>, 64> spare_blocks{};

EventBlock* take_block(std::size_t events) {
  if (events >= EventBlock::kEventsMax) {
    for (auto& spare : spare_blocks) {
      if (spare.load(std::memory_order_relaxed) == nullptr) continue;
      if (EventBlock* const block = spare.exchange(nullptr)) return block;
    }
  }
  auto block = std::make_unique<EventBlock>();
  block->events.reserve(std::min(events, EventBlock::kEventsMax));
  return block.release();
}

void free_block(EventBlock* block) {
  if (block->events.capacity() == EventBlock::kEventsMax) {
    block->events.clear();
    for (auto& spare : spare_blocks) {
      EventBlock* none = nullptr;
      if (spare.load(std::memory_order_relaxed) == nullptr &&
          spare.compare_exchange_strong(none, block))
        return;
    }
  }
  delete block;
}

}  // namespace

PlainEvent::PlainEvent(std::uint64_t of_tag) : sluice_event() {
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
  std::size_t before = reserved_;
  do {
    if (before == capacity_) {
      throw Failure(Errc::kOverloaded,
                    "the queue has " + std::to_string(capacity_) + " open requests: take events");
    }
  } while (!reserved_.compare_exchange_weak(before, before + 1));
}

void Queue::push(std::unique_ptr<Event> event) {
  const std::lock_guard lock(mutex_);
  items_.push_back({.tag = event->tag, .index = event->index, .event = std::move(event)});
  ready_.set(true);
}

void Queue::take(std::span<const Result> results) {
  const std::lock_guard lock(mutex_);
  for (const Result& each : results) {
    Item& item = items_.emplace_back();
    item.tag = each.tag;
    if (each.failed) {
      item.event = std::make_unique<Event>(each.tag);
      item.event->fail(each.failed->error);
      item.event->receipt = each.failed->receipt;
    } else {
      item.index = each.first.value();
      item.checkpoint = checkpoint_of(each.last);
    }
  }
  ready_.set(true);
}

void Queue::relay_receipts() {
  if (is_in_child()) return;
  const std::lock_guard lock(mutex_);
  relays_receipts_ = true;
}

template <class Out>
std::size_t Queue::poll(std::span<Out> out, std::uint32_t wait_ms) {
  if (is_in_child()) return 0;
  if (const std::size_t count = hand_out(out); count > 0 || wait_ms == 0) return count;
  constexpr std::uint32_t kWaitMsMax = std::numeric_limits<int>::max();
  ready_.wait(wait_ms > kWaitMsMax ? -1 : static_cast<int>(wait_ms));
  return hand_out(out);
}

template <class Out>
std::size_t Queue::hand_out(std::span<Out> out) {
  constexpr bool kResults = std::is_same_v<Out, sluice_result>;
  const std::lock_guard lock(mutex_);
  const std::size_t count = std::min(out.size(), items_.size());
  EventBlock* block = nullptr;
  for (std::size_t at = 0; at < count; ++at, items_.pop_front()) {
    Item& item = items_.front();
    sluice_event* event = nullptr;
    if (item.event) {
      if (item.event->receipt && !relays_receipts_) item.event->receipt->sign();
      if (!kResults || !item.event->has_only_index) event = item.event.release();
    } else if (!kResults || item.checkpoint.index != 0) {
      if (block == nullptr || block->events.size() == block->events.capacity())
        block = take_block(count - at);
      PlainEvent& plain = block->events.emplace_back(item.tag);
      plain.index = item.index;
      plain.checkpoint = item.checkpoint;
      plain.block = block;
      block->held.store(block->events.size(), std::memory_order_relaxed);
      event = &plain;
    }
    if constexpr (kResults) {
      out[at] = {item.tag, item.index, event};
    } else {
      out[at] = event;
    }
  }
  reserved_ -= count;
  ready_.set(!items_.empty());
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
  return queue->queue->poll(std::span(events, count_max), wait_ms);
}

size_t sluice_poll_results(sluice_queue* queue, sluice_result* results, size_t count_max,
                           uint32_t wait_ms) {
  if (queue == nullptr || results == nullptr) return 0;
  return queue->queue->poll(std::span(results, count_max), wait_ms);
}

void sluice_event_free(sluice_event* event) {
  if (event == nullptr) return;
  EventBlock* const block = static_cast<PlainEvent*>(event)->block;
  if (block == nullptr) {
    delete static_cast<Event*>(event);
  } else if (--block->held == 0) {
    free_block(block);
  }
}

void sluice_queue_free(sluice_queue* queue) { delete queue; }

int sluice_queue_relay_receipts(sluice_queue* queue) {
  return guarded([&] { given(queue).queue->relay_receipts(); });
}

int sluice_event_receipt(const sluice_event* event, sluice_receipt** receipt) {
  return guarded([&] {
    given(receipt) = nullptr;
    if (static_cast<const PlainEvent&>(given(event)).block != nullptr) return;
    const auto& own = static_cast<const Event*>(event)->receipt;
    if (own) *receipt = new sluice_receipt{own};
  });
}

void sluice_receipt_sign(sluice_receipt* receipt) {
  if (receipt != nullptr) receipt->receipt->sign();
}

void sluice_receipt_free(sluice_receipt* receipt) { delete receipt; }
