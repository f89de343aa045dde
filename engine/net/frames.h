// Putting frames into a send queue.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

#include "engine/net/send_queue.h"
#include "wire/frame.h"

namespace sluice::net {

/// Stages header and envelope of a frame; `batches_bytes` bytes of batches must follow it at once.
inline void stage_frame(SendQueue& out, FrameKind kind, flatbuffers::FlatBufferBuilder& envelope,
                        std::size_t batches_bytes) {
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  write_frame_prefix(out.stage(frame_prefix_bytes(bytes.size())), kind, bytes, batches_bytes);
}

/// A frame without batches, on its own.
inline std::vector<std::byte> make_frame(FrameKind kind, flatbuffers::FlatBufferBuilder& envelope) {
  const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  std::vector<std::byte> frame(frame_prefix_bytes(bytes.size()));
  write_frame_prefix(frame, kind, bytes, 0);
  return frame;
}

/// Calls send(items, count) for parts of `all` that fit into an envelope. None is empty.
template <class Item, class Send>
void for_each_page(const std::vector<Item>& all, const Send& send) {
  constexpr std::size_t kItemsMax = kEnvelopeBytesMax / 4 / sizeof(Item);
  for (std::size_t at = 0; at < all.size(); at += kItemsMax)
    send(all.data() + at, std::min(kItemsMax, all.size() - at));
}

/// Largest frame that nodes and clients send to one another. The batches of one frame are
/// batch_bytes_max together at the most, or a single one.
constexpr std::size_t frame_bytes_max(std::uint32_t batch_bytes_max) {
  return std::size_t{batch_bytes_max} + kEnvelopeBytesMax + kFrameHeaderBytes;
}

}  // namespace sluice::net
