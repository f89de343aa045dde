// The subcommands of `sluice postgres`, and the options that they share.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "tools/cli/command.h"
#include "tools/client/cluster_options.h"
#include "tools/client/group_lookup.h"

namespace sluice::postgres {

/// Another server took the database over.
inline constexpr int kExitFenced = 3;
/// Of wal-get. PostgreSQL takes 1 to 125 for "there is no such file", ends its recovery there, and
/// serves without the last commits. Above that it stops.
inline constexpr int kExitNoAnswer = 200;
/// Environment variable: wal-get leaves the log alone, and only runs --else. `expire` sets it to
/// ask an archive.
inline constexpr const char* kOnlyElse = "SLUICE_WAL_GET_ONLY_ELSE";

/// --cluster, --cluster-id, --group (of the write-ahead log), --timeout-ms.
void declare_group_of_log(tools::OptionSet& options, tools::ClusterOptions& cluster,
                          tools::GroupLookup& lookup, std::uint32_t& group);
/// --backup-group.
void declare_group_of_backups(tools::OptionSet& options, tools::GroupLookup& lookup,
                              std::uint32_t& group);
/// Throws UsageError if they are the same.
void check_groups(std::uint32_t log, std::uint32_t backups);
/// A line of postgresql.conf: NAME = 'VALUE'.
[[nodiscard]] std::string setting_line(const std::string& name, const std::string& value);
/// --dbname.
void declare_server(tools::OptionSet& options, std::string& dbname, bool required = true);

[[nodiscard]] std::unique_ptr<tools::Command> make_receive_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_backup_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_restore_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_claim_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_wal_get_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_check_command();
[[nodiscard]] std::unique_ptr<tools::Command> make_expire_command();

/// The arguments are those of `sluice postgres`, and the subcommand is wal-get.
[[nodiscard]] bool is_wal_get(int argc, char** argv);
/// Returns the exit status. `sluice` runs it without libpq, whose libraries take as long to load as
/// all others: a recovery calls it for each segment.
[[nodiscard]] int run_wal_get(int argc, char** argv);

}  // namespace sluice::postgres
