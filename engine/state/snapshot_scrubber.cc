#include "engine/state/snapshot_scrubber.h"

#include <algorithm>

#include "wire/checksum.h"

namespace sluice::state {

void SnapshotScrubber::tick() {
  if (context_.config.scrub_period_ns == 0 || !task_.done() ||
      context_.io.now_ns() < look_after_ns_)
    return;
  if (!check_) choose();
  if (check_ && flow_.may_begin(context_.io.now_ns())) task_ = step();
}

/// All files in half of the period, and small ones soon.
void SnapshotScrubber::set_need() {
  constexpr double kBytesPerSMin = 8 << 20;
  double bytes = 0;
  for (const auto& [id, snapshots] : all_) {
    for (const auto& [index, file] : snapshots.stored)
      bytes += static_cast<double>(file.snapshot.size_bytes);
  }
  flow_.set_need(
      std::max(2e9 * bytes / static_cast<double>(context_.config.scrub_period_ns), kBytesPerSMin));
}

void SnapshotScrubber::choose() {
  const std::uint64_t now_ns = context_.io.now_ns();
  for (auto at = all_.lower_bound(next_group_); at != all_.end(); ++at) {
    for (auto& [index, file] : at->second.stored) {
      // The period may have become shorter.
      file.scrub_at_ns = std::min(file.scrub_at_ns, now_ns + context_.config.scrub_period_ns);
      if (file.state != GroupSnapshots::Stored::State::kConfirmed || now_ns < file.scrub_at_ns)
        continue;
      check_ = Check{.snapshot = file.snapshot};
      is_suspect_ = false;
      if (next_group_ == GroupId{}) set_need();
      next_group_ = GroupId(at->first.value() + 1);
      return;
    }
  }
  next_group_ = {};
  buffer_ = {};
  look_after_ns_ = now_ns + context_.election_ns();
}

GroupSnapshots::Stored* SnapshotScrubber::checked_file() {
  const auto snapshots = all_.find(check_->snapshot.group);
  if (snapshots == all_.end()) return nullptr;
  const auto file = snapshots->second.stored.find(index_of(check_->snapshot));
  const bool counts =
      file != snapshots->second.stored.end() && file->second.snapshot == check_->snapshot;
  return counts ? &file->second : nullptr;
}

Task SnapshotScrubber::step() {
  const int error = co_await verify_next();
  GroupSnapshots::Stored* const file = checked_file();
  if (file == nullptr) {
    check_.reset();
  } else if (error == EINVAL && is_direct_) {
    is_direct_ = false;
  } else if (is_damage(error) && !std::exchange(is_suspect_, true)) {
    check_->sums.clear();  // a disk can return wrong bytes once
  } else if (is_damage(error)) {
    all_.at(file->snapshot.group).on_damage(index_of(file->snapshot));
    check_.reset();
  } else if (error != 0) {
    check_.reset();  // the other files have their turn first
  } else if (check_->is_over) {
    file->is_damaged = false;
    file->scrub_at_ns = context_.io.now_ns() + context_.config.scrub_period_ns;
    check_.reset();
  }
  co_return 0;
}

Task SnapshotScrubber::verify_next() {
  const segments::Snapshot& snapshot = check_->snapshot;
  const std::string path =
      SnapshotPaths{context_.config.data_dir, snapshot.group}.whole(index_of(snapshot));
  File file(context_.io);
  int error = co_await file.open(path, is_direct_ ? File::Mode::kReadDirect : File::Mode::kRead);
  const std::uint64_t offset = check_->sums.size() * std::uint64_t{kPieceBytes};
  if (error == 0 && offset < snapshot.size_bytes) {
    error = co_await load(file, segments::kSnapshotContentOffset + offset,
                          piece_bytes_at(snapshot.size_bytes, offset));
    if (error == 0) check_->sums.push_back(checksum(bytes_));
  }
  if (error != 0 || check_->sums.size() < piece_count(snapshot.size_bytes)) co_return error;
  if (content_checksum(check_->sums) != snapshot.content_checksum) co_return kDamaged;
  error = co_await verify_header_and_sums(file);
  check_->is_over = error == 0;
  co_return error;
}

Task SnapshotScrubber::verify_header_and_sums(File& file) {
  int error = co_await load(file, 0, sizeof(segments::SnapshotHeader));
  if (error == 0 && segments::read_snapshot_header(bytes_) != check_->snapshot) error = kDamaged;
  const auto sums = std::as_bytes(std::span(check_->sums));
  const std::uint64_t offset = segments::snapshot_sums_offset(check_->snapshot.size_bytes);
  for (std::size_t at = 0; at < sums.size() && error == 0; at += kPieceBytes) {
    const auto part = sums.subspan(at, piece_bytes_at(sums.size(), at));
    error = co_await load(file, offset + at, part.size());
    if (error == 0 && !std::ranges::equal(part, bytes_)) error = kDamaged;
  }
  co_return error;
}

Task SnapshotScrubber::load(File& file, std::uint64_t offset, std::size_t size_bytes) {
  constexpr std::size_t kBlock = io::AlignedBuffer::kAlignment;
  if (buffer_.size_bytes() == 0) buffer_ = io::AlignedBuffer(kPieceBytes + kBlock);
  const std::size_t before = offset % kBlock, needed = before + size_bytes;
  bytes_ = buffer_.span().subspan(before, size_bytes);
  bytes_read_ += size_bytes;
  flow_.charge(size_bytes);
  context_.commit.scheduler().count(DiskWork::kScrub, size_bytes);
  return file.read_at_least(needed, buffer_.span().first((needed + kBlock - 1) / kBlock * kBlock),
                            offset - before);
}

void SnapshotScrubber::read(Figures& figures) const {
  std::uint64_t damaged = 0;
  for (const auto& [id, snapshots] : all_) {
    for (const auto& [index, file] : snapshots.stored) damaged += file.is_damaged;
  }
  figures.add(Figure::kSnapshotsDamaged, damaged);
  figures.add(Figure::kBytesScrubbed, bytes_read_);
}

}  // namespace sluice::state
