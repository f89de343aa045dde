// The files of PostgreSQL's write-ahead log, made from the records of a group.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "tools/postgres/local_wal.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {

class SegmentSource {
 public:
  /// `log` outlives it. Files are as the log was when this was made.
  explicit SegmentSource(Log& log) : reader_(log) {}

  /// The timeline that somebody takes over, until there is a newer one: nothing more comes on it.
  [[nodiscard]] std::optional<Timeline> claimed() const {
    if (!reader_.last() || reader_.last()->claim() == nullptr) return {};
    return reader_.last()->timeline();
  }

  /// Throws Failure if the log is empty.
  [[nodiscard]] std::uint32_t segment_bytes();

  /// Throws Failure if `file` would replace the server's own file from another promotion to the
  /// same timeline. Only the history file and the first segment of a timeline show that.
  void refuse_to_mix(const WalFile& file, const LocalWal& server);

  struct File {
    std::size_t size = 0;       // of what the log has
    std::size_t full_size = 0;  // up to here the file needs zeros: a recovery ends there
  };
  /// Gives `sink` what the log has of a segment or a .history file. nullopt: the log ends before
  /// it. With `unfinished` also the segment in which the log ends. What `sink` got counts only if a
  /// File is returned. Throws Failure if the log has lost it (a gap, a trim), or is empty: a
  /// recovery must not end there.
  [[nodiscard]] std::optional<File> find(std::string_view name, bool unfinished,
                                         const WalReader::Sink& sink);

  /// A recovery asks for one segment after the other. With the bookmark of the one before, the next
  /// needs no search.
  [[nodiscard]] const WalReader::Bookmark& bookmark() const { return reader_.bookmark(); }
  void use(const WalReader::Bookmark& bookmark) { reader_.use(bookmark); }

 private:
  [[nodiscard]] std::optional<File> segment(const WalFile& file, std::uint32_t segment_bytes,
                                            bool unfinished, const WalReader::Sink& sink);
  [[nodiscard]] bool goes_on_behind(const WalPosition& missing, const History& history);
  WalReader reader_;
  std::optional<LogRecord> any_mark_;
};

}  // namespace sluice::postgres
