#include "tools/cli/help_format.h"

#include <CLI/App.hpp>
#include <CLI/Formatter.hpp>
#include <CLI/FormatterFwd.hpp>
#include <algorithm>
#include <sstream>
#include <string>
#include <utility>

#include "tools/cli/help_page.h"

namespace sluice::tools {
namespace {

constexpr std::size_t kColumns = 80;
constexpr std::size_t kNameColumns = 12;  // of a command, with the spaces around it

/// `first` stands before the text, on its first line.
std::string wrapped(const std::string& text, const std::string& indent, std::string first = {}) {
  std::istringstream words(text);
  first.resize(std::max(first.size(), indent.size()), ' ');
  std::string lines, line = std::move(first), word;
  while (words >> word) {
    if (line.size() > indent.size() && line.size() + 1 + word.size() > kColumns) {
      lines += line + "\n";
      line = indent;
    }
    if (line.size() > indent.size()) line += ' ';
    line += word;
  }
  return lines + line + "\n";
}

std::string children_text(const HelpSection& section) {
  std::string text = "\n" + section.heading + ":\n";
  for (const HelpEntry& entry : section.entries)
    text += wrapped(entry.text, std::string(kNameColumns, ' '), "  " + entry.name);
  return text;
}

std::string options_text(const HelpSection& section) {
  std::string text = "\n" + section.heading + ":\n";
  for (const HelpEntry& entry : section.entries) {
    text += (entry.name == "--help" ? "  -h, " : "  ") + entry.name +
            (entry.value.empty() ? "" : " " + entry.value) + "\n" + wrapped(entry.text, "      ");
  }
  return text;
}

std::string help_text(const HelpPage& page) {
  std::string text =
      wrapped(page.description, "") + "\nUsage: " + page.command + " " + page.arguments + "\n";
  for (const HelpSection& section : page.children) text += children_text(section);
  if (!page.examples.empty()) text += "\nExamples:\n";
  for (const std::string& example : page.examples) text += wrapped_example(example, "  ");
  for (const HelpSection& section : page.options) text += options_text(section);
  return page.footer.empty() ? text : text + "\n" + wrapped(page.footer, "");
}

class HelpFormat : public CLI::FormatterBase {
 public:
  explicit HelpFormat(Manual manual) : manual_(manual) {}

  std::string make_help(const CLI::App* app, std::string, CLI::AppFormatMode) const override {
    const auto positionals =
        app->get_options([](const CLI::Option* one) { return one->get_positional(); });
    const bool has_action = !positionals.empty() && !positionals.front()->results().empty();
    return help_text(
        help_page(*app, manual_, has_action ? positionals.front()->results().front() : ""));
  }

 private:
  Manual manual_;
};

}  // namespace

std::shared_ptr<CLI::FormatterBase> make_help_format(Manual manual) {
  return std::make_shared<HelpFormat>(manual);
}

std::string wrapped_example(const std::string& example, const std::string& indent) {
  constexpr std::size_t kExampleColumns = 72;  // man indents them further
  std::string lines, line = indent;
  for (std::size_t at = 0, end = 0; at < example.size(); at = end) {
    end = std::min(example.find(" --", at + 1), example.size());
    if (at != 0 && line.size() + (end - at) + 2 > kExampleColumns)
      lines += std::exchange(line, indent + "   ") + " \\\n";
    line += example.substr(at, end - at);
  }
  return lines + line + "\n";
}

}  // namespace sluice::tools
