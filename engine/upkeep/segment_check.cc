#include "engine/upkeep/segment_check.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "segments/chunk_check.h"
#include "segments/names.h"
#include "segments/segment_header.h"
#include "wire/check.h"

namespace sluice::upkeep {
namespace {

/// The thread verifies a piece without a pause, and commits wait meanwhile.
constexpr std::size_t kCheckPieceBytes = 256u << 10;
/// No configuration writes a larger chunk.
constexpr std::uint64_t kAnyChunkBytesMax = 32u << 20;
constexpr std::uint32_t kCheckErrorsMax = 4;
constexpr std::uint64_t kErrorPauseNs = 100 * kMillisecondNs;

}  // namespace

SegmentCheck::SegmentCheck(Context& context, const segments::SegmentInfo& segment, ChunkSeq last,
                           std::function<void()> on_step)
    : context_(context),
      segment_(segment),
      last_(last),
      on_step_(std::move(on_step)),
      path_(context.commit.files().path(segments::segment_name(segment.epoch))),
      next_seq_(segment.first_seq),
      previous_checksum_(segment.previous_checksum),
      builder_(segment.epoch, segment.base, segment.file_bytes) {}

SegmentCheck::~SegmentCheck() {
  if (file_ != io::Handle::kNone) context_.io.close(file_);
}

std::size_t SegmentCheck::step() {
  SLUICE_CHECK(state_ == State::kReading);
  SLUICE_CHECK(!busy());
  if (file_ == io::Handle::kNone) {
    context_.io.open(opened_, path_.c_str(),
                     {.read_only = true, .direct = context_.commit.files().direct()});
    return 0;
  }
  const std::size_t piece = std::min<std::uint64_t>(
      kCheckPieceBytes, segments::round_up_to_block(segment_.file_bytes + 1));
  // The buffer keeps the beginning of the next chunk.
  const auto rest = buffer_.span().subspan(offset_ - begin_, begin_ + filled_ - offset_);
  if (buffer_.size_bytes() < rest.size() + piece) {
    io::AlignedBuffer larger(2 * rest.size() + piece);
    std::ranges::copy(rest, larger.data());
    buffer_ = std::move(larger);
  } else if (offset_ > begin_) {
    std::memmove(buffer_.data(), rest.data(), rest.size());
  }
  begin_ = offset_;
  filled_ = rest.size();
  queued_bytes_ = piece;
  context_.commit.scheduler().on_begin(DiskWork::kScrub, piece);
  context_.io.read(read_, file_, buffer_.span().subspan(filled_, piece), begin_ + filled_);
  return piece;
}

void SegmentCheck::on_opened(std::int32_t result) {
  if (result >= 0) {
    file_ = static_cast<io::Handle>(result);
    errors_ = 0;
  } else {
    on_error(-result);
  }
  on_step_();
}

/// Only an error that lasts is damage.
void SegmentCheck::on_error(int error) {
  if (storage::is_passing(error)) {
    state_ = State::kPostponed;
  } else if (++errors_ == kCheckErrorsMax || error == ENOENT) {
    state_ = State::kDamaged;
  } else {
    next_try_ns_ = context_.io.now_ns() + (kErrorPauseNs << errors_);
  }
}

void SegmentCheck::on_read(std::int32_t result) {
  // Until the bytes are looked at, this check stays busy for the flows that go on now.
  context_.commit.scheduler().on_end(queued_bytes_, context_.io.now_ns());
  queued_bytes_ = 0;
  // A file that ends inside a block has no further chunk.
  const std::size_t bytes =
      static_cast<std::size_t>(std::max(result, 0)) / segments::kBlockBytes * segments::kBlockBytes;
  if (result < 0) {
    on_error(-result);
    return on_step_();
  }
  errors_ = 0;
  if (bytes == 0) state_ = State::kDamaged;
  filled_ += bytes;
  while (state_ == State::kReading && take_next()) {
  }
  on_step_();
}

bool SegmentCheck::take_next() {
  const segments::Options& options = context_.commit.log().options();
  const segments::SegmentBytes bytes{segment_.epoch, buffer_.span().first(filled_), begin_};
  if (offset_ == bytes.end()) return false;
  if (offset_ == 0) {
    if (!segments::read_segment_header(bytes.bytes, options, segment_.epoch, segment_.file_bytes)) {
      first_damage_ = 0;
    }
    offset_ = segments::kBlockBytes;
    return true;
  }
  if (segments::claims_chunk(options, bytes, offset_)) {
    const std::uint64_t size = segments::claimed_chunk_bytes(bytes, offset_);
    if (offset_ + size > bytes.end() && size <= kAnyChunkBytesMax) return false;
  }
  const auto chunk = segments::find_chunk(options, bytes, offset_);
  const bool follows =
      chunk && chunk->seq == next_seq_ && chunk->previous_checksum == previous_checksum_;
  const bool is_right = follows && segments::records_are_right(options, bytes, *chunk);
  if (!is_right && !first_damage_) first_damage_ = offset_;
  if (!is_right && !(follows && segments::records_are_known(options, bytes, *chunk))) {
    state_ = State::kDamaged;
    return false;
  }
  builder_.add(bytes.at(offset_, chunk->size_bytes));
  offset_ += chunk->size_bytes;
  next_seq_ = next_seq_.next();
  previous_checksum_ = chunk->checksum;
  if (chunk->seq < last_) return true;
  const bool is_other = last_ == segment_.last_seq && chunk->checksum != segment_.last_checksum;
  state_ = is_other ? State::kDamaged : first_damage_ ? State::kMasked : State::kIntact;
  return false;
}

}  // namespace sluice::upkeep
