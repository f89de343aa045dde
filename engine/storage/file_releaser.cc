#include "engine/storage/file_releaser.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <utility>

#include "segments/chunk_builder.h"

namespace sluice::storage {
namespace {

/// Measured for one piece: 0.6 ms with 256 KiB, 1.2 ms with 1 MiB, 3.4 ms with 4 MiB.
constexpr std::uint64_t kHoleBytes = 512u << 10;
/// At a high pace the pieces grow, because each one is an operation of the filesystem.
constexpr double kHolesPerSMax = 128;
/// This part of the waiting files goes in each second: a terabyte is gone within half an hour.
constexpr double kSurplusParts = 256;

}  // namespace

FileReleaser::FileReleaser(io::Io& io, DiskScheduler& scheduler, std::uint64_t segment_bytes,
                           std::function<void()> on_free)
    : io_(io),
      space_(dynamic_cast<io::SpaceIo*>(&io)),
      scheduler_(scheduler),
      segment_bytes_(segment_bytes),
      on_free_(std::move(on_free)) {}

bool FileReleaser::is_paced() const { return std::isfinite(flow_.bytes_per_s(io_.now_ns())); }

bool FileReleaser::may_remove(std::size_t waiting_files) {
  flow_.set_need(static_cast<double>(waiting_files * segment_bytes_) / kSurplusParts);
  return waiting_files > 0 && state_ == State::kFree && flow_.may_begin(io_.now_ns());
}

bool FileReleaser::wants(std::uint64_t size_bytes) const {
  // The simulator's small segments count too, so that it covers the holes.
  return space_ != nullptr && state_ == State::kFree && is_paced() &&
         size_bytes >= std::min(2 * kHoleBytes, segment_bytes_);
}

void FileReleaser::hold(io::Handle file, std::uint64_t size_bytes) {
  SLUICE_CHECK(state_ == State::kFree);
  state_ = State::kHeld;
  file_ = file;
  left_bytes_ = size_bytes;
}

void FileReleaser::on_removed(std::uint64_t size_bytes) {
  if (state_ == State::kHeld) {
    state_ = State::kRemoved;
    return;
  }
  scheduler_.count(DiskWork::kUnlink, size_bytes);
  if (is_paced()) flow_.charge(size_bytes);
  flow_.limit_debt(segment_bytes_);  // files that cannot be used again go without asking
}

void FileReleaser::on_kept() {
  if (state_ == State::kHeld) close();
}

void FileReleaser::on_names_synced() {
  if (state_ != State::kRemoved) return;
  state_ = State::kPunching;
  if (space_->has_name(file_)) close();  // the bytes belong to whoever made that link
  advance();
}

void FileReleaser::advance() {
  if (stopping_ || busy()) return;
  if (state_ == State::kFree) return on_free_();
  if (state_ != State::kPunching || !flow_.may_begin(io_.now_ns())) return;
  // Without a pace the rest is one hole. A close would free it too, but would block this thread.
  const double wanted = std::max(flow_.bytes_per_s(io_.now_ns()) / kHolesPerSMax,
                                 static_cast<double>(std::min(kHoleBytes, segment_bytes_ / 2)));
  piece_bytes_ = std::min(left_bytes_, segments::round_up_to_block(static_cast<std::uint64_t>(
                                           std::min(wanted, static_cast<double>(left_bytes_)))));
  left_bytes_ -= piece_bytes_;
  flow_.charge(piece_bytes_);
  scheduler_.on_begin(DiskWork::kUnlink, piece_bytes_);
  space_->punch_hole(punched_, file_, left_bytes_, piece_bytes_);
}

void FileReleaser::on_punched(std::int32_t result) {
  const std::uint64_t size_bytes = piece_bytes_;
  if (result == -EOPNOTSUPP) space_ = nullptr;
  // After any error, the close frees the blocks.
  if (result < 0 || left_bytes_ == 0) {
    scheduler_.count(DiskWork::kUnlink, left_bytes_);
    flow_.charge(left_bytes_);
    close();
  }
  scheduler_.on_end(size_bytes, io_.now_ns());
  advance();
}

void FileReleaser::close() {
  if (file_ != io::Handle::kNone) io_.close(std::exchange(file_, io::Handle::kNone));
  state_ = State::kFree;
}

}  // namespace sluice::storage
