// The part of `sluice read` that prints the records of a Kafka topic.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/option_set.h"
#include "tools/cli/output_writer.h"
#include "tools/client/loop.h"

namespace sluice::tools {

struct PartitionRead {
  std::uint32_t partition = 0;
  GroupId group{};
  Index from{};                   // 0: the first entry of the log
  std::int64_t first_offset = 0;  // earlier records are deleted, or not wanted
  bool needs_counts = false;      // of its reads: the topic has the new format

  /// Prints up to `count_max` records of an entry of `read`, and returns their number. Sets
  /// `problem` if it cannot decode them.
  std::uint64_t print(const client::ReadOutcome& read, const client::Entry& entry, bool as_json,
                      std::uint64_t count_max, OutputWriter& output, std::string& problem) const;
};

class TopicReadOptions {
 public:
  /// Lives as long as `options`.
  void declare(OptionSet& options);
  /// Returns the partitions to read, in their order; none without --topic. Throws UsageError and
  /// Failure.
  [[nodiscard]] std::vector<PartitionRead> partitions(const OptionSet& options,
                                                      const ClusterOptions& cluster,
                                                      bool follows) const;

 private:
  std::string topic_;
  std::uint32_t partition_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace sluice::tools
