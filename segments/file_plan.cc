#include "segments/file_plan.h"

#include <algorithm>
#include <utility>

#include "segments/names.h"
#include "segments/segment_header.h"
#include "wire/check.h"

namespace sluice::segments {
namespace {

using Kind = FileStep::Kind;

constexpr std::uint64_t kZeroFillBytesMax = 1u << 20;

FileStep sync_directory() { return {.kind = Kind::kSyncDirectory}; }

}  // namespace

FilePlan::FilePlan(const Options& options, const StreamBase& base, Found found)
    : options_(options),
      base_(base),
      manifest_(found.wanted),
      // Also without a change: a killed process may have left a newer manifest in memory alone.
      list_due_(found.any || !found.rubbish.empty() || found.wanted != found.manifest),
      rubbish_(std::move(found.rubbish)),
      names_due_(found.any || !rubbish_.empty()),
      to_sync_(std::move(found.to_sync)),
      spares_(found.spares.begin(), found.spares.end()),
      header_(std::make_unique<Blocks>()) {
  for (const Epoch epoch : found.unused) {
    retiring_.push_back({epoch, /*reusable=*/true});
    // Its spare keeps chunks of this epoch. The name remembers that until the file is used again
    // (sort_others() in judge.cc).
    next_spare_number_ = std::max(next_spare_number_, epoch.value());
  }
  unused_left_ = retiring_.size();
  // Numbers above every number found: the unlink of an old file need not be durable for a new one
  // to be created.
  const auto pass = [this](std::optional<std::uint64_t> number) {
    if (number) next_spare_number_ = std::max(next_spare_number_, *number + 1);
  };
  if (const auto number = parse_unfinished_spare_name(found.unfinished)) {
    unfinished_ = Unfinished{.number = *number, .created = true, .found = true};
    pass(number);
  }
  for (const std::string& name : spares_) pass(parse_spare_name(name));
  for (const std::string& name : rubbish_) {
    pass(parse_spare_name(name));
    pass(parse_unfinished_spare_name(name));
  }
}

void FilePlan::prepare(Epoch epoch) {
  SLUICE_CHECK(!wanted_);
  wanted_ = epoch;
}

void FilePlan::take_over(Epoch kept, ChunkSeq durable_seq) {
  SLUICE_CHECK(!takes_over_ && !taken_over_);
  manifest_.kept = kept;
  manifest_.first = base_.first_epoch;
  manifest_.durable_seq = durable_seq;  // numbers of what is written again are given anew
  list_due_ = takes_over_ = true;
}

std::size_t FilePlan::reusable_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(retiring_, &Retired::reusable));
}

/// A file has another size if it is a stub, or if the option was changed between two runs.
bool FilePlan::is_reusable(const SegmentInfo& segment) const {
  return segment.file_bytes == options_.segment_bytes && !segment.damaged &&
         segment.epoch > erase_to_;
}

void FilePlan::retire(const SegmentInfo& segment) {
  retiring_.push_back({segment.epoch, is_reusable(segment)});
}

bool FilePlan::has_enough_spares() const {
  return spares_.size() + (wanted_ ? 0 : 1) >=
         std::max(options_.spare_segments_max, options_.reserve_segments) + spares_of_trim_;
}

std::size_t FilePlan::surplus_spares() const {
  const std::size_t empty = spares_.size() + (wanted_ ? 0 : 1);
  return std::min(spares_.size(), empty - std::min<std::size_t>(empty, options_.reserve_segments));
}

std::size_t FilePlan::give_back_spares(std::size_t count_max) {
  if (task_ != Task::kNone) return 0;  // it may be about one of these files
  if (out_of_space_) give_up_unfinished();
  const std::size_t count = std::min(count_max, surplus_spares());
  for (std::size_t i = 0; i < count; ++i) {
    rubbish_.push_back(std::move(spares_.back()));
    spares_.pop_back();
    names_due_ = true;
  }
  return count;
}

