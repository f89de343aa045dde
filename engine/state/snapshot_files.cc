#include "engine/state/snapshot_files.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "engine/io/buffer.h"
#include "wire/checksum.h"

namespace sluice::state {
namespace {

using segments::kSnapshotContentOffset;

/// One sync of gigabytes would delay the writes of the log for seconds.
constexpr std::size_t kPiecesPerSync = 32;
/// With fewer, a disk that takes 10 ms for a sync would write less than 100 MiB/s.
constexpr std::size_t kPiecesPerGentleSync = 4;

std::uint64_t offset_of_sum(const segments::Snapshot& snapshot, std::size_t piece) {
  return segments::snapshot_sums_offset(snapshot.size_bytes) + sizeof(std::uint64_t) * piece;
}

/// A recycled file can have the pieces and checksums of an older snapshot at the same places.
std::uint64_t note_of(const segments::Snapshot& snapshot, std::uint64_t piece_checksum) {
  return piece_checksum ^ snapshot.content_checksum;
}

bool is_blank(std::span<const std::byte> bytes) {
  return bytes[0] == std::byte{0} &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

}  // namespace

std::uint64_t room_after_base(std::uint64_t base_bytes, std::uint64_t growth_bytes) {
  constexpr std::uint64_t kStepBytes = 32u << 10;
  const std::uint64_t next = base_bytes + std::max({base_bytes / 4, growth_bytes, kStepBytes / 2});
  return (segments::snapshot_file_bytes(next) / kStepBytes + 1) * kStepBytes;
}

Task wipe(File& file, std::uint64_t begin, std::uint64_t end, const bool& stopping) {
  const io::AlignedBuffer buffer(kPieceBytes);
  std::span<std::byte> piece;
  int error = 0;
  for (std::uint64_t at = begin, written = 0; at < end && error == 0 && !stopping;
       at += piece.size()) {
    piece = buffer.span().first(std::min<std::uint64_t>(kPieceBytes, end - at));
    const int read_error = co_await file.read(piece, at);
    if (read_error == 0 && is_blank(piece)) continue;
    std::memset(piece.data(), 0, piece.size());
    error = co_await file.write(piece, at);
    if (error == 0 && ++written % kPiecesPerGentleSync == 0) error = co_await file.sync();
  }
  co_return error;
}

Task read_header(io::Io& io, const std::string& path, segments::Snapshot& snapshot) {
  File file(io);
  std::array<std::byte, sizeof(segments::SnapshotHeader)> bytes{};
  int error = co_await file.open(path, File::Mode::kRead);
  if (error == 0) error = co_await file.read(bytes, 0);
  if (error != 0) co_return error;
  const auto found = segments::read_snapshot_header(bytes);
  if (!found) co_return kDamaged;
  snapshot = *found;
  // The size decides how much memory a reader takes, so the file must reach that far.
  error = co_await file.read(std::span(bytes).first(1),
                             segments::snapshot_file_bytes(snapshot.size_bytes) - 1);
  co_return error;
}

Task SnapshotInput::read(std::uint64_t offset) {
  int error = co_await read_once(offset);
  // One bad read is no reason to give up what may be the last copy.
  if (is_damage(error)) error = co_await read_once(offset);
  verified_at_ = error == 0 ? std::optional(offset) : std::nullopt;
  co_return error;
}

std::size_t SnapshotInput::copy_cached(std::uint64_t offset, std::span<std::byte> buffer) const {
  if (buffer.empty() || verified_at_ != offset - offset % kPieceBytes) return 0;
  const auto rest = piece().subspan(offset % kPieceBytes);
  const std::size_t count = std::min(rest.size(), buffer.size());
  std::copy_n(rest.data(), count, buffer.data());
  return count;
}

Task SnapshotInput::copy(std::uint64_t offset, std::span<std::byte> buffer) {
  for (std::size_t done = copy_cached(offset, buffer); done < buffer.size();) {
    const int error = co_await read((offset + done) / kPieceBytes * kPieceBytes);
    if (error != 0) co_return error;
    done += copy_cached(offset + done, buffer.subspan(done));
  }
  co_return 0;
}

bool SnapshotInput::is_piece(std::uint64_t offset, std::span<const std::byte> bytes) const {
  return checksum(bytes) == sums_[offset / kPieceBytes];
}

Task SnapshotInput::read_once(std::uint64_t offset) {
  piece_.resize(piece_bytes_at(snapshot_.size_bytes, offset));
  if (piece_.empty()) co_return 0;
  File file(io_);
  int error = co_await file.open(path_, File::Mode::kRead);
  if (error == 0 && sums_.empty()) {
    sums_.resize(piece_count(snapshot_.size_bytes));
    error =
        co_await file.read(std::as_writable_bytes(std::span(sums_)), offset_of_sum(snapshot_, 0));
    if (error == 0 && content_checksum(sums_) != snapshot_.content_checksum) error = kDamaged;
    if (error != 0) sums_.clear();
  }
  if (error == 0) error = co_await file.read(piece_, kSnapshotContentOffset + offset);
  if (error == 0 && checksum(piece_) != sums_[offset / kPieceBytes]) error = kDamaged;
  co_return error;
}

Task SnapshotOutput::create() {
  int error = 0;
  if (!io_.make_directory(paths_.directory().c_str(), error)) co_return error;
  const std::string spare = paths_.spare();
  co_await rename_file(io_, spare, path_);
  error = co_await file_.open(path_, File::Mode::kCreate);
  if (error != 0) co_return error;
  if (const auto size = io_.file_size(path_.c_str(), error)) spare_bytes_ = *size;
  co_return 0;
}

void SnapshotOutput::give_back_growth() {
  // With another name, the file may count as a whole snapshot.
  int error = 0;
  if (spare_bytes_ && io_.file_size(path_.c_str(), error).value_or(0) > *spare_bytes_)
    (void)file_.shorten(*spare_bytes_);
}

Task SnapshotOutput::add(File& file, std::span<const std::byte> pieces,
                         std::size_t pieces_per_sync) {
  int error = co_await file.write(pieces, kSnapshotContentOffset + size_bytes_);
  if (error != 0) co_return error;
  const std::size_t syncs = sums_.size() / pieces_per_sync;
  for (std::size_t at = 0; at < pieces.size(); at += kPieceBytes)
    sums_.push_back(checksum(pieces.subspan(at, piece_bytes_at(pieces.size(), at))));
  size_bytes_ += pieces.size();
  if (reported_ != nullptr) *reported_ = size_bytes_;
  if (sums_.size() / pieces_per_sync != syncs) error = co_await file_.sync();
  co_return error;
}

Task SnapshotOutput::add(std::span<const std::byte> piece) {
  return add(file_, piece, kPiecesPerSync);
}

Task SnapshotOutput::add_gently(std::span<const std::byte> pieces) {
  const bool is_whole = pieces.size() % kPieceBytes == 0;
  if (is_whole && sums_.empty()) {
    const int error = co_await direct_file_.open(path_, File::Mode::kWriteDirect);
    is_direct_ = error == 0;
  }
  if (is_whole && is_direct_) {
    const std::uint64_t before = size_bytes_;
    const int error = co_await add(direct_file_, pieces, kPiecesPerSync);
    // Some disks need a larger alignment. A failed sync is never repeated.
    if (error != EINVAL || size_bytes_ != before) co_return error;
    is_direct_ = false;
  }
  const int error = co_await add(file_, pieces, kPiecesPerGentleSync);
  if (error == 0 && sums_.size() % kPiecesPerGentleSync == 0) file_.drop_cached();
  co_return error;
}

Task SnapshotOutput::finish(const segments::Snapshot& snapshot) {
  std::vector<std::byte> end(offset_of_sum(snapshot, 0) - kSnapshotContentOffset - size_bytes_);
  for (const std::byte byte : std::as_bytes(std::span(sums_))) end.push_back(byte);
  std::vector<std::byte> header(kSnapshotContentOffset);
  segments::write_snapshot_header(header, snapshot);
  const std::string whole = paths_.whole(snapshot.position.prev_index);
  const std::string directory = paths_.directory();

  int error = co_await file_.write(end, kSnapshotContentOffset + size_bytes_);
  if (error == 0) error = co_await file_.write(header, 0);
  if (error == 0 && clears_rest_) error = co_await wipe_rest();
  if (error == 0) error = co_await file_.sync();
  // A crash before this line leaves an unfinished file, and one behind it a whole snapshot.
  if (error == 0) error = co_await rename_file(io_, path_, whole);
  if (error != 0) co_return error;
  error = co_await sync_names(io_, directory);
  if (error == 0) error = co_await sync_names(io_, paths_.data_dir);
  if (error != 0) co_await remove_file(io_, whole);
  co_return error;
}

/// The file is the spare one after the next pass, so it keeps some room for growth.
Task SnapshotOutput::wipe_rest() {
  static constexpr bool kStops = false;
  int error = 0;
  const auto size = io_.file_size(path_.c_str(), error);
  if (!size) co_return error;
  std::uint64_t kept = std::min(*size, room_after_base(size_bytes_));
  error = kept < *size ? file_.shorten(kept) : 0;
  co_await skip_blank_end(segments::snapshot_file_bytes(size_bytes_), kept);
  if (error == 0)
    error = co_await wipe(file_, segments::snapshot_file_bytes(size_bytes_), kept, kStops);
  co_return error;
}

/// Lowers `end`. Most of the room was never written, and would only fill the page cache with zeros.
Task SnapshotOutput::skip_blank_end(std::uint64_t begin, std::uint64_t& end) {
  if (!is_direct_ || end % io::AlignedBuffer::kAlignment != 0) co_return 0;
  const io::AlignedBuffer piece(kPieceBytes);
  for (; end >= begin + kPieceBytes; end -= kPieceBytes) {
    const int error = co_await direct_file_.read(piece.span(), end - kPieceBytes);
    if (error != 0 || !is_blank(piece.span())) break;
  }
  co_return 0;
}

Task SnapshotOutput::note_piece(const segments::Snapshot& snapshot) {
  const std::uint64_t note = note_of(snapshot, sums_.back());
  const int error = co_await file_.write(std::as_bytes(std::span(&note, 1)),
                                         offset_of_sum(snapshot, sums_.size() - 1));
  co_return error;
}

Task SnapshotOutput::resume(const segments::Snapshot& snapshot, const bool& stopping) {
  int error = co_await file_.open(path_, File::Mode::kCreate);
  if (error != 0) co_return error;
  std::vector<std::byte> piece;
  while (size_bytes_ < snapshot.size_bytes && !stopping) {
    piece.resize(piece_bytes_at(snapshot.size_bytes, size_bytes_));
    std::uint64_t note = 0;
    error = co_await file_.read(std::as_writable_bytes(std::span(&note, 1)),
                                offset_of_sum(snapshot, sums_.size()));
    if (error == 0) error = co_await file_.read(piece, kSnapshotContentOffset + size_bytes_);
    const std::uint64_t sum = checksum(piece);
    if (error != 0 || note != note_of(snapshot, sum)) break;
    sums_.push_back(sum);
    size_bytes_ += piece.size();
  }
  co_return 0;
}

}  // namespace sluice::state
