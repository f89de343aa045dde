// The options that name a Redis and its group.
#pragma once

#include <cstdint>
#include <string>

#include "tools/cli/option_set.h"
#include "tools/listeners/redis/child/redis_process.h"
#include "wire/ids.h"

namespace sluice::tools {

class RedisOptions {
 public:
  void declare(OptionSet& options);

  [[nodiscard]] GroupId group() const { return GroupId(group_); }
  /// Finds the program, and reads its settings. The directory stays empty. Throws UsageError.
  [[nodiscard]] redis::RedisProcessOptions server() const;

 private:
  std::string program_, config_;
  std::uint32_t group_ = 1;
};

}  // namespace sluice::tools