FilePlan::Task FilePlan::choose() const {
  // Before anything is removed that the manifest names.
  if (list_due_) return Task::kList;
  if (names_due_) return Task::kClean;
  if (unused_left_ > 0) return Task::kRetire;
  if (!to_sync_.empty()) return Task::kSync;
  if (wants_segment() && !spares_.empty() && (hurried_ || reserve_is_whole())) {
    return Task::kPrepare;
  }
  const bool unlinks_wait = unlinks_allowed_ == 0 && has_enough_spares() && !spares_.empty();
  if (!retiring_.empty() && !(unlinks_wait && retiring_.front().reusable)) return Task::kRetire;
  // A stub stands for files that are gone. Unless it keeps its segment's file, it removes that.
  if (stub_ && retiring_.empty() && (stub_->keeps_file || !unlinks_wait)) return Task::kStub;
  if (stub_file_wanted_ && !has_stub_file() && !reserve_is_whole()) return Task::kHold;
  // Retiring comes first: it may yield a spare, and on a full disk it is the only way to get one.
  // A start takes over before it makes the reserve: its zeros take long.
  const bool makes = taken_over_ || (wants_segment() && spares_.empty());
  if (makes && !reserve_is_whole() && !out_of_space_) return Task::kMake;
  return Task::kNone;
}

/// The spares, and the prepared segment if there is one.
bool FilePlan::reserve_is_whole() const {
  return spares_.size() + (wanted_ ? 0 : 1) >= options_.reserve_segments;
}

std::optional<FileStep> FilePlan::next_step() {
  SLUICE_CHECK(!step_out_);
  if (task_ == Task::kNone) {
    if (has_stub_file() && !stub_ && reserve_is_whole()) {
      rubbish_.push_back(std::exchange(stub_file_, {}));
      names_due_ = true;
    }
    task_ = choose();
    phase_ = 0;
    if (task_ == Task::kStub && has_stub_file()) {
      stub_->name = std::exchange(stub_file_, {});
      stub_->was_held = true;
      phase_ = 1;  // it is created
    }
  } else if (stalled_) {
    // A retired file may be unlinked, and so make room. A spare with a header is still a spare.
    constexpr int kRenamePhase = 2;
    if (task_ != Task::kPrepare || phase_ > kRenamePhase || retiring_.empty()) return std::nullopt;
    task_ = Task::kRetire;
    phase_ = 0;
    stalled_ = false;
  }
  if (task_ == Task::kNone) return std::nullopt;
  step_out_ = true;
  FileStep step = current_step();
  kind_ = step.kind;
  const bool is_for_stub = task_ == Task::kStub || task_ == Task::kHold;
  step.grows = task_ == Task::kMake || (is_for_stub && kind_ == Kind::kWriteHeader);
  return step;
}

FileStep FilePlan::current_step() {
  switch (task_) {
    case Task::kList:
      return list_step(/*second=*/phase_ == 1);
    case Task::kClean:
      return clean_step();
    case Task::kSync:
      return {.kind = Kind::kSyncFile, .name = segment_name(to_sync_.front())};
    case Task::kMake:
      return make_step();
    case Task::kPrepare:
      return prepare_step();
    case Task::kRetire:
      return retire_step();
    case Task::kStub:
      return stub_step();
    case Task::kHold:
      return hold_step();
    case Task::kNone:
      break;
  }
  SLUICE_CHECK(false);
  return {};
}

FilePlan::Event FilePlan::step_done() {
  SLUICE_CHECK(step_out_);
  step_out_ = false;
  switch (task_) {
    case Task::kList:
      return list_done();
    case Task::kClean:
      return clean_done();
    case Task::kSync:
      return sync_done();
    case Task::kMake:
      return make_done();
    case Task::kPrepare:
      return prepare_done();
    case Task::kRetire:
      return retire_done();
    case Task::kStub:
      return stub_done();
    case Task::kHold:
      return hold_done();
    case Task::kNone:
      break;
  }
  SLUICE_CHECK(false);
  return Event::kNone;
}

