#include "tools/cli/option_set.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <optional>
#include <ranges>
#include <utility>

#include "tools/cli/config_file.h"
#include "tools/cli/default_cluster.h"
#include "tools/cli/errors.h"
#include "tools/cli/nearest.h"
#include "tools/cli/shared_keys.h"
#include "tools/cli/sizes.h"
#include "tools/cli/top_keys.h"
#include "wire/printable.h"

namespace sluice::tools {

struct OptionSet::Item {
  std::string name;
  Set set;
  std::function<bool(const std::string&)> is_default;  // empty: no text restates the default
  CLI::Option* option = nullptr;
  std::vector<std::string> raw;  // as given on the command line
  bool raised = false;           // a flag that was given
  bool is_flag = false;
  bool is_list = false;
  std::vector<std::string> (*split)(const std::string&) = nullptr;  // of a list
  bool is_positional = false;
  bool may_be_empty = false;
  bool required = false;
  bool hidden = false;
  bool given = false;
  bool is_shared = false;  // from the part of the file that is for all commands
  bool refuses_file = false;
  std::string shared_with;                         // of unshare_without()
  std::function<bool(std::string_view)> is_meant;  // of unshare_unless()
  std::optional<ConfigValue> offered;              // a shared value that waits for is_meant

  /// As people write it.
  [[nodiscard]] std::string label() const { return is_positional ? name : "--" + name; }
  /// Takes a text that was given at `where`. Throws UsageError.
  void take(const std::string& text, const std::string& where);
};

namespace {

/// The values of a list. A space beside a comma does not belong to them, and one alone separates
/// them too: no value of a list contains one.
std::vector<std::string> split_list(const std::string& text) {
  std::vector<std::string> values;
  std::string value;
  for (const char c : text + ",") {
    if (c != ',' && std::isspace(static_cast<unsigned char>(c)) == 0) {
      value += c;
    } else if (!value.empty()) {
      // As in 10,000.
      const bool ends_a_number =
          value.front() == '0' && value.find_first_not_of("0123456789") >= 3 && value.size() >= 3 &&
          !values.empty() && std::isdigit(static_cast<unsigned char>(values.back().back())) != 0;
      if (ends_a_number && value.find_first_not_of("0123456789KMGTikmgtBb:") == std::string::npos)
        throw UsageError(fmt::format(
            "\"{}\" is ambiguous: a comma separates values, so write numbers without one", text));
      values.push_back(std::exchange(value, {}));
    }
  }
  return values;
}

/// As split_list(), but a space separates only after the '=' of a pair.
std::vector<std::string> split_pairs(const std::string& text) {
  const auto separates = [](char c) {
    return c == ',' || std::isspace(static_cast<unsigned char>(c)) != 0;
  };
  std::vector<std::string> pairs;
  std::string pair;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '\\' && at + 1 < text.size() && separates(text[at + 1])) {
      pair += text[++at];
    } else if (!separates(c) || (c != ',' && !pair.empty() && !pair.contains('='))) {
      pair += c;
    } else if (!pair.empty()) {
      pairs.push_back(std::exchange(pair, {}));
    }
  }
  if (!pair.empty()) pairs.push_back(pair);
  return pairs;
}

std::vector<std::string> split_paths(const std::string& text) {
  std::vector<std::string> paths;
  for (const auto path : std::views::split(text, ',')) {
    if (path.empty()) throw UsageError("a path in the list is empty");
    paths.emplace_back(path.begin(), path.end());
  }
  return paths;
}

std::string place_of(const ConfigValue& value, const std::string& path) {
  return fmt::format("{} line {}: {}", path, value.line, value.key);
}

}  // namespace

void OptionSet::Item::take(const std::string& text, const std::string& where) {
  // An unset variable of a shell gives an empty text. Whoever names an option wants it to act.
  const bool is_empty = is_list ? split_list(text).empty() : text.empty();
  if (is_empty && !may_be_empty)
    throw UsageError(
        fmt::format("{}: the value is empty: give one, or leave the option out", where));
  try {
    if (!is_list) set(text);
    if (is_list) std::ranges::for_each(split(text), set);
  } catch (const UsageError& error) {
    throw UsageError(fmt::format("{}: {}", where, error.what()));
  }
  given = true;
}

OptionSet::OptionSet(CLI::App& app) : app_(app) {
  text("config", config_path_, "FILE",
       "TOML file with these options by their long names (data_dir = \"...\"). The command line "
       "overrides it. A table with the name of a command, such as [serve], is for that command "
       "only");
}

OptionSet::~OptionSet() = default;

OptionSet::Item* OptionSet::find(std::string_view name) const {
  const auto found =
      std::ranges::find_if(items_, [&](const auto& item) { return item->name == name; });
  return found == items_.end() ? nullptr : found->get();
}

