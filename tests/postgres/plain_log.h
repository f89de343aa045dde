// A log in memory that one test writes and reads.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "tests/postgres/wal_writer.h"
#include "tools/postgres/log.h"

namespace sluice::postgres {

class PlainLog final : public Log {
 public:
  std::optional<LogRecord> last() override {
    if (entries_.size() < first_) return {};
    return LogRecord::decode(Index(entries_.size()), entries_.back());
  }
  std::vector<LogRecord> read(Index from, std::uint32_t count) override {
    std::vector<LogRecord> records;
    for (std::size_t i = std::max<std::size_t>(from.value(), first_);
         i <= entries_.size() && records.size() < count; ++i)
      records.push_back(*LogRecord::decode(Index(i), entries_[i - 1]));
    return records;
  }
  void own() override {}
  void append(std::span<const std::byte> record) override {
    entries_.emplace_back(record.begin(), record.end());
  }
  std::uint64_t committed() const override { return entries_.size(); }
  std::uint64_t appended() const override { return entries_.size(); }
  void turn() override {}
  void trim(Index first) { first_ = first.value(); }
  void truncate(Index last) { entries_.resize(last.value()); }

  /// What a receiver appends from `begin` on: marks, and the WAL in records of `part_bytes`.
  void receive(const WalPosition& begin, const std::string& history, std::span<const std::byte> wal,
               std::size_t part_bytes) {
    WalPosition at = begin;
    while (true) {
      const std::uint64_t used = at.lsn.value() % WalWriter::kSegmentBytes;
      if (at == begin || used == 0)
        append(writer_.mark(at, {.history = history,
                                 .segment_bytes = WalWriter::kSegmentBytes,
                                 .since = begin,
                                 .who = "a test"}));
      if (wal.empty()) return;
      const auto part = wal.first(
          std::min<std::size_t>({wal.size(), part_bytes, WalWriter::kSegmentBytes - used}));
      append(writer_.wal(at, part));
      at.lsn = at.lsn + part.size();
      wal = wal.subspan(part.size());
    }
  }

 private:
  RecordWriter writer_{1};
  std::vector<std::vector<std::byte>> entries_;
  std::size_t first_ = 1;
};

}  // namespace sluice::postgres
