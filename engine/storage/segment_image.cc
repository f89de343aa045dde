#include "engine/storage/segment_image.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "engine/io/blocking.h"
#include "engine/storage/segment_preparer.h"
#include "engine/storage/stream_reader.h"
#include "segments/chunk_builder.h"
#include "segments/segment_header.h"

namespace sluice::storage {
namespace {

/// Of one read, and one at a time, so that the writes of others on the same disk pass between two
/// of them; large enough for a disk at the end of a network.
constexpr std::size_t kImagePieceBytes = 1u << 20;
constexpr int kBlockReadsMax = 3;
/// With more, the disk has failed and not a block of it.
constexpr int kUnreadableBlocksMax = 256;

}  // namespace

int SegmentImage::read(const std::string& path, std::uint64_t file_bytes, const Wanted& wanted) {
  filled_ = 0;
  unreadable_end_ = 0;
  const auto handle = io::run_blocking(io_, [&](io::Completion& c) {
    io_.open(c, path.c_str(), {.read_only = true, .direct = direct_});
  });
  if (handle < 0) return -handle;
  const auto file = static_cast<io::Handle>(handle);
  int error = fill(file, std::min<std::uint64_t>(file_bytes, segments::kBlockBytes));
  if (error == 0) error = fill(file, wanted(bytes()));
  io_.close(file);
  bytes_read_ += filled_;
  return error;
}

std::string SegmentImage::read_segment(const std::string& path) {
  filled_ = 0;
  int error = 0;
  if (const auto size = io_.file_size(path.c_str(), error)) {
    error = read(path, *size, [&](std::span<const std::byte> first_block) {
      const std::uint64_t stated = segments::stated_segment_bytes(first_block);
      return std::min(*size, stated != 0 ? stated : std::uint64_t{2} << 30);
    });
  }
  if (error == 0 || error == ENOENT) return {};
  if (error == ECANCELED) return kStoppedInStart;
  return "reading " + path + " failed: " + std::strerror(error);
}

/// Goes on at filled_, a multiple of a block or the file's end.
int SegmentImage::fill(io::Handle file, std::uint64_t wanted) {
  const std::size_t rounded = segments::round_up_to_block(wanted);
  if (buffer_.size_bytes() < rounded) {
    io::AlignedBuffer larger(rounded);
    std::ranges::copy(bytes(), larger.span().begin());
    buffer_ = std::move(larger);
  }
  std::size_t single_to = 0;  // a piece that failed is read block by block
  int failures = 0, unreadable = 0;
  while (filled_ < wanted) {
    if (stopped_ && stopped_()) return ECANCELED;
    const bool single = filled_ < single_to;
    const auto piece = buffer_.span().subspan(
        filled_, std::min<std::size_t>(single ? segments::kBlockBytes : kImagePieceBytes,
                                       rounded - filled_));
    const auto got =
        io::run_blocking(io_, [&](io::Completion& c) { io_.read(c, file, piece, filled_); });
    if (got == 0) break;
    if (got > 0) {
      filled_ += static_cast<std::size_t>(got);
      failures = 0;
    } else if (!is_unreadable(-got) || unreadable == kUnreadableBlocksMax) {
      return -got;
    } else if (!single) {
      single_to = filled_ + piece.size();
    } else if (++failures == kBlockReadsMax) {
      std::ranges::fill(piece, std::byte{0});
      unreadable_end_ = filled_ += piece.size();
      ++unreadable;
      failures = 0;
    }
  }
  filled_ = std::min<std::size_t>(filled_, wanted);
  return 0;
}

}  // namespace sluice::storage
