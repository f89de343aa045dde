// What a program's help says beyond its options: how commands and options are grouped, the actions
// of a command, and examples. Each program has one such table.
#pragma once

#include <span>
#include <string_view>

namespace sluice::tools {

struct OptionGroup {
  std::string_view heading;  // empty: the options are obsolete, and no help shows them
  /// Spaces separate the names. "kafka-*" takes the options with that prefix that no group names,
  /// and "*" takes all that are left.
  std::string_view names;
};

/// The first positional argument of a command chooses its action. In the description of an option,
/// a sentence that begins with "create, set: " is for those actions only, and so are the sentences
/// after it, up to the next such beginning.
struct ActionHelp {
  std::string_view usage;  // the name, then the arguments: "replace NODE --by N"
  std::string_view description;
  std::string_view examples;  // a command line on each line
};

struct CommandHelp {
  std::string_view name;
  std::string_view heading;     // under which the program's help lists it
  std::string_view examples{};  // a command line on each line; empty: those of its first actions
  std::span<const ActionHelp> actions{};
  std::string_view usual_options{};  // these come first, as OptionGroup::names
  std::span<const OptionGroup> option_groups{};
};

/// The commands, in the order of the help.
using Manual = std::span<const CommandHelp>;

}  // namespace sluice::tools
