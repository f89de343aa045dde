// Makes Kafka records of the lines of `sluice append --topic`. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice::tools {

struct NewRecord {
  using Bytes = std::optional<std::string>;  // empty: null
  Bytes key{}, value{};
  std::vector<std::pair<std::string, Bytes>> headers{};
  std::optional<std::int64_t> time_ms{};
  std::optional<std::size_t> partition{};
};

/// Reads a line of `sluice read --topic --format json`. It ignores the offset, because the new
/// topic has its own. The error says what is wrong.
[[nodiscard]] std::expected<NewRecord, std::string> parse_record_line(std::string_view line);

/// Returns the partition that Kafka's Java client chooses for this key.
[[nodiscard]] std::size_t partition_of_key(std::string_view key, std::size_t partitions);

/// One uncompressed record batch.
class NewBatch {
 public:
  [[nodiscard]] std::uint32_t records() const { return records_; }
  /// Adds the record, unless the batch would then be larger than `bytes_max`. Precondition: the
  /// record has a time.
  [[nodiscard]] bool add(const NewRecord& record, std::size_t bytes_max);
  /// With `append_time_ms`, the batch is one of a topic with LogAppendTime.
  [[nodiscard]] std::string bytes(std::optional<std::int64_t> append_time_ms) const;

 private:
  std::string body_;
  std::uint32_t records_ = 0;
  std::int64_t base_time_ms_ = 0, max_time_ms_ = 0;
};

}  // namespace sluice::tools
