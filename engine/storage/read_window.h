// Records of a segment read back from disk, for followers and readers that are behind the tail in
// memory. A window is refilled only when nothing that was sent from it is still on its way.
//
// Records that are read one after the other may lie next to each other, or, in a segment that many
// groups share, far apart. So a read is planned: stretches that hold what is wanted, with little in
// between. Work that has a pace reads them all at once. Readers get them piece by piece, as the
// disk's queue has room (disk_scheduler.h).
//
// Reads are direct, unless much of a reader's plan belongs to other groups. Those have readers too,
// as in a consumer group, so such a plan goes through the page cache, where they all share it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/buffer.h"
#include "engine/io/io.h"
#include "engine/storage/segment_preparer.h"
#include "segments/record.h"

namespace sluice::storage {

class ReadWindow {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// The planned records are in the window, or `error` (errno) has the reason. If the disk
    /// cannot read a block, that is no error: the window has the records before it, or some of
    /// them.
    virtual void on_read(ReadWindow& window, int error) = 0;
  };

  /// Keeps a window for one reader from its first plan until it was served: nobody else who shares
  /// the windows fills it meanwhile. Move-only. The window outlives it.
  class Hold {
   public:
    Hold() = default;
    Hold(Hold&& other) noexcept : window_(std::exchange(other.window_, nullptr)) {}
    Hold& operator=(Hold&& other) noexcept {
      if (this != &other) {
        release();
        window_ = std::exchange(other.window_, nullptr);
      }
      return *this;
    }
    ~Hold() { release(); }

    void release() {
      if (ReadWindow* window = std::exchange(window_, nullptr)) window->held_ = false;
    }
    /// nullptr: holds none.
    [[nodiscard]] ReadWindow* get() const { return window_; }

   private:
    friend class ReadWindow;
    explicit Hold(ReadWindow& window) : window_(&window) { window.held_ = true; }
    ReadWindow* window_ = nullptr;
  };

  /// Holds `window_bytes`, more for a larger record. Each stretch is one read of the disk.
  ReadWindow(io::Io& io, SegmentPreparer& files, std::size_t window_bytes, Events& events,
             std::size_t stretches_max = 32);

  /// Begins a plan: to read the record at `first`. What lies in chunks above `written` may not be
  /// on the disk yet and is not found in what is read now. Precondition: idle(); the record is
  /// not folded.
  void plan(const segments::Location& first, ChunkSeq written);
  /// Adds a record that follows in the same segment. False: not this one; the plan is complete.
  [[nodiscard]] bool add(const segments::Location& next);
  /// Instead of adding: everything that follows the first record, as far as the window reaches.
  void add_what_follows();
  /// After add_what_follows(), of one record after the other: is it read whole anyway? The first
  /// that the end would cut off is completed: it would be read again as the first of the next plan.
  [[nodiscard]] bool complete(const segments::Location& next);
  [[nodiscard]] std::size_t planned_bytes() const { return planned_bytes_; }
  /// Reads what was planned. If `work` has a pace, the caller has asked the scheduler.
  void start(DiskWork work = DiskWork::kRead);

  /// The last plan began with this record, and the record is not in its file, cannot be read, or
  /// the file does not exist. (If it was retired meanwhile, no index names the record any more.)
  [[nodiscard]] bool tried(const segments::Location& location) const;

  /// Holds nothing if the window is not idle, or somebody holds it.
  [[nodiscard]] Hold try_hold() { return is_free() ? Hold(*this) : Hold(); }
  [[nodiscard]] bool is_free() const { return idle() && !held_; }

  /// No read is under way and nothing refers to the bytes.
  [[nodiscard]] bool idle() const { return !reading() && references == 0; }
  [[nodiscard]] bool reading() const { return is_reading_; }

  /// The record's bytes, if they are in the window.
  [[nodiscard]] std::span<const std::byte> find(const segments::Location& location) const;

  /// Takes the memory with the records out of the window. Precondition: idle().
  [[nodiscard]] io::AlignedBuffer exchange_buffer(io::AlignedBuffer next) {
    stretch_count_ = 0;
    searched_ = false;
    return std::exchange(buffer_, std::move(next));
  }

  /// The number of slices in sends that point into the window.
  std::uint32_t references = 0;

 private:
  /// A part of the segment, and where it lies in the buffer.
  struct Stretch {
    explicit Stretch(ReadWindow* window)
        : owner(window), completion(io::Completion::bind<&Stretch::on_done>(this)) {}
    void on_done(std::int32_t result) { owner->on_done(*this, result); }
    [[nodiscard]] std::uint64_t end() const { return begin + wanted; }

    ReadWindow* owner;
    io::Completion completion;
    std::uint64_t begin = 0;  // in the segment
    std::size_t wanted = 0, filled = 0;
    std::size_t place = 0;         // in the buffer
    std::size_t queued_bytes = 0;  // of the pending read
    bool is_over = false;
  };

  void on_opened(std::int32_t result);
  void on_done(Stretch& stretch, std::int32_t result);
  void read_all();
  [[nodiscard]] bool halve_plan();
  void read_on();
  void end(int error);
  Stretch& new_stretch(std::uint64_t begin, std::uint64_t end);

  io::Io& io_;
  SegmentPreparer& files_;
  std::size_t window_bytes_, stretches_max_;
  Events& events_;
  io::Completion opened_{io::Completion::bind<&ReadWindow::on_opened>(this)};
  io::AlignedBuffer buffer_;  // made at the first use
  std::string path_;
  SegmentFiles::Use file_;  // while reading()
  Epoch epoch_;
  segments::Location first_;
  ChunkSeq written_;
  bool held_ = false;
  bool searched_ = false;  // the file, to the end of the plan
  int error_ = 0;

  std::vector<std::unique_ptr<Stretch>> stretches_;  // made on demand, used again
  std::size_t stretch_count_ = 0;                    // of the plan
  std::size_t planned_bytes_ = 0;
  std::size_t record_bytes_ = 0;    // of the plan
  std::size_t stretches_left_ = 0;  // that are not over
  std::size_t next_stretch_ = 0;    // those before it are pending or over
  DiskWork work_ = DiskWork::kRead;
  std::optional<DiskScheduler::Flow> flow_;  // of work_, if that has no pace
  bool is_reading_ = false, is_cached_ = false;
};

}  // namespace sluice::storage
