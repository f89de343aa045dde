// Writes and reads the files of snapshots (segments/snapshot_file.h), piece by piece. The shard
// uses this for transfers, and the threads of a replica for its machine.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/state/file.h"
#include "segments/snapshot_file.h"

namespace sluice::state {

/// The files of one group. segments/README.md says what each is for.
struct SnapshotPaths {
  std::string data_dir;
  GroupId group;

  [[nodiscard]] std::string directory() const { return data_dir + "/snapshots"; }
  [[nodiscard]] std::string whole(Index index) const {
    return directory() + "/" + segments::snapshot_name(group, index);
  }
  [[nodiscard]] std::string temporary(Index index, std::uint64_t random) const {
    return whole(index) + "." + std::to_string(random) + ".tmp";
  }
  [[nodiscard]] std::string part(Index index, std::uint64_t checksum) const {
    return whole(index) + "." + std::to_string(checksum) + ".part";
  }
  [[nodiscard]] std::string spare() const { return whole(Index{}) + ".spare"; }
  [[nodiscard]] std::string rejected() const { return whole(Index{}) + ".rejected"; }
};

/// True if the error of a read means that the file is of no use.
[[nodiscard]] inline bool is_damage(int error) {
  return error == kDamaged || error == EIO || error == ENOENT || error == EISDIR;
}

/// Returns the size of a file that has room for the base after one of `base_bytes`.
[[nodiscard]] std::uint64_t room_after_base(std::uint64_t base_bytes,
                                            std::uint64_t growth_bytes = 0);
/// Overwrites a range with zeros where it has other bytes. The file keeps its blocks: on a full
/// disk the log would take them. The caller syncs at the end.
Task wipe(File& file, std::uint64_t begin, std::uint64_t end, const bool& stopping);

Task read_header(io::Io& io, const std::string& path, segments::Snapshot& snapshot);

class SnapshotInput {
 public:
  SnapshotInput(io::Io& io, const SnapshotPaths& paths, const segments::Snapshot& snapshot)
      : io_(io), path_(paths.whole(snapshot.position.prev_index)), snapshot_(snapshot) {}

  /// Reads and verifies the piece at `offset`. It is empty if no piece begins there.
  Task read(std::uint64_t offset);
  [[nodiscard]] std::span<const std::byte> piece() const { return piece_; }
  /// Fills `buffer` from any offset. Precondition: the content reaches that far.
  Task copy(std::uint64_t offset, std::span<std::byte> buffer);
  /// Fills as much of `buffer` as piece() has, and returns that size.
  [[nodiscard]] std::size_t copy_cached(std::uint64_t offset, std::span<std::byte> buffer) const;
  /// Verifies bytes that were read elsewhere. Precondition: a read() has succeeded.
  [[nodiscard]] bool is_piece(std::uint64_t offset, std::span<const std::byte> bytes) const;
  [[nodiscard]] const segments::Snapshot& snapshot() const { return snapshot_; }

 private:
  Task read_once(std::uint64_t offset);

  io::Io& io_;
  std::string path_;
  segments::Snapshot snapshot_;
  std::vector<std::uint64_t> sums_;  // verified, or empty
  std::vector<std::byte> piece_;
  std::optional<std::uint64_t> verified_at_;  // the offset of piece_
};

/// A snapshot that is being written to `path`. After an error, remove that file.
class SnapshotOutput {
 public:
  SnapshotOutput(io::Io& io, SnapshotPaths paths, std::string path)
      : io_(io), paths_(std::move(paths)), path_(std::move(path)), file_(io), direct_file_(io) {}

  /// Begins the file, in the blocks of the group's spare file if there is one.
  Task create();
  /// Every piece but the last has kPieceBytes.
  Task add(std::span<const std::byte> piece);
  /// For a snapshot that all nodes write at once, so that commits wait behind each sync. It writes
  /// past the page cache, so `pieces` must lie at the start of an io::AlignedBuffer. Without direct
  /// IO it syncs less at a time, and frees those pages of the cache. That blocks, so no shard calls
  /// it.
  Task add_gently(std::span<const std::byte> pieces);
  /// For a base: finish() wipes or frees the rest of the spare file, which may have deleted
  /// entries.
  void clear_rest() { clears_rest_ = true; }
  /// Keeps `bytes` at size_bytes(), for another thread.
  void report_to(std::atomic<std::uint64_t>& bytes) { reported_ = &bytes; }
  /// After a failure: frees the blocks that the file has taken beyond those of the spare file.
  void give_back_growth();
  /// Makes the file durable under the name of a whole snapshot.
  Task finish(const segments::Snapshot& snapshot);

  /// For a content that is known beforehand: notes in the file that it has the last added piece.
  Task note_piece(const segments::Snapshot& snapshot);
  /// Instead of create(): opens the file, and goes on behind the noted pieces that are intact.
  Task resume(const segments::Snapshot& snapshot, const bool& stopping);

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::uint64_t size_bytes() const { return size_bytes_; }
  [[nodiscard]] std::uint64_t content_checksum() const { return sluice::content_checksum(sums_); }

 private:
  Task add(File& file, std::span<const std::byte> pieces, std::size_t pieces_per_sync);
  Task wipe_rest();
  Task skip_blank_end(std::uint64_t begin, std::uint64_t& end);

  io::Io& io_;
  SnapshotPaths paths_;
  std::string path_;
  File file_;
  File direct_file_;  // the same file, for the whole pieces of add_gently()
  bool is_direct_ = false, clears_rest_ = false;
  std::vector<std::uint64_t> sums_;
  std::uint64_t size_bytes_ = 0;
  std::atomic<std::uint64_t>* reported_ = nullptr;
  std::optional<std::uint64_t> spare_bytes_;  // the size of the file after create()
};

}  // namespace sluice::state
