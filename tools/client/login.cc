#include "tools/client/login.h"

#include <fmt/format.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <mutex>

#include "engine/client/login.h"
#include "tools/cli/errors.h"
#include "wire/byte_order_mark.h"

namespace sluice::tools {
namespace {

/// A pipe is read once. A file that is being replaced keeps its last password.
std::string read_password(const std::string& path) {
  static std::mutex mutex;
  static std::map<std::string, std::string> known;
  const std::lock_guard lock(mutex);
  std::string& password = known[path];
  if (!password.empty() && !client::can_be_read_again(path)) return password;
  const auto line = client::read_password_line(path);
  if (line) password = *line;
  if (password.empty()) throw UsageError(line.error());
  return password;
}

}  // namespace

void LoginOptions::declare(OptionSet& options, const std::string& prefix) {
  reads_environment_ = prefix.empty();
  const auto help = [&](const char* text, const char* variable) {
    return reads_environment_ ? fmt::format("{} (default: ${})", text, variable) : text;
  };
  options.text(prefix + "tls-dir", tls_dir, "DIR",
               help("use TLS: a directory with the cluster's ca.crt, and with the user's tls.crt "
                    "and tls.key unless it has a password",
                    "SLUICE_TLS_DIR"));
  options.text(prefix + "user", user, "NAME",
               help("log in with a password, as this user", "SLUICE_USER"));
  options.text(prefix + "password-file", password_file, "FILE",
               help("its first line is the password; it is read again for each connection",
                    "SLUICE_PASSWORD_FILE"));
}

LoginOptions LoginOptions::with_defaults() const {
  LoginOptions all = *this;
  const auto fill = [&](std::string& value, const char* variable) {
    const char* const found = reads_environment_ ? std::getenv(variable) : nullptr;
    if (value.empty() && found != nullptr) value = found;
  };
  fill(all.tls_dir, "SLUICE_TLS_DIR");
  fill(all.user, "SLUICE_USER");
  fill(all.password_file, "SLUICE_PASSWORD_FILE");
  return all;
}

client::Credentials LoginOptions::credentials() const {
  const LoginOptions all = with_defaults();
  std::string password = all.password_file.empty() ? "" : read_password(all.password_file);
  // A password is bytes, and an earlier version may have stored these.
  if (static std::atomic<bool> has_warned; has_utf16_mark(password) && !has_warned.exchange(true))
    fmt::print(stderr, "{} is in UTF-16: if the login fails, save it as UTF-8\n",
               all.password_file);
  return {all.tls_dir, all.user, std::move(password), all.password_file};
}

std::vector<std::string> LoginOptions::arguments() const {
  const LoginOptions all = with_defaults();
  const auto absolute = [](const std::string& path) {
    return std::filesystem::absolute(path).string();
  };
  std::vector<std::string> words;
  if (!all.tls_dir.empty()) words.push_back("--tls-dir=" + absolute(all.tls_dir));
  if (!all.user.empty()) words.push_back("--user=" + all.user);
  if (!all.password_file.empty()) words.push_back("--password-file=" + absolute(all.password_file));
  return words;
}

std::string read_new_password(const std::string& path) {
  const std::string line = read_password(path);
  if (has_utf16_mark(line)) {
    throw UsageError(
        fmt::format("{} begins with the byte order mark of UTF-16: save it as UTF-8", path));
  }
  std::string password(without_utf8_mark(line));
  if (password.empty())
    throw UsageError(fmt::format("the first line of {} has only a byte order mark", path));
  return password;
}

}  // namespace sluice::tools
