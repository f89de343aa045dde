#include "tools/cli/completion.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <string_view>
#include <vector>

#include "tools/cli/help_page.h"

namespace sluice::tools {
namespace {

void offer(std::string_view word, std::string_view typed, std::string_view meaning) {
  if (word.starts_with(typed)) fmt::print("{}\t{}\n", word, meaning.substr(0, meaning.find(". ")));
}

/// The words of "raw|json".
std::vector<std::string> words_of(std::string text, std::string_view separators) {
  std::vector<std::string> words(1);
  for (const char c : text) {
    if (separators.contains(c)) {
      words.emplace_back();
    } else {
      words.back() += c;
    }
  }
  std::erase_if(words, [](const std::string& word) { return word.empty(); });
  return words;
}

/// `before` stands in front of each value: "--fsync=", if it belongs to the same word.
void offer_values(const CLI::Option& option, const std::string& typed, const std::string& before) {
  const std::string& kind =
      option.get_positional() ? option.get_name(/*positional=*/true) : option.get_type_name();
  if (kind == "FILE" || kind == "PATH") {
    fmt::print(":file\n");
  } else if (kind == "DIR") {
    fmt::print(":dir\n");
  } else if (kind.contains('|')) {
    for (const std::string& value : words_of(kind, "|")) offer(before + value, before + typed, "");
  }
}

const CLI::Option* option_of(const CLI::App& command, const std::string& word) {
  return word.starts_with("--") ? command.get_option_no_throw(word) : nullptr;
}

bool takes_value(const CLI::Option& option) { return option.get_items_expected_max() > 0; }

/// Offers the entries that `words` do not have yet.
void offer_entries(const std::vector<HelpSection>& sections, std::span<const std::string> words) {
  const auto before = words.first(words.size() - 1);
  for (const HelpSection& section : sections) {
    if (section.heading == "Arguments") continue;
    for (const HelpEntry& entry : section.entries)
      if (std::ranges::count(before, entry.name) == 0) offer(entry.name, words.back(), entry.text);
  }
}

/// `words` begin behind the name of the command.
void complete_command(const CLI::App& command, Manual manual, std::span<const std::string> words) {
  const std::string& typed = words.back();
  const std::size_t equals = typed.starts_with("--") ? typed.find('=') : std::string::npos;
  if (equals != std::string::npos) {
    const CLI::Option* const option = option_of(command, typed.substr(0, equals));
    if (option != nullptr)
      offer_values(*option, typed.substr(equals + 1), typed.substr(0, equals + 1));
    return;
  }
  std::size_t positionals = 0;
  std::string action;
  const CLI::Option* waiting = nullptr;  // for its value
  for (const std::string& word : words.first(words.size() - 1)) {
    const CLI::Option* const option = option_of(command, word);
    if (waiting != nullptr) {
      waiting = nullptr;
    } else if (option != nullptr && takes_value(*option)) {
      waiting = option;
    } else if (!word.starts_with("-")) {
      if (positionals++ == 0) action = word;
    }
  }
  if (waiting != nullptr) return offer_values(*waiting, typed, "");
  const HelpPage page = help_page(command, manual, action);
  if (typed.starts_with("-")) return offer_entries(page.options, words);
  if (positionals == 0 && !page.children.empty())
    return offer_entries(page.children, words.last(1));
  for (const CLI::Option* option : command.get_options()) {
    if (!option->get_positional() || positionals-- > 0) continue;
    return offer_values(*option, typed, "");
  }
  if (typed.empty()) offer_entries(page.options, words);
}

/// Asks the program of `command`, as `sluice COMMAND` would start it.
void ask_other_program(const std::string& command, std::span<const std::string> words) {
  std::vector<std::string> arguments = {"sluice", command, "--complete"};
  arguments.insert(arguments.end(), words.begin(), words.end());
  std::vector<char*> pointers;
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  ::execv("/proc/self/exe", pointers.data());
}

}  // namespace

void print_completions(const CLI::App& app, Manual manual, std::span<const std::string> words) {
  if (words.size() > 2 && words.front() == "help") words = words.subspan(1);
  if (words.empty()) return;
  const auto commands = app.get_subcommands([](const CLI::App*) { return true; });
  if (words.size() == 1 || (words.size() == 2 && words.front() == "help")) {
    for (const CLI::App* one : commands)
      offer(one->get_name(), words.back(), one->get_description());
    if (words.size() == 1) {
      offer("help", words.back(), "Explains a command");
      if (words.back().starts_with("-")) offer_entries(help_page(app, manual).options, words);
    }
    return;
  }
  const auto command = std::ranges::find_if(
      commands, [&](const CLI::App* one) { return one->get_name() == words.front(); });
  if (command == commands.end()) return;
  if ((*command)->get_option_no_throw("--config") == nullptr)
    return ask_other_program(words.front(), words.subspan(1));
  complete_command(**command, manual, words.subspan(1));
}

}  // namespace sluice::tools
