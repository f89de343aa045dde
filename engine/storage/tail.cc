#include "engine/storage/tail.h"

#include <algorithm>
#include <utility>

#include "segments/chunk_builder.h"
#include "wire/check.h"

namespace sluice::storage {

Tail::Tail(std::size_t bytes, std::size_t chunk_bytes_max, io::PageIo* pages)
    : chunk_bytes_max_(chunk_bytes_max), page_io_(pages) {
  SLUICE_CHECK(bytes >= 4 * chunk_bytes_max);
  // Enough if each chunk has only one block. For a large tail that is unlikely, so the bound is
  // lower there, and the slots grow if needed.
  slots_.reserve(std::min<std::size_t>(bytes / segments::kBlockBytes, 1u << 16));
  begin_ring(bytes);
}

void Tail::begin_ring(std::size_t bytes) {
  // A direct write needs a descriptor for each piece of physical memory. Measured: 256 KiB take
  // 471 us in one piece, and 710 us in 64.
  ring_ = std::make_shared<io::AlignedBuffer>(bytes, /*huge_pages=*/true);
  memory_ = ring_->span();
  if (page_io_ != nullptr) pages_ = page_io_->prepare_pages(memory_, 2 * chunk_bytes_max_);
  end_ = lead_bytes_ = asked_bytes_ = pages_ ? pages_->ready_bytes() : memory_.size();
  head_ = used_ = passed_bytes_ = 0;
}

const Tail::Slot* Tail::slot(ChunkSeq seq) const {
  if (slots_.empty() || seq < first_seq_ || seq - first_seq_ >= slots_.size()) return nullptr;
  return &slots_[seq - first_seq_];
}

Tail::Slot* Tail::slot(ChunkSeq seq) {
  return const_cast<Slot*>(static_cast<const Tail*>(this)->slot(seq));
}

void Tail::drop_oldest() {
  if (oldest_is_lent()) [[unlikely]]
    leave_ring();
  used_ -= slots_.front().reserved;
  slots_.pop_front();
  first_seq_ = first_seq_.next();
}

/// A chunk is contiguous. If the end of the ring is too short for it, it is skipped.
std::size_t Tail::bytes_to_open() const {
  const std::size_t to_end = end_ - head_;
  return (to_end < chunk_bytes_max_ ? to_end : 0) + chunk_bytes_max_;
}

bool Tail::oldest_is_held() const {
  return slots_.empty() || slots_.front().pins > 0 || !slots_.front().written;
}

/// A loan in the ring that was left is in nobody's way.
bool Tail::oldest_is_lent() const { return slots_.front().loans > 0 && first_seq_ >= ring_from_; }

bool Tail::make_room() {
  if (end_ < memory_.size() && end_ - head_ < chunk_bytes_max_) grow_into_ready();
  while (end_ - used_ < bytes_to_open()) {
    const bool is_held = oldest_is_held();
    if ((is_held || oldest_is_lent()) && grow_at_once()) continue;
    if (is_held) return false;
    drop_oldest();
  }
  return true;
}

/// The head is near the end, which can move once no chunk lies between the two.
void Tail::grow_into_ready() {
  const std::size_t ready_bytes = pages_->ready_bytes();
  if (ready_bytes <= end_) return;
  while (used_ > head_ && !oldest_is_held() && !oldest_is_lent()) drop_oldest();
  if (used_ <= head_) end_ = ready_bytes;
}

/// Makes room for one chunk behind all others. False: the ring has its full size.
bool Tail::grow_at_once() {
  const bool wraps = used_ > head_;
  const std::size_t begin = wraps ? end_ : head_;
  if (begin + chunk_bytes_max_ > memory_.size()) return false;
  if (wraps) {
    // Old chunks lie behind new ones now, so their memory becomes free only with the newest.
    for (std::size_t i = 0; i < slots_.size(); ++i) slots_[i].reserved = 0;
    slots_.back().reserved = used_ = head_ = end_;
  }
  end_ = std::max(begin + chunk_bytes_max_, pages_->ready_bytes());
  return true;
}

std::span<std::byte> Tail::open(ChunkSeq seq) {
  SLUICE_CHECK(!open_);
  crowded_ = !make_room();
  if (crowded_) return {};
  const std::size_t wanted = bytes_to_open();
  if (slots_.empty()) first_seq_ = seq;
  SLUICE_CHECK(first_seq_ + slots_.size() == seq);
  Slot opened;
  opened.begin = memory_.data() + (end_ - head_ < chunk_bytes_max_ ? 0 : head_);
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
  open_ = false;
  passed_bytes_ += size_bytes;
  if (asked_bytes_ < memory_.size() && passed_bytes_ + lead_bytes_ / 2 > asked_bytes_) {
    asked_bytes_ = passed_bytes_ + lead_bytes_;
    pages_->want(asked_bytes_);
  }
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

/// Precondition: all chunks lie in the current ring. They are dropped when the new one first wraps.
void Tail::leave_ring() {
  left_ring_ = ring_;
  ring_from_ = first_seq_ + slots_.size();
  for (std::size_t i = 0; i < slots_.size(); ++i) slots_[i].reserved = 0;
  begin_ring(memory_.size());
}

void Tail::forget_left_ring() {
  if (first_seq_ >= ring_from_) left_ring_.reset();
}

bool Tail::oldest_is_pinned() const { return !slots_.empty() && slots_.front().pins > 0; }

}  // namespace sluice::storage