OptionSet::Item& OptionSet::add(std::string name, std::string placeholder, const std::string& help,
                                Set set) {
  Item& item = *items_.emplace_back(std::make_unique<Item>());
  item.name = std::move(name);
  item.set = std::move(set);
  item.option = app_.add_option("--" + item.name, item.raw, help);
  item.option->type_name(std::move(placeholder))->expected(1)->allow_extra_args(false);
  return item;
}

void OptionSet::text(std::string name, std::string& value, std::string placeholder,
                     std::string help) {
  Item& item = add(std::move(name), std::move(placeholder), help,
                   [&value](const std::string& given) { value = given; });
  item.is_default = [initial = value](const std::string& given) { return given == initial; };
}

void OptionSet::list(std::string name, std::vector<std::string>& values, std::string placeholder,
                     std::string help) {
  Item& item = add(std::move(name), std::move(placeholder), help,
                   [&values](const std::string& given) { values.push_back(given); });
  item.is_list = true;
  item.split = split_list;
  item.option->take_all();
}

void OptionSet::pairs(std::string name, std::vector<std::string>& values, std::string placeholder,
                      std::string help) {
  list(std::move(name), values, std::move(placeholder), std::move(help));
  items_.back()->split = split_pairs;
}

void OptionSet::paths(std::string name, std::vector<std::string>& values, std::string placeholder,
                      std::string help) {
  list(std::move(name), values, std::move(placeholder), std::move(help));
  items_.back()->split = split_paths;
}

void OptionSet::choice(std::string name, std::string& value, std::vector<std::string> choices,
                       std::string help) {
  std::string placeholder = fmt::format("{}", fmt::join(choices, "|"));
  help += fmt::format(" (default {})", value);
  add(std::move(name), placeholder, help, [&value, choices](const std::string& given) {
    if (std::ranges::find(choices, given) == choices.end())
      throw UsageError(fmt::format("\"{}\" is not one of: {}", given, fmt::join(choices, ", ")));
    value = given;
  });
  items_.back()->is_default = [initial = value](const std::string& given) {
    return given == initial;
  };
}

void OptionSet::flag(std::string name, bool& value, std::string help) {
  Item& item = *items_.emplace_back(std::make_unique<Item>());
  item.name = std::move(name);
  item.is_flag = true;
  item.set = [&value](const std::string& given) {
    if (given != "true" && given != "false")
      throw UsageError(fmt::format("\"{}\" is not true or false", given));
    value = given == "true";
  };
  item.option = app_.add_flag("--" + item.name, item.raised, help);
}

void OptionSet::integer(std::string name, Integer integer, std::string help,
                        std::function<void(std::uint64_t)> set) {
  const auto written = [is_size = integer.is_size](std::uint64_t n) {
    return is_size ? size_text(n) : std::to_string(n);
  };
  const Limits limits = integer.limits;
  const std::string from_to = fmt::format("{} to {}", written(limits.min), written(limits.max));
  // Some options do nothing unless they are given. Others name their default in `help`.
  std::vector<std::string> notes;
  if (integer.initial >= limits.min && !help.contains("(default"))
    notes.push_back("default " + written(integer.initial));
  // A limit that only the type sets tells people nothing.
  const bool has_max = limits.max != std::numeric_limits<std::uint64_t>::max() &&
                       limits.max != std::numeric_limits<std::uint32_t>::max();
  if (has_max) {
    notes.push_back(from_to);
  } else if (limits.min > 1) {
    notes.push_back("at least " + written(limits.min));
  }
  if (!notes.empty()) help += fmt::format(" ({})", fmt::join(notes, ", "));
  const auto parse = [is_size = integer.is_size](const std::string& given) {
    return is_size ? parse_size(given) : parse_number(given);
  };
  add(std::move(name), integer.is_size ? "BYTES" : "N", help,
      [=, set = std::move(set)](const std::string& given) {
        const auto value = parse(given);
        if (!value)
          throw UsageError(
              fmt::format("\"{}\" is not a {}", given,
                          integer.is_size ? "size: write 65536, 64KiB or 1MiB" : "whole number"));
        if (*value < limits.min || *value > limits.max)
          throw UsageError(fmt::format("{} is out of range: choose {}", given, from_to));
        set(*value);
      });
  items_.back()->is_default = [=](const std::string& given) {
    return parse(given) == integer.initial;
  };
}

void OptionSet::real(std::string name, double& value, double max, std::string help) {
  help += fmt::format(" (default {}, at most {})", value, max);
  add(std::move(name), "X", help, [&value, max](const std::string& given) {
    char* end = nullptr;
    const double number = std::strtod(given.c_str(), &end);
    if (given.empty() || *end != '\0')
      throw UsageError(fmt::format("\"{}\" is not a number", given));
    if (!(number >= 0 && number <= max))
      throw UsageError(fmt::format("{} is out of range: choose 0 to {}", given, max));
    value = number;
  });
  items_.back()->is_default = [initial = value](const std::string& given) {
    return std::strtod(given.c_str(), nullptr) == initial;
  };
}

