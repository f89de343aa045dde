#include "tools/listeners/redis/sentinel/session.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fnmatch.h>

#include <algorithm>

#include "tools/listeners/redis/child/resp.h"
#include "tools/listeners/redis/child/settings.h"
#include "tools/listeners/redis/log/framer.h"

namespace sluice::redis::sentinel {
namespace {

using Texts = std::vector<std::string>;

constexpr std::size_t kCommandBytesMax = 4096, kSubscriptionsMax = 64, kChannelBytesMax = 128;
constexpr const char* kOk = "+OK\r\n";

std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }
std::string integer(std::size_t number) { return fmt::format(":{}\r\n", number); }

std::string aggregate(char type, std::size_t count, const Texts& items) {
  return fmt::format("{}{}\r\n{}", type, count, fmt::join(items, ""));
}
std::string array(const Texts& items) { return aggregate('*', items.size(), items); }

Texts bulks(Texts texts) {
  for (std::string& text : texts) text = bulk(text);
  return texts;
}

/// The text may quote a client, so it loses its line breaks.
std::string error(std::string text) {
  std::ranges::replace_if(text, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return '-' + text.substr(0, 200) + "\r\n";
}

std::string wrong_count(const std::string& command) {
  return error("ERR wrong number of arguments for '" + command + "' command");
}

void lower(std::string& text) { std::ranges::transform(text, text.begin(), Framer::lowered); }

/// Takes an array of strings, or an inline command. The names in it get lower case.
Parsed parse_command(std::string_view& bytes, Texts& words) {
  if (bytes.starts_with('*')) {
    Value value;
    if (const Parsed parsed = parse_value(bytes, value); parsed != Parsed::kWhole) return parsed;
    for (Value& item : value.items) {
      if (item.kind != Value::Kind::kText) return Parsed::kMalformed;
      words.push_back(std::move(item.text));
    }
  } else {
    const std::size_t end = bytes.find('\n');
    if (end == std::string_view::npos) return Parsed::kPartial;
    auto split = split_setting(bytes.substr(0, end));
    if (!split) return Parsed::kMalformed;
    words = std::move(*split);
    bytes.remove_prefix(end + 1);
  }
  if (!words.empty()) lower(words[0]);
  if (words.size() > 1 && (words[0] == "sentinel" || words[0] == "client")) lower(words[1]);
  return Parsed::kWhole;
}

bool names_the_master(const Texts& words) {
  return words.size() > 1 && words[0] == "sentinel" &&
         (words[1].starts_with("get-") || words[1].starts_with("master") ||
          words[1].starts_with("primar"));
}

}  // namespace

bool Session::answer(Verdict verdict, std::string& out) {
  while (!has_ended_) {
    const std::string_view front = input_.view().substr(0, kCommandBytesMax);
    std::string_view rest = front;
    Words words;
    const Parsed parsed = parse_command(rest, words);
    if (parsed == Parsed::kPartial && front.size() < kCommandBytesMax) break;
    if (parsed != Parsed::kWhole) {
      out += error("ERR Protocol error: the command is malformed, or has more than 4 KiB");
      has_ended_ = true;
      break;
    }
    has_spoken_ |= !words.empty();
    if (verdict == Verdict::kUnknown && names_the_master(words)) return false;
    input_.consume(front.size() - rest.size());
    if (!words.empty()) out += run(words, verdict == Verdict::kServes);
  }
  return true;
}

std::string Session::run(const Words& words, bool serves) {
  const std::string& command = words[0];
  if (command == "subscribe") return subscribe(words, channels_);
  if (command == "psubscribe") return subscribe(words, patterns_);
  if (command == "unsubscribe") return unsubscribe(words, channels_);
  if (command == "punsubscribe") return unsubscribe(words, patterns_);
  if (command == "quit") {
    has_ended_ = true;
    return kOk;
  }
  const bool only_listens = is_subscriber() && !has_resp3_;
  if (command == "ping") {
    if (only_listens) return array(bulks({"pong", words.size() > 1 ? words[1] : ""}));
    return words.size() > 1 ? bulk(words[1]) : "+PONG\r\n";
  }
  if (only_listens) return error("ERR only (P)SUBSCRIBE, (P)UNSUBSCRIBE, PING and QUIT work now");
  if (command == "sentinel") return discover(words, serves);
  if (command == "hello") return hello(words);
  if (command == "role") return array({bulk("sentinel"), array({bulk(name_)})});
  if (command == "info") {
    return bulk("# Server\r\nredis_mode:sentinel\r\n\r\n# Sentinel\r\nsentinel_masters:1\r\n");
  }
  // The port has no secret. A client that has a password for its old Sentinels needs no change.
  if (command == "auth") return words.size() == 2 || words.size() == 3 ? kOk : wrong_count(command);
  if (command == "client" && words.size() > 2 && (words[1] == "setname" || words[1] == "setinfo"))
    return kOk;
  return error("ERR unknown command '" + command + "': this is the Sentinel port of sluice redis");
}

/// A node that does not serve gives each library the reply that sends it to the next Sentinel.
std::string Session::discover(const Words& words, bool serves) const {
  if (words.size() < 2) return wrong_count(words[0]);
  const std::string& what = words[1];
  if (what == "masters" || what == "primaries")
    return array(serves ? Words{describe_master()} : Words());
  const bool wants_address =
      what == "get-master-addr-by-name" || what == "get-primary-addr-by-name";
  const bool wants_master = what == "master" || what == "primary";
  const bool wants_replicas = what == "replicas" || what == "slaves";
  if (!wants_address && !wants_master && !wants_replicas && what != "sentinels")
    return error("ERR unknown subcommand '" + what + "': this port only answers discovery");
  if (words.size() != 3) return wrong_count("sentinel|" + what);
  if (wants_address) {
    if (words[2] != name_ || !serves) return null('*');
    return array(bulks({master_.host, std::to_string(master_.port)}));
  }
  if (words[2] != name_) return error("ERR No such master with that name");
  if (wants_master) {
    return serves ? describe_master()
                  : error("MASTERDOWN this node finds no primary: try another node");
  }
  return wants_replicas ? array({}) : describe_others();
}

std::string Session::describe_master() const {
  return map(bulks({"name",
                    name_,
                    "ip",
                    master_.host,
                    "port",
                    std::to_string(master_.port),
                    "runid",
                    "",
                    "flags",
                    "master",
                    "role-reported",
                    "master",
                    "config-epoch",
                    "0",
                    "num-slaves",
                    "0",
                    "num-other-sentinels",
                    std::to_string(others_().size()),
                    "quorum",
                    "1"}));
}

std::string Session::describe_others() const {
  Words all;
  for (const auto& [host, port] : others_()) {
    all.push_back(map(bulks({"name", fmt::format("{}:{}", host, port), "ip", host, "port",
                             std::to_string(port), "runid", "", "flags", "sentinel"})));
  }
  return array(all);
}

/// It ignores AUTH and SETNAME.
std::string Session::hello(const Words& words) {
  if (words.size() > 1) {
    if (words[1] != "2" && words[1] != "3") return error("NOPROTO unsupported protocol version");
    has_resp3_ = words[1] == "3";
  }
  return map({bulk("server"), bulk("redis"), bulk("version"), bulk("7.0.0"), bulk("proto"),
              integer(has_resp3_ ? 3 : 2), bulk("id"), integer(1), bulk("mode"), bulk("sentinel"),
              bulk("modules"), array({})});
}

// --- subscriptions -----------------------------------------------------------------------------

std::string Session::subscribe(const Words& words, Names& names) {
  if (words.size() < 2) return wrong_count(words[0]);
  const auto is_long = [](const std::string& word) { return word.size() > kChannelBytesMax; };
  if (names.size() + words.size() - 1 > kSubscriptionsMax || std::ranges::any_of(words, is_long))
    return error("ERR a connection can have 64 subscriptions of up to 128 bytes");
  std::string replies;
  for (std::size_t i = 1; i < words.size(); ++i) {
    names.insert(words[i]);
    replies += push({bulk(words[0]), bulk(words[i]), integer(channels_.size() + patterns_.size())});
  }
  return replies;
}

std::string Session::unsubscribe(const Words& words, Names& names) {
  const Words chosen =
      words.size() > 1 ? Words(words.begin() + 1, words.end()) : Words(names.begin(), names.end());
  const auto reply = [&](const std::string& name) {
    return push({bulk(words[0]), name, integer(channels_.size() + patterns_.size())});
  };
  if (chosen.empty()) return reply(null('$'));
  std::string replies;
  for (const std::string& name : chosen) {
    names.erase(name);
    replies += reply(bulk(name));
  }
  return replies;
}

std::string Session::master_text() const {
  return fmt::format("{} {} {}", name_, master_.host, master_.port);
}

void Session::tell_switch(std::string& out) const {
  publish("+switch-master", fmt::format("{} {} {}", master_text(), master_.host, master_.port),
          out);
}

void Session::tell_down(std::string& out) const {
  publish("+sdown", "master " + master_text(), out);
}

void Session::tell_sentinel(const Place& other, std::string& out) const {
  publish("+sentinel",
          fmt::format("sentinel {0}:{1} {0} {1} @ {2}", other.host, other.port, master_text()),
          out);
}

void Session::publish(const std::string& channel, const std::string& message,
                      std::string& out) const {
  if (channels_.contains(channel)) out += push(bulks({"message", channel, message}));
  for (const std::string& pattern : patterns_) {
    if (::fnmatch(pattern.c_str(), channel.c_str(), 0) == 0)
      out += push(bulks({"pmessage", pattern, channel, message}));
  }
}

// --- RESP2 and RESP3 ---------------------------------------------------------------------------

std::string Session::map(const Words& items) const {
  return has_resp3_ ? aggregate('%', items.size() / 2, items) : array(items);
}

std::string Session::push(const Words& items) const {
  return aggregate(has_resp3_ ? '>' : '*', items.size(), items);
}

std::string Session::null(char type) const {
  return has_resp3_ ? "_\r\n" : fmt::format("{}-1\r\n", type);
}

}  // namespace sluice::redis::sentinel
