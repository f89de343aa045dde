// The options of one subcommand, declared once: for the command line, for the TOML file that
// --config names, and for --help.
//
// The command line is stronger than the file, the file is stronger than the default. A key of the
// file is the long name of an option, with - or _. All commands share one file: a command skips the
// options that only others have, also in other programs. A table with the name of a command is for
// that one alone. What is declared with limits is checked here, so that a command sees sound values
// only.
//
// top_keys.h says which options a command reads before all tables.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace sluice::tools {

struct ConfigValue;

struct Limits {
  std::uint64_t min = 0;
  std::uint64_t max = std::numeric_limits<std::uint64_t>::max();
};

/// A condition for unshare_unless(), if another command has a flag of the same name.
[[nodiscard]] inline bool is_no_boolean(std::string_view text) {
  return text != "true" && text != "false";
}

class OptionSet {
 public:
  /// Declares on `app`, which outlives this. Adds --config itself.
  explicit OptionSet(CLI::App& app);
  ~OptionSet();
  OptionSet(const OptionSet&) = delete;
  OptionSet& operator=(const OptionSet&) = delete;

  /// `value` holds the default and gets the result; it outlives the set. `name` without dashes.
  /// `placeholder` stands for the value in --help.
  void text(std::string name, std::string& value, std::string placeholder, std::string help);
  /// Given several times, or once with commas or spaces between the values.
  void list(std::string name, std::vector<std::string>& values, std::string placeholder,
            std::string help);
  /// A list of NAME=VALUE. A name may have spaces. A backslash keeps a comma or a space after it.
  void pairs(std::string name, std::vector<std::string>& values, std::string placeholder,
             std::string help);
  /// A list of paths. Only commas separate them.
  void paths(std::string name, std::vector<std::string>& values, std::string placeholder,
             std::string help);
  void choice(std::string name, std::string& value, std::vector<std::string> choices,
              std::string help);
  void flag(std::string name, bool& value, std::string help);
  template <std::unsigned_integral T>
  void number(std::string name, T& value, Limits limits, std::string help) {
    integer(std::move(name), {value, limits, /*is_size=*/false}, std::move(help),
            [&value](std::uint64_t n) { value = static_cast<T>(n); });
  }
  /// A number of bytes: 65536, 64KiB, 1MiB.
  template <std::unsigned_integral T>
  void size(std::string name, T& value, Limits limits, std::string help) {
    integer(std::move(name), {value, limits, /*is_size=*/true}, std::move(help),
            [&value](std::uint64_t n) { value = static_cast<T>(n); });
  }
  /// Above 0, with a fraction if wanted.
  void real(std::string name, double& value, double max, std::string help);
  void positional(std::string name, std::string& value, std::string help);

  /// Must be given, here or in the file.
  void require(std::string_view name);
  /// An empty text is a value of this option. Others refuse it, because an unset variable of a
  /// shell would turn them off.
  void allow_empty(std::string_view name);
  /// A value of this number option may also begin with a letter. `take_name` gets such a value,
  /// and may throw UsageError.
  void allow_names(std::string_view name, std::string placeholder,
                   std::function<void(const std::string&)> take_name);
  /// Not in --help and not in the file: for the program's own use.
  void hide(std::string_view name);
  /// The table of that command in the file counts for this one too.
  void also_read(std::string command);
  /// A value in the shared part of the file counts only if `is_meant` accepts its text. When that
  /// is called, the options declared before this one have their values, and so have all without
  /// such a condition.
  void unshare_unless(std::string_view name, std::function<bool(std::string_view)> is_meant);
  /// A shared value counts only if the option `other` stands on the command line.
  void unshare_without(std::string_view name, std::string other);
  /// No file sets this option. Its key is skipped in the shared part, and refused in the table.
  void command_line_only(std::string_view name);

  /// Once the command line is parsed: merges the file, checks everything, fills the values.
  /// Throws UsageError.
  void resolve();

  /// What to say of an argument that is no option: with the option that may have been meant.
  [[nodiscard]] std::string mistake_in(const std::string& argument) const;

  /// In the command line or in the file. Valid after resolve().
  [[nodiscard]] bool given(std::string_view name) const;
  /// The same, but for this command alone: not in the part of the file that is for all.
  [[nodiscard]] bool given_here(std::string_view name) const;
  /// The same, but not in the file at all.
  [[nodiscard]] bool on_command_line(std::string_view name) const;

  using Names = std::initializer_list<std::string_view>;
  /// Throws UsageError "NAME has no effect WHY" if one of these options and positionals stands on
  /// the command line, unless it restates its default. A file serves many uses of a command, so its
  /// values do not count. Call it before the command changes anything.
  void refuse_unused(Names names, std::string_view why) const;
  /// The same for arguments that only these `actions` use, if `action` is another one.
  void refuse_unless_action(std::string_view action, Names actions, Names names) const;

 private:
  struct Integer {
    std::uint64_t initial;
    Limits limits;
    bool is_size;
  };
  struct Item;
  using Set = std::function<void(const std::string&)>;  // throws UsageError

  void integer(std::string name, Integer integer, std::string help,
               std::function<void(std::uint64_t)> set);
  Item& add(std::string name, std::string placeholder, const std::string& help, Set set);
  [[nodiscard]] Item* find(std::string_view name) const;
  void merge_file(const std::string& path);
  /// `common`: the values stand before all tables, for each command that has such an option.
  void merge(const std::vector<ConfigValue>& values, const std::string& path, bool common);
  void take(Item& item, const ConfigValue& value, const std::string& where);
  [[nodiscard]] bool is_command(const std::string& name) const;
  [[nodiscard]] bool is_of_another_command(const std::string& key) const;
  [[nodiscard]] bool is_of_another_program(const ConfigValue& value, bool common) const;
  [[nodiscard]] std::vector<std::string> names() const;

  CLI::App& app_;
  std::vector<std::unique_ptr<Item>> items_;
  std::string config_path_;
  std::string also_read_;
};

}  // namespace sluice::tools
