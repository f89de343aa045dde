// Runs the file operations that SegmentLog plans, one at a time: prepares the next segment, retires
// old ones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/io/buffer.h"
#include "engine/io/io.h"
#include "engine/storage/ballast.h"
#include "engine/storage/disk_scheduler.h"
#include "engine/storage/file_releaser.h"
#include "engine/storage/segment_files.h"
#include "engine/storage/stub_room.h"
#include "engine/storage/write_load.h"
#include "engine/storage/zero_fill.h"
#include "segments/segment_log.h"
#include "wire/ids.h"

namespace sluice::storage {

/// True for the errors of an open that pass: no descriptors, no memory (S51).
[[nodiscard]] bool is_passing(int error);
/// True for errors (errno) with which a disk or a filesystem says that blocks are damaged.
[[nodiscard]] bool is_unreadable(int error);

class SegmentPreparer {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// A step ended. A segment may be ready now.
    virtual void on_step_done() = 0;
    /// A file operation failed, and not for want of space: the node must stop (S35).
    virtual void on_step_failed(const std::string& what, int error) = 0;
  };

  /// `directory` is the shard's, without a slash at its end. All references outlive this.
  /// `direct`: with O_DIRECT, where the filesystem has it.
  SegmentPreparer(io::Io& io, std::string directory, bool direct, segments::SegmentLog& log,
                  DiskScheduler& scheduler, Events& events,
                  StubRoom::Keepers* room_keepers = nullptr);
  ~SegmentPreparer();

  /// Begins the next step if one is due and none is in progress.
  void pump();

  /// Adds to the pace of the next segment's zeros, and decides if they are worth writing
  /// (write_load.h).
  void on_chunk_written(std::uint64_t size_bytes, std::uint64_t submitted_ns,
                        std::uint64_t done_ns);
  /// `wanted`: a chunk waits for the next segment. Until that is over, zeros are written as fast as
  /// the disk allows.
  void hurry(bool wanted);
  /// Leaves the rest of the next segment as the filesystem allocated it. It reads as zeros, and
  /// chunks are written into it more slowly. No-op if the filesystem cannot allocate, or if the
  /// disk was full during the fill: then the allocated blocks may be missing.
  void skip_zeros();

  /// The write of a chunk has found no space.
  void release_ballast() { (void)ballast_.release(); }
  /// See Ballast::take_error().
  [[nodiscard]] int take_ballast_error() { return ballast_.take_error(); }

  /// Once per tick: retries an open that lacked descriptors, closes files that nobody used lately.
  void tick();
  /// Removes the files that the log does not need, at the scheduler's pace. `with_spares`: also the
  /// spares beyond the reserve.
  void give_back_files(bool with_spares);

  [[nodiscard]] bool in_flight() const {
    return done_.pending() || opened_.pending() || doomed_opened_.pending() || ballast_.busy();
  }
  /// True if a file could not be opened for want of descriptors or memory (S51). The next tick
  /// tries again.
  [[nodiscard]] bool open_refused() const { return open_refused_; }
  /// Number of operations that ended. A long step consists of many. An open that was refused is
  /// not among them.
  [[nodiscard]] std::uint64_t completions() const { return completions_; }
  [[nodiscard]] std::uint64_t zeros_written() const { return zeros_written_; }  // bytes, so far
  /// The time that all steps took until now. Pauses between zeros do not count.
  [[nodiscard]] std::uint64_t busy_ns() const;
  /// The sum of the squares of these times.
  [[nodiscard]] std::uint64_t busy_us2() const;
  /// No further operation is begun.
  void stop() {
    stopping_ = true;
    releaser_.stop();
  }
  /// True if this object may be destroyed.
  [[nodiscard]] bool quiet() const { return !in_flight() && !releaser_.busy(); }

  /// The open files of the segments.
  [[nodiscard]] SegmentFiles& files() { return files_; }
  [[nodiscard]] DiskScheduler& scheduler() { return scheduler_; }
  [[nodiscard]] std::string path(const std::string& name) const;
  [[nodiscard]] bool direct() const { return direct_; }

 private:
  [[nodiscard]] bool is_refused() const;
  [[nodiscard]] bool takes_room_of_stub(std::uint64_t further_bytes) const;
  void begin();
  void on_done(std::int32_t result);
  void on_opened(std::int32_t result);
  void write_header();
  void write_zeros();
  void write_zeros_if_waiting();
  void skip_needless_zeros();
  void do_without_exchange();
  void finish();
  void step_ended();
  void fail(int error);
  void close_step_file();
  [[nodiscard]] const std::string* doomed_path() const;
  void close_doomed_file();
  void on_doomed_opened(std::int32_t result);
  void count_time();
  void on_ballast_done();

  io::Io& io_;
  std::string directory_;
  bool direct_;
  segments::SegmentLog& log_;
  DiskScheduler& scheduler_;
  Events& events_;
  io::Completion done_{io::Completion::bind<&SegmentPreparer::on_done>(this)};
  io::Completion opened_{io::Completion::bind<&SegmentPreparer::on_opened>(this)};
  io::Completion doomed_opened_{io::Completion::bind<&SegmentPreparer::on_doomed_opened>(this)};

  std::optional<segments::FileStep> step_;
  std::string from_path_, to_path_;  // the Io refers to them during the step
  std::string step_file_name_;       // of step_file_
  io::Handle step_file_ = io::Handle::kNone;
  io::Handle directory_file_ = io::Handle::kNone;
  ZeroFill zero_fill_;
  DiskScheduler::Flow zero_flow_{scheduler_, DiskWork::kZeroFill,
                                 [this] { write_zeros_if_waiting(); }};
  std::size_t zeros_inflight_ = 0;  // bytes
  FileReleaser releaser_{io_, scheduler_, log_.options().segment_bytes,
                         [this] { give_back_files(gives_back_spares_); }};
  bool gives_back_spares_ = false;
  std::uint64_t doomed_bytes_ = 0;  // of the file that step_ removes
  WriteLoad load_;
  std::uint64_t zeros_written_ = 0;
  bool can_allocate_ = true;
  bool opening_directory_ = false;
  bool stopping_ = false;
  bool open_refused_ = false;
  io::AlignedBuffer zeros_, header_;
  std::size_t header_written_ = 0;
  SegmentFiles files_;
  StubRoom stub_room_;
  Ballast ballast_{io_, directory_, [this] { on_ballast_done(); }};
  bool awaits_ballast_ = false;  // step_ has found no space, and is repeated
  std::uint64_t completions_ = 0;
  std::uint64_t busy_us2_ = 0, busy_ns_ = 0;
  std::optional<std::uint64_t> busy_since_ns_;  // both lack the time since then
};

}  // namespace sluice::storage