bool FilePlan::step_failed_no_space() {
  SLUICE_CHECK(step_out_);
  step_out_ = false;
  out_of_space_ = true;
  const bool syncing = kind_ == Kind::kSyncFile || kind_ == Kind::kSyncDirectory;
  if (syncing && task_ == Task::kMake) {
    // What reached the disk is not known any more: allocate and write the zeros all again.
    unfinished_->zeroed_bytes = 0;
    unfinished_->allocated = unfinished_->zeros_suffice = false;
  } else {
    SLUICE_CHECK(!syncing);  // a failed sync is final (S35)
    // Zeros found no space: then what was allocated is not there, and has to be written after all.
    // All of it, also when there is space again: a chunk that finds none ends the node (S35, S36).
    if (kind_ == Kind::kZeroFill) {
      unfinished_->zeros_suffice = false;
      zeros_needed_ = true;
    }
  }
  // A half-made spare waits without holding up the others: retiring frees space.
  if (task_ == Task::kMake) {
    // The filesystem may have kept what it could allocate, and that may be the last of the disk.
    if (kind_ == Kind::kAllocate) give_up_unfinished();
    end_task();
  } else if (task_ == Task::kStub) {
    return give_up_stub();
  } else if (task_ == Task::kHold) {
    if (phase_ > 0) {
      rubbish_.push_back(new_stub_file_);
      names_due_ = true;
    }
    // A half-made spare may have the last blocks. After retry_steps() it would take them again.
    stub_file_wanted_ = give_up_unfinished();
    stub_file_refused_ = !stub_file_wanted_;
    end_task();
  } else if (task_ == Task::kRetire && kind_ == Kind::kRename && spares_.size() >= 2) {
    retiring_.front().reusable = false;  // an unlink needs no space, and starts have their spares
  } else {
    stalled_ = held_up_ = true;
  }
  return false;
}

void FilePlan::end_task() {
  task_ = Task::kNone;
  phase_ = 0;
  held_up_ = false;
}

std::span<const std::byte> FilePlan::header_bytes() const {
  if (task_ == Task::kHold) return header_->bytes;
  if (task_ == Task::kStub && kind_ != Kind::kWriteManifest) return stub_->bytes->bytes;
  return header_->first();
}

// --- list --------------------------------------------------------------------------------------

FileStep FilePlan::list_step(bool second) {
  // The second copy is written when the first one is on stable storage, so that one is always
  // whole.
  if (!second) {
    ++manifest_.counter;
    if (takes_over_ || taken_over_) manifest_.last = prepared_;
    write_manifest(header_->first(), options_, manifest_);
  }
  return {.kind = Kind::kWriteManifest,
          .name = std::string(kManifestNames[second ? 1 : 0]),
          .size_bytes = kBlockBytes};
}

FilePlan::Event FilePlan::list_done() {
  if (phase_++ == 0) return Event::kNone;
  list_due_ = false;
  end_task();
  if (!std::exchange(takes_over_, false)) return Event::kNone;
  taken_over_ = true;
  give_up_found();
  return Event::kTakenOver;
}

// --- clean -------------------------------------------------------------------------------------

FileStep FilePlan::clean_step() const {
  if (phase_ == 0 || rubbish_.empty()) return sync_directory();
  return {.kind = Kind::kUnlink, .name = rubbish_.back()};
}

FilePlan::Event FilePlan::clean_done() {
  if (kind_ == Kind::kUnlink) {
    rubbish_.pop_back();
  } else if (phase_++ > 0 || rubbish_.empty()) {
    names_due_ = false;
    end_task();
  }
  return Event::kNone;
}

// --- sync --------------------------------------------------------------------------------------

FilePlan::Event FilePlan::sync_done() {
  to_sync_.erase(to_sync_.begin());
  if (!to_sync_.empty()) return Event::kNone;
  end_task();
  return Event::kSynced;
}

bool FilePlan::skip_zeros() {
  if (!unfinished_ || !unfinished_->allocated || zeros_needed_) return false;
  unfinished_->zeros_suffice = true;
  return true;
}

// --- make --------------------------------------------------------------------------------------

FileStep FilePlan::make_step() {
  if (!unfinished_) unfinished_ = Unfinished{.number = next_spare_number_++};
  unfinished_->found = false;
  const std::string name = unfinished_spare_name(unfinished_->number);
  if (!unfinished_->created) return {.kind = Kind::kCreate, .name = name};
  if (!unfinished_->allocated) {
    return {.kind = Kind::kAllocate, .name = name, .size_bytes = options_.segment_bytes};
  }
  const std::uint64_t done = unfinished_->zeroed_bytes;
  if (done < options_.segment_bytes && !unfinished_->zeros_suffice) {
    return {.kind = Kind::kZeroFill,
            .name = name,
            .offset = done,
            .size_bytes = std::min(kZeroFillBytesMax, options_.segment_bytes - done)};
  }
  if (!unfinished_->synced) return {.kind = Kind::kSyncFile, .name = name};
  return {.kind = Kind::kRename, .name = name, .new_name = spare_name(unfinished_->number)};
}

