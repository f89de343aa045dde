#include "tools/postgres/commit_settings.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>

#include "tools/postgres/server.h"
#include "tools/postgres/standby_names.h"

namespace sluice::postgres {
namespace {

constexpr const char* kCommit = "synchronous_commit";
constexpr const char* kNames = "synchronous_standby_names";

/// Where pg_settings has a value from that holds for every session.
constexpr std::string_view kSourcesOfServer =
    "'default', 'environment variable', 'configuration file', 'command line', 'override'";

bool is_weak(std::string_view commit) { return commit == "off" || commit == "local"; }

/// What the server makes of a value: "off" of false, no, 0 or OFF. Empty for null.
std::string canonical(PGconn& server, const std::string& expression) {
  return ask(server, fmt::format("SELECT set_config('{}', value, true) FROM (SELECT {} AS value "
                                 "OFFSET 0) one WHERE value IS NOT NULL",
                                 kCommit, expression));
}

/// The server's own value: that of this session may come from its role, database or client.
std::optional<std::string> servers_commit(PGconn& server, const std::string& dbname) {
  const std::string own = ask(
      server, fmt::format("SELECT setting FROM pg_settings WHERE name = '{}' AND source IN ({})",
                          kCommit, kSourcesOfServer));
  if (!own.empty()) return own;
  try {
    // Such a connection has neither a database nor the settings of its role.
    const PqConnection plain = connect_to(dbname, {.replication = true, .plain = true});
    return ask(*plain, fmt::format("SHOW {}", kCommit));
  } catch (const std::exception&) {
    return {};  // it may not connect so
  }
}

/// Few roles may; the others see what is in force.
bool may_read_files(PGconn& server) {
  return ask(server, "SELECT has_function_privilege('pg_show_all_file_settings()', 'execute')") ==
         "t";
}

/// SQL for what a setting becomes when the server reads its files again. Null: it stays.
std::string after_reload(PGconn& server, const char* name) {
  if (!may_read_files(server)) return "NULL::text";
  return fmt::format(
      "(SELECT CASE WHEN source = 'command line' THEN NULL ELSE coalesce((SELECT f.setting FROM "
      "pg_show_all_file_settings() f WHERE lower(f.name) = '{0}' AND f.error IS NULL "
      "ORDER BY seqno DESC LIMIT 1), boot_val) END FROM pg_settings WHERE name = '{0}')",
      name);
}

void look_at_commit(PGconn& server, const std::string& dbname, std::vector<std::string>& found) {
  const std::optional<std::string> own = servers_commit(server, dbname);
  if (!own)
    found.push_back(
        fmt::format("the server's {} is hidden behind one of this role, database or connection: "
                    "check as a role that has none, or that may replicate",
                    kCommit));
  if (own && is_weak(*own)) found.push_back(fmt::format("the server has {} = {}", kCommit, *own));
  const std::string reloaded = canonical(server, after_reload(server, kCommit));
  if (own && is_weak(reloaded) && !is_weak(*own))
    found.push_back(fmt::format("after the next reload the server has {} = {}", kCommit, reloaded));

  // Of a role, of a database, or of a role in a database. The server itself reads the values.
  const PqResult lowered = query(server, R"(
    SELECT * FROM (
      SELECT concat_ws(' in ', CASE WHEN s.setrole <> 0 THEN 'role ' || s.setrole::regrole
                                    WHEN s.setdatabase = 0 THEN 'every role' END,
                       'database ' || d.datname),
             set_config('synchronous_commit', substr(c, strpos(c, '=') + 1), true) AS value
      FROM pg_db_role_setting s LEFT JOIN pg_database d ON d.oid = s.setdatabase,
           unnest(s.setconfig) c
      WHERE lower(split_part(c, '=', 1)) = 'synchronous_commit' OFFSET 0) found
    WHERE value IN ('off', 'local'))");
  for (int row = 0; row < PQntuples(lowered.get()); ++row)
    found.push_back(
        fmt::format("{} has {} = {}", value(*lowered, row, 0), kCommit, value(*lowered, row, 1)));
}

/// A subscription has a setting of its own, which is off by default. Its publisher does not send
/// again what this server has confirmed.
void look_at_subscriptions(PGconn& server, std::vector<std::string>& found) {
  const PqResult lowered = query(server, R"(
    SELECT * FROM (
      SELECT subname, set_config('synchronous_commit', subsynccommit, true) AS value
      FROM pg_subscription WHERE subenabled OFFSET 0) found
    WHERE value IN ('off', 'local'))");
  for (int row = 0; row < PQntuples(lowered.get()); ++row)
    found.push_back(fmt::format("subscription {} has {} = {}", value(*lowered, row, 0), kCommit,
                                value(*lowered, row, 1)));
}

void look_at_names(PGconn& server, const ConnectedStandbys& standbys,
                   std::vector<std::string>& found) {
  const auto is_needed = [&](const std::string& names) {
    return StandbyNames::parse(names).need(standbys.receiver, standbys.others);
  };
  const std::string now = ask(server, fmt::format("SHOW {}", kNames));
  const PqResult reloaded = query(server, "SELECT " + after_reload(server, kNames));
  const bool changes = PQgetisnull(reloaded.get(), 0, 0) == 0;
  const std::string then = changes ? value(*reloaded, 0, 0) : now;
  if (!is_needed(now))
    found.push_back(
        fmt::format("{} = '{}' lets a commit return when others have it and the log does not: name "
                    "'{}' alone, or wait for all of them{}",
                    kNames, now, standbys.receiver,
                    is_needed(then) ? " (the configuration does: select pg_reload_conf())" : ""));
  else if (!standbys.is_synchronous)
    found.emplace_back("the server does not wait for the receiver yet");
  if (is_needed(now) && !is_needed(then))
    found.push_back(fmt::format(
        "after the next reload {} = '{}' lets a commit return when the log does not have it",
        kNames, then));
}

/// Patroni renames the original configuration to postgresql.base.conf, and writes postgresql.conf.
/// Its versions 3.1.2 to 3.3.1 leave the setting out of that file, at the latest after a promotion.
void look_at_patroni(PGconn& server, std::vector<std::string>& found) {
  const std::string is_exposed =
      ask(server,
          fmt::format("SELECT bool_or(sourcefile LIKE '%/postgresql.base.conf') AND bool_or(name = "
                      "'{}' AND sourcefile LIKE '%/postgresql.conf') FROM pg_settings",
                      kNames));
  if (is_exposed == "t")
    found.push_back(fmt::format(
        "{0} comes from Patroni's configuration, and Patroni 3.1.2 to 3.3.1 removes it. Run this "
        "on each member: ALTER SYSTEM SET {0} = 'sluice'; SELECT pg_reload_conf()",
        kNames));
}

}  // namespace

std::vector<std::string> weak_settings(PGconn& server, const std::string& dbname,
                                       const ConnectedStandbys* standbys) {
  std::vector<std::string> found;
  if (standbys != nullptr) look_at_names(server, *standbys, found);
  look_at_commit(server, dbname, found);
  look_at_subscriptions(server, found);
  look_at_patroni(server, found);
  if (!may_read_files(server))
    fmt::print(stderr,
               "the settings after the next reload are not checked: grant execute on function "
               "pg_show_all_file_settings() to this role\n");
  return found;
}

}  // namespace sluice::postgres
