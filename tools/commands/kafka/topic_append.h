// `sluice append --topic`: each line becomes a record of a Kafka topic.
//
// The command uses Sluice's own port, so it applies the topic's rules itself, as a listener does
// for a producer. It works in rounds: it fills one batch for each partition, sends them, and waits
// for all outcomes. So after a failure, only the lines of the last round are in doubt.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tools/cli/option_set.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

class TopicAppend {
 public:
  /// Lives as long as `options`.
  void declare(OptionSet& options);
  /// Returns true with --topic. Throws UsageError.
  [[nodiscard]] bool check(const OptionSet& options) const;
  /// Reads `fd` to its end. `format` is the value of --format. Throws Failure.
  void run(const OptionSet& options, const ClusterOptions& cluster, int fd,
           std::string_view format) const;

 private:
  std::string topic_, key_;
  std::uint32_t partition_ = 0;
};

}  // namespace sluice::tools