void OptionSet::positional(std::string name, std::string& value, std::string help) {
  Item& item = *items_.emplace_back(std::make_unique<Item>());
  item.name = std::move(name);
  item.is_positional = true;
  item.set = [&value](const std::string& given) { value = given; };
  item.option = app_.add_option(item.name, item.raw, help);
  item.option->type_name("")->expected(1)->allow_extra_args(false);
}

void OptionSet::require(std::string_view name) {
  Item& item = *find(name);
  item.required = true;
  if (item.is_positional) return;
  item.option->description(
      item.option->get_description() +
      (name == "cluster" ? fmt::format(" (default: ${})", kClusterVariable) : " (required)"));
}

void OptionSet::allow_empty(std::string_view name) { find(name)->may_be_empty = true; }

void OptionSet::allow_names(std::string_view name, std::string placeholder,
                            std::function<void(const std::string&)> take_name) {
  Item& item = *find(name);
  item.option->type_name(std::move(placeholder));
  item.set = [take_name, take_number = item.set](const std::string& given) {
    std::isalpha(static_cast<unsigned char>(given.front())) != 0 ? take_name(given)
                                                                 : take_number(given);
  };
}

void OptionSet::hide(std::string_view name) {
  Item* item = find(name);
  item->hidden = true;
  item->option->group("");
}

void OptionSet::also_read(std::string command) { also_read_ = std::move(command); }

void OptionSet::unshare_unless(std::string_view name,
                               std::function<bool(std::string_view)> is_meant) {
  find(name)->is_meant = std::move(is_meant);
}

void OptionSet::unshare_without(std::string_view name, std::string other) {
  find(name)->shared_with = std::move(other);
}

void OptionSet::command_line_only(std::string_view name) { find(name)->refuses_file = true; }

bool OptionSet::given(std::string_view name) const { return find(name)->given; }
bool OptionSet::given_here(std::string_view name) const {
  return find(name)->given && !find(name)->is_shared;
}

bool OptionSet::on_command_line(std::string_view name) const { return !find(name)->raw.empty(); }

void OptionSet::refuse_unused(Names names, std::string_view why) const {
  for (const std::string_view name : names) {
    const Item& item = *find(name);
    if (item.raw.empty() || (item.is_default && item.is_default(item.raw.front()))) continue;
    const std::string label =
        item.is_positional ? fmt::format("\"{}\"", printable(item.raw.front(), 80)) : item.label();
    throw UsageError(fmt::format("{} has no effect {}. Leave it out", label, why));
  }
}

void OptionSet::refuse_unless_action(std::string_view action, Names actions, Names names) const {
  if (std::ranges::find(actions, action) != actions.end()) return;
  refuse_unused(names,
                fmt::format("with '{}': it is for '{}'", action, fmt::join(actions, "', '")));
}

void OptionSet::merge_file(const std::string& path) {
  const std::vector<ConfigValue> values = read_config_file(path);
  // Options in a command's own table override options before all tables.
  for (const ConfigValue& value : values)
    if (value.is_table && value.key == app_.get_name()) merge(value.table, path, /*common=*/false);
  for (const ConfigValue& value : values)
    if (!also_read_.empty() && value.key == also_read_) merge(value.table, path, /*common=*/true);
  std::vector<ConfigValue> common;
  for (const ConfigValue& value : values)
    if (!value.is_table || !is_command(value.key)) common.push_back(value);
  merge(common, path, /*common=*/true);
  for (const auto& item : items_) {
    if (!item->offered || !std::ranges::all_of(item->offered->texts, item->is_meant)) continue;
    take(*item, *item->offered, place_of(*item->offered, path));
    item->is_shared = true;
  }
}

std::vector<std::string> OptionSet::names() const {
  std::vector<std::string> all;
  for (const auto& item : items_)
    if (!item->hidden && !item->is_positional) all.push_back(item->name);
  return all;
}

std::string OptionSet::mistake_in(const std::string& argument) const {
  if (!argument.starts_with("-")) return fmt::format("\"{}\" is one argument too many", argument);
  const std::string name = argument.substr(0, argument.find('='));
  const std::string word = name.substr(std::min(name.find_first_not_of('-'), name.size()));
  return fmt::format("{} is no option{}", name, did_you_mean(word, names(), "--"));
}

