// The options with which a command proves who it is.
#pragma once

#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/option_set.h"

namespace sluice::tools {

struct LoginOptions {
  std::string tls_dir;
  std::string user;
  std::string password_file;

  /// --tls-dir, --user and --password-file, behind `prefix`. Without a prefix, the environment has
  /// their defaults.
  void declare(OptionSet& options, const std::string& prefix = "");
  /// Throws UsageError.
  [[nodiscard]] client::Credentials credentials() const;
  /// The same login as arguments of another command, with absolute paths.
  [[nodiscard]] std::vector<std::string> arguments() const;

 private:
  [[nodiscard]] LoginOptions with_defaults() const;

  bool reads_environment_ = false;
};

/// Returns the first line of a file or a pipe, without a byte order mark. Throws UsageError.
[[nodiscard]] std::string read_new_password(const std::string& path);

}  // namespace sluice::tools
