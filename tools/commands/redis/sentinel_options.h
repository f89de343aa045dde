// The options of the port that answers Sentinel's discovery commands.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/option_set.h"
#include "tools/listeners/redis/sentinel/sentinel.h"

namespace sluice::tools {

class SentinelOptions {
 public:
  void declare(OptionSet& options);

  /// Returns the addresses and the name. Without `listen` there is no such port. The master's port
  /// is 0 if it is that of `redis_listen`. Throws UsageError.
  [[nodiscard]] redis::sentinel::Options resolve(const OptionSet& options,
                                                 const std::string& redis_listen) const;

 private:
  [[nodiscard]] redis::sentinel::Place master_at(const std::string& redis_listen) const;

  std::string listen_, name_ = redis::sentinel::Options().name, address_;
  std::vector<std::string> peers_;
};

}  // namespace sluice::tools
