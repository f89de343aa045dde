// sluice version: the version of this binary.
#pragma once

#include <fmt/format.h>

#include <memory>

#include "tools/cli/command.h"
#include "tools/cli/errors.h"
#include "tools/cli/version.h"

namespace sluice::tools {

class VersionCommand : public Command {
 public:
  const char* name() const override { return "version"; }
  const char* summary() const override {
    return "Prints the version and the commit of this binary. 'sluice status --json' has those of "
           "the nodes.";
  }

  void declare(OptionSet& options) override { options.flag("json", json_, "print a JSON object"); }

  int run(const OptionSet&) override {
    const BuildInfo build = build_info();
    if (json_) {
      fmt::print("{{\"version\":\"{}\",\"commit\":\"{}\"}}\n", build.version, build.commit);
    } else {
      fmt::print("sluice {}\n", build_text());
    }
    return kExitOk;
  }

 private:
  bool json_ = false;
};

[[nodiscard]] inline std::unique_ptr<Command> make_version_command() {
  return std::make_unique<VersionCommand>();
}

}  // namespace sluice::tools
