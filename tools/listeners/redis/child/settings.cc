#include "tools/listeners/redis/child/settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>

#include "tools/listeners/redis/error.h"
#include "tools/system/text.h"

namespace sluice::redis {
namespace {

using Words = std::vector<std::string>;

constexpr std::size_t kFilesMax = 256;  // it also ends a file that includes itself
constexpr std::string_view kSpaces = " \t\r\n\v\f";

struct Refused {
  std::string_view name;
  std::string_view harmless;  // the value that is only ignored; empty: there is none
  std::string_view why;
};
constexpr std::string_view kLogDecides = "the log decides which Redis is the primary";
constexpr std::string_view kFollowersDiffer = "a follower would differ from the log";
constexpr auto kRefusedSettings = std::to_array<Refused>({
    {"replicaof", "", kLogDecides},
    {"slaveof", "", kLogDecides},
    {"cluster-enabled", "no", "cluster mode is not supported"},
    {"appendonly", "no", "the log replaces the append-only file, and Redis must start empty"},
    {"replica-read-only", "yes", kFollowersDiffer},
    {"slave-read-only", "yes", kFollowersDiffer},
    {"replica-ignore-maxmemory", "yes", kFollowersDiffer},
    {"slave-ignore-maxmemory", "yes", kFollowersDiffer},
    {"rename-command", "", "the log and the ACL need the usual names. Use a user's rules instead"},
    {"tls-port", "0", "clients connect to the node. Use --redis-tls-dir instead"},
});

/// A name with a '-' at its end stands for all that begin with it.
constexpr auto kIgnoredSettings = std::to_array<std::string_view>({"bind",
                                                                   "bind-source-addr",
                                                                   "daemonize",
                                                                   "dbfilename",
                                                                   "dir",
                                                                   "dual-channel-",
                                                                   "enable-debug-command",
                                                                   "enable-module-command",
                                                                   "enable-protected-configs",
                                                                   "logfile",
                                                                   "masterauth",
                                                                   "masteruser",
                                                                   "min-replicas-",
                                                                   "min-slaves-",
                                                                   "pidfile",
                                                                   "port",
                                                                   "primaryauth",
                                                                   "primaryuser",
                                                                   "protected-mode",
                                                                   "rdma-",
                                                                   "repl-",
                                                                   "replica-serve-stale-data",
                                                                   "save",
                                                                   "shutdown-",
                                                                   "slave-serve-stale-data",
                                                                   "supervised",
                                                                   "tls-",
                                                                   "unixsocket",
                                                                   "unixsocketgroup",
                                                                   "unixsocketperm"});

/// Takes the characters after a backslash inside double quotes.
char take_escape(std::string_view& rest) {
  unsigned char byte = 0;
  if (rest.size() >= 3 && rest.front() == 'x' &&
      std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3) {
    rest.remove_prefix(3);
    return static_cast<char>(byte);
  }
  const char letter = rest.front();
  rest.remove_prefix(1);
  const std::size_t known = std::string_view("nrtba").find(letter);
  return known == std::string_view::npos ? letter : "\n\r\t\b\a"[known];
}

/// Returns false if the closing quote is missing, or does not end the word.
bool take_quoted(std::string_view& rest, char quote, std::string& word) {
  while (!rest.empty()) {
    const char c = rest.front();
    rest.remove_prefix(1);
    if (c == quote) return rest.empty() || kSpaces.contains(rest.front());
    const bool escapes = c == '\\' && !rest.empty() && (quote == '"' || rest.front() == '\'');
    word += escapes ? take_escape(rest) : c;
  }
  return false;
}

/// An ACL file has no quotes.
Words split_at_spaces(std::string_view line) {
  Words words;
  while (true) {
    line.remove_prefix(std::min(line.find_first_not_of(kSpaces), line.size()));
    if (line.empty()) return words;
    line.remove_prefix(words.emplace_back(line.substr(0, line.find_first_of(kSpaces))).size());
  }
}

bool needs_no_password(const Words& user) {
  bool is_on = false, is_free = false;
  for (std::size_t i = 2; i < user.size(); ++i) {
    const std::string rule = system::lower_case(user[i]);
    if (rule == "on") is_on = true;
    if (rule == "off" || rule == "reset") is_on = false;
    if (rule == "nopass") is_free = true;
    const bool is_password = (rule.starts_with('>') && rule.size() > 1) || rule.starts_with('#');
    if (rule == "resetpass" || rule == "reset" || is_password) is_free = false;
    if (rule == ">") is_free = true;
  }
  return is_on && is_free;
}

std::uint32_t positive_number(const Words& words) {
  std::uint32_t number = 0;
  const std::string& text = words.back();
  const char* const end = text.data() + text.size();
  if (words.size() != 2 || std::from_chars(text.data(), end, number).ptr != end || number == 0 ||
      number > 1'000'000'000) {
    throw Error(words[0] + " needs one number from 1 to 1000000000");
  }
  return number;
}

/// Removes a line from `rest`, and returns it without its indentation. It ends with LF, with CRLF,
/// or with a CR outside of quotes. Files that were joined can have a byte order mark in any line.
std::string_view cut_line(std::string_view& rest, bool is_acl) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (rest.starts_with(kByteOrderMark)) rest.remove_prefix(kByteOrderMark.size());
  rest.remove_prefix(std::min(rest.find_first_not_of(" \t\v\f"), rest.size()));
  std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
  if (!is_acl && !line.starts_with('#') && !split_setting(line))
    line = rest.substr(0, rest.find('\n'));
  rest.remove_prefix(line.size());
  rest.remove_prefix(rest.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, rest.size()));
  return line;
}

