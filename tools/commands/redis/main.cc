// `sluice redis`: an unmodified Redis whose only durability is the log.
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/redis/commands.h"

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
       .default_command = "serve"},
      argc, argv);
}
