// SnapshotReader and SnapshotWriter over files. They block, and hold few pieces in memory. After an
// error they stay failed, whatever the user does with the exception.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "engine/io/buffer.h"
#include "engine/replica/state_machine.h"
#include "engine/state/snapshot_files.h"

namespace sluice::replica {

class FileReader final : public SnapshotReader {
 public:
  FileReader(io::Io& io, const state::SnapshotPaths& paths, const segments::Snapshot& snapshot,
             const std::atomic<bool>& stopping)
      : io_(io), input_(io, paths, snapshot), stopping_(stopping) {}

  std::size_t read(std::span<std::byte> buffer) override;
  std::uint64_t remaining_bytes() const override { return input_.snapshot().size_bytes - offset_; }
  LogPosition position() const override;

  /// Reads all pieces, before the first read(), and sets error().
  void verify();
  /// Returns 0 or an errno.
  [[nodiscard]] int error() const { return error_; }

 private:
  void load(std::uint64_t offset);

  io::Io& io_;
  state::SnapshotInput input_;
  const std::atomic<bool>& stopping_;
  std::uint64_t offset_ = 0;
  int error_ = 0;
};

class FileWriter final : public SnapshotWriter {
 public:
  /// With several pieces for each write, it also fills the next buffer during a write. Then call
  /// finish() or await_write() before its end.
  FileWriter(io::Io& io, state::SnapshotOutput& output, const std::atomic<bool>& stopping,
             std::size_t pieces_per_write = 1)
      : io_(io),
        output_(output),
        stopping_(stopping),
        buffer_(pieces_per_write * kPieceBytes, /*huge_pages=*/true),
        behind_(pieces_per_write > 1 ? buffer_.size_bytes() : 0, /*huge_pages=*/true),
        error_(output.create().wait(io)) {}

  void write(std::span<const std::byte> bytes) override;
  void add_to_digest(std::string_view item) override;
  /// Returns 0 if no item was added.
  [[nodiscard]] std::uint64_t digest() const { return digest_; }
  /// Sets the size and the checksum of `snapshot`, and makes it durable. Throws SnapshotError.
  void finish(segments::Snapshot& snapshot);
  void await_write();
  /// Returns the errno of the first failure, or 0.
  [[nodiscard]] int error() const { return error_; }

 private:
  void flush();
  void check();

  io::Io& io_;
  state::SnapshotOutput& output_;
  const std::atomic<bool>& stopping_;
  io::AlignedBuffer buffer_, behind_;
  std::optional<state::Task> write_;
  std::size_t filled_bytes_ = 0;
  std::uint64_t digest_ = 0;
  int error_;
};

}  // namespace sluice::replica
