#include "engine/net/send_queue.h"

#include <algorithm>
#include <utility>

#include "wire/check.h"
#include "wire/frame.h"

namespace sluice::net {
namespace {
constexpr std::size_t kSlicesPerSend = 1024;  // IOV_MAX
}

std::span<std::byte> SendQueue::stage(std::size_t size_bytes) {
  auto& generation = gathering_;
  const std::size_t offset = generation.staged.size();
  generation.staged.resize(offset + size_bytes);
  generation.bytes += size_bytes;
  if (!generation.slices.empty() && generation.slices.back().data == nullptr) {
    generation.slices.back().size_bytes += size_bytes;
  } else {
    Slice slice;
    slice.staged_offset = offset;
    slice.size_bytes = size_bytes;
    generation.slices.push_back(slice);
  }
  return std::span(generation.staged).subspan(offset, size_bytes);
}

void SendQueue::append_pinned(std::span<const std::byte> bytes, storage::Tail& tail, ChunkSeq seq) {
  // The batches of many groups lie side by side in their chunk.
  if (Slice* const last = gathering_.slices.empty() ? nullptr : &gathering_.slices.back();
      last != nullptr && last->tail == &tail && last->seq == seq &&
      last->data + last->size_bytes == bytes.data()) {
    last->size_bytes += bytes.size();
    gathering_.bytes += bytes.size();
    return;
  }
  tail.pin(seq);
  Slice slice;
  slice.data = bytes.data();
  slice.size_bytes = bytes.size();
  slice.tail = &tail;
  slice.seq = seq;
  gathering_.slices.push_back(slice);
  gathering_.bytes += bytes.size();
}

void SendQueue::append_counted(std::span<const std::byte> bytes, std::uint32_t& references) {
  ++references;
  Slice slice;
  slice.data = bytes.data();
  slice.size_bytes = bytes.size();
  slice.references = &references;
  gathering_.slices.push_back(slice);
  gathering_.bytes += bytes.size();
}

void SendQueue::begin() {
  SLUICE_CHECK(idle() && has_gathered());
  std::swap(gathering_, sending_);
  sent_slices_ = 0;
  sent_bytes_ = 0;
}

std::span<const iovec> SendQueue::pending() {
  iovecs_.clear();
  for (std::size_t i = sent_slices_; i < sending_.slices.size(); ++i) {
    if (iovecs_.size() == kSlicesPerSend) break;
    const Slice& slice = sending_.slices[i];
    const std::size_t skip = i == sent_slices_ ? sent_bytes_ : 0;
    // sendmsg takes a pointer to non-const but does not write through it.
    iovecs_.push_back({const_cast<std::byte*>(data_of(slice)) + skip, slice.size_bytes - skip});
  }
  return iovecs_;
}

bool SendQueue::advance(std::size_t size_bytes) {
  SLUICE_CHECK(size_bytes <= sending_.bytes);
  sending_.bytes -= size_bytes;
  std::size_t left = size_bytes + sent_bytes_;
  while (sent_slices_ < sending_.slices.size() &&
         left >= sending_.slices[sent_slices_].size_bytes) {
    left -= sending_.slices[sent_slices_].size_bytes;
    release(sending_.slices[sent_slices_]);
    ++sent_slices_;
  }
  sent_bytes_ = left;
  if (sent_slices_ < sending_.slices.size()) return false;
  clear(sending_, sent_slices_);
  sent_slices_ = 0;
  return true;
}

ChunkSeq SendQueue::oldest_pinned() const {
  ChunkSeq oldest;
  const auto look = [&](const Generation& generation, std::size_t from) {
    for (std::size_t i = from; i < generation.slices.size(); ++i) {
      const Slice& slice = generation.slices[i];
      if (slice.tail != nullptr && (oldest == ChunkSeq{} || slice.seq < oldest)) oldest = slice.seq;
    }
  };
  look(sending_, sent_slices_);
  look(gathering_, 0);
  return oldest;
}

bool SendQueue::refers_to_counted() const {
  const auto counted = [](const Slice& slice) { return slice.references != nullptr; };
  const auto unsent = std::span(sending_.slices).subspan(sent_slices_);
  return std::ranges::any_of(unsent, counted) || std::ranges::any_of(gathering_.slices, counted);
}

std::vector<std::byte> SendQueue::rest_of_frame() const {
  const auto& slices = sending_.slices;
  std::size_t sent = sent_bytes_;
  for (std::size_t i = 0; i < sent_slices_; ++i) sent += slices[i].size_bytes;
  // The generation begins with a frame, and the header of a frame is staged: it can be read though
  // it is sent. Batches that were sent are gone.
  std::size_t frame_end = 0, slice_begin = 0;
  for (const Slice& slice : slices) {
    while (frame_end < sent && frame_end < slice_begin + slice.size_bytes) {
      const std::size_t at = slice.staged_offset + (frame_end - slice_begin);
      const auto size = frame_size(std::span(sending_.staged).subspan(at), ~std::size_t{0});
      SLUICE_CHECK(slice.data == nullptr && size.has_value());
      frame_end += *size;
    }
    slice_begin += slice.size_bytes;
  }
  std::vector<std::byte> rest;
  rest.reserve(frame_end - sent);
  for (std::size_t i = sent_slices_; rest.size() < frame_end - sent; ++i) {
    const std::size_t skip = i == sent_slices_ ? sent_bytes_ : 0;
    const std::size_t count = std::min(slices[i].size_bytes - skip, frame_end - sent - rest.size());
    const std::byte* from = data_of(slices[i]) + skip;
    rest.insert(rest.end(), from, from + count);
  }
  return rest;
}

void SendQueue::drop_all() {
  clear(sending_, sent_slices_);
  clear(gathering_, 0);
  sent_slices_ = 0;
  sent_bytes_ = 0;
}

void SendQueue::release(const Slice& slice) {
  if (slice.tail != nullptr) slice.tail->unpin(slice.seq);
  if (slice.references != nullptr) --*slice.references;
}

void SendQueue::clear(Generation& generation, std::size_t from_slice) {
  for (std::size_t i = from_slice; i < generation.slices.size(); ++i) {
    release(generation.slices[i]);
  }
  generation.slices.clear();
  generation.staged.clear();
  generation.bytes = 0;
}

}  // namespace sluice::net
