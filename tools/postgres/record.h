// A record of the log, read back (records.fbs), and the builders for those that commands write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/postgres/records_generated.h"
#include "tools/postgres/wal_position.h"
#include "wire/ids.h"

namespace sluice::postgres {

/// Owns the bytes of an entry that holds a record.
class LogRecord {
 public:
  /// nullopt: the entry is none of ours, or damaged.
  [[nodiscard]] static std::optional<LogRecord> decode(Index index,
                                                       std::span<const std::byte> data);

  [[nodiscard]] Index index() const { return index_; }
  [[nodiscard]] const stored::Record& record() const { return *stored::GetRecord(bytes_.data()); }
  [[nodiscard]] std::uint64_t system() const { return record().system(); }
  [[nodiscard]] Timeline timeline() const { return Timeline(record().timeline()); }
  [[nodiscard]] WalPosition begin() const { return {timeline(), Lsn(record().lsn())}; }
  /// Of Wal behind its last byte, of others as begin().
  [[nodiscard]] WalPosition end() const { return {timeline(), begin().lsn + wal().size()}; }
  /// Bytes of the WAL; empty in other records.
  [[nodiscard]] std::span<const std::byte> wal() const;
  [[nodiscard]] const stored::Mark* mark() const { return record().body_as_Mark(); }
  [[nodiscard]] const stored::Claim* claim() const { return record().body_as_Claim(); }

 private:
  Index index_;
  std::vector<std::byte> bytes_;
};

struct MarkContent {
  std::string history;
  std::uint32_t segment_bytes = 0;
  WalPosition since;  // the log has no gap from here on
  std::string who;
  Timeline server_timeline{};  // of the server that the receiver is connected to
};

/// Encodes records of one database cluster. The bytes are valid until the next call.
class RecordWriter {
 public:
  explicit RecordWriter(std::uint64_t system) : system_(system) {}

  [[nodiscard]] std::span<const std::byte> wal(const WalPosition& begin,
                                               std::span<const std::byte> data);
  [[nodiscard]] std::span<const std::byte> mark(const WalPosition& at, const MarkContent& mark);
  [[nodiscard]] std::span<const std::byte> claim(const WalPosition& at, const std::string& who,
                                                 bool may_lose, Timeline standby = {});

  /// For the records of a backup: begin() clears the builder, finish() ends the record.
  [[nodiscard]] flatbuffers::FlatBufferBuilder& begin();
  [[nodiscard]] std::span<const std::byte> finish(const WalPosition& at, Index previous,
                                                  stored::Body type,
                                                  flatbuffers::Offset<void> body);

 private:
  const std::uint64_t system_;
  flatbuffers::FlatBufferBuilder builder_;
};

}  // namespace sluice::postgres