/// An option of this name, also in the plural, stands in the --help of some command.
bool OptionSet::is_of_another_command(const std::string& key) const {
  const CLI::App* const all = app_.get_parent();
  if (all == nullptr || key == "config") return false;
  const auto has = [](const CLI::App* one, const std::string& name) {
    const CLI::Option* const option = one->get_option_no_throw("--" + name);
    return option != nullptr && !option->get_group().empty();
  };
  return std::ranges::any_of(all->get_subcommands({}), [&](const CLI::App* one) {
    return has(one, key) || (key.ends_with('s') && has(one, key.substr(0, key.size() - 1)));
  });
}

/// Programs have commands of the same name, such as `backup`, and these share their table.
bool OptionSet::is_of_another_program(const ConfigValue& value, bool common) const {
  const SharedKeys& keys = SharedKeys::installed();
  if (!common) return keys.has_option(app_.get_name(), value.key);
  return (value.is_table && keys.has_command(value.key)) || keys.any_has_option(value.key);
}

bool OptionSet::is_command(const std::string& name) const {
  if (name == app_.get_name()) return true;
  CLI::App* const all = app_.get_parent();
  return all != nullptr &&
         !all->get_subcommands([&](const CLI::App* one) { return one->get_name() == name; })
              .empty();
}

void OptionSet::merge(const std::vector<ConfigValue>& values, const std::string& path,
                      bool common) {
  const CLI::App* const program = app_.get_parent();
  const auto is_read_here = [&](std::string_view name) {
    return !common || program == nullptr ||
           reads_from_top(program->get_name(), app_.get_name(), name);
  };
  for (const ConfigValue& value : values) {
    Item* item = find(value.key);
    // A list may be named in the plural: peers = [...] for --peer.
    if (item == nullptr && value.key.ends_with('s')) {
      item = find(value.key.substr(0, value.key.size() - 1));
      if (item != nullptr && !item->is_list) item = nullptr;
    }
    const std::string where = place_of(value, path);
    // `group` may be meant for `groups`, also if another command has --group. Other singulars,
    // such as `user` beside --users, are in valid files that are older than the plural.
    const bool is_near =
        value.key == "group" && find("groups") != nullptr && is_read_here("groups");
    if (item == nullptr && common && !is_near && is_of_another_command(value.key)) continue;
    if (item == nullptr && !is_near && is_of_another_program(value, common)) continue;
    if (item == nullptr || item->hidden || item->name == "config")
      throw UsageError(
          fmt::format("{}: no such option{}", where, did_you_mean(value.key, names())));
    if (!is_read_here(item->name)) continue;
    if (common && item->refuses_file) continue;
    if (common && !item->shared_with.empty() && !on_command_line(item->shared_with)) continue;
    if (item->refuses_file) throw UsageError(where + ": give this option on the command line");
    if (!value.is_plain) throw UsageError(where + ": only plain values are allowed");
    if (item->given || item->offered) continue;
    if (common && item->is_meant) {
      item->offered = value;
      continue;
    }
    take(*item, value, where);
    item->is_shared = common;
  }
}

void OptionSet::take(Item& item, const ConfigValue& value, const std::string& where) {
  if (!item.is_list && value.texts.size() != 1)
    throw UsageError(fmt::format("{}: give one value, not a list", where));
  if (item.is_flag != value.is_flag)
    throw UsageError(
        fmt::format("{}: {}", where, item.is_flag ? "give true or false" : "give a value"));
  if (value.texts.empty()) throw UsageError(fmt::format("{}: the list is empty", where));
  for (const std::string& text : value.texts) item.take(text, where);
}

void OptionSet::resolve() {
  for (const auto& item : items_) {
    if (item->is_flag && item->raised) item->raw = {"true"};
    for (const std::string& text : item->raw) item->take(text, item->label());
  }
  if (!config_path_.empty()) merge_file(config_path_);
  if (Item* const item = find("cluster"); item != nullptr && item->required && !item->given) {
    for (const std::string& address : default_cluster()) item->take(address, kClusterVariable);
    item->is_shared = true;
  }
  std::vector<std::string> missing;
  for (const auto& item : items_) {
    if (!item->required || item->given) continue;
    if (item->is_positional)
      throw UsageError(
          fmt::format("{} is missing ({})", item->name, item->option->get_description()));
    missing.push_back(item->name);
  }
  const std::string hint = std::ranges::count(missing, "cluster") == 0
                               ? ""
                               : fmt::format(". {} can stand in for --cluster", kClusterVariable);
  if (missing.size() == 1) {
    throw UsageError(
        fmt::format("--{0} is missing: give it here, or as {0} in the file that --config names{1}",
                    missing[0], hint));
  }
  if (!missing.empty()) {
    throw UsageError(
        fmt::format("--{} are missing: give them here, or in the file that --config names{}",
                    fmt::join(missing, ", --"), hint));
  }
}

}  // namespace sluice::tools
