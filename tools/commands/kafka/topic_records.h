// The part of `sluice read` that finds the partitions of a Kafka topic.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/errors.h"
#include "tools/cli/option_set.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

struct KafkaLink;

struct PartitionRead {
  /// A read from here notices each trim. One from the first entry would silently miss a base.
  static constexpr Index kBeforeLog{1};

  std::uint32_t partition = 0;
  GroupId group{};
  Index from{};                   // 0: the first entry of the log
  std::int64_t first_offset = 0;  // earlier records are deleted, or not wanted
  bool needs_counts = false;      // of its reads: the topic has the new format
  bool has_offset = false;        // the user has named `first_offset`
  bool may_have_base = false;
  std::shared_ptr<KafkaLink> link{};
};

[[nodiscard]] Failure deleted_offset(std::int64_t offset, std::int64_t start);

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
