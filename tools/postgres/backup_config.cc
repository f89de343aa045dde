#include "tools/postgres/backup_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <iomanip>
#include <sstream>

#include "tools/postgres/commands.h"
#include "tools/postgres/config_files.h"
#include "tools/postgres/server.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

std::string literal(PGconn& connection, const std::string& text) {
  const std::unique_ptr<char, decltype(&PQfreemem)> quoted(
      PQescapeLiteral(&connection, text.data(), text.size()), &PQfreemem);
  return quoted.get();
}

/// All settings of the files, the included ones too. If the server cannot apply a value, for
/// example before a restart, the value in force counts: the WAL was written with it.
std::string settings_of(PGconn& connection) {
  const PqResult settings = query(connection, R"(
    SELECT DISTINCT ON (lower(name)) lower(name),
           CASE WHEN error IS NULL THEN setting ELSE current_setting(name, true) END
    FROM pg_file_settings
    WHERE (error IS NULL OR current_setting(name, true) IS NOT NULL)
      AND sourcefile NOT LIKE '%/postgresql.auto.conf'
      AND lower(name) NOT IN ('data_directory', 'hba_file', 'ident_file', 'external_pid_file',
                              'config_file')
    ORDER BY lower(name), seqno DESC)");
  std::string text = "# From the configuration of the server that the backup was taken of.\n";
  for (int row = 0; row < PQntuples(settings.get()); ++row)
    text += setting_line(value(*settings, row, 0), value(*settings, row, 1));
  return text;
}

bool is_superuser(PGconn& connection) { return ask(connection, "SHOW is_superuser") == "on"; }

/// pg_read_file() refuses a comment in another encoding than the database's. But it is the function
/// that other roles than superusers are granted for backups.
std::string read_file(PGconn& connection, const fs::path& path) {
  const std::string command = fmt::format(
      "SELECT {}({})", is_superuser(connection) ? "pg_read_binary_file" : "pg_read_file",
      literal(connection, path));
  const PqResult read(PQexecParams(&connection, command.c_str(), 0, nullptr, nullptr, nullptr,
                                   nullptr, /*resultFormat=*/1));
  if (PQresultStatus(read.get()) != PGRES_TUPLES_OK) raise(connection, read.get());
  return value(*read, 0, 0);
}

struct NamedFile {
  enum class Kind : std::uint8_t { kNeeded, kOptional, kFolder };
  fs::path name;
  Kind kind = Kind::kNeeded;
};

/// Files that pg_hba.conf or pg_ident.conf names: "@file" in place of a name, and since PostgreSQL
/// 16 "include file".
std::vector<NamedFile> files_named_in(const std::string& content) {
  using enum NamedFile::Kind;
  std::vector<NamedFile> found;
  std::istringstream lines(content);
  for (std::string line; std::getline(lines, line);) {
    line.resize(std::min(line.find('#'), line.size()));
    std::ranges::replace(line, ',', ' ');
    std::istringstream stream(line);
    std::vector<std::string> words;
    for (std::string word; stream >> std::quoted(word);) {
      std::erase(word, '"');
      if (word.size() > 1 && word.starts_with('@')) found.push_back({word.substr(1), kNeeded});
      words.push_back(word);
    }
    if (words.size() != 2) continue;
    if (words[0] == "include") found.push_back({words[1], kNeeded});
    if (words[0] == "include_if_exists") found.push_back({words[1], kOptional});
    if (words[0] == "include_dir") found.push_back({words[1], kFolder});
  }
  return found;
}

/// Reads pg_hba.conf or pg_ident.conf, and the files that it names.
struct AccessFiles {
  PGconn& connection;
  std::vector<ConfigFile>& files;
  std::vector<std::string>& missing;

  /// `path` is the place on the server's machine, `file` the one in a restored data directory.
  void add(const fs::path& path, const NamedFile& file) {
    const std::string name = file.name.lexically_normal().string();
    if (std::ranges::find(files, name, &ConfigFile::name) != files.end()) return;
    if (name.starts_with('/') || name.starts_with("..")) return missing.push_back(path.string());
    try {
      if (file.kind == NamedFile::Kind::kFolder) return add_folder(path, name);
      const std::string content = read_file(connection, path);
      files.push_back({name, content});
      for (const NamedFile& named : files_named_in(content))
        add(path.parent_path() / named.name, {file.name.parent_path() / named.name, named.kind});
    } catch (const WalGone&) {  // the server has one code for all missing files
      if (file.kind != NamedFile::Kind::kOptional) missing.push_back(path.string());
    }
  }

  void add_folder(const fs::path& path, const fs::path& name) {
    const PqResult listed = query(
        connection, fmt::format("SELECT * FROM pg_ls_dir({}) file WHERE file ~ '^[^.].*[.]conf$'",
                                literal(connection, path)));
    // The server needs an empty folder, too.
    if (PQntuples(listed.get()) == 0) files.push_back({name / ".empty", ""});
    for (int row = 0; row < PQntuples(listed.get()); ++row)
      add(path / value(*listed, row, 0), {name / value(*listed, row, 0)});
  }
};

}  // namespace

std::vector<ConfigFile> read_config(PGconn& connection, std::vector<std::string>& missing) {
  std::vector<ConfigFile> files;
  const std::string inside = ask(connection, "SHOW data_directory") + "/";
  const std::string main = ask(connection, "SHOW config_file");
  // A file in the data directory can include others, or be a link, which a base backup leaves out.
  // Only a superuser can look. Other roles can still back up a server that has no such files.
  const bool may_look = is_superuser(connection);
  if (!main.starts_with(inside) || (may_look && main != inside + "postgresql.conf")) {
    files.push_back({"postgresql.conf", settings_of(connection)});
  } else if (may_look) {
    files.push_back({kAllSettingsFile, settings_of(connection)});
  }
  AccessFiles access{connection, files, missing};
  for (const auto& [setting, name] :
       {std::pair{"hba_file", "pg_hba.conf"}, std::pair{"ident_file", "pg_ident.conf"}}) {
    const std::string path = ask(connection, fmt::format("SHOW {}", setting));
    if (may_look || !path.starts_with(inside)) access.add(path, {name});
  }
  return files;
}

}  // namespace sluice::postgres
