#include "tools/cli/self_description.h"

#include <fmt/format.h>

#include <CLI/App.hpp>
#include <span>

#include "tools/cli/completion.h"
#include "tools/cli/errors.h"
#include "tools/cli/man_page.h"
#include "tools/cli/shared_keys.h"

namespace sluice::tools {

std::optional<int> describe_itself(const CLI::App& app, const std::string& program,
                                   const std::string& version,
                                   const std::vector<std::string>& arguments) {
  if (arguments.size() == 2 && arguments[0] == "--write-man") {
    write_man_pages(app, program, version, arguments[1]);
    return kExitOk;
  }
  if (arguments.size() == 1 && arguments[0] == kSharedKeysArgument) {
    fmt::print("{}", shared_keys_text(app));
    return kExitOk;
  }
  if (!arguments.empty() && arguments[0] == "--complete") {
    print_completions(app, std::span(arguments).subspan(1));
    return kExitOk;
  }
  return std::nullopt;
}

}  // namespace sluice::tools
