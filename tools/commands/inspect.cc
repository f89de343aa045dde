// sluice inspect: reads a stopped node's directory, changing nothing.
#include <fmt/format.h>

#include <memory>
#include <string>

#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/commands/commands.h"
#include "tools/node/inspect_directory.h"
#include "tools/node/inspect_report.h"

namespace sluice::tools {
namespace {

class Inspect : public Command {
 public:
  const char* name() const override { return "inspect"; }
  const char* summary() const override {
    return "Reads the directory of a stopped node and shows its segments, groups and checksums. "
           "Names the damaged entries, and what a start does about them. "
           "Changes nothing. Exit status 1 if a file is damaged. An incomplete last write, which a "
           "kill or a power failure leaves, is not damage.";
  }

  void declare(OptionSet& options) override {
    options.positional("DIR", directory_, "the --data-dir of the node");
    options.require("DIR");
    options.flag("json", json_, "print one JSON object");
  }

  int run(const OptionSet&) override {
    const DirectoryFacts facts = inspect_directory(directory_);
    fmt::print("{}", json_ ? inspect_json(facts).dump() + "\n" : inspect_text(facts));
    return facts.damaged() ? kExitFailure : kExitOk;
  }

 private:
  std::string directory_;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_inspect_command() { return std::make_unique<Inspect>(); }

}  // namespace sluice::tools
