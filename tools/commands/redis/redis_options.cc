#include "tools/commands/redis/redis_options.h"

#include <fcntl.h>
#include <glob.h>

#include <array>
#include <filesystem>

#include "engine/config.h"
#include "tools/cli/errors.h"
#include "tools/cli/text_decoder.h"
#include "tools/listeners/redis/error.h"

namespace sluice::tools {
namespace {

std::string as_utf8(const std::string& bytes, const std::string& path) {
  std::string text;
  if (TextDecoder().decode(bytes, /*at_end=*/true, text)) return text;
  throw redis::Error(path + " begins in UTF-16, but is not valid UTF-16: save it as UTF-8");
}

std::string read_settings_file(const std::string& path) {
  constexpr std::size_t kFileBytesMax = 4u << 20;
  const redis::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  std::array<char, 4096> block{};
  while (file) {
    const ssize_t got = ::read(file.get(), block.data(), block.size());
    if (got == 0) return as_utf8(text, path);
    if (got < 0) break;
    text.append(block.data(), static_cast<std::size_t>(got));
    if (text.size() > kFileBytesMax) throw redis::Error(path + " has more than 4 MiB");
  }
  redis::throw_errno("cannot read " + path);
}

std::vector<std::string> find_settings_files(const std::string& pattern) {
  std::error_code ignored;
  if (pattern.find_first_of("*?[") == std::string::npos)
    return {std::filesystem::absolute(pattern, ignored)};
  std::vector<std::string> paths;
  glob_t found{};
  if (::glob(pattern.c_str(), 0, nullptr, &found) == 0) {
    for (std::size_t i = 0; i < found.gl_pathc; ++i) {
      paths.push_back(std::filesystem::absolute(found.gl_pathv[i], ignored));
    }
  }
  ::globfree(&found);
  return paths;
}

}  // namespace

void RedisOptions::declare(OptionSet& options) {
  options.text(
      "redis-server", program_, "PROGRAM",
      "Redis or Valkey, version 7 or later (default: redis-server, or else valkey-server)");
  options.text("redis-config", config_, "FILE",
               "a redis.conf, with the same users, databases and modules on all nodes");
  options.number("redis-group", group_, {1, kGroupsMax - 1},
                 "number of the log that holds Redis' data. It must have no other data");
}

redis::RedisProcessOptions RedisOptions::server() const {
  redis::RedisProcessOptions server{
      .program = redis::find_program(program_.empty() ? "redis-server" : program_)};
  if (server.program.empty() && !program_.empty()) {
    throw UsageError("--redis-server: there is no program " + program_);
  }
  if (server.program.empty()) server.program = redis::find_program("valkey-server");
  if (server.program.empty()) {
    throw UsageError(
        "neither redis-server nor valkey-server is in PATH: install one, or name it with "
        "--redis-server");
  }
  try {
    server.settings = redis::read_settings(config_, {read_settings_file, find_settings_files});
    redis::refuse_faulty_threads(server);
  } catch (const redis::Error& error) {
    throw UsageError(std::string("--redis-config: ") + error.what());
  }
  return server;
}

}  // namespace sluice::tools
