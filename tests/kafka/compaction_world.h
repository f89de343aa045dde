// A pass and its temporary file in memory, and batches with keys, for the tests of the cleaner.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue/age_pauses.h"
#include "tools/listeners/kafka/compaction/cleaner.h"
#include "tools/listeners/kafka/compaction/compressor.h"

namespace sluice::kafka {

struct KeyValue {
  std::optional<std::string> key{}, value{};
  std::int64_t time_ms = 0;
  bool operator==(const KeyValue&) const = default;
};

inline std::string keyed_batch(RecordBatch header, const std::vector<KeyValue>& records) {
  const auto number = [](std::int64_t value) {
    std::string bytes;
    auto left = static_cast<std::uint64_t>(value < 0 ? -2 * value - 1 : 2 * value);
    for (; left >= 0x80; left >>= 7) bytes += static_cast<char>(left | 0x80);
    return bytes += static_cast<char>(left);
  };
  const auto text = [&](const auto& of) { return of ? number(std::ssize(*of)) + *of : number(-1); };
  std::string plain;
  for (const auto& [key, value, time_ms] : records) {
    const std::string fields = number(0) + number(time_ms) + number(header.records++) + text(key) +
                               text(value) + number(0);
    plain += number(std::ssize(fields)) + fields;
    header.max_time_ms = std::max(header.max_time_ms, time_ms);
  }
  static Compressor compressor;
  const auto body = compressor.run(header.compression(), plain);
  if (!body) header.attributes &= static_cast<std::uint16_t>(~RecordBatch::kCompression);
  return make_batch(header, body.value_or(plain));
}

inline BaseScanner scanner_of(const std::string& base) {
  return {base.size(), [&base](std::uint64_t position, std::span<std::byte> buffer) {
            base.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), position);
          }};
}

struct MemoryScratch final : Scratch {
  std::uint64_t append(Slice more) override {
    is_used = true;
    if (bytes.size() + more.size() > bytes_max) throw Error("full");
    bytes += text_of(more);
    if (--appends_until_damage == 0) bytes[bytes.size() - 8] ^= 1;
    return bytes.size() - more.size();
  }
  void read(std::uint64_t position, std::span<std::byte> buffer) override {
    bytes.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), position);
  }
  void clear() override { bytes.clear(); }

  std::string bytes;
  std::size_t bytes_max = std::string::npos;
  int appends_until_damage = 0;
  bool is_used = false;
};

struct MemoryPass final : CompactionPass {
  const PassInfo& info() const override { return about; }
  std::size_t read_base(std::uint64_t offset, std::span<std::byte> buffer) override {
    return old_base.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), offset);
  }
  std::span<const CountedEntry> next_entries() override {
    const auto some =
        std::span(entries).subspan(next, std::min<std::size_t>(entries.size() - next, 3));
    next += some.size();
    return some;
  }
  std::span<const CountedEntry> later_entries() override {
    return std::exchange(has_read_later, true) ? std::span<const CountedEntry>() : later;
  }
  void rewind() override { next = 0, has_read_later = false, ++scans; }
  void write(Slice bytes) override { new_base += text_of(bytes); }
  bool is_cancelled() const override { return false; }
  std::uint64_t paused_ns(std::uint64_t since_ns) const override {
    return pauses.between_ns(since_ns, about.time_ns);
  }

  PassInfo about;
  catalogue::AgePauses pauses;
  std::string old_base, new_base;
  std::vector<CountedEntry> entries, later;
  bool has_read_later = false;
  std::size_t next = 0, scans = 0;
};

}  // namespace sluice::kafka
