// Decompresses the records of a batch, in steps that take a bounded time each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "tools/listeners/kafka/protocol/record_batch.h"

namespace sluice::kafka {

/// It keeps its memory for the next batch. One thread uses it.
class Decompressor {
 public:
  /// The limit of a batch after decompression, if it is kept whole.
  static constexpr std::size_t kPlainBytesMax = 64u << 20;
  /// The limit of one that is read piece by piece (plain_stream.h).
  static constexpr std::size_t kStreamBytesMax = 1u << 30;

  enum class Outcome : std::uint8_t {
    kOk,
    /// plain() is complete, but Java's client or librdkafka could not read the batch: for example,
    /// bytes follow the end of the stream.
    kNotPortable,
    /// The same, but only because the blocks of LZ4 depend on each other.
    kLinkedBlocks,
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

  /// These three do the same in single steps. The bytes of the batch must stay until the last step.
  void open(const RecordBatch& batch, std::size_t plain_bytes_max);
  /// Adds to plain(). Returns an outcome after the last step.
  [[nodiscard]] std::optional<Outcome> step();
  /// Removes the first bytes of plain(). They still count for the limit.
  void drop(std::size_t size_bytes);
  /// Returns the size of plain() with the dropped bytes.
  [[nodiscard]] std::size_t written_bytes() const { return dropped_bytes_ + size_bytes_; }

  /// Returns what the last run() has written, also if it failed.
  [[nodiscard]] std::string_view plain() const { return {plain_.get(), size_bytes_}; }
  /// Empties plain(), and frees its memory if that is more than `kept_bytes_max`.
  void shrink(std::size_t kept_bytes_max);

 private:
  struct Contexts;

  /// Returns the end of plain(), with space for `size_bytes` more.
  [[nodiscard]] char* reserve(std::size_t size_bytes);
  template <class Decompress>
  [[nodiscard]] std::optional<Outcome> step_with(Decompress decompress);
  [[nodiscard]] std::optional<Outcome> gzip(bool is_first);
  [[nodiscard]] std::optional<Outcome> lz4();
  [[nodiscard]] std::optional<Outcome> zstd();
  [[nodiscard]] std::optional<Outcome> snappy(bool is_first);
  [[nodiscard]] Outcome snappy_block(std::string_view block);

  const std::unique_ptr<Contexts> contexts_;
  std::unique_ptr<char[]> plain_;
  std::size_t size_bytes_ = 0, capacity_bytes_ = 0;

  // Of the open batch.
  Compression codec_{};
  std::string_view body_, input_;  // all of it, and what is not read yet
  std::size_t plain_bytes_max_ = 0, dropped_bytes_ = 0;
  bool has_begun_ = false;
  bool is_inside_frame_ = false;  // the context of LZ4 or zstd is not ready for another frame
};

}  // namespace sluice::kafka
