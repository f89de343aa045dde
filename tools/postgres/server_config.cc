#include "tools/postgres/server_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <string_view>

#include "tools/cli/files.h"
#include "tools/postgres/claim_file.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/config_files.h"
#include "tools/postgres/protect.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

/// They name places of the old machine. Without them the server uses its data directory.
constexpr std::array<std::string_view, 5> kPlaces = {"data_directory", "config_file", "hba_file",
                                                     "ident_file", "external_pid_file"};

/// Keeps clients out until the server has all commits. It also lets the recovery pass a raise of
/// max_connections and similar limits.
constexpr const char* kNoReadsLine = "hot_standby = off # until the recovery ends\n";

/// A standby that is made of the restored server would inherit the target and promote itself, and
/// it would take no reads. The server runs this command in its data directory, when the recovery
/// cannot begin again.
constexpr const char* kForgetRecovery =
    "sed -i -E -e \"/^hot_standby = off # until the recovery ends/d\" "
    "-e \"s/^(recovery_target_time|recovery_target_lsn|recovery_end_command) .*/\\1 = ''/\" "
    "postgresql.auto.conf && sync postgresql.auto.conf";

void write_text(const fs::path& path, const std::string& text) {
  fs::create_directories(path.parent_path());
  if (fs::exists(path)) fs::permissions(path, fs::perms::owner_write, fs::perm_options::add);
  tools::write_text_file(path, text);
}

std::string read_text(const fs::path& path) { return tools::read_text_file(path).value_or(""); }

/// Lines, each with its setting.
using Settings = std::vector<std::pair<std::string, std::string>>;

/// The server complains of two targets also if the later one is empty: the wanted one comes last.
Settings settings_of_recovery(const RestoredServer& server) {
  Settings settings = {
      {"restore_command", server.restore_command},
      {"archive_cleanup_command", ""},  // it would delete from the archive of the original
      {"recovery_end_command", kForgetRecovery},
      {"recovery_min_apply_delay", "0"},
      {"recovery_target_action", "promote"},
      {"recovery_target_inclusive", "on"},
      {"recovery_target_timeline", "latest"},
      {"primary_conninfo", ""},
      {"primary_slot_name", ""},
      {"recovery_target", ""},
      {"recovery_target_name", ""},
      {"recovery_target_xid", ""},
  };
  if (!server.target.lsn) settings.emplace_back("recovery_target_lsn", "");
  if (!server.target.time_us) settings.emplace_back("recovery_target_time", "");
  if (server.target.lsn)
    settings.emplace_back("recovery_target_lsn", to_string(*server.target.lsn));
  if (server.target.time_us)
    settings.emplace_back("recovery_target_time", to_string_utc(*server.target.time_us));
  if (!server.takes_over) {
    settings.emplace_back("archive_mode", "off");
    settings.emplace_back("synchronous_standby_names", "");
    // A publisher sends each row once, so the copy would take it from the original.
    settings.emplace_back("max_logical_replication_workers", "0");
  }
  return settings;
}

/// The file's lines without those that `is_gone` names.
template <class IsGone>
std::string without(const std::string& text, const IsGone& is_gone) {
  std::string kept;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!is_gone(name_in(line))) kept += line + "\n";
  }
  return kept;
}

/// Replaces a line that sets one of kPlaces, mostly by nothing. But if the backup did not store the
/// rules of access separately, they were in the data directory, perhaps under another name. The
/// server must not fall back to an unused pg_hba.conf then.
std::string moved_place(const std::string& line, const fs::path& directory,
                        const stored::BackupEnd& backup) {
  const std::string setting = name_in(line);
  if (setting != "hba_file" && setting != "ident_file") return {};
  const std::string usual = setting == "hba_file" ? "pg_hba.conf" : "pg_ident.conf";
  for (const stored::ConfigFile* file : *backup.config()) {
    if (file->name()->string_view() == usual) return {};
  }
  for (std::string rest = "/" + path_in(line); rest.contains('/');) {
    rest.erase(0, rest.find('/') + 1);
    const std::string path = directory.string() + "/" + rest;
    if (fs::is_regular_file(path)) return rest == usual ? "" : setting_line(setting, path);
  }
  return {};
}

/// Afterwards the configuration does not lead the server out of its data directory.
void detach_from_old_machine(const fs::path& directory, const stored::BackupEnd& backup) {
  const fs::path all_settings = directory / kAllSettingsFile;
  if (!find_config_files(directory).is_complete && fs::exists(all_settings))
    fs::rename(all_settings, directory / "postgresql.conf");
  fs::remove(all_settings);
  std::vector<fs::path> files = find_config_files(directory).inside;
  files.push_back(directory / "postgresql.auto.conf");
  for (const fs::path& file : files) {
    std::string text;
    std::istringstream lines(read_text(file));
    for (std::string line; std::getline(lines, line);) {
      const bool is_place = std::ranges::find(kPlaces, name_in(line)) != kPlaces.end();
      text += is_place ? moved_place(line, directory, backup) : line + "\n";
    }
    write_text(file, text);
  }
}

}  // namespace

std::string server_program(std::uint32_t version, const std::string& name) {
  const std::string path = fmt::format("/usr/lib/postgresql/{}/bin/{}", version, name);
  return fs::exists(path) ? path : name;
}

void configure(const RestoredServer& server, const stored::BackupEnd& backup) {
  const fs::path& directory = server.directory;
  for (const stored::ConfigFile* file : *backup.config())
    write_text(directory / file->name()->str(), file->content()->str());
  detach_from_old_machine(directory, backup);
  if (!fs::exists(directory / "postgresql.conf")) write_text(directory / "postgresql.conf", "");

  const fs::path own = directory / "postgresql.auto.conf";
  const Settings settings = settings_of_recovery(server);
  std::string text = without(read_text(own), [&](const std::string& name) {
    return std::ranges::find(settings, name, &Settings::value_type::first) != settings.end();
  });
  for (const auto& [name, value] : settings) text += setting_line(name, value);
  write_text(own, text + kNoReadsLine);
  fs::remove(directory / "standby.signal");
  remove_claim_files(directory);
  // The backup can be older than this setting, and the standbys that it names are gone.
  if (server.takes_over) {
    const std::string names = protect_commits(directory, server.receiver, OtherStandbys::kReplace);
    if (!names.empty()) fmt::print("set synchronous_standby_names = '{}'\n", names);
  }
  // Last: without it, no server starts on the directory.
  write_text(directory / "recovery.signal", "");
}

}  // namespace sluice::postgres
