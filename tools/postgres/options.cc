// The options that several commands share.
#include "tools/cli/errors.h"
#include "tools/postgres/commands.h"

namespace sluice::postgres {

void declare_group_of_log(tools::OptionSet& options, tools::ClusterOptions& cluster,
                          tools::GroupLookup& lookup, std::uint32_t& group) {
  cluster.declare_for_changes(options);
  lookup.declare(
      options, "group", group,
      "name or number of the group with the write-ahead log of the database, for it alone");
  cluster.declare_timeout(options);
}

void declare_group_of_backups(tools::OptionSet& options, tools::GroupLookup& lookup,
                              std::uint32_t& group) {
  lookup.declare(options, "backup-group", group,
                 "name or number of the group with its backups, for them alone");
}

void check_groups(std::uint32_t log, std::uint32_t backups) {
  if (log == backups) throw tools::UsageError("--group and --backup-group must differ");
}

std::string setting_line(const std::string& name, const std::string& value) {
  std::string line = name + " = '";
  for (const char c : value) {
    if (c == '\'' || c == '\\') line += c;
    line += c;
  }
  return line + "'\n";
}

void declare_server(tools::OptionSet& options, std::string& dbname, bool required) {
  options.text(
      "dbname", dbname, "CONNSTR",
      "the server: a connection string, as PostgreSQL's tools take it ('host=/run/postgresql "
      "user=postgres')");
  options.allow_empty("dbname");  // the server that PostgreSQL's own variables name
  if (required) options.require("dbname");
}

}  // namespace sluice::postgres
