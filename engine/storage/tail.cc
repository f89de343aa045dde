#include "engine/storage/tail.h"

#include <algorithm>
#include <utility>

#include "segments/chunk_builder.h"
#include "wire/check.h"

namespace sluice::storage {
namespace {

/// A direct write needs a descriptor for each piece of physical memory. Measured: 256 KiB take
/// 471 us in one piece, and 710 us in 64.
std::shared_ptr<io::AlignedBuffer> make_ring(std::size_t bytes) {
  return std::make_shared<io::AlignedBuffer>(bytes, /*huge_pages=*/true);
}

}  // namespace

Tail::Tail(std::size_t bytes, std::size_t chunk_bytes_max)
    : ring_(make_ring(bytes)), memory_(ring_->span()), chunk_bytes_max_(chunk_bytes_max) {
  SLUICE_CHECK(bytes >= 4 * chunk_bytes_max);
  // Enough if each chunk has only one block. For a large tail that is unlikely, so the bound is
  // lower there, and the slots grow if needed.
  slots_.reserve(std::min<std::size_t>(bytes / segments::kBlockBytes, 1u << 16));
}

const Tail::Slot* Tail::slot(ChunkSeq seq) const {
  if (slots_.empty() || seq < first_seq_ || seq - first_seq_ >= slots_.size()) return nullptr;
  return &slots_[seq - first_seq_];
}

Tail::Slot* Tail::slot(ChunkSeq seq) {
  return const_cast<Slot*>(static_cast<const Tail*>(this)->slot(seq));
}

void Tail::drop_oldest() {
  if (slots_.front().loans > 0) [[unlikely]]
    leave_ring();
  used_ -= slots_.front().reserved;
  slots_.pop_front();
  first_seq_ = first_seq_.next();
}

std::span<std::byte> Tail::open(ChunkSeq seq) {
  SLUICE_CHECK(!open_);
  const std::size_t size = memory_.size_bytes();
  // A chunk is contiguous. If the end of the ring is too short for it, it is skipped.
  const std::size_t to_end = size - head_;
  const std::size_t skipped = to_end < chunk_bytes_max_ ? to_end : 0;
  const std::size_t wanted = skipped + chunk_bytes_max_;
  while (size - used_ < wanted) {
    crowded_ = slots_.empty() || slots_.front().pins > 0 || !slots_.front().written;
    if (crowded_) return {};
    drop_oldest();
  }
  crowded_ = false;
  if (slots_.empty()) first_seq_ = seq;
  SLUICE_CHECK(first_seq_ + slots_.size() == seq);
  Slot opened;
  opened.begin = memory_.data() + (skipped > 0 ? 0 : head_);
  opened.reserved = wanted;
  slots_.push_back(opened);
  used_ += wanted;
  open_ = true;
  return {opened.begin, chunk_bytes_max_};
}

void Tail::abandon() {
  SLUICE_CHECK(open_);
  used_ -= slots_.back().reserved;
  slots_.pop_back();
  open_ = false;
}

void Tail::placed(const segments::Location& location, std::span<const std::byte> bytes) {
  SLUICE_CHECK(open_);
  Slot& opened = slots_.back();
  const auto within = static_cast<std::uint64_t>(bytes.data() - opened.begin);
  opened.segment_offset = location.offset - within;
  opened.size_bytes = static_cast<std::uint32_t>(chunk_bytes_max_);
}

void Tail::close(std::size_t size_bytes) {
  SLUICE_CHECK(open_ && size_bytes <= chunk_bytes_max_);
  Slot& closed = slots_.back();
  const std::size_t unused = chunk_bytes_max_ - size_bytes;
  closed.reserved -= unused;
  used_ -= unused;
  closed.size_bytes = static_cast<std::uint32_t>(size_bytes);
  head_ = static_cast<std::size_t>(closed.begin - memory_.data()) + size_bytes;
  if (head_ == memory_.size_bytes()) head_ = 0;
  open_ = false;
}

void Tail::on_written(ChunkSeq seq) {
  Slot* written = slot(seq);
  SLUICE_CHECK(written != nullptr);
  written->written = true;
}

std::span<const std::byte> Tail::find(const segments::Location& location) const {
  const Slot* found = slot(location.seq);
  if (found == nullptr || found->size_bytes == 0) return {};
  const std::uint64_t offset = location.offset - found->segment_offset;
  SLUICE_CHECK(offset + location.size_bytes <= found->size_bytes);
  return {found->begin + offset, location.size_bytes};
}

void Tail::pin(ChunkSeq seq) {
  Slot* pinned = slot(seq);
  SLUICE_CHECK(pinned != nullptr);
  ++pinned->pins;
}

void Tail::unpin(ChunkSeq seq) {
  Slot* pinned = slot(seq);
  SLUICE_CHECK(pinned != nullptr && pinned->pins > 0);
  --pinned->pins;
}

std::shared_ptr<const io::AlignedBuffer> Tail::lend(ChunkSeq seq) {
  Slot* lent = slot(seq);
  SLUICE_CHECK(lent != nullptr);
  ++lent->loans;
  return seq >= ring_from_ ? ring_ : left_ring_;
}

void Tail::give_back(ChunkSeq seq) {
  if (Slot* lent = slot(seq)) --lent->loans;
}

/// The oldest chunk is about to be dropped. If it lies in the current ring, all others do.
void Tail::leave_ring() {
  if (first_seq_ < ring_from_) return;
  left_ring_ = std::exchange(ring_, make_ring(memory_.size()));
  memory_ = ring_->span();
  ring_from_ = first_seq_ + slots_.size();
}

void Tail::forget_left_ring() {
  if (first_seq_ >= ring_from_) left_ring_.reset();
}

bool Tail::oldest_is_pinned() const { return !slots_.empty() && slots_.front().pins > 0; }

}  // namespace sluice::storage
