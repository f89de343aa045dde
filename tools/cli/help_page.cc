#include "tools/cli/help_page.h"

#include <fmt/format.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <utility>

#include "tools/cli/default_cluster.h"

namespace sluice::tools {
namespace {

constexpr std::array<OptionGroup, 1> kPlainGroups{{{"Options", "*"}}};
constexpr std::array<OptionGroup, 2> kClientGroups{
    {{"Options", "*"},
     {"Connection options", "cluster cluster-id tls-dir user password-file timeout-ms"}}};
constexpr OptionGroup kGeneralGroup{"General options", "config help version"};
/// A command with actions shows an example of this many.
constexpr std::size_t kExampleActionsMax = 3;

std::vector<std::string_view> parts_of(std::string_view text, std::string_view separator) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    parts.push_back(text.substr(0, text.find(separator)));
    text.remove_prefix(std::min(text.size(), parts.back().size() + separator.size()));
  }
  return parts;
}

std::string_view action_name(const ActionHelp& action) {
  return action.usage.substr(0, action.usage.find(' '));
}

std::string action_arguments(const ActionHelp& action) {
  return std::string(
      action.usage.substr(std::min(action.usage.size(), action_name(action).size() + 1)));
}

/// Returns the sentences of a description that are for `action`, without the names of actions.
std::string text_for(std::string_view action, const CommandHelp& help, std::string_view text) {
  const auto is_action = [&](std::string_view name) {
    return std::ranges::count(help.actions, name, action_name) != 0;
  };
  std::string kept;
  bool applies = true;
  for (std::string_view sentence : parts_of(text, ". ")) {
    const std::size_t colon = sentence.find(": ");
    const std::vector<std::string_view> names = parts_of(sentence.substr(0, colon), ", ");
    if (colon != std::string_view::npos && std::ranges::all_of(names, is_action)) {
      applies = std::ranges::count(names, action) != 0;
      sentence.remove_prefix(colon + 2);
    }
    if (applies) kept.append(kept.empty() ? "" : ". ").append(sentence);
  }
  return kept;
}

/// Moves the entries that `pattern` names to the end of `section`.
void take_options(std::string_view pattern, std::vector<HelpEntry>& left, HelpSection& section) {
  const std::string name = "--" + std::string(pattern.substr(0, pattern.find('*')));
  const auto taken = std::ranges::stable_partition(left, [&](const HelpEntry& entry) {
    return pattern.ends_with('*') ? !entry.name.starts_with(name) : entry.name != name;
  });
  std::ranges::move(taken, std::back_inserter(section.entries));
  left.erase(taken.begin(), taken.end());
}

std::vector<HelpSection> grouped_options(std::vector<HelpEntry> left,
                                         const std::vector<OptionGroup>& groups) {
  // Names choose first, then prefixes, then "*".
  const auto turn_of = [](std::string_view pattern) {
    return pattern == "*" ? 2 : pattern.ends_with('*') ? 1 : 0;
  };
  std::vector<HelpSection> sections;
  sections.reserve(groups.size());
  for (const OptionGroup& group : groups) sections.push_back({std::string(group.heading)});
  for (const int turn : {0, 1, 2}) {
    for (std::size_t i = 0; i < groups.size(); ++i) {
      for (const std::string_view pattern : parts_of(groups[i].names, " "))
        if (turn_of(pattern) == turn) take_options(pattern, left, sections[i]);
    }
  }
  std::erase_if(sections, [](const auto& one) { return one.heading.empty(); });
  return sections;
}

std::vector<OptionGroup> option_groups_of(const CLI::App& app, const CommandHelp& help) {
  std::span<const OptionGroup> own = help.option_groups;
  const bool is_client = app.get_option_no_throw("--cluster") != nullptr;
  if (own.empty() && is_client) own = kClientGroups;
  if (own.empty()) own = kPlainGroups;
  std::vector<OptionGroup> groups{{"Usual options", help.usual_options}};
  groups.insert(groups.end(), own.begin(), own.end());
  groups.push_back({"Other options", "*"});
  groups.push_back(kGeneralGroup);
  return groups;
}

/// `action` is nullptr for the whole command.
void add_options(const CLI::App& app, const CommandHelp& help, const ActionHelp* action,
                 HelpPage& page) {
  HelpSection arguments{"Arguments"};
  std::vector<HelpEntry> options;
  bool awaits_action = !help.actions.empty();
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty()) continue;  // It is for the program's own use.
    std::string text = option->get_description();
    if (action != nullptr) text = text_for(action_name(*action), help, text);
    if (!option->get_positional()) {
      if (action != nullptr && text.empty()) continue;
      options.push_back({"--" + option->get_lnames().front(), option->get_type_name(), text});
    } else if (const std::string name = option->get_name(/*positional=*/true);
               !std::exchange(awaits_action, false) &&
               (help.actions.empty() || (action != nullptr && action->usage.contains(name)))) {
      arguments.entries.push_back({name, "", text});
    }
  }
  page.options = grouped_options(std::move(options), option_groups_of(app, help));
  page.options.insert(page.options.begin(), std::move(arguments));
  std::erase_if(page.options, [](const auto& one) { return one.entries.empty(); });
}

