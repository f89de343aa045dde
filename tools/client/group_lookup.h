// Turns the names of groups on a command line into numbers. It looks each name up once. So
// a command never moves to a later group of the same name.
//
//   lookup_.declare(options, "group", group_, "the log");   // in Command::declare()
//   return lookup_.run([&] { return work_on(GroupId(group_)); });
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/option_set.h"
#include "tools/client/link.h"
#include "wire/group_names.h"

namespace sluice::tools {

class GroupLookup {
 public:
  /// It asks the leader of group 0. `cluster` outlives this. `place` names the cluster in messages,
  /// if a command has two.
  explicit GroupLookup(const ClusterOptions& cluster, const std::string& place = {});
  /// It takes the names from `read_names`, such as those of a backup.
  GroupLookup(std::function<GroupNames()> read_names, const std::string& place);
  GroupLookup(const GroupLookup&) = delete;
  GroupLookup& operator=(const GroupLookup&) = delete;

  /// It asks through the command's link from now on, and opens none of its own.
  void use(Link& link);

  /// Declares an option for one group. With a name, `group` gets its number in resolve().
  void declare(OptionSet& options, std::string option, std::uint32_t& group, std::string help,
               std::uint32_t number_max = kGroupNumbersMax - 1);
  /// Declares --group, for a command that works on one log.
  void declare_log(OptionSet& options, std::uint32_t& group);

  /// Fills the declared options. It and the next three throw Failure for an unknown name.
  void resolve();
  [[nodiscard]] GroupId find(std::string_view name);
  /// Replaces the names in a list: "orders,3-5" becomes "7,3-5", and "orders=9" becomes "7=9".
  [[nodiscard]] std::string with_numbers(std::string_view list);
  [[nodiscard]] std::vector<std::string> with_numbers(const std::vector<std::string>& lists);

  /// Calls resolve(), then `work`. A Failure of `work` also tells the names that were given.
  int run(const std::function<int()>& work);

  /// Returns the name by which the group was given, or "".
  [[nodiscard]] std::string given_name(GroupId group) const;
  /// Returns "group 7", or "group 7 (orders)" if it was given by its name.
  [[nodiscard]] std::string text_of(GroupId group) const;
  /// Returns " (orders is group 7)" for the names that were given, or "".
  [[nodiscard]] std::string legend() const;

 private:
  struct Declared {
    std::uint32_t* group;
    std::string name;
  };

  std::function<std::optional<GroupId>(const std::string&)> look_up_;
  const std::string place_;
  std::vector<Declared> unresolved_;
  GroupNames given_;
};

/// Returns "group 7", or "group 7 (orders)" if `names` has it.
[[nodiscard]] std::string group_text(GroupId group, const GroupNames& names);

}  // namespace sluice::tools
