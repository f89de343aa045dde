// Decompresses the records of a batch, in steps that take a bounded time each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// It keeps its memory for the next batch. One thread uses it.
class Decompressor {
 public:
  /// The limit of a batch after decompression.
  static constexpr std::size_t kPlainBytesMax = 64u << 20;

  enum class Outcome : std::uint8_t {
    kOk,
    /// plain() is complete, but Java's client or librdkafka could not read the batch: bytes follow
    /// the end of the stream, or the blocks of LZ4 depend on each other.
    kNotPortable,
    kMalformed,
    kTooLarge,
    kInterrupted,
  };

  Decompressor();
  ~Decompressor();

  /// Calls `goes_on` before each step, and ends with kInterrupted if it returns false.
  /// Precondition: the batch is compressed.
  [[nodiscard]] Outcome run(const RecordBatch& batch, std::size_t plain_bytes_max,
                            const std::function<bool()>& goes_on);
  /// Returns what the last run() has written, also if it failed.
  [[nodiscard]] std::string_view plain() const { return {plain_.get(), size_bytes_}; }
  /// Empties plain(), and frees its memory if that is more than `kept_bytes_max`.
  void shrink(std::size_t kept_bytes_max);

 private:
  struct Contexts;
  struct Limits {
    std::size_t plain_bytes_max = 0;
    const std::function<bool()>& goes_on;
  };

  /// Returns the end of plain(), with space for `size_bytes` more.
  [[nodiscard]] char* reserve(std::size_t size_bytes, const Limits& limits);
  template <class Decompress>
  [[nodiscard]] Outcome in_steps(std::string_view input, const Limits& limits,
                                 Decompress decompress);
  [[nodiscard]] Outcome gzip(std::string_view input, const Limits& limits);
  [[nodiscard]] Outcome lz4(std::string_view input, const Limits& limits);
  [[nodiscard]] Outcome zstd(std::string_view input, const Limits& limits);
  [[nodiscard]] Outcome snappy(std::string_view input, const Limits& limits);
  [[nodiscard]] Outcome snappy_block(std::string_view block, const Limits& limits);

  const std::unique_ptr<Contexts> contexts_;
  std::unique_ptr<char[]> plain_;
  std::size_t size_bytes_ = 0, capacity_bytes_ = 0;
};

}  // namespace sluice::kafka
