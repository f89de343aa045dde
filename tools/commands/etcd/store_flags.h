// etcd's options for the limits of requests and for automatic compaction, and --revision-digits.
#pragma once

#include <string>

#include "engine/config.h"
#include "tools/cli/option_set.h"
#include "tools/commands/etcd/digits_flag.h"
#include "tools/listeners/etcd/server/options.h"
#include "tools/listeners/etcd/store/limits.h"

namespace sluice::tools {

class StoreFlags {
 public:
  void declare(OptionSet& options);
  /// Completes `server`, and makes the batches of `config` large enough. Throws UsageError.
  void prepare(const OptionSet& options, etcd::server::Options& server, Config& config) const;

 private:
  void set_history(etcd::server::Options& server) const;
  void fit_batches(const OptionSet& options, Config& config) const;

  etcd::RequestLimits limits_;
  std::string compaction_mode_ = "periodic", retention_ = "0";
  DigitsFlag digits_;
};

}  // namespace sluice::tools
