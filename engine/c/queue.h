// From the futures of C++ to the events of sluice_poll().
#pragma once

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
#include "engine/session/threads.h"

namespace sluice::c {

/// An event, with the memory that it points to.
struct Event : sluice_event {
  explicit Event(std::uint64_t of_tag);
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

/// Says how the caller learns of a kOverloaded that is known before the request returns.
enum class Overload : std::uint8_t {
  kIsReturned,  // the request had no effect, and the caller may repeat it
  kIsEvent,     // the request was taken: its failure has stopped a writer, or is that of a flush
};

class Queue : public std::enable_shared_from_this<Queue> {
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

  /// From now on poll() signs no receipt.
  void relay_receipts();
  [[nodiscard]] int descriptor() const { return ready_.descriptor(); }
  [[nodiscard]] std::size_t poll(std::span<sluice_event*> out, std::uint32_t wait_ms);
  [[nodiscard]] bool is_in_child() const { return process_.is_in_child(); }

 private:
  void reserve();
  void unreserve();
  void push(std::unique_ptr<Event> event);
  [[nodiscard]] std::size_t take(std::span<sluice_event*> out);

  const session::ProcessMark process_;
  const std::size_t capacity_;
  std::mutex mutex_;
  std::size_t reserved_ = 0;
  bool relays_receipts_ = false;
  std::deque<std::unique_ptr<Event>> events_;
  session::ReadyFlag ready_;
};

}  // namespace sluice::c

struct sluice_receipt {
  std::shared_ptr<sluice::Receipt> receipt;
};

struct sluice_queue {
  std::shared_ptr<sluice::c::Queue> queue;
};
