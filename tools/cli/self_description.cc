#include "tools/cli/self_description.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/App.hpp>
#include <span>

#include "tools/cli/completion.h"
#include "tools/cli/errors.h"
#include "tools/cli/help_page.h"
#include "tools/cli/man_page.h"
#include "tools/cli/shared_keys.h"

namespace sluice::tools {
namespace {

// The JSON library would add seconds to the compilation of this part. Help has no control
// characters.
std::string help_json(const std::string& text) {
  std::string json = "\"";
  for (const char c : text) json.append(c == '"' || c == '\\' ? "\\" : "").push_back(c);
  return json + "\"";
}

std::string help_json(const HelpEntry& entry);
std::string help_json(const HelpSection& section);
std::string help_json(const HelpPage& page);

template <class T>
std::string help_json(const std::vector<T>& all) {
  std::vector<std::string> items;
  items.reserve(all.size());
  for (const T& one : all) items.push_back(help_json(one));
  return fmt::format("[{}]", fmt::join(items, ","));
}

std::string help_json(const HelpEntry& entry) {
  return fmt::format(R"({{"name":{},"value":{},"text":{}}})", help_json(entry.name),
                     help_json(entry.value), help_json(entry.text));
}

std::string help_json(const HelpSection& section) {
  return fmt::format(R"({{"heading":{},"entries":{}}})", help_json(section.heading),
                     help_json(section.entries));
}

std::string help_json(const HelpPage& page) {
  return fmt::format(
      R"({{"command":{},"arguments":{},"description":{},"children":{},"options":{},"examples":{}}})",
      help_json(page.command), help_json(page.arguments), help_json(page.description),
      help_json(page.children), help_json(page.options), help_json(page.examples));
}

}  // namespace

std::optional<int> describe_itself(const CLI::App& app, Manual manual, const std::string& version,
                                   const std::vector<std::string>& arguments) {
  if (arguments.size() == 2 && arguments[0] == "--write-man") {
    write_man_pages(all_help_pages(app, manual), version, arguments[1]);
    return kExitOk;
  }
  if (arguments.size() == 1 && arguments[0] == "--help-json") {
    fmt::print("{}\n", help_json(all_help_pages(app, manual)));
    return kExitOk;
  }
  if (arguments.size() == 1 && arguments[0] == kSharedKeysArgument) {
    fmt::print("{}", shared_keys_text(app));
    return kExitOk;
  }
  if (!arguments.empty() && arguments[0] == "--complete") {
    print_completions(app, manual, std::span(arguments).subspan(1));
    return kExitOk;
  }
  return std::nullopt;
}

}  // namespace sluice::tools
