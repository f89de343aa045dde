// The configuration files in a data directory (PostgreSQL's manual, "Managing Configuration File
// Contents").
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace sluice::postgres {

/// A backup stores the settings of postgresql.conf and of all included files under this name.
inline constexpr const char* kAllSettingsFile = "sluice.settings";

/// The setting that a line of a configuration file has, in small letters. Empty: none.
[[nodiscard]] std::string name_in(const std::string& line);
/// The path in "include = 'more.conf'". The sign and the quotes are optional.
[[nodiscard]] std::string path_in(const std::string& line);

struct ConfigFiles {
  /// postgresql.conf and the files that it includes, as far as they are in the data directory.
  std::vector<std::filesystem::path> inside;
  /// False if the server would also read a file that is missing, or is in another place.
  bool is_complete = true;
};

[[nodiscard]] ConfigFiles find_config_files(const std::filesystem::path& data_directory);

}  // namespace sluice::postgres
