#include "engine/group/stream_writer.h"

#include <utility>

#include "engine/group/recover.h"

namespace sluice::group {
namespace {
constexpr std::size_t kStateRecordBytes = 128;  // at most, with all that a chunk adds
}  // namespace

StreamWriter::StreamWriter(io::Io& io, std::string directory, const segments::Options& options)
    : io_(io), directory_(std::move(directory)) {
  auto empty = recover(io, directory_, options, {.producers_max = 1});
  if (!empty) {
    failure_ = empty.error();
    return;
  }
  storage::GroupCommit::Events& events = *this;
  commit_.emplace(
      io,
      storage::GroupCommit::Options{.directory = directory_,
                                    .direct = empty->direct,
                                    .segments = options,
                                    .fsync = {},
                                    .tail_bytes = std::uint64_t{8} * options.chunk_bytes_max},
      std::move(empty->end), events);
}

void StreamWriter::begin_log(GroupId group, const segments::TrimPoint& start,
                             std::span<const std::vector<std::byte>> remembered) {
  if (!failure_.empty()) return;
  std::size_t size_bytes = kStateRecordBytes;
  for (const auto& piece : remembered) size_bytes += piece.size() + kStateRecordBytes;
  if (size_bytes > commit_->log().options().chunk_bytes_max - segments::kBlockBytes) {
    failure_ = "what group " + std::to_string(group.value()) + " remembers of its producers has " +
               std::to_string(size_bytes) + " bytes: --batch-bytes-max must be at least that";
  }
  if (!make_room(size_bytes)) return;
  for (const auto& piece : remembered) commit_->append_producers(group, piece);
  commit_->append_log_start(group, start);
}

void StreamWriter::append(BatchView batch) {
  if (make_room(batch.size_bytes())) commit_->append_batch(batch);
}

void StreamWriter::insert(BatchView batch) {
  if (make_room(batch.size_bytes())) commit_->append_moved(batch);
}

void StreamWriter::set_hard_state(GroupId group, Term term, NodeId vote) {
  if (make_room(kStateRecordBytes)) commit_->append_hard_state(group, term, vote);
}

void StreamWriter::set_deleted(GroupId first, const segments::DeletedPage& page) {
  if (make_room(segments::DeletedPage::kBytes)) commit_->append_deleted(first, page);
}

void StreamWriter::set_peer(const segments::PeerDirectory& peer) {
  if (make_room(kStateRecordBytes)) commit_->append_peer(peer);
}

/// The mark says that all before it is durable: damage there is never taken for a torn write.
void StreamWriter::finish() {
  while (failure_.empty() && !commit_->idle()) turn();
  if (!failure_.empty()) return;
  const ChunkSeq mark = commit_->next_seq();
  commit_->write_mark();
  while (failure_.empty() && commit_->log().durable_seq() < mark) turn();
}

void StreamWriter::end() {
  if (!commit_) return;
  commit_->stop();
  while (!commit_->quiet()) io_.run_once();
}

bool StreamWriter::make_room(std::size_t size_bytes) {
  while (failure_.empty() && commit_->make_room(size_bytes) != storage::GroupCommit::Room::kYes) {
    turn();
  }
  return failure_.empty();
}

void StreamWriter::turn() {
  commit_->pump();
  if (!failure_.empty()) return;
  if (commit_->full() || commit_->log().cannot_begin()) {
    failure_ = "the disk of " + directory_ + " is full";
  } else if (commit_->files().open_refused()) {
    failure_ = "cannot open a segment in " + directory_ + ": too many open files";
  } else {
    io_.run_once();
  }
}

}  // namespace sluice::group
