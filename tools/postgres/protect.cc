#include "tools/postgres/protect.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/postgres/child.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/config_files.h"
#include "tools/postgres/server_config.h"
#include "tools/postgres/standby_names.h"

namespace sluice::postgres {
namespace {

constexpr const char* kStandbyNamesSetting = "synchronous_standby_names";

/// The last line with the setting counts.
std::optional<std::string> standby_names_in(const std::filesystem::path& path) {
  std::ifstream file(path);
  if (!file)
    throw tools::Failure(fmt::format("reading {} failed: {}", path.string(), std::strerror(errno)));
  std::optional<std::string> names;
  for (std::string line; std::getline(file, line);) {
    if (name_in(line) == kStandbyNamesSetting) names = path_in(line);
  }
  return names;
}

/// The server's program reads the other files. If it cannot, it says why, and the result is empty.
std::string standby_names_of_server(const std::filesystem::path& directory) try {
  std::uint32_t version = 0;
  std::ifstream(directory / "PG_VERSION") >> version;
  std::vector<std::string> command = {server_program(version, "postgres"), "-C",
                                      kStandbyNamesSetting, "-D", directory.string()};
  // Debian keeps the configuration elsewhere, and names it on the command line.
  const std::string started = tools::read_text_file(directory / "postmaster.opts").value_or("");
  if (const std::size_t at = started.find("\"config_file="); at != std::string::npos)
    command.insert(command.end(),
                   {"-c", started.substr(at + 1, started.find('"', at + 1) - at - 1)});
  const std::string names = output_of(command);
  return names.substr(0, names.find_last_not_of(" \n") + 1);
} catch (const tools::Failure&) {
  return {};
}

std::string as_standby_name(const std::string& receiver) {
  if (receiver == kReceiverName) return receiver;
  std::string name = "\"";
  for (const char c : receiver) name.append(c == '"' ? 2 : 1, c);
  return name + '"';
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

void declare_receiver_name(tools::OptionSet& options, std::string& name) {
  options.text("receiver-name", name, "NAME",
               "application_name of the receiver that the new server's commits wait for");
}

std::string protect_commits(const std::filesystem::path& data_directory,
                            const std::string& receiver, OtherStandbys others) {
  if (receiver.empty()) throw tools::UsageError("--receiver-name is empty");
  const std::filesystem::path path = data_directory / "postgresql.auto.conf";
  const std::optional<std::string> own = standby_names_in(path);
  std::string text = own ? *own : standby_names_of_server(data_directory);
  const StandbyNames names = StandbyNames::parse(text);
  if (names.need(receiver, {})) {
    if (own) return {};
  } else if (names.count == 0 || others == OtherStandbys::kReplace) {
    text = as_standby_name(receiver);
  } else {
    throw tools::Failure(fmt::format(
        "the standby has {} = '{}', so commits could return without the receiver '{}': correct it "
        "with ALTER SYSTEM, or pass the receiver's application_name as --receiver-name",
        kStandbyNamesSetting, text, receiver));
  }
  append_line(path, setting_line(kStandbyNamesSetting, text));
  return text;
}

}  // namespace sluice::postgres
