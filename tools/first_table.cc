// The program that prints the table of tools/quickstart: `sluice bench`, and the nodes that it
// starts. It has the same code as `sluice`, and needs only half of its build. It is not installed.
#include <memory>

#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/commands.h"
#include "tools/commands/manual.h"
#include "tools/commands/node_command.h"

int main(int argc, char** argv) {
  using namespace sluice::tools;
  const auto make_node = []() -> std::unique_ptr<Command> {
    return std::make_unique<NodeCommand>();
  };
  return run_program({.name = "sluice",
                      .version = build_text(),
                      .description = "The part of `sluice` that measures.",
                      .commands = {make_node, make_bench_command},
                      .manual = kSluiceManual},
                     argc, argv);
}
