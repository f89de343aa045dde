// From the futures of C++ to the events of sluice_poll().
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/c/boundary.h"
#include "engine/client/error.h"
#include "engine/client/future.h"
#include "engine/session/binding.h"
#include "engine/session/threads.h"

namespace sluice::c {

struct EventBlock;

/// Each event that a program gets. The successes of appends are only this, and share a block.
struct PlainEvent : sluice_event {
  explicit PlainEvent(std::uint64_t of_tag);
  EventBlock* block = nullptr;  // nullptr: it is an Event
};

/// An event, with the memory that it points to.
struct Event : PlainEvent {
  explicit Event(std::uint64_t of_tag) : PlainEvent(of_tag) {}
  void fail(const client::Error& error);
  void set_indexes(std::span<const Index> all);

  std::string text;
  std::vector<sluice_entry> entry_list;
  std::vector<sluice_offset> offset_list;
  std::vector<std::uint64_t> index_list;
  std::vector<sluice_group> group_list;
  std::vector<sluice_member> member_list;
  std::shared_ptr<const void> memory;
  std::shared_ptr<Receipt> receipt;  // of a failed append
  bool has_only_index = false;       // see sluice_result
};

[[nodiscard]] inline sluice_checkpoint checkpoint_of(const client::Checkpoint& checkpoint) {
  return {checkpoint.index.value(), checkpoint.term.value(), checkpoint.sequence.value()};
}

/// Says how the caller learns of a kOverloaded that is known before the request returns.
enum class Overload : std::uint8_t {
  kIsReturned,  // the request had no effect, and the caller may repeat it
  kIsEvent,     // the request was taken: its failure has stopped a writer, or is that of a flush
};

/// It is the executor of its sessions.
class Queue final : public session::Binding, public std::enable_shared_from_this<Queue> {
 public:
  explicit Queue(std::size_t capacity) : capacity_(capacity) {}

  /// Reserves a place, and calls `begin()` for a future. `fill(event, value)` runs on the thread
  /// that sets it.
  template <class Begin, class Fill>
  void submit(std::uint64_t tag, Begin begin, Fill fill,
              Overload overload = Overload::kIsReturned) {
    reserve();
    try {
      auto event = std::make_unique<Event>(tag);
      auto future = begin();
      future.relay_receipt(event->receipt);
      if (!future.ready()) {
        return future.then(
            [self = shared_from_this(), kept = std::move(event), fill](auto value) mutable {
              fill(*kept, std::move(value));
              self->push(std::move(kept));
            });
      }
      fill(*event, future.get());
      // The caller must know at once, or its next request would overtake this one.
      if (overload == Overload::kIsReturned && event->code == SLUICE_OVERLOADED &&
          !event->unknown && event->index_count == 0) {
        if (event->receipt) event->receipt->sign();
        throw Failure(Errc::kOverloaded, event->text);
      }
      push(std::move(event));
    } catch (...) {
      unreserve();
      throw;
    }
  }

  /// Reserves a place, and calls `begin()` for a Binding::append(). Returns the result of that.
  template <class Begin>
  [[nodiscard]] bool try_append(Begin begin) {
    reserve();
    try {
      if (begin()) return true;
    } catch (...) {
      unreserve();
      throw;
    }
    unreserve();
    return false;
  }
  void take(std::span<const Result> results) override;

  /// From now on poll() signs no receipt.
  void relay_receipts();
  [[nodiscard]] int descriptor() const { return ready_.descriptor(); }
  /// `Out` is sluice_event* or sluice_result.
  template <class Out>
  [[nodiscard]] std::size_t poll(std::span<Out> out, std::uint32_t wait_ms);
  [[nodiscard]] bool is_in_child() const { return process_.is_in_child(); }

 private:
  /// Without `event` it is the success of an append.
  struct Item {
    std::uint64_t tag = 0;
    std::uint64_t index = 0;
    sluice_checkpoint checkpoint{};  // of a writer's append; otherwise zeros
    std::unique_ptr<Event> event{};
  };

  void reserve();
  void unreserve() { --reserved_; }
  void push(std::unique_ptr<Event> event);
  template <class Out>
  [[nodiscard]] std::size_t hand_out(std::span<Out> out);

  const session::ProcessMark process_;
  const std::size_t capacity_;
  std::atomic<std::size_t> reserved_ = 0;
  std::mutex mutex_;  // of the members below
  bool relays_receipts_ = false;
  std::deque<Item> items_;
  session::ReadyFlag ready_;
};

}  // namespace sluice::c

struct sluice_receipt {
  std::shared_ptr<sluice::Receipt> receipt;
};

struct sluice_queue {
  std::shared_ptr<sluice::c::Queue> queue;
};
