// The commands and options of all installed programs of Sluice, which share one --config file.
//
// `sluice etcd`, `sluice redis` and `sluice postgres` are separate programs, and none of them knows
// the options of another. Before a program refuses a key, it asks the programs in its own
// directory.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

namespace CLI {
class App;
}

namespace sluice::tools {

/// The only argument of a program that shall print shared_keys_text().
inline constexpr const char* kSharedKeysArgument = "--shared-keys";

/// Returns a line for each command: its name, and the names of its options.
[[nodiscard]] std::string shared_keys_text(const CLI::App& program);

class SharedKeys {
 public:
  /// `text` has lines of shared_keys_text(), of any number of programs.
  explicit SharedKeys(std::string_view text);
  /// The first call runs the programs. One that is missing or fails has no keys.
  [[nodiscard]] static const SharedKeys& installed();

  [[nodiscard]] bool has_command(const std::string& name) const;
  /// `key` may be the plural of the option's name.
  [[nodiscard]] bool has_option(const std::string& command, const std::string& key) const;
  [[nodiscard]] bool any_has_option(const std::string& key) const;

 private:
  std::map<std::string, std::set<std::string>> options_;  // by command
};

}  // namespace sluice::tools
