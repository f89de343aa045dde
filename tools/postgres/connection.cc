#include "tools/postgres/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/postgres/server.h"

namespace sluice::postgres {
namespace {

using tools::Failure;

constexpr std::string_view kFileMissing = "58P01";  // the WAL was removed
constexpr std::string_view kObjectInUse = "55006";  // another receiver has the slot
/// Of what waiting mends: the server starts, stops, or has no connection left.
constexpr std::array<std::string_view, 3> kPassingClasses = {"57", "53", "08"};

/// BASE_BACKUP with options, and READ_REPLICATION_SLOT.
constexpr int kVersionMin = 150'000;

bool is_passing(std::string_view code) {
  return code.empty() || std::ranges::any_of(kPassingClasses, [&](std::string_view one) {
           return code.starts_with(one);
         });
}

/// An option of a connection, from the user's string, service file or environment. Empty: not set.
std::string option_of(PGconn& connection, std::string_view name) {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
      PQconninfo(&connection), &PQconninfoFree);
  for (const PQconninfoOption* one = options.get(); one != nullptr && one->keyword != nullptr;
       ++one) {
    if (one->keyword == name && one->val != nullptr) return one->val;
  }
  return {};
}

/// They hold unless the user sets them. A machine that is gone closes no connection: without
/// keepalives, libpq waits for two hours.
constexpr std::array<std::pair<const char*, const char*>, 5> kDefaults = {{
    {"connect_timeout", "10"},
    {"keepalives_idle", "10"},
    {"keepalives_interval", "5"},
    {"keepalives_count", "3"},
    {"tcp_user_timeout", "30000"},
}};

/// Names and values for PQconnectdbParams. A later one is stronger.
class Parameters {
 public:
  void add(const char* name, std::string value) {
    if (!value.empty()) parameters_.emplace_back(name, std::move(value));
  }
  [[nodiscard]] PqConnection connect() const {
    std::vector<const char*> names, values;
    for (const auto& [name, value] : parameters_) {
      names.push_back(name);
      values.push_back(value.c_str());
    }
    names.push_back(nullptr);
    values.push_back(nullptr);
    PqConnection connection(PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/1));
    if (!connection) throw Failure("no memory for a connection");
    return connection;
  }

 private:
  std::vector<std::pair<const char*, std::string>> parameters_;
};

Parameters parameters_of(const std::string& dbname, const ConnectOptions& options) {
  Parameters parameters;
  parameters.add("dbname", dbname);
  // libpq reads a service file only for a connection. This one has an invalid option, so it ends
  // before it opens a socket.
  Parameters invalid = parameters;
  invalid.add("sslmode", "invalid");
  const PqConnection of_user = invalid.connect();
  for (const auto& [name, value] : kDefaults) {
    if (option_of(*of_user, name).empty()) parameters.add(name, value);
  }
  parameters.add("fallback_application_name", "sluice");
  parameters.add("application_name", options.name);
  if (options.replication) parameters.add("replication", "true");
  const std::string users = option_of(*of_user, "options");
  // A blank is a value: an empty one would leave the user's in force.
  if (options.plain || !options.settings.empty())
    parameters.add("options", options.settings + " " + (options.plain ? "" : users));
  return parameters;
}

/// Throws the reason why a connection failed.
[[noreturn]] void raise_refusal(const PGconn& connection) {
  const std::string why = message_of(connection);
  // libpq gives no code here. These do not mend themselves.
  for (const char* text : {"pg_hba.conf", "authentication failed", "does not exist",
                           "must be superuser or replication role", "permission denied to start",
                           "invalid connection option", "missing \"=\""}) {
    if (why.find(text) != std::string::npos && why.find("No such file") == std::string::npos)
      throw Failure(why);
  }
  throw ServerAway(why);
}

}  // namespace

std::string one_line(std::string_view text) {
  std::string line;
  for (const char c : text) {
    const bool blank = c == '\n' || c == '\t' || c == ' ';
    if (!blank) line += c;
    if (blank && !line.empty() && line.back() != ' ') line += ' ';
  }
  while (line.ends_with(' ')) line.pop_back();
  return line;
}

std::string message_of(const PGconn& connection) { return one_line(PQerrorMessage(&connection)); }

std::string value(const PGresult& result, int row, int column) {
  return {PQgetvalue(&result, row, column),
          static_cast<std::size_t>(PQgetlength(&result, row, column))};
}

std::string_view code_of(const PGresult* result) {
  const char* const code = result ? PQresultErrorField(result, PG_DIAG_SQLSTATE) : nullptr;
  return code ? code : "";
}

void raise(PGconn& connection, const PGresult* result) {
  const char* const text = result ? PQresultErrorMessage(result) : "";
  const std::string why = *text != '\0' ? one_line(text) : message_of(connection);
  const std::string_view code = code_of(result);
  if (code == kFileMissing) throw WalGone(why);
  if (code == kObjectInUse) throw ServerTaken("another receiver is connected to the server");
  if (is_passing(code)) throw ServerAway(why);
  throw Failure(why);
}

PqConnection connect_to(const std::string& dbname, const ConnectOptions& options) {
  Parameters parameters = parameters_of(dbname, options);
  PqConnection connection = parameters.connect();
  if (options.replication && PQconnectionNeedsPassword(connection.get()) != 0) {
    // A server ignores the database's name here. PostgreSQL's programs look in .pgpass for the name
    // "replication".
    parameters.add("dbname", "replication");
    connection = parameters.connect();
  }
  if (PQstatus(connection.get()) != CONNECTION_OK) raise_refusal(*connection);
  if (PQserverVersion(connection.get()) < kVersionMin)
    throw Failure(fmt::format("the server is PostgreSQL {}, and 15 is the oldest that is supported",
                              PQparameterStatus(connection.get(), "server_version")));
  return connection;
}

PqResult query(PGconn& connection, const std::string& command) {
  PqResult result(PQexec(&connection, command.c_str()));
  const ExecStatusType status = PQresultStatus(result.get());
  if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) raise(connection, result.get());
  return result;
}

std::string ask(PGconn& connection, const std::string& command) {
  const PqResult result = query(connection, command);
  return PQntuples(result.get()) == 0 ? "" : value(*result, 0, 0);
}

std::uint32_t segment_bytes_of(PGconn& connection) {
  const std::string text = ask(connection, "SHOW wal_segment_size");
  const std::uint32_t unit = text.ends_with("GB") ? 1u << 30 : text.ends_with("MB") ? 1u << 20 : 0;
  std::uint32_t count = 0;
  std::from_chars(text.data(), text.data() + text.size(), count);
  if (count * unit == 0) throw Failure(fmt::format("wal_segment_size of the server is '{}'", text));
  return count * unit;
}

}  // namespace sluice::postgres
