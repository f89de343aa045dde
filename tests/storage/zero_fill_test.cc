// engine/storage/zero_fill: the pieces of a fill, from numbers alone.
#include "engine/storage/zero_fill.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace sluice::storage::zero_fill_test {
namespace {

constexpr std::uint64_t kPiece = ZeroFill::kPieceBytesMax;
constexpr std::uint64_t kFillBytes = 4 * kPiece;
constexpr std::uint64_t kSegmentBytes = 64u << 20;

/// A fill of `size_bytes` that waits for its first piece.
ZeroFill waiting_fill(std::uint64_t size_bytes = kFillBytes) {
  ZeroFill fill(kSegmentBytes);
  fill.begin(size_bytes);
  EXPECT_EQ(fill.next_piece(false), 0u);
  EXPECT_TRUE(fill.waiting());
  return fill;
}

TEST(ZeroFill, APieceIsAnEighthOfASmallSegmentInWholeBlocks) {
  EXPECT_EQ(ZeroFill(8 * kPiece).piece_bytes(), kPiece);
  EXPECT_EQ(ZeroFill(8 * kPiece - 8).piece_bytes(), kPiece - segments::kBlockBytes);
  EXPECT_EQ(ZeroFill(16 * segments::kBlockBytes).piece_bytes(), 2 * segments::kBlockBytes);
  EXPECT_EQ(ZeroFill(4 * segments::kBlockBytes).piece_bytes(), segments::kBlockBytes);
}

TEST(ZeroFill, EachPieceWaitsForItsTurn) {
  ZeroFill fill = waiting_fill();
  EXPECT_EQ(fill.next_piece(true), kPiece);
  EXPECT_FALSE(fill.waiting());
  fill.on_written(kPiece);
  EXPECT_FALSE(fill.done());
  EXPECT_EQ(fill.next_piece(false), 0u);
}

TEST(ZeroFill, AFillIsDoneWithItsLastByte) {
  ZeroFill fill(kSegmentBytes);
  EXPECT_TRUE(fill.done());
  fill.begin(kPiece + 4096);
  EXPECT_FALSE(fill.done());
  EXPECT_EQ(fill.next_piece(true), kPiece);
  fill.on_written(kPiece);
  EXPECT_EQ(fill.filled_bytes(), kPiece);
  EXPECT_EQ(fill.next_piece(true), 4096u);
  fill.on_written(4095);  // a short write
  EXPECT_FALSE(fill.done());
  EXPECT_EQ(fill.next_piece(true), 1u);
  fill.on_written(1);
  EXPECT_TRUE(fill.done());
}

TEST(ZeroFill, AHurryNeedsNoTurnsUntilItIsCalledOff) {
  ZeroFill fill = waiting_fill();
  fill.hurry(true);
  EXPECT_EQ(fill.next_piece(false), kPiece);
  fill.on_written(kPiece);
  fill.begin(kFillBytes);
  EXPECT_EQ(fill.next_piece(false), kPiece) << "it lasts from one fill to the next";
  fill.on_written(kPiece);
  fill.hurry(false);
  EXPECT_EQ(fill.next_piece(false), 0u);
}

TEST(ZeroFill, SkippingTheRestEndsAFillWithThePieceInFlight) {
  ZeroFill fill = waiting_fill();
  EXPECT_EQ(fill.next_piece(true), kPiece);
  fill.skip_rest();
  EXPECT_FALSE(fill.done());
  fill.on_written(kPiece);
  EXPECT_TRUE(fill.done());
}

TEST(ZeroFill, SkippingTheRestEndsAFillThatWaitsWithOneMorePiece) {
  ZeroFill fill = waiting_fill();
  fill.skip_rest();
  EXPECT_TRUE(fill.waiting());
  EXPECT_EQ(fill.next_piece(false), kPiece);
  fill.on_written(4096);  // a short write ends it, too
  EXPECT_TRUE(fill.done());
  fill.begin(kFillBytes);
  EXPECT_EQ(fill.next_piece(false), 0u) << "the next fill is paced again";
}

TEST(ZeroFill, AFillThatFailedStartsOver) {
  ZeroFill fill = waiting_fill();
  fill.hurry(true);
  EXPECT_EQ(fill.next_piece(false), kPiece);
  fill.on_written(kPiece);
  fill.begin(kFillBytes);
  EXPECT_EQ(fill.filled_bytes(), 0u);
  EXPECT_FALSE(fill.done());
}

}  // namespace
}  // namespace sluice::storage::zero_fill_test
