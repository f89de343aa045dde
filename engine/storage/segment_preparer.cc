#include "engine/storage/segment_preparer.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <utility>

#include "engine/storage/manifest_file.h"

namespace sluice::storage {
namespace {

using Kind = segments::FileStep::Kind;

/// No segment is prepared while these are unlinked.
constexpr std::size_t kSparesAtOnceMax = 4;

bool needs_file(Kind kind) {
  return kind == Kind::kAllocate || kind == Kind::kZeroFill || kind == Kind::kSyncFile ||
         kind == Kind::kWriteHeader || kind == Kind::kWriteManifest;
}

/// Epoch of a segment's file name, if it is one.
std::optional<Epoch> epoch_of(const std::string& name) {
  const auto dot = name.find(".segment");
  if (dot == std::string::npos || dot + 8 != name.size()) return std::nullopt;
  return Epoch(std::strtoull(name.c_str(), nullptr, 16));
}

}  // namespace

bool is_passing(int error) {
  return error == EMFILE || error == ENFILE || error == ENOMEM || error == EAGAIN;
}

bool is_unreadable(int error) {
  return error == EIO || error == EBADMSG || error == EUCLEAN || error == ENODATA ||
         error == EILSEQ;
}

SegmentPreparer::SegmentPreparer(io::Io& io, std::string directory, bool direct,
                                 segments::SegmentLog& log, DiskScheduler& scheduler,
                                 Events& events, StubRoom::Keepers* room_keepers)
    : io_(io),
      directory_(std::move(directory)),
      direct_(direct),
      log_(log),
      scheduler_(scheduler),
      events_(events),
      zero_fill_(log.options().segment_bytes),
      load_(std::min(io.file_traits(directory_.c_str()).has_journal
                         ? WriteLoad::kLargeBytes
                         : WriteLoad::kLargeBytesWithoutJournal,
                     log.options().segment_bytes / 16)),
      zeros_(zero_fill_.piece_bytes()),
      header_(2 * segments::kBlockBytes),
      files_(io, log),
      stub_room_(room_keepers, dynamic_cast<io::SpaceIo*>(&io)) {}

SegmentPreparer::~SegmentPreparer() {
  close_step_file();
  if (directory_file_ != io::Handle::kNone) io_.close(directory_file_);
}

std::string SegmentPreparer::path(const std::string& name) const { return directory_ + "/" + name; }

void SegmentPreparer::close_step_file() {
  if (step_file_ != io::Handle::kNone) io_.close(step_file_);
  step_file_ = io::Handle::kNone;
  step_file_name_.clear();
}

/// The file that the step removes, if there is one. A stub replaces the file of its segment.
const std::string* SegmentPreparer::doomed_path() const {
  if (step_->kind == Kind::kUnlink) return &from_path_;
  const auto epoch = step_->kind == Kind::kRename ? epoch_of(step_->new_name) : std::nullopt;
  return epoch && !log_.writes_to(*epoch) ? &to_path_ : nullptr;
}

/// The last close of a removed file frees its blocks, which can take long and would block this
/// thread. If the file is closed first, the step does that.
void SegmentPreparer::close_doomed_file() {
  if (step_->kind != Kind::kUnlink && step_->kind != Kind::kRename) return;
  const std::string& name = step_->kind == Kind::kUnlink ? step_->name : step_->new_name;
  if (step_file_name_ == name) close_step_file();
  if (const auto epoch = epoch_of(name)) files_.retire(*epoch);
}

std::uint64_t SegmentPreparer::busy_ns() const {
  return busy_ns_ + (busy_since_ns_ ? io_.now_ns() - *busy_since_ns_ : 0);
}

std::uint64_t SegmentPreparer::busy_us2() const {
  const std::uint64_t current_us = (busy_ns() - busy_ns_) / 1'000;
  return busy_us2_ + current_us * current_us;
}

/// Call it whenever a step begins, pauses, continues or ends.
void SegmentPreparer::count_time() {
  busy_us2_ = busy_us2();
  busy_ns_ = busy_ns();
  busy_since_ns_ = step_ && !zero_fill_.waiting() ? std::optional(io_.now_ns()) : std::nullopt;
}

/// True if the step counts as out of space before it begins. A start may take any room.
bool SegmentPreparer::is_refused() const {
  if (!step_->grows || !log_.has_active()) return false;
  if (step_->kind == Kind::kCreate) return ballast_.lacks_space();
  return step_->kind == Kind::kAllocate && takes_room_of_stub(step_->size_bytes);
}

/// A stub has two blocks, but some filesystems need far more than that free to create a file.
bool SegmentPreparer::takes_room_of_stub(std::uint64_t further_bytes) const {
  return stub_room_.is_needed_by_another(directory_,
                                         further_bytes + log_.options().segment_bytes / 2);
}

void SegmentPreparer::pump() {
  if (step_ || stopping_ || ballast_.busy()) return;
  stub_room_.keep(log_.keeps_room_for_stub());  // before the spare is unlinked
  step_ = log_.next_step();
  if (!step_) return;
  if (is_refused()) {
    step_.reset();
    log_.step_failed_no_space();
    return pump();
  }
  const bool outside = step_->kind == Kind::kWriteManifest;
  from_path_ = outside ? manifest_path(directory_, step_->name) : path(step_->name);
  to_path_ = path(step_->new_name);
  if (step_->kind == Kind::kZeroFill) zero_fill_.begin(step_->size_bytes);
  count_time();
  close_doomed_file();
  const std::string* const doomed = doomed_path();
  int error = 0;
  doomed_bytes_ = doomed != nullptr ? io_.file_size(doomed->c_str(), error).value_or(0) : 0;
  // No tick runs during a start, and the next step may need the space at once.
  const bool may_wait = log_.has_active() && !log_.out_of_space();
  if (may_wait && releaser_.wants(doomed_bytes_))
    return io_.open(doomed_opened_, doomed->c_str(), {});
  begin();
}

/// If the file cannot be opened, the step frees all its blocks at once.
void SegmentPreparer::on_doomed_opened(std::int32_t result) {
  ++completions_;
  if (result >= 0) releaser_.hold(static_cast<io::Handle>(result), doomed_bytes_);
  if (!stopping_) begin();
}

void SegmentPreparer::give_back_files(bool with_spares) {
  gives_back_spares_ = with_spares;
  const std::size_t files =
      log_.retiring_count() + log_.awaiting_stubs() + (with_spares ? log_.surplus_spares() : 0);
  const std::size_t count = !releaser_.is_paced()         ? ~std::size_t{0}
                            : releaser_.may_remove(files) ? 1
                                                          : 0;
  log_.allow_unlinks(count);
  if (count == 0) return;
  const bool takes_spares = with_spares && (count > 1 || log_.retiring_count() == 0);
  if (takes_spares) (void)log_.give_back_spares(std::min(count, kSparesAtOnceMax));
  if (files > 0) pump();
}

void SegmentPreparer::on_ballast_done() {
  if (stopping_) return;
  if (std::exchange(awaits_ballast_, false)) return begin();
  ballast_.refill();
  pump();
  events_.on_step_done();
}

void SegmentPreparer::begin() {
  if (needs_file(step_->kind) && step_file_name_ != step_->name) {
    close_step_file();
    // The manifest may lie on another filesystem than the segments.
    const bool direct = direct_ && step_->kind != Kind::kWriteManifest;
    io_.open(opened_, from_path_.c_str(), {.direct = direct, .in_use = true});
    return;
  }
  switch (step_->kind) {
    case Kind::kCreate:
      close_step_file();
      io_.open(opened_, from_path_.c_str(),
               {.create = true, .exclusive = true, .direct = direct_, .in_use = true});
      break;
    case Kind::kAllocate:
      io_.allocate(done_, step_file_, step_->size_bytes);
      break;
    case Kind::kZeroFill:
      write_zeros();
      break;
    case Kind::kSyncFile:
      io_.sync(done_, step_file_);
      break;
    case Kind::kWriteHeader:
    case Kind::kWriteManifest: {
      std::ranges::copy(log_.header_bytes(), header_.span().begin());
      header_written_ = 0;
      write_header();
      break;
    }
    case Kind::kRename:
      io_.rename(done_, from_path_.c_str(), to_path_.c_str());
      break;
    case Kind::kExchange:
      if (!io_.exchange(done_, from_path_.c_str(), to_path_.c_str())) do_without_exchange();
      break;
    case Kind::kSyncDirectory:
      if (directory_file_ == io::Handle::kNone) {
        opening_directory_ = true;
        io_.open(opened_, directory_.c_str(), {.read_only = true, .directory = true});
      } else {
        io_.sync(done_, directory_file_);
      }
      break;
    case Kind::kUnlink:
      io_.unlink(done_, from_path_.c_str());
      break;
  }
}

void SegmentPreparer::on_opened(std::int32_t result) {
  open_refused_ = result < 0 && is_passing(-result);
  if (!open_refused_) ++completions_;
  if (stopping_) {
    // The next start finds the unfinished step and repeats it.
    if (result >= 0) io_.close(static_cast<io::Handle>(result));
    return;
  }
  if (open_refused_) return files_.close_idle();  // the next tick tries again
  if (result < 0) return fail(-result);
  const auto file = static_cast<io::Handle>(result);
  if (std::exchange(opening_directory_, false)) {
    directory_file_ = file;
    begin();
    return;
  }
  step_file_ = file;
  step_file_name_ = step_->name;
  if (step_->kind == Kind::kCreate) {
    finish();
  } else {
    begin();
  }
}

void SegmentPreparer::on_chunk_written(std::uint64_t size_bytes, std::uint64_t submitted_ns,
                                       std::uint64_t done_ns) {
  load_.record(size_bytes, submitted_ns, done_ns);
  // So the next segment is ready when half of the active one is used.
  zero_flow_.grant(2 * size_bytes, done_ns);
  skip_needless_zeros();
}

void SegmentPreparer::hurry(bool wanted) {
  zero_fill_.hurry(wanted);
  if (!wanted) return;
  write_zeros_if_waiting();
  skip_needless_zeros();
  pump();
}

/// Zeros are skipped if the disk is bandwidth-bound: each byte would be written twice. They are
/// also skipped once three quarters of the active segment are used: the log would soon wait for
/// them. The first segment of a process gets them all, since no commit goes on beside it.
void SegmentPreparer::skip_needless_zeros() {
  if (!log_.has_active()) return;
  const bool late = log_.active_bytes_left() < log_.options().segment_bytes / 4;
  if (late || load_.bytes_bound()) skip_zeros();
}

void SegmentPreparer::skip_zeros() {
  if (!can_allocate_ || stopping_ || !step_ || step_->kind != Kind::kZeroFill) return;
  if (!log_.skip_zeros()) return;
  zero_fill_.skip_rest();
  // A fill that waits writes one more piece, so that every step ends in a completion's handler.
  write_zeros_if_waiting();
}

void SegmentPreparer::write_zeros_if_waiting() {
  if (zero_fill_.waiting() && !stopping_) write_zeros();
}

void SegmentPreparer::write_header() {
  io_.write(done_, step_file_, header_.span().first(step_->size_bytes).subspan(header_written_),
            header_written_, /*durable=*/step_->kind == Kind::kWriteManifest);
}

void SegmentPreparer::write_zeros() {
  const std::size_t piece =
      zero_fill_.next_piece(zero_fill_.needs_turn() && zero_flow_.may_begin(io_.now_ns()));
  if (busy_since_ns_.has_value() != (piece > 0)) count_time();
  if (piece == 0) return;
  if (zero_fill_.needs_turn()) zero_flow_.charge(piece);
  zeros_inflight_ = piece;
  scheduler_.on_begin(DiskWork::kZeroFill, piece);
  io_.write(done_, step_file_, zeros_.span().first(piece),
            step_->offset + zero_fill_.filled_bytes(), false);
}

void SegmentPreparer::on_done(std::int32_t result) {
  ++completions_;
  if (zeros_inflight_ > 0) scheduler_.on_end(std::exchange(zeros_inflight_, 0), io_.now_ns());
  if (stopping_) return;
  // Filesystems that cannot allocate say so by different errors. A real fault shows again when the
  // zeros are written.
  const bool space = result == -ENOSPC || result == -EDQUOT;
  if (step_->kind == Kind::kAllocate && result < 0 && !space && result != -EIO) {
    can_allocate_ = false;
    return finish();
  }
  // So do those that cannot exchange names. After EIO nobody knows which file has which name.
  if (step_->kind == Kind::kExchange && result < 0 && result != -EIO) return do_without_exchange();
  // A damaged segment may have lost its file.
  if (step_->kind == Kind::kUnlink && result == -ENOENT) return finish();
  if (result < 0) {
    fail(-result);
    return;
  }
  if (step_->kind == Kind::kZeroFill) {
    // A full disk may write a part of the piece. The next write then fails with ENOSPC. A write of
    // nothing counts as that error, or the fill could go on for ever.
    if (result == 0) {
      fail(ENOSPC);
      return;
    }
    zeros_written_ += static_cast<std::uint64_t>(result);
    zero_fill_.on_written(static_cast<std::uint64_t>(result));
    if (!zero_fill_.done()) {
      write_zeros();
      return;
    }
  }
  if (step_->kind == Kind::kWriteHeader || step_->kind == Kind::kWriteManifest) {
    // A full disk may write a part (S37). The rest then fails with ENOSPC.
    header_written_ += static_cast<std::size_t>(result);
    if (result == 0) return fail(ENOSPC);
    if (header_written_ < step_->size_bytes) return write_header();
  }
  // The other stream may have made its room after this step began.
  const bool has_grown = step_->kind == (can_allocate_ ? Kind::kAllocate : Kind::kZeroFill);
  if (has_grown && log_.has_active() && takes_room_of_stub(0)) return fail(ENOSPC);
  finish();
}

void SegmentPreparer::do_without_exchange() {
  step_.reset();
  count_time();
  log_.exchange_failed();
  pump();
}

void SegmentPreparer::tick() {
  files_.tick();
  if (std::exchange(open_refused_, false) && !stopping_) begin();
  if (!stopping_) ballast_.refill();
}

void SegmentPreparer::finish() {
  if (doomed_bytes_ > 0) releaser_.on_removed(doomed_bytes_);
  if (step_->kind == Kind::kSyncDirectory) releaser_.on_names_synced();
  if (step_->kind == Kind::kRename || step_->kind == Kind::kExchange) {
    // A reader may still use the file. It looks its entry up again before it uses the bytes.
    if (const auto retired = epoch_of(step_->name)) files_.retire(*retired);
    if (step_file_name_ == step_->name) step_file_name_ = step_->new_name;
    if (const auto epoch = epoch_of(step_->new_name); epoch && step_file_name_ == step_->new_name) {
      if (log_.writes_to(*epoch)) {
        files_.add(*epoch, std::exchange(step_file_, io::Handle::kNone));
        step_file_name_.clear();
      } else {  // a stub takes the place of a segment
        files_.retire(*epoch);
        close_step_file();
      }
    }
  }
  if (step_->kind == Kind::kUnlink) {
    if (const auto epoch = epoch_of(step_->name)) files_.retire(*epoch);
  }
  step_.reset();
  log_.step_done();
  step_ended();
}

void SegmentPreparer::step_ended() {
  count_time();
  pump();
  skip_needless_zeros();  // if the next step writes zeros: before more than a piece is written
  events_.on_step_done();
}

void SegmentPreparer::fail(int error) {
  // A failed sync may have lost data, whatever its error is (S35). Any other step may wait for
  // space.
  const bool syncs = step_->kind == Kind::kSyncFile || step_->kind == Kind::kSyncDirectory;
  const bool no_space = !syncs && (error == ENOSPC || error == EDQUOT);
  awaits_ballast_ = no_space && !step_->grows && ballast_.release();
  if (awaits_ballast_) return;
  releaser_.on_kept();
  const std::string what = from_path_;
  step_.reset();
  if (no_space) {
    log_.step_failed_no_space();
    step_ended();
  } else {
    stopping_ = true;  // SegmentLog still waits for this step and must not be asked for another
    events_.on_step_failed(what, error);
  }
}

}  // namespace sluice::storage
