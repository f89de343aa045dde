#include "tools/cli/shared_keys.h"

#include <fcntl.h>
#include <unistd.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <sstream>

#include "tools/system/child.h"

namespace sluice::tools {
namespace {

std::string read_to_end(int fd) {
  std::string text;
  std::array<char, 4096> block{};
  for (;;) {
    const ssize_t got = ::read(fd, block.data(), block.size());
    if (got > 0) text.append(block.data(), static_cast<std::size_t>(got));
    if (got == 0 || (got < 0 && errno != EINTR)) return text;
  }
}

/// A program of an older version refuses the argument, and prints nothing.
std::string keys_of_program(const std::string& path) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return {};
  const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  const auto child =
      system::start_child({path, kSharedKeysArgument}, {.output = ends[1], .errors = nowhere});
  ::close(nowhere);
  ::close(ends[1]);
  std::string text = read_to_end(ends[0]);
  ::close(ends[0]);
  if (child) system::wait_for_child(*child);
  return text;
}

std::string keys_of_installed_programs() {
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (error) return {};
  std::string text;
  for (const char* name : {"sluice", "sluice-etcd", "sluice-postgres", "sluice-redis"})
    text += keys_of_program(self.parent_path() / name);
  return text;
}

}  // namespace

std::string shared_keys_text(const CLI::App& program) {
  std::string text;
  for (const CLI::App* command : program.get_subcommands({})) {
    // A command without --config only stands for another program.
    if (command->get_option_no_throw("--config") == nullptr) continue;
    text += command->get_name();
    for (const CLI::Option* option : command->get_options()) {
      if (option->get_group().empty()) continue;
      for (const std::string& name : option->get_lnames())
        if (name != "config" && name != "help") text += " " + name;
    }
    text += '\n';
  }
  return text;
}

SharedKeys::SharedKeys(std::string_view text) {
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string word;
    if (!(words >> word)) continue;
    std::set<std::string>& options = options_[word];
    while (words >> word) options.insert(word);
  }
}

const SharedKeys& SharedKeys::installed() {
  static const SharedKeys keys(keys_of_installed_programs());
  return keys;
}

bool SharedKeys::has_command(const std::string& name) const { return options_.contains(name); }

bool SharedKeys::has_option(const std::string& command, const std::string& key) const {
  const auto found = options_.find(command);
  if (found == options_.end()) return false;
  return found->second.contains(key) ||
         (key.ends_with('s') && found->second.contains(key.substr(0, key.size() - 1)));
}

bool SharedKeys::any_has_option(const std::string& key) const {
  return std::ranges::any_of(options_, [&](const auto& one) { return has_option(one.first, key); });
}

}  // namespace sluice::tools
