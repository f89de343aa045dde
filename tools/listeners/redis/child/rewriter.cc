#include "tools/listeners/redis/child/rewriter.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <iterator>
#include <utility>
#include <vector>

#include "tools/listeners/redis/child/resp.h"

namespace sluice::redis {
namespace {

using StreamWords = std::vector<std::string_view>;
/// Empty: the command stays.
using Replacement = std::vector<std::vector<std::string>>;

/// Precondition: a Framer has accepted the command.
StreamWords split_command(std::string_view command) {
  StreamWords words;
  command.remove_prefix(command.find('\n') + 1);
  while (!command.empty()) {
    std::size_t size = 0;
    std::from_chars(command.data() + 1, command.data() + command.size(), size);
    command.remove_prefix(command.find('\n') + 1);
    words.push_back(command.substr(0, size));
    command.remove_prefix(size + 2);
  }
  return words;
}

bool is_keyword(std::string_view word, std::string_view lower_case) {
  return std::ranges::equal(word, lower_case, std::equal_to<>(), Framer::lowered);
}

/// HPERSIST skips a field whose time has passed, and HPEXPIREAT does not. So that one first moves
/// the time into the year 4000.
Replacement replace_hpersist(const StreamWords& words) {
  if (words.size() < 5) return {};
  std::vector<std::string> postpone{"HPEXPIREAT", std::string(words[1]), "64060588800000", "XX"};
  postpone.insert(postpone.end(), words.begin() + 2, words.end());
  return {std::move(postpone), {words.begin(), words.end()}};
}

/// With IDMP or IDMPAUTO, XADD skips an entry whose idempotent id it remembers, and each Redis
/// forgets by its own clock. The stream shows what the primary did: it has replaced the `*` by the
/// entry's id only if it has added the entry.
Replacement replace_xadd(const StreamWords& words) {
  constexpr std::size_t kScriptWordsMax = 7000;  // Lua's stack has 8,000 places
  StreamWords options;                           // those that a script may use
  bool is_idempotent = false;
  std::size_t id = 2;
  while (id + 2 < words.size()) {
    const auto is = [&](std::string_view name) { return is_keyword(words[id], name); };
    std::size_t count = 1;
    if (is("maxlen") || is("minid")) {
      count = words[id + 1] == "=" || words[id + 1] == "~" ? 3 : 2;
    } else if (is("idmp") || is("idmpauto") || is("limit")) {
      is_idempotent |= !is("limit");
      id += is("idmp") ? 3u : 2u;
      continue;
    } else if (!is("nomkstream") && !is("keepref") && !is("delref") && !is("acked")) {
      break;
    }
    for (; count > 0; --count) options.push_back(words[id++]);
  }
  if (!is_idempotent || id >= words.size()) return {};
  if (words[id] == "*") return {{"PING"}};

  std::vector<std::string> plain{"XADD", std::string(words[1])};
  plain.insert(plain.end(), options.begin(), options.end());
  plain.insert(plain.end(), words.begin() + static_cast<std::ptrdiff_t>(id), words.end());
  if (plain.size() > kScriptWordsMax) return {std::move(plain)};
  // The original records the idempotent id. If it has also added the entry, the plain one fails,
  // and only a script can hide that error.
  plain.front() = "1";
  plain.insert(plain.begin(), {"EVAL", "redis.pcall('XADD',KEYS[1],unpack(ARGV))"});
  return {{words.begin(), words.end()}, std::move(plain)};
}

/// The primary removes each option that reads "get" from a SET, also if it is the value that IFEQ
/// or IFNE compares. The stream has only a SET whose condition held, so it needs none.
Replacement replace_set(const StreamWords& words) {
  bool compares = false, keeps_time = false, may_compare_keepttl = false;
  for (std::size_t at = 3; at < words.size(); ++at) {
    const auto is = [&](std::string_view name) { return is_keyword(words[at], name); };
    if (is("ifeq") || is("ifne")) {
      compares = true;
      may_compare_keepttl = at + 1 < words.size() && is_keyword(words[at + 1], "keepttl");
    } else if (is("keepttl")) {
      keeps_time = true;
    } else if (!is("xx") && !is("nx")) {
      return {};
    }
  }
  if (!compares) return {};
  std::vector<std::string> plain(words.begin(), words.begin() + 3);
  if (keeps_time) plain.emplace_back("KEEPTTL");
  // If that word is the compared value, the original succeeds, and removes the time to live.
  if (may_compare_keepttl) return {{words.begin(), words.end()}, std::move(plain)};
  return {std::move(plain)};
}

}  // namespace

bool Rewriter::may_replace() const {
  const std::string_view name = framer_.name();
  if (name == "set") return framer_.word_count() > 3;
  return uses_own_clock_ && (name == "hpersist" || name == "xadd");
}

std::string Rewriter::rewrite(std::string_view bytes) {
  constexpr std::size_t kNamedBytes = 128;  // these have the name of a command
  std::string out;
  out.reserve(bytes.size());
  while (!bytes.empty() && !framer_.is_lost()) {
    const std::string_view before = bytes;
    const bool has_ended = framer_.take(bytes);
    const std::string_view part = before.substr(0, before.size() - bytes.size());
    if (has_ended) {
      finish_command(part, out);
      continue;
    }
    (passes_ ? out : held_) += part;
    // Redis reports a malformed stream.
    if (framer_.is_lost() || (held_.size() >= kNamedBytes && !may_replace())) {
      out += std::exchange(held_, {});
      passes_ = true;
    }
  }
  out += bytes;
  written_ += out.size();
  return out;
}

void Rewriter::finish_command(std::string_view end, std::string& out) {
  const std::string_view name = framer_.name();
  if (name == "multi" || name == "exec") is_in_transaction_ = name == "multi";
  std::string joined = std::exchange(held_, {});
  const std::string_view command = joined.empty() ? end : std::string_view(joined += end);
  Replacement replacement;
  if (!std::exchange(passes_, false) && may_replace()) {
    const auto replace = name == "set"    ? replace_set
                         : name == "xadd" ? replace_xadd
                                          : replace_hpersist;
    replacement = replace(split_command(command));
  }
  if (replacement.empty()) {
    out += command;
    return;
  }
  // No fork may come between the parts.
  const bool is_wrapped = replacement.size() > 1 && !is_in_transaction_;
  const std::size_t begin = out.size();
  if (is_wrapped) out += encode_command({"MULTI"});
  for (const std::vector<std::string>& words : replacement) out += encode_command(words);
  if (is_wrapped) out += encode_command({"EXEC"});
  shifts_.push_back(
      {written_ + out.size(), shifts_.back().bytes + (out.size() - begin) - command.size()});
}

std::uint64_t Rewriter::shift_at(std::uint64_t offset) const {
  const auto later = std::ranges::upper_bound(shifts_, offset, {}, &Shift::from);
  return (later == shifts_.begin() ? later : std::prev(later))->bytes;
}

void Rewriter::forget_before(std::uint64_t offset) {
  while (shifts_.size() > 1 && shifts_[1].from <= offset) shifts_.pop_front();
}

}  // namespace sluice::redis
