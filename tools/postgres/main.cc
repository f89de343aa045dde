// `sluice postgres`: the commit log beneath a PostgreSQL server.
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/manual.h"

int main(int argc, char** argv) {
  using namespace sluice::postgres;
  if (is_wal_get(argc, argv)) return run_wal_get(argc, argv);
  return sluice::tools::run_program(
      {.name = "sluice postgres",
       .version = sluice::tools::build_text(),
       .description =
           "Keeps the write-ahead log of a PostgreSQL server on a cluster of Sluice: a commit "
           "returns when a majority of nodes has it, and a new server begins where the old one "
           "ended.",
       .commands = {make_receive_command, make_backup_command, make_check_command,
                    make_restore_command, make_claim_command, make_wal_get_command,
                    make_expire_command},
       .manual = kManual},
      argc, argv);
}
