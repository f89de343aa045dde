// Man pages from the commands and options of a program.
#pragma once

#include <span>
#include <string>

#include "tools/cli/help_page.h"

namespace sluice::tools {

/// Writes PROGRAM.1, PROGRAM-COMMAND.1 and PROGRAM-COMMAND-ACTION.1 into `directory`, which exists.
/// The first page is that of the program. Throws Failure.
void write_man_pages(std::span<const HelpPage> pages, const std::string& version,
                     const std::string& directory);

/// Returns `text` so that troff prints it as it stands.
[[nodiscard]] std::string troff_text(const std::string& text);

}  // namespace sluice::tools
