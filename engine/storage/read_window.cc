#include "engine/storage/read_window.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <utility>

#include "engine/io/space_io.h"
#include "segments/segment_log.h"

namespace sluice::storage {
namespace {

constexpr std::uint64_t kBlock = segments::kBlockBytes;
constexpr std::uint64_t round_down(std::uint64_t n) { return n / kBlock * kBlock; }
constexpr std::uint64_t end_of(const segments::Location& location) {
  return round_down(std::uint64_t{location.offset} + location.size_bytes + kBlock - 1);
}

/// The place of a folded entry is in a summary (segments/group_index.h).
constexpr bool is_folded(const segments::Location& location) { return location.seq == ChunkSeq{}; }

/// Reading so much in between costs less than another read.
constexpr std::uint64_t kGapBytesMax = 16u << 10;

}  // namespace

ReadWindow::ReadWindow(io::Io& io, SegmentPreparer& files, std::size_t window_bytes, Events& events,
                       std::size_t stretches_max)
    : io_(io),
      files_(files),
      window_bytes_(window_bytes),
      stretches_max_(stretches_max),
      events_(events) {}

ReadWindow::Stretch& ReadWindow::new_stretch(std::uint64_t begin, std::uint64_t end) {
  if (stretch_count_ == stretches_.size()) stretches_.push_back(std::make_unique<Stretch>(this));
  Stretch& stretch = *stretches_[stretch_count_++];
  stretch.begin = begin;
  stretch.wanted = static_cast<std::size_t>(end - begin);
  stretch.filled = 0;
  stretch.place = planned_bytes_;
  planned_bytes_ += stretch.wanted;
  return stretch;
}

void ReadWindow::plan(const segments::Location& first, ChunkSeq written) {
  SLUICE_CHECK(idle() && !is_folded(first));
  first_ = first;
  written_ = written;
  epoch_ = first.epoch;
  searched_ = false;
  stretch_count_ = planned_bytes_ = 0;
  record_bytes_ = first.size_bytes;
  new_stretch(round_down(first.offset), end_of(first));
}

bool ReadWindow::add(const segments::Location& next) {
  Stretch& last = *stretches_[stretch_count_ - 1];
  if (is_folded(next)) return false;
  if (next.epoch != epoch_ || next.seq > written_ || next.offset < last.begin) return false;
  const std::uint64_t end = end_of(next);
  if (end <= last.end()) {
    record_bytes_ += next.size_bytes;
    return true;
  }
  const bool near = round_down(next.offset) <= last.end() + kGapBytesMax;
  const std::uint64_t begin = near ? last.end() : round_down(next.offset);
  if (planned_bytes_ + (end - begin) > window_bytes_) return false;
  if (near) {
    last.wanted += static_cast<std::size_t>(end - begin);
    planned_bytes_ += static_cast<std::size_t>(end - begin);
  } else {
    if (stretch_count_ == stretches_max_) return false;
    new_stretch(begin, end);
  }
  record_bytes_ += next.size_bytes;
  return true;
}

void ReadWindow::add_what_follows() {
  SLUICE_CHECK(stretch_count_ == 1);
  // Beyond the end of the file a read is short, whatever size the segments had when it was made.
  planned_bytes_ = std::max(planned_bytes_, window_bytes_);
  stretches_[0]->wanted = planned_bytes_;
}

bool ReadWindow::complete(const segments::Location& next) {
  SLUICE_CHECK(stretch_count_ == 1);
  Stretch& all = *stretches_[0];
  if (is_folded(next)) return false;
  if (next.epoch != epoch_ || next.seq > written_ || next.offset >= all.end()) return false;
  if (end_of(next) <= all.end()) return true;
  planned_bytes_ = all.wanted = static_cast<std::size_t>(end_of(next) - all.begin);
  return false;
}

void ReadWindow::start(DiskWork work) {
  SLUICE_CHECK(idle() && stretch_count_ > 0);
  if (buffer_.size_bytes() < planned_bytes_) {
    // To the next power of two, so that plans of ever other sizes soon find room.
    buffer_ = io::AlignedBuffer(std::bit_ceil(std::max(planned_bytes_, window_bytes_)));
  }
  if (std::exchange(work_, work) != work) flow_.reset();
  if (!flow_ && !DiskScheduler::has_pace(work)) {
    flow_.emplace(files_.scheduler(), work, [this] { read_on(); });
  }
  is_reading_ = true;
  // A file that still gets direct writes stays out of the page cache. If one reader has used the
  // cache, the plans of the others do so too, however dense they are.
  SegmentFiles& files = files_.files();
  is_cached_ = flow_ && files_.direct() && files.is_sealed(epoch_) &&
               (planned_bytes_ > record_bytes_ + record_bytes_ / 4 || files.use(epoch_, true));
  file_ = files.use(epoch_, is_cached_);
  if (file_) return read_all();
  path_ = files_.path(segments::SegmentLog::segment_name(epoch_));
  io_.open(opened_, path_.c_str(), {.read_only = true, .direct = files_.direct() && !is_cached_});
}

bool ReadWindow::tried(const segments::Location& location) const {
  return searched_ && !reading() && location.seq == first_.seq && location.offset == first_.offset;
}

void ReadWindow::on_opened(std::int32_t result) {
  if (is_passing(-result)) files_.files().close_idle();
  if (result < 0) return end(-result);
  file_ = files_.files().adopt(epoch_, static_cast<io::Handle>(result), is_cached_);
  if (!file_) return end(ENOENT);  // retired meanwhile
  auto* const space = is_cached_ ? dynamic_cast<io::SpaceIo*>(&io_) : nullptr;
  if (space != nullptr) space->end_read_ahead(file_.handle());
  read_all();
}

void ReadWindow::read_all() {
  error_ = 0;
  stretches_left_ = stretch_count_;
  next_stretch_ = 0;
  for (std::size_t i = 0; i < stretch_count_; ++i) stretches_[i]->is_over = false;
  read_on();
}

void ReadWindow::read_on() {
  DiskScheduler& scheduler = files_.scheduler();
  for (; next_stretch_ < stretch_count_; ++next_stretch_) {
    Stretch& stretch = *stretches_[next_stretch_];
    if (stretch.is_over || stretch.completion.pending()) continue;
    if (flow_ && !flow_->may_begin(io_.now_ns())) return;
    const std::size_t rest = stretch.wanted - stretch.filled;
    stretch.queued_bytes = flow_ ? std::min(rest, scheduler.piece_bytes(io_.now_ns())) : rest;
    scheduler.on_begin(work_, stretch.queued_bytes);
    io_.read(stretch.completion, file_.handle(),
             buffer_.span().subspan(stretch.place + stretch.filled, stretch.queued_bytes),
             stretch.begin + stretch.filled);
  }
}

void ReadWindow::on_done(Stretch& stretch, std::int32_t result) {
  if (result < 0 && error_ == 0) error_ = -result;
  if (result > 0) stretch.filled += static_cast<std::size_t>(result);
  stretch.is_over = result <= 0 || stretch.filled == stretch.wanted || stretch.filled % kBlock != 0;
  const bool goes_on = !stretch.is_over;
  if (goes_on) {
    next_stretch_ = 0;
  } else {
    --stretches_left_;
  }
  files_.scheduler().on_end(stretch.queued_bytes, io_.now_ns());
  if (goes_on) return read_on();
  if (stretches_left_ > 0) return;
  if (is_unreadable(error_) && halve_plan()) return read_all();
  end(error_);
}

/// False: the plan has only the first record. So a bad block costs no record that lies beside it.
bool ReadWindow::halve_plan() {
  Stretch& first = *stretches_[0];
  const auto least = static_cast<std::size_t>(end_of(first_) - first.begin);
  if (stretch_count_ > 1) {
    stretch_count_ /= 2;
  } else if (first.wanted > least) {
    first.wanted = std::max<std::size_t>(least, round_down(first.wanted / 2));
  } else {
    return false;
  }
  for (std::size_t i = 0; i < stretch_count_; ++i) stretches_[i]->filled = 0;
  return true;
}

void ReadWindow::end(int error) {
  is_reading_ = false;
  file_.end();
  if (error != 0) stretch_count_ = 0;  // nothing is found in what may be there
  if (is_unreadable(error)) error = 0;
  searched_ = error == 0 || error == ENOENT;
  events_.on_read(*this, error);
}

std::span<const std::byte> ReadWindow::find(const segments::Location& location) const {
  if (reading() || location.epoch != epoch_ || location.seq > written_) return {};
  if (is_folded(location)) return {};
  for (std::size_t i = stretch_count_; i > 0; --i) {
    const Stretch& stretch = *stretches_[i - 1];
    if (location.offset < stretch.begin) continue;
    const std::uint64_t offset = location.offset - stretch.begin;
    if (offset + location.size_bytes > stretch.filled) return {};
    return buffer_.span().subspan(stretch.place + static_cast<std::size_t>(offset),
                                  location.size_bytes);
  }
  return {};
}

}  // namespace sluice::storage
