// What a program says of itself to other programs: man pages, and the words that a shell completes.
// Both come from the commands and options that --help shows, so they cannot differ from it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/cli/manual.h"

namespace CLI {
class App;
}

namespace sluice::tools {

/// Answers the hidden requests, and returns the exit status. std::nullopt: it is none of them.
///
///   --write-man DIR     writes a page for the program and for each command and action
///   --complete WORD...  prints what can stand in place of the last word: see completion.h
///   --shared-keys       prints the commands with their options: see shared_keys.h
///   --help-json         prints all pages of help, for tools/reference/generate and for tests
[[nodiscard]] std::optional<int> describe_itself(const CLI::App& app, Manual manual,
                                                 const std::string& version,
                                                 const std::vector<std::string>& arguments);

}  // namespace sluice::tools
