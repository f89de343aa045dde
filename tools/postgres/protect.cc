#include "tools/postgres/protect.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <string>
#include <system_error>

#include "tools/cli/errors.h"
#include "tools/postgres/child.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/config_files.h"
#include "tools/postgres/standby_names.h"

namespace sluice::postgres {
namespace {

constexpr const char* kStandbyNamesSetting = "synchronous_standby_names";

/// The last line with the setting counts. Empty: the file has none.
std::string standby_names_in(const std::filesystem::path& path) {
  std::ifstream file(path);
  if (!file)
    throw tools::Failure(fmt::format("reading {} failed: {}", path.string(), std::strerror(errno)));
  std::string names;
  for (std::string line; std::getline(file, line);) {
    if (name_in(line) == kStandbyNamesSetting) names = path_in(line);
  }
  return names;
}

/// Appending keeps the file's owner. Half of a line would keep the server from starting.
void append_line(const std::filesystem::path& path, const std::string& line) {
  const std::uintmax_t size_bytes = std::filesystem::file_size(path);
  std::ofstream file(path, std::ios::app);
  file << '\n' << line;  // the last line may lack its end
  file.close();
  if (!file) {
    const std::string reason = std::strerror(errno);
    std::error_code ignored;
    std::filesystem::resize_file(path, size_bytes, ignored);
    throw tools::Failure(fmt::format("writing {} failed: {}", path.string(), reason));
  }
  run_program({"sync", "--", path.string()});
}

}  // namespace

bool protect_commits(const std::filesystem::path& data_directory) {
  const std::filesystem::path path = data_directory / "postgresql.auto.conf";
  const std::string text = standby_names_in(path);
  const StandbyNames names = StandbyNames::parse(text);
  if (names.need("sluice", {})) return false;
  if (names.count != 0)
    throw tools::Failure(fmt::format(
        "{} has {} = '{}', so commits could return without the receiver named sluice: correct it "
        "with ALTER SYSTEM",
        path.string(), kStandbyNamesSetting, text));
  append_line(path, setting_line(kStandbyNamesSetting, "sluice"));
  return true;
}

}  // namespace sluice::postgres
