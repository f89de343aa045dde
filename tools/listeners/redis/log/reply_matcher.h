// Matches the replies of one connection with its commands, to find the *exempt* replies. They show
// no data, so they need no offset. It does no IO.
//
// 1. Each reply to a command that cannot touch data is exempt, such as AUTH and SCRIPT KILL.
// 2. So is an error by which Redis refuses to run a command, such as BUSY. But a script can return
//    any error after it has written, so this does not hold for its command.
//
// The n-th reply answers the n-th command. After anything that may break this, such as SUBSCRIBE,
// CLIENT REPLY, a push or malformed bytes, no further reply of the connection is exempt.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis {

class ReplyMatcher {
 public:
  /// Takes the next bytes that Redis gets.
  void on_commands(std::string_view bytes) {
    while (!bytes.empty() && !is_lost_) {
      if (commands_.take(bytes) && !commands_.is_empty_line()) add_command(kind_of_command());
      is_lost_ |= commands_.is_lost();
    }
  }

  /// Takes the next bytes that Redis has sent.
  void on_replies(std::string_view bytes) {
    while (!bytes.empty() && !is_lost_) bytes.remove_prefix(take_one_reply(bytes));
    received_ += bytes.size();
    watch_login(bytes);
  }
  /// The same up to the end of one reply. Returns the number of bytes. Precondition: !is_lost().
  [[nodiscard]] std::size_t take_one_reply(std::string_view bytes) {
    std::string_view rest = bytes;
    const bool has_ended = replies_.take(rest);
    received_ += bytes.size() - rest.size();
    watch_login(bytes.substr(0, bytes.size() - rest.size()));
    if (has_ended) add_reply(received_);
    is_lost_ |= replies_.is_lost();
    return bytes.size() - rest.size();
  }

  /// The oldest of those bytes have left.
  void on_release(std::size_t size_bytes) {
    released_ += size_bytes;
    if (exempt_.empty()) return;
    exempt_.erase(exempt_.begin(), std::ranges::upper_bound(exempt_, released_, {}, &Range::end));
  }

  /// Returns the number of bytes that are exempt, and wait behind no other reply.
  [[nodiscard]] std::size_t exempt_bytes() const {
    if (exempt_.empty() || exempt_.front().begin > released_) return 0;
    return exempt_.front().end - released_;
  }

  /// True if it cannot count any more. Then sent() and answered() are out of date.
  [[nodiscard]] bool is_lost() const { return is_lost_; }
  [[nodiscard]] std::uint64_t sent() const { return sent_; }
  [[nodiscard]] std::uint64_t answered() const { return answered_; }
  /// True after a reply that a client cannot get before it has logged in, also if is_lost().
  [[nodiscard]] bool has_success() const { return has_success_; }
  [[nodiscard]] bool is_inside_reply() const { return !is_lost_ && received_ > reply_begin_; }
  /// True if each command is known to have its reply.
  [[nodiscard]] bool is_idle() const { return !is_lost_ && answered_ == sent_; }

  /// Redis may read another word as something else, because of a quote or a zero byte.
  static bool is_plain(std::string_view word) {
    return !word.empty() && std::ranges::all_of(word, [](signed char c) {
      return c > ' ' && c != '"' && c != '\'';
    });
  }

 private:
  enum class Kind : std::uint8_t { kOrdinary, kExempt, kScript, kUncounted };
  struct Rule {
    std::string_view name;
    std::string_view subcommand;  // empty: any
    Kind kind;
  };
  struct Range {
    std::uint64_t begin, end;  // among all bytes of replies
  };

