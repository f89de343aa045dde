// The `sluice` command.
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/commands.h"
#include "tools/postgres/commands.h"

namespace {

/// `sluice postgres` is a program of its own, so that this one needs no libpq.
int run_postgres(char** argv) {
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  const std::string beside = (self.parent_path() / "sluice-postgres").string();
  ::execv(beside.c_str(), argv);
  ::execvp("sluice-postgres", argv);
  std::fprintf(stderr,
               "sluice postgres: the program sluice-postgres is missing (%s): it is built where "
               "libpq-dev is installed\n",
               std::strerror(errno));
  // The status of a shell. PostgreSQL treats 1 to 125 of its restore_command as the end of the log.
  return 127;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace sluice::tools;
  // The other program knows `help`, too.
  if (argc > 2 && std::string_view(argv[1]) == "help" && std::string_view(argv[2]) == "postgres")
    std::swap(argv[1], argv[2]);
  if (argc > 1 && std::string_view(argv[1]) == "postgres") {
    if (sluice::postgres::is_wal_get(argc - 1, argv + 1))
      return sluice::postgres::run_wal_get(argc - 1, argv + 1);
    return run_postgres(argv + 1);
  }
  const Program program{
      .name = "sluice",
      .version = build_text(),
      .description =
          "Sluice: a replicated log. A cluster has many independent logs (groups). An append is "
          "acknowledged when a majority of the nodes has it on stable storage.",
      .commands = {make_serve_command,   make_append_command,   make_read_command,
                   make_status_command,  make_health_command,   make_pipe_command,
                   make_bench_command,   make_tune_command,     make_trim_command,
                   make_leader_command,  make_member_command,   make_group_command,
                   make_topic_command,   make_consumer_command, make_tls_command,
                   make_access_command,  make_user_command,     make_upgrade_command,
                   make_recover_command, make_salvage_command,  make_inspect_command,
                   make_doctor_command,  make_backup_command,   make_restore_command,
                   make_copy_command},
      .others = {{"postgres",
                  "Keeps the log of a PostgreSQL server, so that no commit is lost with its "
                  "machine."}}};
  return run_program(program, argc, argv);
}
