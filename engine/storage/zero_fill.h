// The progress of filling the next segment with zeros. Does no IO: SegmentPreparer writes them.
//
// Zeros go to the disk beside the commits. A whole segment of them at once would delay every commit
// for as long as it takes. So they go in pieces, and each piece needs its turn (disk_scheduler.h).
//
//   state     event                                              next state
//   kDone     begin()                                            kWriting
//   kWriting  next_piece() without a turn                        kWaiting
//   kWaiting  next_piece() with a turn                           kWriting
//   kWriting  on_written(), nothing left or after skip_rest()    kDone
//
// All other events leave the state as it is. A fill is one step of the segment's plan
// (FileStep::kZeroFill). If it fails, the next begin() starts over.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "segments/chunk_builder.h"
#include "wire/check.h"

namespace sluice::storage {

class ZeroFill {
 public:
  /// A commit may wait behind one piece.
  static constexpr std::uint64_t kPieceBytesMax = 256u << 10;

  explicit ZeroFill(std::uint64_t segment_bytes) : piece_bytes_(piece_bytes_for(segment_bytes)) {}

  /// Size of all pieces but the last.
  [[nodiscard]] std::size_t piece_bytes() const { return piece_bytes_; }

  // --- pace --------------------------------------------------------------------------------------

  /// While true, no piece needs a turn.
  void hurry(bool wanted) { hurry_ = wanted; }
  /// The fill ends with the piece in flight, or with one more if it waits.
  void skip_rest() { rest_skipped_ = true; }
  [[nodiscard]] bool needs_turn() const { return !hurry_ && !rest_skipped_; }

  // --- one fill ----------------------------------------------------------------------------------

  void begin(std::uint64_t size_bytes) {
    state_ = State::kWriting;
    size_bytes_ = size_bytes;
    filled_bytes_ = 0;
    rest_skipped_ = false;
  }
  /// Size of the piece to write now, at filled_bytes(). 0: none yet.
  [[nodiscard]] std::size_t next_piece(bool has_turn) {
    SLUICE_CHECK(state_ != State::kDone);
    state_ = has_turn || !needs_turn() ? State::kWriting : State::kWaiting;
    return waiting() ? 0 : std::min<std::uint64_t>(size_bytes_ - filled_bytes_, piece_bytes_);
  }
  /// The piece was written, or the first `size_bytes` of it.
  void on_written(std::uint64_t size_bytes) {
    filled_bytes_ += size_bytes;
    if (filled_bytes_ >= size_bytes_ || rest_skipped_) state_ = State::kDone;
  }

  [[nodiscard]] std::uint64_t filled_bytes() const { return filled_bytes_; }
  [[nodiscard]] bool waiting() const { return state_ == State::kWaiting; }
  [[nodiscard]] bool done() const { return state_ == State::kDone; }

 private:
  enum class State : std::uint8_t { kDone, kWriting, kWaiting };

  /// The simulator's segments are small. They get several pieces too, so that it covers what
  /// happens between two pieces.
  static std::size_t piece_bytes_for(std::uint64_t segment_bytes) {
    const std::uint64_t wanted = std::min(kPieceBytesMax, segment_bytes / 8);
    return std::max<std::size_t>(wanted - wanted % segments::kBlockBytes, segments::kBlockBytes);
  }

  std::size_t piece_bytes_;
  bool hurry_ = false;
  State state_ = State::kDone;
  std::uint64_t size_bytes_ = 0, filled_bytes_ = 0;
  bool rest_skipped_ = false;
};

}  // namespace sluice::storage
