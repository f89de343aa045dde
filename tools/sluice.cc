// The `sluice` command.
#include <unistd.h>

#include <algorithm>
#include <array>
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
#include "tools/commands/manual.h"
#include "tools/commands/version.h"
#include "tools/postgres/commands.h"

namespace {

/// A command that is a program of its own, so that this one does not need its libraries.
struct OtherProgram {
  std::string_view command;
  const char* summary;
  const char* where;  // says where the program is built
};

constexpr std::array kOtherPrograms{
    OtherProgram{
        "postgres",
        "Replicates the WAL of a PostgreSQL server, so that no commit is lost with its machine.",
        "by 'tools/install-deps postgres && tools/quickstart' in the sources"},
    OtherProgram{"etcd", "Runs a node that serves the etcd API, for Kubernetes and etcd clients.",
                 "by 'tools/install-deps etcd && tools/quickstart' in the sources"},
    OtherProgram{"redis", "Runs a node with a Redis server that loses no acknowledged write.",
                 "by tools/quickstart in the sources"}};

const OtherProgram* other_program(std::string_view command) {
  const auto* const found = std::ranges::find(kOtherPrograms, command, &OtherProgram::command);
  return found == kOtherPrograms.end() ? nullptr : found;
}

int run_other(const OtherProgram& other, char** argv) {
  const std::string name = "sluice-" + std::string(other.command);
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  ::execv((self.parent_path() / name).c_str(), argv);
  ::execvp(name.c_str(), argv);
  std::fprintf(stderr, "sluice %s: the program %s is missing (%s): it is built %s\n", argv[0],
               name.c_str(), std::strerror(errno), other.where);
  // The status of a shell. PostgreSQL treats 1 to 125 of its restore_command as the end of the log.
  return 127;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace sluice::tools;
  // The other programs know `help`, too.
  if (argc > 2 && std::string_view(argv[1]) == "help" && other_program(argv[2]) != nullptr)
    std::swap(argv[1], argv[2]);
  if (const OtherProgram* const other = argc > 1 ? other_program(argv[1]) : nullptr) {
    if (other->command == "postgres" && sluice::postgres::is_wal_get(argc - 1, argv + 1))
      return sluice::postgres::run_wal_get(argc - 1, argv + 1);
    return run_other(*other, argv + 1);
  }
  // `sluice kafka serve` is `sluice kafka`, as with etcd and redis.
  if (argc > 2 && std::string_view(argv[1]) == "kafka" && std::string_view(argv[2]) == "serve") {
    std::rotate(argv + 2, argv + 3, argv + argc);
    --argc;
  }
  Program program{
      .name = "sluice",
      .version = build_text(),
      .description =
          "Sluice: a replicated log. A cluster has many independent logs (groups). An append is "
          "acknowledged when a majority of the nodes has it on stable storage.",
      .commands = {make_serve_command,   make_init_command,     make_append_command,
                   make_read_command,    make_status_command,   make_health_command,
                   make_pipe_command,    make_bench_command,    make_tune_command,
                   make_acquire_command, make_trim_command,     make_leader_command,
                   make_member_command,  make_group_command,    make_config_command,
                   make_topic_command,   make_consumer_command, make_tls_command,
                   make_access_command,  make_user_command,     make_upgrade_command,
                   make_recover_command, make_salvage_command,  make_inspect_command,
                   make_doctor_command,  make_backup_command,   make_restore_command,
                   make_copy_command,    make_kafka_command,    make_version_command,
                   make_replay_command,  make_follow_command,   make_standby_command,
                   make_archive_command},
      .manual = kSluiceManual};
  for (const OtherProgram& other : kOtherPrograms)
    program.others.emplace_back(other.command, other.summary);
  return run_program(program, argc, argv);
}