FilePlan::Event FilePlan::make_done() {
  Unfinished& made = *unfinished_;
  if (!made.created) {
    made.created = true;
  } else if (!made.allocated) {
    made.allocated = true;
  } else if (kind_ == Kind::kZeroFill) {
    made.zeroed_bytes += std::min(kZeroFillBytesMax, options_.segment_bytes - made.zeroed_bytes);
  } else if (!made.synced) {
    made.synced = true;
  } else {
    spares_.push_back(spare_name(made.number));
    spare_given_up_ = false;
    if (made.zeroed_bytes == options_.segment_bytes) zeros_needed_ = false;
    unfinished_.reset();
    end_task();
  }
  return Event::kNone;
}

// --- prepare -----------------------------------------------------------------------------------

FileStep FilePlan::prepare_step() {
  const std::string& spare = spares_.front();
  switch (phase_) {
    case 0:
      write_segment_header(header_->first(), options_, *wanted_, base_);
      return {.kind = Kind::kWriteHeader, .name = spare, .size_bytes = kBlockBytes};
    case 1:
      return {.kind = Kind::kSyncFile, .name = spare};
    case 2:
      return {.kind = Kind::kRename, .name = spare, .new_name = segment_name(*wanted_)};
    case 3:
      return sync_directory();
    default:
      return list_step(/*second=*/phase_ == 5);
  }
}

FilePlan::Event FilePlan::prepare_done() {
  // A manifest that names a segment must find it.
  if (phase_ == 3) prepared_ = *wanted_;
  const int last_phase = taken_over_ ? 5 : 3;
  if (phase_++ < last_phase) return Event::kNone;
  spares_.pop_front();
  wanted_.reset();
  hurried_ = false;
  end_task();
  return Event::kPrepared;
}

// --- retire ------------------------------------------------------------------------------------

FileStep FilePlan::retire_step() {
  if (phase_ == 1) return sync_directory();
  const Retired& retired = retiring_.front();
  const std::string name = segment_name(retired.epoch);
  if (!retired.reusable || has_enough_spares()) {
    retired_as_.clear();
    return {.kind = Kind::kUnlink, .name = name};
  }
  if (retired_as_.empty()) retired_as_ = spare_name(next_spare_number_++);
  return {.kind = Kind::kRename, .name = name, .new_name = retired_as_};
}

FilePlan::Event FilePlan::retire_done() {
  if (phase_++ == 0) return Event::kNone;
  if (retired_as_.empty() && unlinks_allowed_ > 0) --unlinks_allowed_;
  if (!retired_as_.empty()) spares_.push_back(std::exchange(retired_as_, {}));
  // The next spare may be tried at once.
  if (reserve_is_whole()) out_of_space_ = spare_given_up_ = false;
  give_up_found();
  retiring_.pop_front();
  if (unused_left_ > 0) --unused_left_;
  end_task();
  return Event::kNone;
}

// --- stub --------------------------------------------------------------------------------------

void FilePlan::leave_stub(const SegmentInfo& segment, ChunkSeq last, Epoch oldest,
                          std::span<const std::byte> record, bool keeps_file) {
  SLUICE_CHECK(!stub_);
  keeps_file = keeps_file && is_reusable(segment) && !has_enough_spares();
  const std::uint64_t number = next_spare_number_++;
  stub_ = Stub{segment.epoch, keeps_file ? spare_name(number) : unfinished_spare_name(number),
               std::make_unique<Blocks>(), keeps_file};
  Options options = options_;
  options.segment_bytes = 2 * kBlockBytes;
  write_segment_header(stub_->bytes->first(), options, segment.epoch, segment.base);
  ChunkBuilder chunk;
  chunk.open(stub_->bytes->second());
  (void)chunk.add({.kind = RecordKind::kStub}, record);
  (void)chunk.close({.directory = options_.directory,
                     .shard = options_.shard,
                     .epoch = segment.epoch,
                     .seq = last,
                     .durable_seq = last,
                     .oldest_epoch = oldest,
                     .previous_checksum = segment.previous_checksum,
                     .offset = kBlockBytes});
}

