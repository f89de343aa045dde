// The words that a shell can complete: commands, options and their values.
#pragma once

#include <span>
#include <string>

#include "tools/cli/manual.h"

namespace CLI {
class App;
}

namespace sluice::tools {

/// Prints a line for each word that can stand in place of the last of `words`, which is what the
/// user has typed of it. `words` begin behind the name of the program.
///
///   WORD<tab>MEANING
///   :file   the names of files fit here
///   :dir    the names of directories fit here
///
/// tools/completion has the part of each shell. If the command belongs to another program, this
/// process becomes that program, and does not return.
void print_completions(const CLI::App& app, Manual manual, std::span<const std::string> words);

}  // namespace sluice::tools
