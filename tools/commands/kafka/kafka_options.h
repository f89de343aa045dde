// The options of `sluice serve` for the Kafka listener.
#pragma once

#include <optional>
#include <string>

#include "engine/config.h"
#include "tools/cli/option_set.h"
#include "tools/listeners/kafka/service.h"

namespace sluice::tools {

class KafkaOptions {
 public:
  /// Lives as long as `options`.
  void declare(OptionSet& options);
  /// Returns nothing without --kafka. With it, the default of --batch-bytes-max in `config` becomes
  /// 2 MiB. Throws UsageError.
  [[nodiscard]] std::optional<kafka::ServiceOptions> resolve(const OptionSet& options,
                                                             Config& config) const;

 private:
  kafka::ServiceOptions service_;
  std::string advertised_;
};

}  // namespace sluice::tools
