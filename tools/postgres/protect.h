// Makes the commits of a standby or a restored server wait for Sluice once it is promoted.
#pragma once

#include <filesystem>
#include <string>

#include "tools/cli/option_set.h"

namespace sluice::postgres {

inline constexpr const char* kReceiverName = "sluice";

void declare_receiver_name(tools::OptionSet& options, std::string& name);

/// What happens to a synchronous_standby_names with which a commit can return without the receiver.
enum class OtherStandbys : bool { kRefuse, kReplace };

/// Sets synchronous_standby_names in postgresql.auto.conf, which overrides the postgresql.conf that
/// Patroni rewrites. It keeps the server's value if commits need the receiver with it. Returns the
/// value that it has written, or an empty string if the file had a good one.
/// Throws Failure with kRefuse, or if the file cannot be written.
std::string protect_commits(const std::filesystem::path& data_directory,
                            const std::string& receiver, OtherStandbys others);

}  // namespace sluice::postgres
