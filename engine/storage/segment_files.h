// The open files of a shard's segments. There are as many segments as the log is long, and a
// process may open few files. So a file stays open only for a reason:
//
//   reason                                                      until
//   chunks go to it, or are not durable yet (log.writes_to())   they are durable
//   an operation uses it (Use)                                  the operation is done
//   it was used a moment ago                                    kIdleNsMax later, or until more
//                                                               than kIdleMax others were used
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "segments/segment_log.h"
#include "wire/ids.h"

namespace sluice::storage {

class SegmentFiles {
  struct File {
    Epoch epoch;
    io::Handle handle = io::Handle::kNone;
    std::uint32_t uses = 0;
    std::uint64_t used_ns = 0;  // when the last use ended
    bool is_cached = false;     // a second handle, for reads through the page cache
    bool retired = false;       // closed when nobody uses it
  };

 public:
  static constexpr std::size_t kIdleMax = 4;
  static constexpr std::uint64_t kIdleNsMax = 10'000'000'000;

  /// Keeps a file open for an operation, also if its segment is retired meanwhile. Move-only. The
  /// SegmentFiles outlives it.
  class Use {
   public:
    Use() = default;
    Use(Use&& other) noexcept
        : files_(std::exchange(other.files_, nullptr)),
          file_(std::exchange(other.file_, nullptr)) {}
    Use& operator=(Use&& other) noexcept {
      if (this != &other) {
        end();
        files_ = std::exchange(other.files_, nullptr);
        file_ = std::exchange(other.file_, nullptr);
      }
      return *this;
    }
    ~Use() { end(); }

    void end() {
      if (File* const file = std::exchange(file_, nullptr)) files_->end_use(*file);
    }
    /// False: the file is not open.
    explicit operator bool() const { return file_ != nullptr; }
    /// Precondition: it is open.
    [[nodiscard]] io::Handle handle() const { return file_->handle; }

   private:
    friend class SegmentFiles;
    Use(SegmentFiles& files, File& file) : files_(&files), file_(&file) { ++file.uses; }
    SegmentFiles* files_ = nullptr;
    File* file_ = nullptr;
  };

  /// `io` and `log` outlive this.
  SegmentFiles(io::Io& io, const segments::SegmentLog& log) : io_(io), log_(log) {}
  ~SegmentFiles();
  SegmentFiles(const SegmentFiles&) = delete;
  SegmentFiles& operator=(const SegmentFiles&) = delete;

  /// Empty if the file of `epoch` is not open.
  [[nodiscard]] Use use(Epoch epoch, bool is_cached = false);
  /// Takes over a file that was opened under the segment's name. Empty: no record in the segment is
  /// needed any more. Then the file is closed, since it may be unlinked, and would keep its space.
  [[nodiscard]] Use adopt(Epoch epoch, io::Handle handle, bool is_cached = false);
  /// The same for the file of a new segment, which chunks will go to.
  void add(Epoch epoch, io::Handle handle, bool is_cached = false);
  /// The segment's file was renamed or unlinked.
  void retire(Epoch epoch);

  /// Once per tick.
  void tick() { close_idle(kIdleMax, kIdleNsMax); }
  /// Closes what may be closed: another file needs the descriptor.
  void close_idle() { close_idle(0, 0); }

  /// False while chunks go to the segment, or are not durable.
  [[nodiscard]] bool is_sealed(Epoch epoch) const { return !log_.writes_to(epoch); }
  [[nodiscard]] std::size_t count() const { return files_.size(); }

 private:
  [[nodiscard]] File* find(Epoch epoch, bool is_cached);
  [[nodiscard]] bool is_idle(const File& file) const;
  void end_use(File& file);
  void close(const File& file);
  void close_idle(std::size_t idle_max, std::uint64_t idle_ns_max);

  io::Io& io_;
  const segments::SegmentLog& log_;
  std::vector<std::unique_ptr<File>> files_;
};

}  // namespace sluice::storage
