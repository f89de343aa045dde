// Gives the blocks of a removed file back to the filesystem in small pieces.
//
// A filesystem may tell the disk of each freed block (ext4 with `discard`, which clouds mount by
// default), and commits wait behind that: 51 ms for a file of 64 MiB on the disk that was measured.
// So the file is opened before it loses its name, and holes are then punched into it at the pace of
// the disk's scheduler. If the process dies, the kernel frees the rest.
#pragma once

#include <cstdint>
#include <functional>

#include "engine/io/io.h"
#include "engine/io/space_io.h"
#include "engine/storage/disk_scheduler.h"

namespace sluice::storage {

class FileReleaser {
 public:
  /// `io` and `scheduler` outlive this. `on_free` is called when may_remove() has become true.
  FileReleaser(io::Io& io, DiskScheduler& scheduler, std::uint64_t segment_bytes,
               std::function<void()> on_free);
  ~FileReleaser() { close(); }

  /// False if files may be removed as fast as the filesystem can.
  [[nodiscard]] bool is_paced() const;
  /// True if it is the turn of one of `waiting_files` segments to be removed.
  [[nodiscard]] bool may_remove(std::size_t waiting_files);

  /// True if a file of this size, which is about to be removed, should be opened for hold().
  [[nodiscard]] bool wants(std::uint64_t size_bytes) const;
  /// Takes over the open file. Precondition: wants(size_bytes).
  void hold(io::Handle file, std::uint64_t size_bytes);
  /// A file has lost its name. It is the held one if hold() was called for it.
  void on_removed(std::uint64_t size_bytes);
  /// The file that was to be removed keeps its name.
  void on_kept();
  /// The removal is durable. Before that, a power failure could bring the file back with holes.
  void on_names_synced();

  void stop() { stopping_ = true; }
  [[nodiscard]] bool busy() const { return punched_.pending(); }

 private:
  enum class State : std::uint8_t { kFree, kHeld, kRemoved, kPunching };

  void advance();
  void on_punched(std::int32_t result);
  void close();

  io::Io& io_;
  io::SpaceIo* space_;  // nullptr: holes are not possible
  DiskScheduler& scheduler_;
  std::uint64_t segment_bytes_;
  std::function<void()> on_free_;
  DiskScheduler::Flow flow_{scheduler_, DiskWork::kUnlink, [this] { advance(); }};
  io::Completion punched_{io::Completion::bind<&FileReleaser::on_punched>(this)};

  State state_ = State::kFree;
  io::Handle file_ = io::Handle::kNone;
  std::uint64_t left_bytes_ = 0, piece_bytes_ = 0;
  bool stopping_ = false;
};

}  // namespace sluice::storage
