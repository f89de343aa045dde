#include "tools/postgres/standby.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>
#include <vector>

#include "tools/cli/errors.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

/// The parent of a process. 0: it has ended.
pid_t parent_of(const fs::path& process) {
  std::ifstream file(process / "stat");
  std::string line;
  std::getline(file, line);
  const std::size_t name_end = line.rfind(')');  // the name may have blanks
  if (name_end == std::string::npos) return 0;
  char state = 0;
  int parent = 0;
  return std::sscanf(line.c_str() + name_end + 1, " %c %d", &state, &parent) == 2 ? parent : 0;
}

/// "postgres: startup recovering 00000001000000000000000A"
std::string title_of(const fs::path& process) {
  std::ifstream file(process / "cmdline");
  std::string title;
  std::getline(file, title, '\0');
  return title;
}

void send_signal(const fs::path& process, int signal) {
  if (::kill(std::stoi(process.filename()), signal) != 0 && errno != ESRCH)
    throw tools::Failure(fmt::format("no signal reaches the standby ({}): run this as its user",
                                     std::strerror(errno)));
}

/// The first process of the server, in /proc. Empty: it does not run.
fs::path server_in(const fs::path& data_directory) {
  pid_t server = 0;
  std::ifstream(data_directory / "postmaster.pid") >> server;
  const fs::path process = fs::path("/proc") / std::to_string(server);
  return server > 0 && fs::exists(process) ? process : fs::path();
}

std::vector<fs::path> children_of(const fs::path& process) {
  const pid_t parent = std::stoi(process.filename());
  std::vector<fs::path> children;
  for (const fs::directory_entry& entry : fs::directory_iterator("/proc")) {
    const std::string name = entry.path().filename();
    if (name.find_first_not_of("0123456789") != std::string::npos) continue;
    if (parent_of(entry.path()) == parent) children.push_back(entry.path());
  }
  return children;
}

}  // namespace

bool make_standby_ask(const fs::path& data_directory) {
  if (!fs::exists(data_directory / "standby.signal")) return false;
  const fs::path server = server_in(data_directory);
  if (server.empty()) return false;
  for (const fs::path& child : children_of(server)) {
    // Between "postgres:" and the kind of the process the title may have the cluster's name.
    const std::string title = title_of(child);
    if (title.find(": walreceiver") != std::string::npos) send_signal(child, SIGTERM);
    if (title.find(": startup") != std::string::npos) send_signal(child, SIGHUP);
  }
  return true;
}

void reload_server(const fs::path& data_directory) {
  const fs::path server = server_in(data_directory);
  if (server.empty()) return;
  // After a crash another program can have the number in postmaster.pid, and SIGHUP would end it.
  const auto is_of_postgres = [](const fs::path& child) {
    return title_of(child).starts_with("postgres: ");
  };
  if (std::ranges::any_of(children_of(server), is_of_postgres)) send_signal(server, SIGHUP);
}

}  // namespace sluice::postgres
