// Committed batches that a shard lends to another thread, without a copy.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "engine/io/buffer.h"
#include "segments/record.h"
#include "wire/batch.h"

namespace sluice::state {

/// It owns its memory, so it can outlive the shard. Nobody changes it while it has a lease.
struct Delivery {
  std::vector<BatchView> batches;  // they follow each other in the log
  std::uint64_t memory_bytes = 0;  // what it holds, for credits and pins

  // The batches lie in a ring of storage::Tail, in `chunk` and later ones; or else in `buffer`.
  std::shared_ptr<const io::AlignedBuffer> ring;
  ChunkSeq chunk;
  io::AlignedBuffer buffer;

  std::atomic<std::uint32_t> leases{0};

  [[nodiscard]] segments::TrimPoint end() const {
    return {batches.back().last_index(), batches.back().term(), batches.back().header_checksum()};
  }
};

/// The right to read a delivery. It may end on any thread.
class Lease {
 public:
  Lease() = default;
  explicit Lease(std::shared_ptr<Delivery> delivery) : delivery_(std::move(delivery)) {
    ++delivery_->leases;
  }
  Lease(Lease&&) noexcept = default;
  Lease& operator=(Lease other) noexcept {
    std::swap(delivery_, other.delivery_);
    return *this;
  }
  ~Lease() {
    if (delivery_) --delivery_->leases;
  }

  [[nodiscard]] Lease share() const { return Lease(delivery_); }
  explicit operator bool() const { return delivery_ != nullptr; }
  const Delivery& operator*() const { return *delivery_; }
  const Delivery* operator->() const { return delivery_.get(); }

 private:
  std::shared_ptr<Delivery> delivery_;
};

}  // namespace sluice::state
