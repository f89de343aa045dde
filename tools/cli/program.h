// A program with subcommands: finds the one that was asked for, runs it, and turns what went wrong
// into one line and an exit status.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/command.h"
#include "tools/cli/manual.h"

namespace sluice::tools {

struct Program {
  std::string name;  // as a user types it: "sluice"
  std::string version;
  std::string description;
  std::vector<std::unique_ptr<Command> (*)()> commands;
  /// Names and summaries of what other programs do, for --help.
  std::vector<std::pair<std::string, std::string>> others{};
  /// The command that runs if the first argument is one of its options.
  std::string default_command{};
  Manual manual{};
};

/// Returns the exit status. With --parse-only before the command, it checks the options, and runs
/// nothing.
[[nodiscard]] int run_program(const Program& program, int argc, char** argv);

}  // namespace sluice::tools
