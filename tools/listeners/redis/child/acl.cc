#include "tools/listeners/redis/child/acl.h"

#include <algorithm>
#include <array>

#include "tools/listeners/redis/child/settings.h"
#include "tools/listeners/redis/error.h"

namespace sluice::redis {
namespace {

/// The other commands of the category `admin` are refused, also those of later versions of Redis.
/// MONITOR would never rest: it shows the ROLE of each round, and that line needs another round.
constexpr auto kHarmlessCommands = std::to_array<std::string_view>(
    {"acl|log", "client|list", "client|no-evict", "client|unblock", "commandlog", "config|get",
     "config|resetstat", "lastsave", "latency", "module|list", "pfselftest", "role", "slowlog"});

std::vector<std::string> refusing_rules(const CallRedis& call) {
  // MIGRATE sends writes away before they are durable. The debugger answers for writes that it
  // then rolls back.
  std::vector<std::string> rules{"-migrate", "-script|debug"};
  const Value admin = call({"ACL", "CAT", "admin"});
  for (const Value& command : admin.items) {
    const std::string_view name = command.text;
    const bool is_harmless = std::ranges::any_of(kHarmlessCommands, [&](std::string_view harmless) {
      return harmless == name || harmless == name.substr(0, name.find('|'));
    });
    if (!is_harmless) rules.push_back('-' + command.text);
  }
  return rules;
}

/// `selector` has names and values in turn, and each value is a list of rules.
std::string restricted_selector(const Value& selector, const std::vector<std::string>& rules) {
  std::string text = "(resetchannels";
  for (std::size_t i = 1; i < selector.items.size(); i += 2) text += ' ' + selector.items[i].text;
  for (const std::string& rule : rules) text += ' ' + rule;
  return text + ')';
}

}  // namespace

CommandNames commands_of(const CallRedis& call, const std::string& category) {
  const Value reply = call({"ACL", "CAT", category});
  if (reply.items.empty()) throw Error("Redis does not name its commands of @" + category);
  CommandNames names;
  for (const Value& name : reply.items) names.insert(name.text);
  return names;
}

void restrict_users(const CallRedis& call, bool refuses_copy) {
  std::vector<std::string> rules = refusing_rules(call);
  if (refuses_copy) rules.emplace_back("-copy");  // The proxy does not see those of scripts.
  const Value users = call({"ACL", "USERS"});
  for (const Value& user : users.items) {
    if (user.text == kNodeUser) continue;
    std::vector<std::string> command{"ACL", "SETUSER", user.text, "clearselectors"};
    command.insert(command.end(), rules.begin(), rules.end());
    if (call({"ACL", "DRYRUN", user.text, "CLIENT", "KILL", "ID", "1"}).text == "OK")
      command.emplace_back("+client|unpause");
    const Value fields = call({"ACL", "GETUSER", user.text});
    for (std::size_t i = 0; i < fields.items.size(); i += 2) {
      if (fields.at(i).text != "selectors") continue;
      for (const Value& selector : fields.at(i + 1).items) {
        command.push_back(restricted_selector(selector, rules));
      }
    }
    call(command);
  }
}

}  // namespace sluice::redis
