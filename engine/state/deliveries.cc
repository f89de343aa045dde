#include "engine/state/deliveries.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <utility>

namespace sluice::state {
namespace {

constexpr std::size_t kFreeMax = 1024, kBuffersMax = 16;

/// Gives the whole pages between two offsets back to the system.
void discard(const io::AlignedBuffer& ring, std::size_t begin, std::size_t end) {
  const auto page = static_cast<std::size_t>(::getpagesize());
  begin = (begin + page - 1) / page * page;
  end = end / page * page;
  if (begin < end) (void)::madvise(ring.data() + begin, end - begin, MADV_DONTNEED);
}

}  // namespace

std::shared_ptr<Delivery> Deliveries::take() {
  if (lent_.size() >= collect_at_) collect();
  if (free_.empty()) free_.push_back(std::make_shared<Delivery>());
  lent_.push_back(std::move(free_.back()));
  free_.pop_back();
  return lent_.back();
}

io::AlignedBuffer Deliveries::take_buffer() {
  if (buffers_.empty()) collect();
  if (buffers_.empty()) return {};
  io::AlignedBuffer buffer = std::move(buffers_.back());
  buffers_.pop_back();
  return buffer;
}

void Deliveries::collect() {
  std::erase_if(lent_, [this](const std::shared_ptr<Delivery>& delivery) {
    if (delivery->leases != 0) return false;
    if (const auto ring = std::exchange(delivery->ring, nullptr)) {
      tail_.give_back(delivery->chunk);
      discard_due_ |= !tail_.uses(*ring);
    }
    io::AlignedBuffer buffer = std::move(delivery->buffer);
    if (buffer.size_bytes() > 0 && buffers_.size() < kBuffersMax) {
      buffers_.push_back(std::move(buffer));
    }
    delivery->batches.clear();
    delivery->memory_bytes = 0;
    if (free_.size() < kFreeMax) free_.push_back(delivery);
    return true;
  });
  collect_at_ = 2 * lent_.size();  // so many pins cost a constant time for each delivery
}

void Deliveries::tick() {
  collect();
  tail_.forget_left_ring();
  const auto stranded = static_cast<std::size_t>(std::ranges::count_if(
      lent_, [this](const auto& lent) { return lent->ring && !tail_.uses(*lent->ring); }));
  discard_due_ |= std::exchange(stranded_, stranded) != stranded;
  if (std::exchange(discard_due_, false)) discard_unused_pages();
}

void Deliveries::discard_unused_pages() {
  std::map<const io::AlignedBuffer*, std::map<std::size_t, std::size_t>> used;  // offset, size
  for (const auto& lent : lent_) {
    if (!lent->ring || tail_.uses(*lent->ring)) continue;
    for (const BatchView batch : lent->batches) {
      const auto offset = static_cast<std::size_t>(batch.bytes().data() - lent->ring->data());
      used[lent->ring.get()][offset] = batch.bytes().size();
    }
  }
  for (const auto& [ring, batches] : used) {
    std::size_t begin = 0;
    for (const auto& [offset, size] : batches) {
      discard(*ring, begin, offset);
      begin = offset + size;
    }
    discard(*ring, begin, ring->size_bytes());
  }
}

}  // namespace sluice::state
