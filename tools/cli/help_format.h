// --help in lines of a terminal's width.
#pragma once

#include <memory>
#include <string>

#include "tools/cli/manual.h"

namespace CLI {
class FormatterBase;
}

namespace sluice::tools {

/// Name and placeholder on one line, the explanation below it, wrapped at 80 columns.
[[nodiscard]] std::shared_ptr<CLI::FormatterBase> make_help_format(Manual manual = {});

/// Breaks a long command line before options, with a backslash. Each line begins with `indent`.
[[nodiscard]] std::string wrapped_example(const std::string& example, const std::string& indent);

}  // namespace sluice::tools
