// The deliveries of a shard: a pool, and those that are lent.
//
// A delivery never holds up appends. If storage::Tail needs its memory, the tail moves to a new
// ring. The pages of the old ring then go back to the system, except those of deliveries.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "engine/state/delivery.h"
#include "engine/storage/tail.h"

namespace sluice::state {

class Deliveries {
 public:
  explicit Deliveries(storage::Tail& tail) : tail_(tail) {}

  /// Returns an empty delivery. Give it a lease before the next call of this class.
  [[nodiscard]] std::shared_ptr<Delivery> take();
  /// Returns the read buffer of an earlier delivery, or an empty one.
  [[nodiscard]] io::AlignedBuffer take_buffer();
  void tick();

 private:
  void collect();
  void discard_unused_pages();

  storage::Tail& tail_;
  std::vector<std::shared_ptr<Delivery>> lent_, free_;
  std::vector<io::AlignedBuffer> buffers_;
  std::size_t collect_at_ = 0;  // size of lent_
  std::size_t stranded_ = 0;    // deliveries in rings that the tail has left, at the last discard
  bool discard_due_ = false;
};

}  // namespace sluice::state
