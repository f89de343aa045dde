// sluice redis export: writes the committed data of a running cluster as a dump.rdb.
#include "tools/listeners/redis/move/export.h"

#include <fmt/format.h>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_options.h"
#include "tools/commands/redis/commands.h"
#include "tools/commands/redis/redis_options.h"
#include "wire/checksum.h"
#include "wire/pieces.h"

namespace sluice::tools {
namespace {

class RedisExport final : public Command {
 public:
  const char* name() const override { return "export"; }
  const char* summary() const override {
    return "Writes the committed data of a running cluster into a dump.rdb for a plain Redis. A "
           "Redis on this machine builds the file from the log, and a second one loads it.";
  }

  void declare(OptionSet& options) override {
    options.positional("file", file_,
                       "the RDB file (required). An older one is replaced at the end");
    cluster_.declare(options);
    cluster_.declare_timeout(options);
    redis_.declare(options);
  }

  int run(const OptionSet&) override try {
    if (file_.empty()) throw UsageError("name the RDB file");
    const StopSignal stop([] {});
    const redis::ExportOptions options{
        .path = file_,
        .server = redis_.server(),
        .is_stopping = [&stop] { return stop.stopped(); },
        .checksum_of_piece = [](std::span<const std::byte> piece) { return checksum(piece); },
        .checksum_of_pieces = content_checksum};
    redis::Cluster cluster({.nodes = cluster_.cluster,
                            .cluster_name = cluster_.cluster_id,
                            .credentials = cluster_.login.credentials()},
                           redis_.group(), cluster_.timeout_ms, options.is_stopping);
    const redis::Exported done = redis::export_rdb(cluster, options);
    fmt::print("exported {} to {} ({}), with the log up to index {}\n", counted(done.keys, "key"),
               file_, rounded_size(done.size_bytes), done.index.value());
    if (done.compared != Index{})
      fmt::print("at index {} the data had the primary's digest\n", done.compared.value());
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

std::unique_ptr<Command> make_redis_export_command() { return std::make_unique<RedisExport>(); }

}  // namespace sluice::tools
