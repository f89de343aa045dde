// The records in a batch, for compaction, searches by time and `sluice read`. It is more lenient
// than record_validator.h, because Sluice 0.3 stored batches without validation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/protocol/decompressor.h"
#include "tools/listeners/kafka/protocol/plain_stream.h"
#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// Its texts live as long as the reader and the batch.
struct Record {
  struct Header {
    std::string_view key{};
    std::optional<std::string_view> value{};
  };
  std::uint32_t position = 0;  // its offset less that of the batch
  std::int64_t time_ms = 0;
  std::optional<std::string_view> key{};
  std::optional<std::string_view> value{};
  std::vector<Header> headers{};
  std::string_view bytes{};  // the whole record, with its length
};

class RecordReader {
 public:
  /// A batch that is larger after decompression counts as malformed.
  static constexpr std::size_t kPlainBytesMax = Decompressor::kPlainBytesMax;
  /// The same holds for a record with more headers.
  static constexpr std::int64_t kHeadersMax = 1 << 16;

  /// Decompresses the batch. A reader of many batches saves time with one `decompressor` for all.
  explicit RecordReader(const RecordBatch& batch, Decompressor* decompressor = nullptr);
  RecordReader(const RecordReader&) = delete;
  RecordReader& operator=(const RecordReader&) = delete;

  /// Returns true if the batch is malformed only by its size.
  [[nodiscard]] bool is_too_large() const { return is_too_large_; }
  /// Makes next() read such a batch all the same, up to Decompressor::kStreamBytesMax. The texts of
  /// a record then live only until the next call. `decompressor` must outlive the reader.
  void stream_with(Decompressor& decompressor);

  /// Returns nothing after the last record, and at a malformed one.
  [[nodiscard]] std::optional<Record> next();
  [[nodiscard]] bool malformed() const { return malformed_; }
  [[nodiscard]] std::size_t decompressed_bytes() const { return decompressed_bytes_; }

 private:
  void load_record();
  std::int64_t varint();
  std::optional<std::string_view> text();

  RecordBatch batch_;
  std::optional<Decompressor> decompressor_;
  std::optional<PlainStream> stream_;
  std::string_view rest_;
  std::size_t decompressed_bytes_ = 0;
  std::uint32_t count_ = 0;     // of the records so far
  std::uint32_t position_ = 0;  // the least one of the next record
  bool malformed_ = false, is_too_large_ = false;
};

}  // namespace sluice::kafka
