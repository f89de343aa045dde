// sluice redis recover: brings back a cluster in which no Redis can apply the log.
#include "tools/listeners/redis/repair/recover.h"

#include <fmt/format.h>

#include "engine/config.h"
#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_options.h"
#include "tools/commands/redis/commands.h"

namespace sluice::tools {
namespace {

class RedisRecover final : public Command {
 public:
  const char* name() const override { return "recover"; }
  const char* summary() const override {
    return "Brings back a cluster in which no Redis can apply the log. It skips the writes that "
           "fail, and prints them. It changes nothing while a node serves.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_changes(options);
    cluster_.declare_timeout(options);
    options.number("redis-group", group_, {1, kGroupsMax - 1}, "the group of Redis' log");
    options.number("wait-s", wait_s_, {1, 86'400},
                   "how long to wait until a node serves, in seconds");
  }

  int run(const OptionSet&) override try {
    const StopSignal stop([] {});
    redis::Cluster cluster({.nodes = cluster_.cluster,
                            .cluster_name = cluster_.cluster_id,
                            .credentials = cluster_.login.credentials()},
                           GroupId(group_), cluster_.timeout_ms,
                           [&stop] { return stop.stopped(); });
    const redis::Recovery recovery = redis::recover(
        cluster, std::chrono::seconds(wait_s_), [](std::uint64_t offset, const std::string& write) {
          fmt::print("skipped at offset {}: {}\n", offset, write);
        });
    fmt::print("node {} is the primary; {} {} skipped\n", recovery.primary.value(),
               recovery.skipped, recovery.skipped == 1 ? "write was" : "writes were");
    return kExitOk;
  } catch (const redis::Error& error) {
    throw Failure(error.what());
  }

 private:
  ClusterOptions cluster_;
  std::uint32_t group_ = 1, wait_s_ = 600;
};

}  // namespace

std::unique_ptr<Command> make_redis_recover_command() { return std::make_unique<RedisRecover>(); }

}  // namespace sluice::tools
