#include "tools/cli/man_page.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/files.h"
#include "tools/cli/help_format.h"

namespace sluice::tools {
namespace {

/// "sluice-serve": the name of a page.
std::string page_name(std::string command) {
  std::ranges::replace(command, ' ', '-');
  return command;
}

std::string link_to(const std::string& command) {
  return fmt::format(".BR {} (1)", troff_text(page_name(command)));
}

std::string man_beginning(const HelpPage& page, const std::string& version) {
  const std::string name = page_name(page.command);
  std::string upper = name;
  std::ranges::transform(upper, upper.begin(), [](char c) {
    return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  });
  return fmt::format(
      ".TH {} 1 \"\" \"Sluice {}\" \"Sluice\"\n"
      ".SH NAME\n{} \\- {}\n"
      ".SH SYNOPSIS\n.B {}\n{}\n"
      ".SH DESCRIPTION\n{}\n",
      troff_text(upper), version, troff_text(name), troff_text(first_sentence(page.description)),
      troff_text(page.command), troff_text(page.arguments), troff_text(page.description));
}

std::string man_children(const HelpPage& page, bool is_program) {
  if (page.children.empty()) return "";
  std::string text = is_program ? ".SH COMMANDS\n" : ".SH ACTIONS\n";
  for (const HelpSection& section : page.children) {
    if (page.children.size() > 1) text += fmt::format(".SS {}\n", troff_text(section.heading));
    for (const HelpEntry& child : section.entries) {
      text += fmt::format(".TP\n{}\n{}.\n", link_to(page.command + " " + child.name),
                          troff_text(child.text));
    }
  }
  return text;
}

std::string man_options(const HelpPage& page) {
  std::string text = ".SH OPTIONS\n";
  for (const HelpSection& section : page.options) {
    text += fmt::format(".SS {}\n", troff_text(section.heading));
    for (const HelpEntry& option : section.entries) {
      text += fmt::format(
          ".TP\n\\fB{}\\fR{}\n{}\n",
          troff_text(option.name == "--help" ? "-h, --help" : option.name),
          option.value.empty() ? "" : fmt::format(" \\fI{}\\fR", troff_text(option.value)),
          troff_text(option.text));
    }
  }
  return text;
}

std::string man_examples(const HelpPage& page) {
  if (page.examples.empty()) return "";
  std::string text = ".SH EXAMPLES\n.nf\n";
  for (const std::string& example : page.examples) text += troff_text(wrapped_example(example, ""));
  return text + ".fi\n" + (page.footer.empty() ? "" : ".PP\n" + troff_text(page.footer) + "\n");
}

std::string man_end(const HelpPage& page, bool is_program) {
  if (!is_program)
    return ".SH SEE ALSO\n" + link_to(page.command.substr(0, page.command.rfind(' '))) + "\n";
  return ".SH EXIT STATUS\n"
         "0 for success, 1 for a failure, 2 for wrong options. The page of a command names "
         "others.\n";
}

}  // namespace

std::string troff_text(const std::string& text) {
  std::string escaped;
  if (text.starts_with('.') || text.starts_with('\'')) escaped = "\\&";  // not a request
  for (const char c : text) {
    if (c == '\\') {
      escaped += "\\e";
    } else if (c == '-') {
      escaped += "\\-";  // a minus, as it is typed, and not a hyphen
    } else if (c == '\'') {
      escaped += "\\(aq";
    } else {
      escaped += c;
    }
  }
  return escaped;
}

void write_man_pages(std::span<const HelpPage> pages, const std::string& version,
                     const std::string& directory) {
  for (const HelpPage& page : pages) {
    const bool is_program = &page == pages.data();
    write_text_file(fmt::format("{}/{}.1", directory, page_name(page.command)),
                    man_beginning(page, version) + man_children(page, is_program) +
                        man_options(page) + man_examples(page) + man_end(page, is_program));
  }
}

}  // namespace sluice::tools
