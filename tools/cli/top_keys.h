// Which options a command reads from the top of a --config file, before all tables.
#pragma once

#include <string_view>

namespace sluice::tools {

/// A node reads all its options there, and every command those that reach a cluster. The rest is a
/// list that never grows, so a new option cannot take a value that a file has for another command.
///
/// program    As a user types it: "sluice", "sluice etcd".
[[nodiscard]] bool reads_from_top(std::string_view program, std::string_view command,
                                  std::string_view option);

}  // namespace sluice::tools
