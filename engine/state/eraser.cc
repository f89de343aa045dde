#include "engine/state/eraser.h"

#include <algorithm>
#include <array>

#include "engine/io/space_io.h"
#include "engine/state/snapshot_files.h"
#include "engine/storage/identity.h"

namespace sluice::state {
namespace {
/// The file has the due time since 1970, and its complement as a check.
using DueRecord = std::array<std::uint64_t, 2>;
}  // namespace

std::string Eraser::directory() const {
  return SnapshotPaths{context_.config.data_dir, {}}.directory();
}

std::string Eraser::path() const {
  return directory() + "/erasure-" + std::to_string(context_.commit.log().options().shard.value());
}

void Eraser::start() {
  if (context_.config.erase_period_ns == 0) return;
  // The last process may have ended between a trim and the write of the file.
  is_wanted_ = std::ranges::any_of(context_.groups.all(),
                                   [](const auto& group) { return group::is_compacted(*group); });
  int error = 0;
  if (context_.io.file_size(path().c_str(), error)) task_ = load();
}

void Eraser::tick() {
  constexpr std::uint64_t kStepNs = 200 * kNsPerMs;
  is_wanted_ |= context_.groups.take_erasure_wish() && context_.config.erase_period_ns != 0;
  if (!is_wanted_ && !due_ns_ && is_saved_) return;
  const std::uint64_t now_ns = context_.io.boot_ns();
  if (!task_.done() || now_ns < step_after_ns_) return;
  step_after_ns_ = now_ns + kStepNs;
  if (due_ns_) advance();
  if (!due_ns_ && is_wanted_) {
    due_ns_ = now_ns + wait_ns();
    is_saved_ = false;
  }
  if (!is_saved_) task_ = save();
}

/// On a nearly full disk, the blocks of an unlinked segment may never come back to the reserve. A
/// beginning also needs room for the copies, or they would end the erasure again and again.
bool Eraser::has_room() const {
  constexpr std::uint64_t kSegmentsToGoOn = 2, kSegmentsToBegin = 12;
  const segments::SegmentLog& log = context_.commit.log();
  auto* const space = dynamic_cast<io::SpaceIo*>(&context_.io);
  const std::string stream =
      storage::shard_directory(context_.config.data_dir, log.options().shard);
  const auto free = space != nullptr ? space->free_bytes(stream.c_str()) : std::nullopt;
  const std::uint64_t segments = has_begun_ ? kSegmentsToGoOn : kSegmentsToBegin;
  return !log.space_is_wanted() && (!free || *free / log.options().segment_bytes >= segments);
}

void Eraser::advance() {
  segments::SegmentLog& log = context_.commit.log();
  if (!has_room()) {
    has_begun_ = false;
    return log.end_erasure();
  }
  if (!has_begun_) {
    has_begun_ = log.begin_erasure();
    is_wanted_ = false;
  }
  if (!has_begun_ || context_.io.boot_ns() < *due_ns_) return;
  if (log.is_erased()) {
    log.end_erasure();
    due_ns_.reset();
    has_begun_ = is_saved_ = false;
    return;
  }
  log.press_erasure();
  context_.commit.write_mark();
  context_.commit.sync_written();
}

/// If the file cannot be read, the erasure is due at once.
Task Eraser::load() {
  const std::string name = path();
  File file(context_.io);
  DueRecord record{};
  int error = co_await file.open(name, File::Mode::kRead);
  if (error == 0) error = co_await file.read(std::as_writable_bytes(std::span(record)), 0);
  const std::uint64_t wall_ns = error == 0 && record[0] == ~record[1] ? record[0] : 0;
  const std::uint64_t left_ns = wall_ns - std::min(wall_ns, context_.io.wall_ns());
  due_ns_ = context_.io.boot_ns() + std::min(left_ns, wait_ns());
  co_return 0;
}

Task Eraser::save() {
  const std::string name = path(), parent = directory();
  int error = 0;
  if (!due_ns_) {
    error = co_await remove_file(context_.io, name);
  } else if (context_.io.make_directory(parent.c_str(), error)) {
    const std::uint64_t wall_ns = context_.io.wall_ns() + *due_ns_ - context_.io.boot_ns();
    const DueRecord record{wall_ns, ~wall_ns};
    File file(context_.io);
    error = co_await file.open(name, File::Mode::kCreate);
    if (error == 0) error = co_await file.write(std::as_bytes(std::span(record)), 0);
    if (error == 0) error = co_await file.sync();
    if (error == 0) error = co_await sync_names(context_.io, parent);
  }
  is_saved_ = error == 0;
  co_return 0;
}

void Eraser::read(Figures& figures) const {
  const std::uint64_t now_ns = context_.io.boot_ns();
  figures.add(Figure::kEraseOverdueNs, now_ns - std::min(now_ns, due_ns_.value_or(now_ns)));
}

}  // namespace sluice::state