  /// Beside the commands that end a script, clients need those that they send when they connect.
  static constexpr auto kRules = std::to_array<Rule>({
      {"auth", "", Kind::kExempt},           {"hello", "", Kind::kExempt},
      {"script", "kill", Kind::kExempt},     {"function", "kill", Kind::kExempt},
      {"client", "setname", Kind::kExempt},  {"client", "setinfo", Kind::kExempt},
      {"client", "capa", Kind::kExempt},     {"client", "id", Kind::kExempt},
      {"client", "no-evict", Kind::kExempt}, {"client", "no-touch", Kind::kExempt},
      {"select", "", Kind::kExempt},         {"reset", "", Kind::kExempt},
      {"quit", "", Kind::kExempt},           {"multi", "", Kind::kExempt},
      {"discard", "", Kind::kExempt},        {"watch", "", Kind::kExempt},
      {"unwatch", "", Kind::kExempt},        {"client", "reply", Kind::kUncounted},
      {"script", "debug", Kind::kUncounted}, {"debug", "", Kind::kUncounted},
      {"monitor", "", Kind::kUncounted},     {"replconf", "", Kind::kUncounted},
      {"psync", "", Kind::kUncounted},       {"sync", "", Kind::kUncounted},
  });
  /// BUSYKEY and BUSYGROUP show data.
  static constexpr auto kRefusals =
      std::to_array<std::string_view>({"-BUSY ", "-NOAUTH ", "-NOPERM ", "-EXECABORT ",
                                       "-ERR unknown command '", "-ERR unknown subcommand '"});
  /// A command with more unanswered ones before it counts as ordinary.
  static constexpr std::uint64_t kExemptDepthMax = 64;

  [[nodiscard]] Kind kind_of_command() const {
    const std::string_view name = commands_.name();
    if (!is_plain(name) || name.ends_with("subscribe")) return Kind::kUncounted;
    // The commands of modules have a dot, and can run scripts too.
    if (name.starts_with("eval") || name.starts_with("fcall") || name.contains('.'))
      return Kind::kScript;
    for (const Rule& rule : kRules) {
      if (rule.name != name) continue;
      if (rule.subcommand.empty()) return rule.kind;
      if (!is_plain(commands_.argument())) return Kind::kUncounted;
      if (std::ranges::equal(commands_.argument(), rule.subcommand, {}, Framer::lowered))
        return rule.kind;
    }
    return Kind::kOrdinary;
  }

  void add_command(Kind kind) {
    if (kind == Kind::kUncounted) is_lost_ = true;
    const std::uint64_t depth = sent_++ - answered_;
    if (kind == Kind::kExempt && depth < kExemptDepthMax) exempt_bits_ |= std::uint64_t{1} << depth;
    if (kind == Kind::kScript) last_script_ = sent_;
  }

  void add_reply(std::uint64_t end) {
    if (answered_ == sent_) {
      is_lost_ = true;
      return;
    }
    ++answered_;
    const bool is_exempt = (exempt_bits_ & 1) != 0 || (answered_ > last_script_ && is_refusal());
    exempt_bits_ >>= 1;
    if (is_exempt && !exempt_.empty() && exempt_.back().end == reply_begin_) {
      exempt_.back().end = end;
    } else if (is_exempt) {
      exempt_.push_back({reply_begin_, end});
    }
    reply_begin_ = end;
  }

  /// Before a login, each reply is one line: an error, or that of RESET.
  void watch_login(std::string_view bytes) {
    constexpr std::string_view kReset = "+RESET\r\n";
    for (; !bytes.empty() && !has_success_; bytes.remove_prefix(1)) {
      if (column_ == 0) is_error_line_ = bytes.front() == '-';
      has_success_ = !is_error_line_ && bytes.front() != kReset[column_];
      column_ = bytes.front() == '\n' ? 0 : column_ + 1;
    }
  }

  [[nodiscard]] bool is_refusal() const {
    const std::string_view error = replies_.error();
    return !error.empty() && std::ranges::any_of(kRefusals, [&](std::string_view refusal) {
      return error.starts_with(refusal);
    });
  }

  Framer commands_{Framer::Source::kClient}, replies_{Framer::Source::kReplies};
  bool is_lost_ = false, has_success_ = false, is_error_line_ = false;
  std::size_t column_ = 0;                                   // in a reply before the login
  std::uint64_t sent_ = 0, answered_ = 0, last_script_ = 0;  // they count commands, from 1
  std::uint64_t exempt_bits_ = 0;  // the lowest is that of the oldest unanswered command
  std::uint64_t received_ = 0, released_ = 0, reply_begin_ = 0;
  std::vector<Range> exempt_;  // in order; each ends after `released_`
};

}  // namespace sluice::redis