void add_examples(std::string_view lines, HelpPage& page) {
  for (const std::string_view line : parts_of(lines, "\n")) page.examples.emplace_back(line);
}

void add_actions(const CommandHelp& help, HelpPage& page) {
  HelpSection& section = page.children.emplace_back(HelpSection{"Actions"});
  for (const ActionHelp& action : help.actions) {
    section.entries.push_back({std::string(action_name(action)), action_arguments(action),
                               first_sentence(action.description)});
    if (help.examples.empty() && page.examples.size() < kExampleActionsMax)
      add_examples(action.examples.substr(0, action.examples.find('\n')), page);
  }
  page.arguments = "ACTION [ARGUMENTS] ";
  page.footer = fmt::format("'{} ACTION --help' explains an action. ", page.command);
}

HelpPage command_page(const CLI::App& app, const CommandHelp& help, std::string_view action_word) {
  const CLI::App* const program = app.get_parent();
  HelpPage page{(program == nullptr ? "" : program->get_name() + " ") + app.get_name(), "",
                app.get_description()};
  const auto found = std::ranges::find(help.actions, action_word, action_name);
  const ActionHelp* const action = found == help.actions.end() ? nullptr : &*found;
  add_options(app, help, action, page);
  add_examples(action != nullptr ? action->examples : help.examples, page);
  if (action != nullptr) {
    page.command.append(" ").append(action_word);
    page.description = action->description;
    if (action->usage.contains(' ')) page.arguments = action_arguments(*action) + " ";
  } else if (!help.actions.empty()) {
    add_actions(help, page);
  } else {
    for (const CLI::Option* option : app.get_options())
      if (option->get_positional()) page.arguments += option->get_name(/*positional=*/true) + " ";
  }
  page.arguments += "[OPTIONS]";
  const CLI::Option* const cluster = app.get_option_no_throw("--cluster");
  if (cluster != nullptr && cluster->get_description().contains(kClusterVariable))
    page.footer += fmt::format("The examples assume {}=HOST:PORT,...", kClusterVariable);
  if (page.footer.ends_with(' ')) page.footer.pop_back();
  return page;
}

CommandHelp help_of(const CLI::App& command, Manual manual) {
  const auto found = std::ranges::find(manual, command.get_name(), &CommandHelp::name);
  return found != manual.end() ? *found : CommandHelp{"", "Other commands"};
}

/// In the order of the manual. Commands that it lacks come last.
std::vector<const CLI::App*> listed_commands(const CLI::App& program, Manual manual) {
  std::vector<const CLI::App*> commands = program.get_subcommands({});
  std::ranges::stable_sort(commands, {}, [&](const CLI::App* one) {
    return std::ranges::find(manual, one->get_name(), &CommandHelp::name) - manual.begin();
  });
  return commands;
}

HelpPage program_page(const CLI::App& app, Manual manual) {
  HelpPage page{app.get_name(), "COMMAND [OPTIONS]", app.get_description()};
  for (const CLI::App* command : listed_commands(app, manual)) {
    const std::string_view heading = help_of(*command, manual).heading;
    if (page.children.empty() || page.children.back().heading != heading)
      page.children.push_back({std::string(heading)});
    page.children.back().entries.push_back(
        {command->get_name(), "", first_sentence(command->get_description())});
  }
  add_options(app, {}, nullptr, page);
  page.footer = app.get_footer();
  return page;
}

}  // namespace

std::string first_sentence(std::string_view text) {
  text = text.substr(0, text.find(". "));
  if (text.ends_with('.')) text.remove_suffix(1);
  return std::string(text);
}

HelpPage help_page(const CLI::App& app, Manual manual, std::string_view action) {
  if (!app.get_subcommands({}).empty()) return program_page(app, manual);
  return command_page(app, help_of(app, manual), action);
}

std::vector<HelpPage> all_help_pages(const CLI::App& program, Manual manual) {
  std::vector<HelpPage> pages{program_page(program, manual)};
  for (const CLI::App* command : listed_commands(program, manual)) {
    if (command->get_option_no_throw("--config") == nullptr) continue;
    const CommandHelp help = help_of(*command, manual);
    pages.push_back(command_page(*command, help, {}));
    for (const ActionHelp& action : help.actions)
      pages.push_back(command_page(*command, help, action_name(action)));
  }
  return pages;
}

}  // namespace sluice::tools
