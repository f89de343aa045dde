// The part of `sluice group` that changes the name and the options of a group.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tools/client/link.h"

namespace sluice::tools {

/// The calls that ask the cluster throw Failure.
class GroupSettings {
 public:
  void declare(OptionSet& options);
  /// Reads the values of the options. Throws UsageError.
  void parse();

  /// Empty: --name was not given.
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] bool changes_name() const { return !name_.empty() || removes_name_; }
  [[nodiscard]] bool changes_options() const {
    return change_.writer_only || change_.consumer_bytes_max;
  }

  /// Returns the group with name(), and creates it if there is none.
  [[nodiscard]] GroupId open_group(Link& link, std::uint32_t replicas) const;
  /// Returns the result as the end of a sentence about the group.
  [[nodiscard]] std::string set_name(Link& link, GroupId group) const;
  /// Checks all groups before it changes one. `on_set` gets each result in the same form.
  void set_options(Link& link, const std::vector<GroupId>& groups, Sequence writer,
                   const std::function<void(GroupId, const std::string&)>& on_set) const;
  /// The same for new groups, which need no checks.
  void set_options_of_new(Link& link, GroupId first, std::uint32_t count) const;

 private:
  std::string name_, writer_only_, consumer_bytes_;
  bool removes_name_ = false;
  client::GroupOptionsChange change_;
};

}  // namespace sluice::tools
