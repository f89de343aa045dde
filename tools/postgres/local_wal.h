// The write-ahead log that a server has in its own data directory, in pg_wal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>

#include "tools/postgres/history.h"
#include "tools/postgres/wal_position.h"
#include "tools/postgres/wal_record.h"

namespace sluice::postgres {

class LocalWal {
 public:
  /// Lists the files once. A directory without WAL counts as timeline 1.
  explicit LocalWal(const std::filesystem::path& data_directory);

  /// The newest timeline that the server has reached: it has both a segment and the history file.
  /// One of them is not enough. A standby fetches history files of timelines that it cannot
  /// follow, and pg_rewind can leave a segment of the timeline that it undoes.
  [[nodiscard]] Timeline timeline() const { return timeline_; }

  /// The history of timeline() or of one of its ancestors. nullopt: `timeline` is neither.
  /// Throws Failure if the history file is damaged.
  [[nodiscard]] std::optional<History> history_of(Timeline timeline) const;

  /// Copies bytes of the one segment that contains `begin`, and returns their number. A recycled
  /// file has old bytes after the end of the WAL.
  [[nodiscard]] std::size_t read(const WalPosition& begin, std::uint32_t segment_bytes,
                                 std::span<std::byte> out) const;

  /// Keeps the identity of the record at `begin` in the data directory, because streaming from
  /// another server can overwrite the record. A failure is ignored.
  void remember(const WalPosition& begin, const RecordIdentity& record) const;
  /// Returns what was last remembered, if it is of the record at `begin`.
  [[nodiscard]] std::optional<RecordIdentity> remembered(const WalPosition& begin) const;

 private:
  [[nodiscard]] std::filesystem::path history_file(Timeline timeline) const;

  std::filesystem::path directory_;
  std::filesystem::path record_file_;
  Timeline timeline_{1};
};

}  // namespace sluice::postgres
