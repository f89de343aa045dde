// The user's redis.conf: what Redis gets of it, and what the node must know. It does no IO.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::redis {

/// The user as which the node commands its Redis.
inline constexpr const char* kNodeUser = "sluice";

struct Settings {
  std::string text{};                  // for Redis, with included files and the ACL file in it
  std::string shared{};                // the lines of it that must be equal on all nodes
  std::vector<std::string> ignored{};  // names of settings that the node decides
  bool has_password = false;           // no user logs in without one
  bool may_have_password = false;      // some user may have one
  bool skips_errors = false;           // a follower skips a command of the log that fails
  bool chooses_prefetch = false;       // it has prefetch-batch-max-size
  bool has_io_threads = false;         // more than one
  std::uint32_t databases = 16;
  std::uint32_t clients_max = 10'000;
};

/// Both functions throw Error.
struct SettingsFiles {
  std::function<std::string(const std::string& path)> read;
  /// Returns the absolute paths that a path with wildcards stands for.
  std::function<std::vector<std::string>(const std::string& pattern)> find;
};

/// Throws Error, with the file and the line, for a setting that could lose a write.
[[nodiscard]] Settings read_settings(const std::string& path, const SettingsFiles& files);

/// Splits a line by Redis' rules for quotes. Returns nothing if they are unbalanced.
[[nodiscard]] std::optional<std::vector<std::string>> split_setting(std::string_view line);
/// Returns a line, with its end, that split_setting() turns into these words.
[[nodiscard]] std::string join_setting(const std::vector<std::string>& words);

}  // namespace sluice::redis
