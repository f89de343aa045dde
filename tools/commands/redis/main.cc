// `sluice redis`: an unmodified Redis whose only durability is the log.
#include <array>

#include "tools/cli/manual.h"
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/redis/commands.h"
#include "tools/node/option_groups.h"

namespace sluice::tools {
namespace {

constexpr auto kRedisManual = std::to_array<CommandHelp>({
    {.name = "serve",
     .heading = "Commands",
     .examples = "sluice redis serve --cluster-id cache --data-dir /srv/sluice --listen "
                 "10.0.0.1:7000 --redis-listen 10.0.0.1:6379 --redis-config redis.conf --tls-dir "
                 "tls/node-1 --seeds 10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000",
     .usual_options = "cluster-id data-dir listen seeds join redis-listen redis-config fsync "
                      "tls-dir open metrics",
     .option_groups = kNodeOptionGroups},
    {.name = "import",
     .heading = "Commands",
     .examples = "sluice redis import dump.rdb --cluster-id cache\n"
                 "sluice redis import --from 10.0.0.9:6379 --cut-over-file /tmp/cut-over "
                 "--cluster-id cache"},
    {.name = "export", .heading = "Commands", .examples = "sluice redis export dump.rdb"},
    {.name = "recover",
     .heading = "Commands",
     .examples = "sluice redis recover --cluster-id cache"},
});

}  // namespace
}  // namespace sluice::tools

int main(int argc, char** argv) {
  using namespace sluice::tools;
  return run_program(
      {.name = "sluice redis",
       .version = build_text(),
       .description = "Runs an unmodified Redis or Valkey on a cluster of Sluice. A reply "
                      "leaves when a majority of nodes has the writes that it depends on. 'sluice "
                      "redis serve --help' lists the options of a node.",
       .commands = {make_redis_serve_command, make_redis_import_command, make_redis_export_command,
                    make_redis_recover_command},
       .default_command = "serve",
       .manual = kRedisManual},
      argc, argv);
}
