// sluice redis import: moves the data of an RDB file into a store that was never written.
#include "tools/listeners/redis/import.h"

#include <fmt/format.h>

#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_name.h"
#include "tools/client/loop.h"
#include "tools/commands/redis/commands.h"
#include "tools/commands/redis/redis_options.h"

namespace sluice::tools {
namespace {

class RedisImport final : public Command {
 public:
  const char* name() const override { return "import"; }
  const char* summary() const override {
    return "Moves a dump.rdb into a running cluster whose Redis was never written to. A Redis on "
           "this machine loads the file first, as a trial.";
  }

  void declare(OptionSet& options) override {
    options.positional("file", file_, "the RDB file");
    cluster_.declare_for_writers(options);
    cluster_.declare_timeout(options);
    redis_.declare(options);
  }

  int run(const OptionSet&) override try {
    if (file_.empty()) throw UsageError("name the RDB file");
    redis::Import import(file_, redis_.server());
    name_cluster(cluster_);
    const StopSignal stop([] {});
    const auto is_stopping = [&stop] { return stop.stopped(); };
    redis::Cluster cluster({.nodes = cluster_.cluster,
                            .cluster_name = cluster_.cluster_id,
                            .credentials = cluster_.login.credentials()},
                           redis_.group(), cluster_.timeout_ms, is_stopping);
    const std::uint64_t keys = import.run(cluster, is_stopping);
    fmt::print("imported {} {} from {}\n", keys, keys == 1 ? "key" : "keys", file_);
    return kExitOk;
  } catch (const redis::Error& error) {
    throw Failure(error.what());
  }

 private:
  std::string file_;
  ClusterOptions cluster_;
  RedisOptions redis_;
};

}  // namespace

std::unique_ptr<Command> make_redis_import_command() { return std::make_unique<RedisImport>(); }

}  // namespace sluice::tools
