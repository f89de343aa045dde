// What a node needs to serve clients of version 1 (README.md, "Clients of version 1").
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "wire/batch.h"
#include "wire/frame.h"

namespace sluice {

/// A sealed batch in the form of version 1: head(), and then rest(). It has the same indexes and is
/// never larger than the original. Entries of clients are neither copied nor hashed.
class BatchOfVersion1 {
 public:
  /// Precondition: `batch` is sealed and not atomic. An atomic batch has no such form.
  explicit BatchOfVersion1(BatchView batch);

  /// The bytes that are new. Empty if version 1 knows the batch as it is.
  [[nodiscard]] std::span<const std::byte> head() const {
    return std::span(head_).first(head_bytes_);
  }
  /// The bytes that stay, in the memory of the original. Empty if the batch became a no-op.
  [[nodiscard]] std::span<const std::byte> rest() const { return rest_; }

  /// Size of head() and rest() together.
  [[nodiscard]] static std::size_t size_for(BatchView batch);

 private:
  static constexpr std::size_t kNoopBytes = kBatchHeaderBytes + 8;

  alignas(8) std::array<std::byte, kNoopBytes> head_{};
  std::size_t head_bytes_ = 0;
  std::span<const std::byte> rest_;
};

/// True if the frame of a client has something that version 1 does not have. The frame may be
/// malformed: the handler of its kind finds that out.
[[nodiscard]] bool needs_version_2(const FrameView& frame);

}  // namespace sluice