class SettingsReader {
 public:
  explicit SettingsReader(const SettingsFiles& files) : files_(files) {}

  void read(const std::string& path, bool is_acl) {
    if (++files_read_ > kFilesMax) throw Error("more than 256 files are included");
    const std::string text = files_.read(path);
    std::string_view rest = text;
    for (std::size_t number = 1; !rest.empty(); ++number) {
      const std::string_view line = cut_line(rest, is_acl);
      if (line.empty() || line.front() == '#') continue;
      try {
        take_line(line, is_acl);
      } catch (const Placed&) {
        throw;
      } catch (const Error& error) {
        throw Placed(path + ", line " + std::to_string(number) + ": " + error.what());
      }
    }
  }

  Settings finish() {
    const bool default_is_free = !users_.contains("default") && password_.empty();
    settings_.has_password = !default_is_free;
    settings_.may_have_password = !users_.empty() || !password_.empty();
    for (const auto& [name, words] : users_) {
      if (needs_no_password(words)) settings_.has_password = false;
      settings_.shared += join_setting(words);
    }
    settings_.shared += join_setting({password_, std::to_string(settings_.databases)});
    return std::move(settings_);
  }

 private:
  struct Placed : Error {
    using Error::Error;
  };

  void take_line(std::string_view line, bool is_acl) {
    if (line.substr(0, line.find_first_of(kSpaces)).contains('\0'))
      throw Error("this part of the file seems to be in UTF-16: save all of it as UTF-8");
    auto words = is_acl ? split_at_spaces(line) : split_setting(line);
    if (!words) throw Error("the quotes are unbalanced");
    const std::string& name = words->front() = system::lower_case(words->front());
    if (is_acl && name != "user") throw Error("a line of an ACL file begins with \"user\"");
    if (is_decided_by_node(*words)) {
      if (std::ranges::count(settings_.ignored, name) == 0) settings_.ignored.push_back(name);
    } else if (name == "propagation-error-behavior") {
      const std::string value = words->size() == 2 ? system::lower_case(words->back()) : "";
      if (value != "ignore" && value != "panic") throw Error(name + " needs panic or ignore");
      settings_.skips_errors = value == "ignore";
    } else if (name == "include" || name == "aclfile") {
      if (words->size() != 2 || words->back().contains('\0')) throw Error(name + " needs one path");
      if (words->back().empty()) return;
      for (const std::string& path : files_.find(words->back())) read(path, name == "aclfile");
    } else {
      note(*words);
      settings_.text += join_setting(*words);
    }
  }

  static bool is_decided_by_node(const Words& words) {
    const std::string& name = words.front();
    for (const Refused& refused : kRefusedSettings) {
      if (name != refused.name) continue;
      if (!refused.harmless.empty() && system::lower_case(words.back()) == refused.harmless)
        return true;
      throw Error(name + " is refused: " + std::string(refused.why));
    }
    return std::ranges::any_of(kIgnoredSettings, [&](std::string_view ignored) {
      return ignored.ends_with('-') ? name.starts_with(ignored) : name == ignored;
    });
  }

  void note(Words& words) {
    const std::string& name = words.front();
    if (name == "databases") settings_.databases = positive_number(words);
    if (name == "maxclients") settings_.clients_max = positive_number(words);
    if (name == "prefetch-batch-max-size") settings_.chooses_prefetch = true;
    if (words.size() < 2) return;  // Redis says what is missing
    if (name == "io-threads") settings_.has_io_threads = words[1] != "1";
    if (name == "requirepass") password_ = words[1];
    if (name == "user") {
      if (words[1] == kNodeUser) throw Error("the user sluice is refused: the node has this name");
      users_[words[1]] = words;
    }
    if (name == "loadmodule") {
      // Redis runs in another directory.
      if (const Words found = files_.find(words[1]); found.size() == 1) words[1] = found.front();
      settings_.shared += join_setting({name, words[1].substr(words[1].rfind('/') + 1)});
    }
  }

  const SettingsFiles& files_;
  Settings settings_;
  std::string password_;
  std::map<std::string, Words> users_;
  std::size_t files_read_ = 0;
};

}  // namespace

Settings read_settings(const std::string& path, const SettingsFiles& files) {
  SettingsReader reader(files);
  if (!path.empty()) reader.read(path, /*is_acl=*/false);
  return reader.finish();
}

std::optional<Words> split_setting(std::string_view line) {
  Words words;
  while (true) {
    line.remove_prefix(std::min(line.find_first_not_of(kSpaces), line.size()));
    if (line.empty()) return words;
    std::string& word = words.emplace_back();
    while (!line.empty() && !kSpaces.contains(line.front())) {
      const char c = line.front();
      line.remove_prefix(1);
      if (c != '"' && c != '\'') {
        word += c;
      } else if (!take_quoted(line, c, word)) {
        return std::nullopt;
      }
    }
  }
}

std::string join_setting(const Words& words) {
  const auto is_plain = [](char c) {
    return c > ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\';
  };
  std::string line;
  for (const std::string& word : words) {
    if (!line.empty()) line += ' ';
    if (!word.empty() && std::ranges::all_of(word, is_plain)) {
      line += word;
      continue;
    }
    line += '"';
    for (const char c : word) {
      const auto byte = static_cast<unsigned char>(c);
      constexpr std::string_view kDigits = "0123456789abcdef";
      line += is_plain(c) ? std::string{c}
                          : std::string{'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]};
    }
    line += '"';
  }
  return line + '\n';
}

}  // namespace sluice::redis