bool FilePlan::cancel_stub() {
  if (!stub_ || task_ == Task::kStub) return false;
  stub_.reset();
  return true;
}

/// Without space. What is there of it goes, and what is there of a spare. True: there was one.
/// A manifest's fields lie in one sector, so a write that found no space leaves that copy whole.
bool FilePlan::give_up_stub() {
  if (stub_->was_held && kind_ == Kind::kWriteManifest) {
    stub_file_ = std::move(stub_->name);  // the cleaner counts on its blocks
  } else if (phase_ > 0) {
    rubbish_.push_back(stub_->name);
    names_due_ = true;
  }
  stub_.reset();
  end_task();
  return give_up_unfinished() || give_up_spare();
}

/// A stub gives back the space for another one. If somebody else takes it first, the other spares
/// are kept. The last one is for the next start.
bool FilePlan::give_up_spare() {
  if (reserve_is_whole() && !other_is_full_) return false;
  if (spares_.size() < 2 || hurried_ || spare_given_up_) return false;
  spare_given_up_ = surplus_spares() == 0;  // the room of a surplus one is for any stream
  rubbish_.push_back(std::move(spares_.front()));
  spares_.pop_front();
  names_due_ = true;
  return true;
}

bool FilePlan::give_up_unfinished() {
  if (!unfinished_ || !unfinished_->created) return false;
  rubbish_.push_back(unfinished_spare_name(unfinished_->number));
  names_due_ = true;
  unfinished_.reset();
  return true;
}

/// So that starts take no space: the reserve does not need what one of them had begun.
void FilePlan::give_up_found() {
  if (unfinished_ && unfinished_->found && reserve_is_whole()) give_up_unfinished();
}

FileStep FilePlan::stub_step() {
  switch (phase_) {
    case 0:
      return {.kind = Kind::kCreate, .name = stub_->name};
    case 1:
    case 2:
      // The records that replace the segment's may be in the last chunk. Without a durable mark,
      // damage there would pass for a torn write, and old entries would be cut with it (S28).
      return list_step(/*second=*/phase_ == 2);
    case 3:
      return {.kind = Kind::kWriteHeader, .name = stub_->name, .size_bytes = 2 * kBlockBytes};
    case 4:
      return {.kind = Kind::kSyncFile, .name = stub_->name};
    case 5:
      return {.kind = stub_->keeps_file ? Kind::kExchange : Kind::kRename,
              .name = stub_->name,
              .new_name = segment_name(stub_->epoch)};
    default:
      return sync_directory();
  }
}

void FilePlan::exchange_failed() {
  SLUICE_CHECK(step_out_ && kind_ == Kind::kExchange);
  step_out_ = stub_->keeps_file = false;
}

FilePlan::Event FilePlan::stub_done() {
  constexpr int kLastPhase = 6;
  if (phase_++ < kLastPhase) return Event::kNone;
  // If its segment is to be retired by now, the file is too small to be used again.
  for (Retired& retired : retiring_) retired.reusable &= retired.epoch != stub_->epoch;
  if (stub_->keeps_file) spares_.push_back(std::move(stub_->name));
  if (!stub_->keeps_file && unlinks_allowed_ > 0) --unlinks_allowed_;
  spare_given_up_ = false;
  if (reserve_is_whole()) out_of_space_ = false;  // the next spare may be tried at once
  stub_.reset();
  end_task();
  return Event::kStubLeft;
}

// --- hold --------------------------------------------------------------------------------------

FileStep FilePlan::hold_step() {
  if (phase_ == 0) {
    new_stub_file_ = spare_name(next_spare_number_++);
    return {.kind = Kind::kCreate, .name = new_stub_file_};
  }
  std::ranges::fill(header_->bytes, std::byte{0});
  return {.kind = Kind::kWriteHeader, .name = new_stub_file_, .size_bytes = 2 * kBlockBytes};
}

FilePlan::Event FilePlan::hold_done() {
  if (phase_++ == 0) return Event::kNone;
  stub_file_ = new_stub_file_;
  stub_file_wanted_ = false;
  end_task();
  return Event::kNone;
}

}  // namespace sluice::segments
