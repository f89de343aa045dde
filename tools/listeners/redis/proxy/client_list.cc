#include "tools/listeners/redis/proxy/client_list.h"

#include <algorithm>
#include <functional>

#include "tools/system/text.h"

namespace sluice::redis {
namespace {

/// Returns the first line with its end.
std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, std::min(text.find('\n'), text.size()) + 1);
  text.remove_prefix(line.size());
  return line;
}

/// `label` is like " user=". No value has a space.
std::string_view field(std::string_view line, std::string_view label) {
  const std::size_t begin = line.find(label);
  if (begin == std::string_view::npos) return {};
  line.remove_prefix(begin + label.size());
  return line.substr(0, line.find_first_of(" \n"));
}

struct Listed {
  std::uint64_t id;
  const Endpoints& endpoints;
  std::string_view line;
};
using Filter = std::function<bool(const Listed&)>;

ClientTable::const_iterator find_client(std::string_view line, const ClientTable& clients) {
  return clients.find(system::number_in(field(line, "id=")).value_or(0));
}

/// Returns nothing if the name or the value is wrong.
Filter filter_of(const std::string& name, const std::string& value) {
  const std::uint64_t number = system::number_in(value).value_or(0);
  if (name == "id" && number > 0) return [=](const Listed& one) { return one.id == number; };
  if (name == "addr") return [=](const Listed& one) { return one.endpoints.client == value; };
  if (name == "laddr") return [=](const Listed& one) { return one.endpoints.node == value; };
  if (name == "user") return [=](const Listed& one) { return field(one.line, " user=") == value; };
  if (name == "maxage" && number > 0)
    return [=](const Listed& one) { return system::number_in(field(one.line, " age=")) >= number; };
  if (name != "type") return nullptr;
  const std::string type = system::lower_case(value);
  if (type == "master" || type == "primary" || type == "replica" || type == "slave")
    return [](const Listed&) { return false; };
  if (type != "normal" && type != "pubsub") return nullptr;
  return [subscribes = type == "pubsub"](const Listed& one) {
    return field(one.line, " flags=").contains('P') == subscribes;
  };
}

}  // namespace

std::string with_real_addresses(std::string_view reply, const ClientTable& clients) {
  const bool is_verbatim = reply.starts_with('=');
  std::string_view rest = reply;
  (void)take_line(rest);
  if ((!is_verbatim && !reply.starts_with('$')) || rest.size() < 2) return std::string(reply);
  rest.remove_suffix(2);
  std::string text(rest.substr(0, is_verbatim ? 4 : 0));  // "txt:"
  for (rest.remove_prefix(text.size()); !rest.empty();) {
    std::string_view line = take_line(rest);
    const auto client = find_client(line, clients);
    if (client != clients.end() && client->second.is_own()) continue;
    const std::size_t begin = line.find(" addr="), end = line.find(" fd=");
    if (client != clients.end() && begin < end && end != std::string_view::npos) {
      text += line.substr(0, begin);
      text += " addr=" + client->second.client + " laddr=" + client->second.node;
      line.remove_prefix(end);
    }
    text += line;
  }
  return reply.front() + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

Kill plan_kill(const std::vector<std::string>& words, std::uint64_t own_id, std::string_view list,
               const ClientTable& clients) {
  const Kill wrong{.reply =
                       "-ERR syntax error: CLIENT KILL takes an address, or values for ID, ADDR, "
                       "LADDR, USER, TYPE, MAXAGE and SKIPME\r\n"};
  const bool is_old_form = words.size() == 3;
  if (!is_old_form && (words.size() < 4 || words.size() % 2 != 0)) return wrong;
  std::vector<Filter> filters;
  bool skips_own = !is_old_form;
  if (is_old_form) filters.push_back(filter_of("addr", words[2]));
  for (std::size_t at = 2; at + 1 < words.size(); at += 2) {
    const std::string name = system::lower_case(words[at]),
                      value = system::lower_case(words[at + 1]);
    if (name == "skipme" && (value == "yes" || value == "no")) {
      skips_own = value == "yes";
    } else if (!filters.emplace_back(filter_of(name, words[at + 1]))) {
      return wrong;
    }
  }

  Kill kill;
  while (!list.empty()) {
    const std::string_view line = take_line(list);
    const auto client = find_client(line, clients);
    if (client == clients.end() || client->second.is_own()) continue;
    if (skips_own && client->first == own_id) continue;
    const Listed one{client->first, client->second, line};
    if (std::ranges::all_of(filters, [&](const Filter& matches) { return matches(one); }))
      kill.ids.insert(one.id);
  }
  kill.reply = !is_old_form       ? ':' + std::to_string(kill.ids.size()) + "\r\n"
               : kill.ids.empty() ? "-ERR No such client\r\n"
                                  : "+OK\r\n";
  return kill;
}

}  // namespace sluice::redis
