#include "tools/backup/stream.h"

#include <utility>

#include "engine/group/recover.h"
#include "tools/cli/errors.h"

namespace sluice::tools::backup {
namespace {
constexpr std::size_t kStateRecordBytes = 128;  // at most, with all that a chunk adds
}  // namespace

Stream::Stream(io::Io& io, std::string directory, const segments::Options& options)
    : io_(io), directory_(std::move(directory)) {
  auto empty = group::recover(io, directory_, options, {.producers_max = 1});
  if (!empty) throw Failure(empty.error());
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

Stream::~Stream() {
  commit_->stop();
  while (!commit_->quiet()) io_.run_once();
}

void Stream::begin_log(GroupId group, const Point& start, std::span<const std::byte> remembered) {
  make_room(remembered.size() + kStateRecordBytes);
  if (!remembered.empty()) commit_->append_producers(group, remembered);
  commit_->append_log_start(group, start);
}

void Stream::append(BatchView batch) {
  make_room(batch.size_bytes());
  commit_->append_batch(batch);
}

void Stream::set_deleted(GroupId first, const segments::DeletedPage& page) {
  make_room(segments::DeletedPage::kBytes);
  commit_->append_deleted(first, page);
}

void Stream::set_term(GroupId group, Term term) {
  make_room(kStateRecordBytes);
  commit_->append_hard_state(group, term, kNoNode);
}

/// The mark says that all before it is durable: damage there is never taken for a torn write.
void Stream::finish() {
  while (!commit_->idle()) turn();
  const ChunkSeq mark = commit_->next_seq();
  commit_->write_mark();
  while (commit_->log().durable_seq() < mark) turn();
}

void Stream::make_room(std::size_t size_bytes) {
  while (commit_->make_room(size_bytes) != storage::GroupCommit::Room::kYes) turn();
}

void Stream::turn() {
  commit_->pump();
  if (!failure_.empty()) throw Failure(failure_);
  if (commit_->full() || commit_->log().cannot_begin())
    throw Failure("the disk of " + directory_ + " is full");
  if (commit_->files().open_refused())
    throw Failure("cannot open a segment in " + directory_ + ": too many open files");
  io_.run_once();
}

}  // namespace sluice::tools::backup
