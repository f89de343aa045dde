// A segment file in memory, one at a time. Blocks; for start-up and tools.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "engine/io/buffer.h"
#include "engine/io/io.h"

namespace sluice::storage {

class SegmentImage {
 public:
  /// `stopped` is asked often, and may be empty.
  SegmentImage(io::Io& io, bool direct, std::function<bool()> stopped = {})
      : io_(io), direct_(direct), stopped_(std::move(stopped)) {}

  /// How many bytes of a file are wanted, by its first block. So a file that is something else
  /// costs nothing.
  using Wanted = std::function<std::uint64_t(std::span<const std::byte> first_block)>;
  /// Blocks that the disk cannot read become zeros. Returns 0 or errno; ECANCELED if stopped.
  [[nodiscard]] int read(const std::string& path, std::uint64_t file_bytes, const Wanted& wanted);
  /// Reads all of a segment, whatever its state. A missing file is empty. Returns what is wrong, in
  /// one line for people, or nothing.
  [[nodiscard]] std::string read_segment(const std::string& path);

  [[nodiscard]] std::span<const std::byte> bytes() const { return buffer_.span().first(filled_); }
  /// The end of the last block that became zeros. 0: there is none.
  [[nodiscard]] std::uint64_t unreadable_end() const { return unreadable_end_; }
  /// Of all files so far.
  [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  [[nodiscard]] int fill(io::Handle file, std::uint64_t wanted);

  io::Io& io_;
  bool direct_;
  std::function<bool()> stopped_;
  io::AlignedBuffer buffer_;
  std::size_t filled_ = 0;
  std::uint64_t unreadable_end_ = 0;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace sluice::storage
