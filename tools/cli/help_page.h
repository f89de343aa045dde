// One page of help without a format. The terminal, man, the shells and the reference all show these
// pages, so they cannot differ.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/manual.h"

namespace CLI {
class App;
}

namespace sluice::tools {

struct HelpEntry {
  std::string name;   // "--node-id", "NODE" or "serve"
  std::string value;  // the placeholder of an option's value, or the arguments of an action
  std::string text;
};

struct HelpSection {
  std::string heading;
  std::vector<HelpEntry> entries{};
};

struct HelpPage {
  std::string command;    // "sluice member remove"
  std::string arguments;  // "NODE [OPTIONS]"
  std::string description;
  std::vector<HelpSection> children{};  // the commands of a program, or the actions of a command
  std::vector<HelpSection> options{};
  std::vector<std::string> examples{};
  std::string footer{};
};

/// `app` is a program or one of its commands. If `action` is none of the command's, the result is
/// the page of the whole command.
[[nodiscard]] HelpPage help_page(const CLI::App& app, Manual manual, std::string_view action = {});

/// Returns the page of the program, then that of each command with those of its actions. Commands
/// that stand for another program have their pages there.
[[nodiscard]] std::vector<HelpPage> all_help_pages(const CLI::App& program, Manual manual);

/// Returns it without the full stop.
[[nodiscard]] std::string first_sentence(std::string_view text);

}  // namespace sluice::tools
