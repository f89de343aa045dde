// Makes the records of Kafka's batches, in each compression. The listener's tests use it too.
#pragma once

#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/protocol/record_batch.h"
#include "wire/check.h"

namespace sluice::bench {

inline std::string varint(std::int64_t value) {
  std::string bytes;
  auto left = static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63);
  for (; left >= 0x80; left >>= 7) bytes.push_back(static_cast<char>(left | 0x80));
  return bytes + static_cast<char>(left);
}

inline std::string sized(std::string_view bytes) { return varint(std::ssize(bytes)).append(bytes); }

/// An empty key is null.
inline std::string kafka_record(std::int64_t offset_delta, std::string_view value,
                                std::int64_t time_delta_ms = 0, std::string_view key = "") {
  return sized('\0' + varint(time_delta_ms) + varint(offset_delta) +
               (key.empty() ? varint(-1) : sized(key)) + sized(value) + varint(0));
}

inline std::string compressed(kafka::Compression compression, std::string plain) {
  if (compression == kafka::Compression::kNone) return plain;
  std::string bytes(plain.size() + plain.size() / 4 + 1024, '\0');
  std::size_t size_bytes = bytes.size();
  if (compression == kafka::Compression::kGzip) {
    const auto stream = std::make_unique<isal_zstream>();
    ::isal_deflate_stateless_init(stream.get());
    stream->gzip_flag = IGZIP_GZIP;
    stream->end_of_stream = 1;
    stream->next_in = reinterpret_cast<std::uint8_t*>(plain.data());
    stream->avail_in = static_cast<std::uint32_t>(plain.size());
    stream->next_out = reinterpret_cast<std::uint8_t*>(bytes.data());
    stream->avail_out = static_cast<std::uint32_t>(bytes.size());
    SLUICE_CHECK(::isal_deflate_stateless(stream.get()) == COMP_OK);
    size_bytes = stream->total_out;
  } else if (compression == kafka::Compression::kSnappy) {
    SLUICE_CHECK(::snappy_compress(plain.data(), plain.size(), bytes.data(), &size_bytes) == 0);
  } else if (compression == kafka::Compression::kLz4) {
    LZ4F_preferences_t options{};
    options.frameInfo.blockMode = LZ4F_blockIndependent;
    size_bytes =
        ::LZ4F_compressFrame(bytes.data(), size_bytes, plain.data(), plain.size(), &options);
  } else {
    size_bytes = ::ZSTD_compress(bytes.data(), size_bytes, plain.data(), plain.size(), 3);
  }
  SLUICE_CHECK(size_bytes <= bytes.size());  // errors are huge numbers
  return bytes.substr(0, size_bytes);
}

/// Has the fields that the validation of records reads. The bytes of its header are zeros.
class KafkaBatch {
 public:
  static constexpr std::int64_t kBaseTimeMs = 1000;

  KafkaBatch(kafka::Compression compression, std::uint32_t records, std::string_view body)
      : bytes_(std::string(kafka::RecordBatch::kHeaderBytes, '\0').append(body)),
        compression_(compression),
        records_(records) {}

  [[nodiscard]] kafka::RecordBatch view() const {
    return {.bytes = kafka::slice_of(bytes_),
            .attributes = static_cast<std::uint16_t>(compression_),
            .base_time_ms = kBaseTimeMs,
            .records = records_};
  }

 private:
  std::string bytes_;
  kafka::Compression compression_;
  std::uint32_t records_;
};

}  // namespace sluice::bench
